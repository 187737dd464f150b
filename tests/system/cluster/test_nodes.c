/* Every node knows how all others are doing, and nothing is lost when a daemon, a node or the leader is
 * replaced. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <cjson/cJSON.h>
#include <string.h>

#define WRITES 50u
/* Samples are taken every 5 seconds. */
#define SAMPLE_MS 30000u
#define SAMPLE_INTERVAL_MS_MIN 2500u

static struct cluster cluster;
static cJSON *answer; /* the last one */

/* Asks node `via`, and returns what it knows about node `node`, or NULL. */
static const cJSON *ask(unsigned via, unsigned node, const char *target)
{
    const cJSON *member;
    struct answer got = session_ask(&cluster.session, via, "GET", target, NULL, 0, NULL);
    cJSON_Delete(answer);
    answer = got.status == 200 ? cJSON_Parse(got.body) : NULL;
    cJSON_ArrayForEach(member, cJSON_GetObjectItem(answer, "members"))
    {
        if (!strcmp(cJSON_GetStringValue(cJSON_GetObjectItem(member, "id")),
                    cluster.nodes[node].id))
            return member;
    }
    return NULL;
}

static double figure(const cJSON *object, const char *name)
{
    return cJSON_GetNumberValue(cJSON_GetObjectItemCaseSensitive(object, name));
}

/* The writes in all samples that `via` has of `node`. Only the first one may follow a gap. */
static unsigned writes(unsigned via, unsigned node)
{
    const cJSON *sample, *member = ask(via, node, "/nodes?since=0");
    unsigned sum = 0, gaps = 0;
    cJSON_ArrayForEach(sample, cJSON_GetObjectItem(member, "samples"))
    {
        if (cJSON_GetObjectItem(sample, "interval_ms")) {
            sum += (unsigned)figure(sample, "writes");
            CLUSTER_CHECK(&cluster, figure(sample, "interval_ms") >= SAMPLE_INTERVAL_MS_MIN);
        } else {
            gaps++;
        }
    }
    CLUSTER_CHECK(&cluster, gaps <= 1);
    return sum;
}

static unsigned samples_count(unsigned via, unsigned node, const char *target)
{
    return (unsigned)cJSON_GetArraySize(cJSON_GetObjectItem(ask(via, node, target), "samples"));
}

static void write_keys(unsigned via)
{
    for (unsigned i = 0; i < WRITES; i++)
        CLUSTER_CHECK(&cluster, cluster_put(&cluster, via, "key", "value").status == 200);
}

static bool is_reachable(unsigned via, unsigned node)
{
    return cJSON_IsTrue(cJSON_GetObjectItem(ask(via, node, "/nodes"), "reachable"));
}

static bool leads(unsigned via, unsigned node)
{
    return cJSON_IsTrue(cJSON_GetObjectItem(ask(via, node, "/nodes"), "is_leader"));
}

START_TEST(test_nodes_through_restarts_and_a_change_of_leader)
{
    cluster_make(&cluster,
                 &(struct cluster_options){.count = 3, .more = "follower_mode: forward\n"});
    for (unsigned via = 0; via < 3; via++)
        for (unsigned node = 0; node < 3; node++)
            CLUSTER_WAIT(&cluster, samples_count(via, node, "/nodes") == 1, SAMPLE_MS);
    unsigned first = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    unsigned other = (first + 1) % 3, down = (first + 2) % 3;
    write_keys(other);
    cluster_kill_daemon(&cluster, other, "httpd");
    CLUSTER_WAIT(&cluster, node_is_ready(&cluster.nodes[other]), CLUSTER_SETTLE_MS);
    write_keys(other);
    CLUSTER_WAIT(&cluster,
                 cluster_post_id(&cluster, first, "/transfer", cluster.nodes[other].id).status ==
                     200,
                 CLUSTER_SETTLE_MS);
    for (unsigned via = 0; via < 3; via++)
        CLUSTER_WAIT(&cluster, leads(via, other), CLUSTER_SETTLE_MS);
    write_keys(other);
    for (unsigned via = 0; via < 3; via++)
        CLUSTER_WAIT(&cluster, writes(via, other) == 3 * WRITES, SAMPLE_MS);

    node_kill_all(&cluster.nodes[down]);
    CLUSTER_WAIT(&cluster, !is_reachable(first, down), CLUSTER_SETTLE_MS);
    write_keys(other);
    const cJSON *member = ask(first, down, "/nodes");
    CLUSTER_CHECK(&cluster, figure(member, "lag_entries") >= WRITES);
    CLUSTER_CHECK(&cluster, figure(member, "unreachable_since_ms") <= figure(answer, "time_ms"));
    CLUSTER_CHECK(&cluster, !strcmp(cJSON_GetStringValue(cJSON_GetObjectItem(member, "lag_reason")),
                                    "it does not answer"));
    CLUSTER_CHECK(&cluster, samples_count(first, down, "/nodes") == 1); /* its last one */
    /* The restarted node receives what the others have recorded. */
    node_start(&cluster.nodes[down]);
    CLUSTER_WAIT(&cluster, writes(down, other) == 4 * WRITES, SAMPLE_MS);
    CLUSTER_CHECK(&cluster, is_reachable(first, down));
    cJSON_Delete(answer);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("nodes", test_nodes_through_restarts_and_a_change_of_leader)
