#include "tests/release/upgrade/upgrade_work.h"

#include "tests/support/harness/fill.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

#define COUNT_OF(array) (sizeof(array) / sizeof(*(array)))
#define LONG_TTL_MS 3600000u
#define ROUNDING_MS 10u

/* More changes than the first call of an old watch reads, and more keys than a short compare visits. */
static const struct fill history = {.count = 50000, .value_bytes = 10, .batch = 1000};
/* More keys than the first work limit of a delete allows. */
static const struct fill deleted = {.count = 6000, .value_bytes = 10, .batch = 1000};

/* ---- scripts ---- */

/* A target that begins with /v3/ belongs to etcd's API. Each # stands for a number with eight digits,
 * which are valid base64. The response must contain the text. */
struct step {
    const char *method, *target, *body, *text;
};

static char response[4096]; /* to the last step */
static unsigned last_number;

static const char *expand(char into[static 512], const char *text, unsigned number)
{
    char *end = into;
    *end = '\0';
    for (; *text; text++)
        end += *text == '#' ? sprintf(end, "%08u", number) : sprintf(end, "%c", *text);
    return into;
}

/* false: the outcome is unknown, or the node cannot serve yet. */
static bool step_succeeds(struct cluster *cluster, unsigned via, const struct step *step,
                          unsigned number)
{
    char target[512], body[512], text[512];
    const struct node *node = &cluster->nodes[via];
    bool is_etcd = !strncmp(step->target, "/v3/", 4);
    struct client *client = client_new(is_etcd ? node->etcd_url : node->url, CLUSTER_SETTLE_MS);
    const char *sent = step->body ? expand(body, step->body, number) : NULL;
    struct answer answer = client_do(client, step->method, expand(target, step->target, number),
                                     sent, sent ? strlen(sent) : 0, NULL);
    bool is_right = answer.status == 200 && strstr(answer.body, expand(text, step->text, number));
    snprintf(response, sizeof(response), "%s", answer.status ? answer.body : "");
    client_free(client);
    if (!is_right)
        fprintf(stderr, "%s %s %s through %s: %d %s\n", step->method, target, sent ? sent : "",
                node->id, answer.status, response);
    CLUSTER_CHECK(cluster, is_right || !answer.status || answer.status >= 503);
    return is_right;
}

/* For steps that can be repeated. */
static void run_step(struct cluster *cluster, unsigned via, struct step step, unsigned number)
{
    CLUSTER_WAIT(cluster, step_succeeds(cluster, via, &step, number), CLUSTER_SETTLE_MS);
}

static double number_in_response(const char *name)
{
    const char *at = strstr(response, name);
    ck_assert_msg(at, "no %s in %s", name, response);
    return strtod(at + strlen(name), NULL);
}

/* ---- ranges and revocations ---- */

#define RANGE "\"key\":\"rang#AA==\",\"range_end\":\"rang#BA==\""
#define PUT(suffix, lease) "{\"request_put\":{\"key\":\"rang#" suffix "\",\"lease\":\"" lease "\"}}"
#define IF_ALL_NEW "\"compare\":[{" RANGE ",\"target\":\"VERSION\",\"version\":\"1\"}]"
/* All keys of fill_put. */
#define IF_FILLED                                                                                  \
    "\"compare\":[{\"key\":\"ZmlsbC0=\",\"range_end\":\"ZmlsbC4=\",\"target\":\"MOD\","            \
    "\"result\":\"GREATER\",\"mod_revision\":\"0\"}]"
#define SUCCEEDED "\"succeeded\":true"

static const struct step ranges[] = {
    {"POST", "/v3/lease/grant", "{\"TTL\":3600,\"ID\":\"8#\"}", "\"ID\":\"8#\""},
    {"POST", "/v3/kv/txn",
     "{\"success\":[" PUT("AQ==", "8#") "," PUT("Ag==", "0") "," PUT("Aw==", "0") "]}", SUCCEEDED},
    {"POST", "/v3/kv/txn", "{" IF_ALL_NEW "}", SUCCEEDED},
    {"POST", "/v3/kv/txn", "{" IF_ALL_NEW ",\"success\":[" PUT("Aw==", "0") "]}", SUCCEEDED},
    {"POST", "/v3/kv/txn", "{" IF_ALL_NEW ",\"failure\":[{\"request_range\":{" RANGE "}}]}",
     "\"count\":\"3\""},
    {"POST", "/v3/kv/txn", "{" IF_FILLED "}", SUCCEEDED},
    {"POST", "/v3/kv/txn", "{" IF_FILLED ",\"success\":[" PUT("Aw==", "0") "]}", SUCCEEDED},
    {"POST", "/v3/lease/revoke", "{\"ID\":\"8#\"}", "revision"},
    {"POST", "/v3/kv/deleterange", "{" RANGE "}", "\"deleted\":\"2\""},

    {"POST", "/v3/lease/grant", "{\"TTL\":3600,\"ID\":\"9#\"}", "\"ID\":\"9#\""},
    {"PUT", "/kv/range/#/a?lease=9#", "1", "OK"},
    {"PUT", "/kv/range/#/b", "1", "OK"},
    {"PUT", "/kv/range/#/c", "1", "OK"},
    {"DELETE", "/leases/9#", NULL, ""},
    {"DELETE", "/kv?prefix=range/#/", NULL, "\"deleted\":2,"},
};

static bool uses_ranges(struct cluster *cluster, unsigned via)
{
    last_number++;
    for (size_t i = 0; i < COUNT_OF(ranges); i++)
        if (!step_succeeds(cluster, via, &ranges[i], last_number))
            return false;
    return true;
}

/* ---- the history ---- */

/* At which the key "gone" got the value "old". The value is stored with the deletion, far later. */
static unsigned old_revision;

void work_prepare(struct cluster *cluster)
{
    run_step(cluster, 0, (struct step){"PUT", "/kv/gone", "old", "OK"}, 0);
    run_step(cluster, 0, (struct step){"GET", "/kv?prefix=gone", NULL, ""}, 0);
    old_revision = (unsigned)number_in_response("\"revision\":");
    fill_put(cluster, &history);
    run_step(cluster, 0, (struct step){"DELETE", "/kv/gone", NULL, ""}, 0);
}

/* The stream has no end, so curl is stopped after the event. */
static bool etcd_watch_gets_old_value(const struct node *node)
{
    char output[1024];
    return !run_command(
        output, sizeof(output),
        "exec 2>&1; sh -c 'echo $$; exec curl -sN --noproxy \\* -m 30 \"$@\"' curl %s/v3/watch "
        "-d '{\"create_request\":{\"key\":\"Z29uZQ==\",\"start_revision\":%u}}' | "
        "{ read pid; grep -q '\"value\":\"b2xk\"' && kill $pid; }",
        node->etcd_url, old_revision);
}

static void read_history(struct cluster *cluster, unsigned via)
{
    char range[64];
    snprintf(range, sizeof(range), "{\"key\":\"Z29uZQ==\",\"revision\":%u}", old_revision);
    const struct step reads[] = {
        {"GET", "/watch?key=gone&from=#&until=now", NULL, "\"value\":\"old\""},
        {"GET", "/kv/gone?at=#", NULL, "old"},
        {"GET", "/kv?prefix=gone&at=#", NULL, "\"value\":\"old\""},
        {"POST", "/v3/kv/range", range, "\"value\":\"b2xk\""},
    };
    for (size_t i = 0; i < COUNT_OF(reads); i++)
        run_step(cluster, via, reads[i], old_revision);
    CLUSTER_WAIT(cluster, etcd_watch_gets_old_value(&cluster->nodes[via]), CLUSTER_SETTLE_MS);
}

/* ---- leases ---- */

static const struct step renewals[] = {
    {"POST", "/leases/#", NULL, "\"ttl_s\":3600"},
    {"POST", "/v3/lease/keepalive", "{\"ID\":\"#\"}", "\"TTL\":\"3600\""},
};

static bool grants(struct cluster *cluster, unsigned via, unsigned *ret_lease)
{
    static const struct step grant = {"POST", "/v3/lease/grant", "{\"TTL\":3600,\"ID\":\"1#\"}",
                                      ""};
    *ret_lease = 100000000 + ++last_number;
    return step_succeeds(cluster, via, &grant, last_number);
}

static void wait_for_expiry(struct cluster *cluster, unsigned count)
{
    for (unsigned via = 0; via < count; via++)
        run_step(cluster, via, (struct step){"PUT", "/kv/expires/#?ttl=1s", "1", "OK"}, via);
    char key[32];
    for (unsigned via = 0; via < count; via++) {
        snprintf(key, sizeof(key), "expires/%08u", via);
        CLUSTER_WAIT(cluster, cluster_get(cluster, via, key).status == 404, CLUSTER_SETTLE_MS);
    }
}

/* Each lease has lost a second by the time of its renewal, and must get it back. */
static void use_leases(struct cluster *cluster, unsigned count)
{
    unsigned leases[CLUSTER_NODES_MAX * COUNT_OF(renewals)] = {0};
    for (unsigned i = 0; i < count * COUNT_OF(renewals); i++)
        CLUSTER_WAIT(cluster, grants(cluster, i % count, &leases[i]), CLUSTER_SETTLE_MS);
    wait_for_expiry(cluster, count);
    for (unsigned i = 0; i < count * COUNT_OF(renewals); i++) {
        uint64_t began_ms = now_ms();
        run_step(cluster, i % count, renewals[i / count], leases[i]);
        run_step(cluster, i % count, (struct step){"GET", "/leases/#", NULL, ""}, leases[i]);
        uint64_t remaining_ms = (uint64_t)(number_in_response("\"remaining_s\":") * 1000);
        ck_assert_uint_ge(remaining_ms + (now_ms() - began_ms) + ROUNDING_MS, LONG_TTL_MS);
    }
}

/* ---- all together ---- */

void work_use(struct cluster *cluster, unsigned count)
{
    for (unsigned via = 0; via < count; via++) {
        CLUSTER_WAIT(cluster, uses_ranges(cluster, via), CLUSTER_SETTLE_MS);
        read_history(cluster, via);
    }
    use_leases(cluster, count);
}

/* Each command that deletes the keys of fill_put contains the end of their range. */
static uint64_t deletes_in_log(const struct node *node)
{
    char output[64];
    int code = run_command(output, sizeof(output), "cat %s/raft/0*.log | grep -aoF fill. | wc -l",
                           node->data);
    ck_assert_msg(code == 0, "%s", output);
    return strtoull(output, NULL, 10);
}

uint64_t work_entries_of_delete(struct cluster *cluster, unsigned via, bool is_etcd)
{
    static const struct step deletes[] = {
        {"DELETE", "/kv?prefix=fill-", NULL, "\"deleted\":6000,"},
        {"POST", "/v3/kv/deleterange", "{\"key\":\"ZmlsbC0=\",\"range_end\":\"ZmlsbC4=\"}",
         "\"deleted\":\"6000\""},
    };
    fill_put(cluster, &deleted);
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
    uint64_t before = deletes_in_log(&cluster->nodes[via]);
    CLUSTER_CHECK(cluster, step_succeeds(cluster, via, &deletes[is_etcd], 0));
    cluster_wait_same(cluster, CLUSTER_SETTLE_MS);
    return deletes_in_log(&cluster->nodes[via]) - before;
}
