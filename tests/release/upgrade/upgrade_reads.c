#include "tests/release/upgrade/upgrade_reads.h"

#include "common/clock.h"
#include "common/text.h"
#include "tests/support/harness/fill.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

/* A range of all these keys has many chunks, and etcdd must measure it before it sends it. */
static const struct fill filled = {.count = 12000, .value_bytes = 1000, .batch = 500};

#define FILLED "\"key\":\"ZmlsbC0=\",\"range_end\":\"ZmlsbC4=\""
#define FOLDER "\"key\":\"ci8=\",\"range_end\":\"cjA=\"" /* r/ */
#define KEY "\"key\":\"ci9h\""                           /* r/a */

/* A target with a body belongs to etcd's API. The response must contain the text. In the shell, $TIME is a
 * time after the writes, and $OLD and $LAST are revisions of r/a. */
static const struct read {
    const char *target, *body, *text;
} reads[] = {
    {"/kv/r/a", NULL, "three"},
    {"/kv/r/a?at=$OLD", NULL, "two"},
    {"/kv/r/a?at=$TIME", NULL, "three"},
    {"/kv/r/a?versions=true", NULL, "one"},
    {"/kv?prefix=fill-", NULL, "\"count\":12000"},
    {"/kv?prefix=fill-&leases=true", NULL, "\"count\":12000"},
    {"/kv?prefix=r/&leases=true", NULL, "\"lease\":77"},
    {"/kv?prefix=r/&lease=77", NULL, "r/f/leased"},
    {"/kv?prefix=r/&delimiter=/&at=$TIME", NULL, "\"folder\":\"r/f/\""},
    {"/kv?prefix=r/&search=hre", NULL, "\"count\":1,"},
    {"/watch?prefix=r/&from=1&until=$LAST&previous=true", NULL, "two"},
    {"/v3/kv/range", "{" KEY "}", "\"version\":\"3\""},
    {"/v3/kv/range", "{" KEY ",\"revision\":'$OLD'}", "\"version\":\"2\""},
    {"/v3/kv/range", "{" KEY ",\"revision\":1}", "compacted"},
    {"/v3/kv/range", "{" FOLDER "}", "\"lease\":\"77\""},
    {"/v3/kv/range", "{" FILLED "}", "\"count\":\"12000\""},
    {"/v3/kv/range", "{" FILLED ",\"limit\":2,\"sort_order\":\"DESCEND\"}", "\"more\":true"},
    {"/v3/kv/txn",
     "{\"success\":[{\"request_range\":{" FOLDER "}},{\"request_range\":{" FILLED "}}]}",
     "\"count\":\"12000\""},
    {"/v3/lease/leases", "{}", "\"ID\":\"77\""},
    {"/v3/watch", "{\"create_request\":{" FOLDER ",\"start_revision\":'$OLD',\"prev_kv\":true}}",
     "\"version\":\"2\""},
    {"/v3/watch", "{\"create_request\":{" KEY ",\"start_revision\":1}}", "compact_revision"},
};
#define READS (sizeof(reads) / sizeof(*reads))

static char variables[96];

/* Saves the response without the current revision, which any entry increases. A stream of etcd has
 * no end, so it is cut after the line with the text. */
static bool save_response(const struct node *node, unsigned number, const char *name)
{
    const struct read *read = &reads[number];
    char output[1024];
    return !run_command(
        output, sizeof(output),
        "%s; sh -c 'echo $$; exec curl -sN --noproxy \\* -m 30 \"$@\"' curl \"%s%s\" %s%s%s | "
        "{ read pid; %s '%s'; kill $pid 2>/dev/null; } | "
        "sed -E 's/\"header\":\\{[^}]*\\}//g; /^\\{\"count\"/s/\"revision\":[0-9]+//' "
        "> %s/%s.%u; "
        "grep -qF '%s' %s/%s.%u",
        variables, read->body ? node->etcd_url : node->url, read->target, read->body ? "-d '" : "",
        read->body ? read->body : "", read->body ? "'" : "",
        strcmp(read->target, "/v3/watch") ? "cat; :" : "grep -m1 -F", read->text, node->folder,
        name, number, read->text, node->folder, name, number);
}

static void call_etcd(const struct node *node, const char *target, const char *body)
{
    struct client *client = client_new(node->etcd_url, CLUSTER_SETTLE_MS);
    struct answer answer = client_do(client, "POST", target, body, strlen(body), NULL);
    ck_assert_msg(answer.status == 200, "%s: %d %s", target, answer.status, answer.body);
    client_free(client);
}

static unsigned long long put(struct cluster *cluster, const char *target, const char *value)
{
    struct answer answer =
        session_do(&cluster->session, 0, "PUT", target, value, strlen(value), NULL);
    ck_assert_int_eq(answer.status, 200);
    return strtoull(answer.etag + 1, NULL, 10);
}

void reads_record(struct cluster *cluster)
{
    const struct node *node = &cluster->nodes[0];
    char body[64], time[32];
    fill_put(cluster, &filled);
    call_etcd(node, "/v3/lease/grant", "{\"TTL\":3600,\"ID\":77}");
    snprintf(body, sizeof(body), "{\"revision\":%llu}", put(cluster, "/kv/r/a", "one"));
    unsigned long long old = put(cluster, "/kv/r/a", "two");
    (void)put(cluster, "/kv/r/f/leased?lease=77", "v");
    unsigned long long last = put(cluster, "/kv/r/a", "three");
    call_etcd(node, "/v3/kv/compaction", body);
    uint64_t later_ms = clock_wall_ms() + 1000; /* the text has only seconds */
    CLUSTER_WAIT(cluster, clock_wall_ms() > later_ms, CLUSTER_SETTLE_MS);
    text_format_time(later_ms, time);
    snprintf(variables, sizeof(variables), "OLD=%llu LAST=%llu TIME=%s", old, last, time);
    for (unsigned i = 0; i < READS; i++)
        ck_assert_msg(save_response(node, i, "recorded"), "read %u: %s", i, reads[i].target);
}

void reads_compare(struct cluster *cluster)
{
    const struct node *node = &cluster->nodes[0];
    char output[1024];
    for (unsigned i = 0; i < READS; i++) {
        ck_assert_msg(save_response(node, i, "repeated"), "read %u: %s", i, reads[i].target);
        int code = run_command(output, sizeof(output), "cd %s && diff recorded.%u repeated.%u",
                               node->folder, i, i);
        ck_assert_msg(code == 0, "%s: %s", reads[i].target, output);
    }
}
