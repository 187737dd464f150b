/* A lease does not let a token see or delete keys outside of its prefixes, with either API. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/node.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum who { ADMIN, OWNER, WRITER, READER, OTHER, WHO_COUNT };
static const char *const rights[] = {"--all", "--read a/ --write a/", "--write a/", "--read ''",
                                     "--read b/ --write b/"};

/* '#' stands for the id of the lease of the lock a/lock, which OWNER has. */
static const struct step {
    enum who who;
    int status;
    const char *method, *target, *body;
    const char *text; /* a part of the response; NULL: any */
} steps[] = {
    {OWNER, 200, "PUT", "/kv/a/x?lease=#", "v"},
    {OWNER, 200, "POST", "/v3/lease/timetolive", "{\"ID\":#,\"keys\":true}", "YS94"},
    {WRITER, 403, "POST", "/v3/lease/timetolive", "{\"ID\":#,\"keys\":true}"},
    {WRITER, 200, "GET", "/leases/#", NULL, "a/x"},

    /* Tokens that may not write a/ cannot use it. */
    {OTHER, 403, "PUT", "/kv/b/x?lease=#", "v"},
    {OTHER, 403, "POST", "/v3/kv/put", "{\"key\":\"Yi94\",\"lease\":#}"},
    {OTHER, 403, "POST", "/v3/kv/put", "{\"key\":\"Yi94\",\"lease\":#,\"prev_kv\":true}"},
    {OTHER, 403, "POST", "/v3/lock/lock", "{\"name\":\"Yi94\",\"lease\":#}"},
    {OTHER, 403, "POST", "/v3/election/campaign", "{\"name\":\"Yi94\",\"lease\":#}"},
    {OTHER, 403, "POST", "/v3/lease/timetolive", "{\"ID\":#}"},
    {OTHER, 403, "POST", "/v3/lease/revoke", "{\"ID\":#}"},
    {OTHER, 403, "POST", "/leases/#", ""},
    {OTHER, 200, "POST", "/v3/lease/keepalive", "{\"ID\":#}", "permission denied"},
    {READER, 200, "POST", "/v3/lease/keepalive", "{\"ID\":#}", "permission denied"},
    {READER, 403, "POST", "/v3/lease/timetolive", "{\"ID\":#}"},

    /* With a key outside of a/, its owner can only keep it alive. */
    {ADMIN, 200, "PUT", "/kv/b/secret?lease=#", "v"},
    {OWNER, 403, "GET", "/leases/#", NULL, "for a key of this lease"},
    {OWNER, 403, "POST", "/v3/lease/timetolive", "{\"ID\":#,\"keys\":true}"},
    {OWNER, 403, "POST", "/v3/lease/revoke", "{\"ID\":#}", "permission denied"},
    {OWNER, 403, "DELETE", "/leases/#"},
    {OWNER, 403, "DELETE", "/locks/a%2Flock?lease=#"},
    {OWNER, 200, "POST", "/v3/lease/timetolive", "{\"ID\":#}", "\"grantedTTL\":\"600\""},
    {OWNER, 200, "POST", "/v3/lease/keepalive", "{\"ID\":#}", "\"TTL\":\"600\""},
    {OWNER, 200, "POST", "/leases/#", ""},
    {ADMIN, 200, "GET", "/leases/#", NULL, "b/secret"},

    {ADMIN, 200, "PUT", "/kv/b/secret", "without a lease"},
    {OWNER, 200, "DELETE", "/locks/a%2Flock?lease=#"},
    {ADMIN, 404, "GET", "/kv/a/x"},
    {ADMIN, 200, "GET", "/kv/b/secret"},
};

static struct node node;
static char headers[WHO_COUNT][256];
static unsigned long long lease;

static void create_token(unsigned who)
{
    char output[200];
    int code = run_command(output, sizeof(output), "%s --data-dir %s token create t%u %s",
                           binary("conure-repl"), node.data, who, rights[who]);
    ck_assert_msg(code == 0, "%s", output);
    output[strcspn(output, "\n")] = '\0';
    snprintf(headers[who], sizeof(headers[who]), "Authorization: Bearer %s", output);
}

static void insert_lease(const char *text, char into[128])
{
    const char *mark = strchr(text, '#');
    if (mark)
        snprintf(into, 128, "%.*s%llu%s", (int)(mark - text), text, lease, mark + 1);
    else
        snprintf(into, 128, "%s", text);
}

static const char *run_step(struct client *client, const struct step *step)
{
    char target[128], body[128];
    insert_lease(step->target, target);
    insert_lease(step->body ? step->body : "", body);
    struct answer answer = client_do(client, step->method, target, step->body ? body : NULL,
                                     strlen(body), headers[step->who]);
    ck_assert_msg(answer.status == step->status && (!step->text || strstr(answer.body, step->text)),
                  "%s %s %s with %s: %d %s", step->method, target, body, rights[step->who],
                  answer.status, answer.body);
    return answer.body;
}

START_TEST(test_lease_rights_end_at_the_prefix)
{
    static const struct step lock = {OWNER, 200,         "POST", "/locks/a%2Flock?ttl=600s",
                                     "",    "\"lease\":"};
    node_new_with(&node, &(struct node_options){.has_etcd = true});
    node_start(&node);
    for (unsigned who = 0; who < WHO_COUNT; who++)
        create_token(who);
    struct client *http = client_new(node.url, 20000), *etcd = client_new(node.etcd_url, 20000);
    lease = strtoull(strstr(run_step(http, &lock), lock.text) + strlen(lock.text), NULL, 10);
    for (size_t i = 0; i < sizeof(steps) / sizeof(*steps); i++)
        (void)run_step(strncmp(steps[i].target, "/v3/", 4) ? http : etcd, &steps[i]);
    client_free(http);
    client_free(etcd);
    node_free(&node);
}
END_TEST

UNIT_MAIN("lease_rights", test_lease_rights_end_at_the_prefix)
