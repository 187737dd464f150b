/* What GET /nodes shows, and what httpd counts for it. */
#include "httpd/report/nodes.h"

#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "httpd/http/share.h"
#include "httpd/report/sampling.h"
#include "httpd/routes.h"
#include "proto/message.h"

#include "tests/unit/httpd/fixture.h"
#include "tests/unit/unit.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define BEGIN_MS 1000000u

/* ---- the answer ---- */

static struct raft_status raft;
static struct node_sample samples[8];
static cJSON *answer;

/* node1 answers and leads. */
static void setup(void)
{
    memset(&raft, 0, sizeof(raft));
    memset(samples, 0, sizeof(samples));
    strcpy(raft.node_id, "node1");
    strcpy(raft.leader.id, "node1");
    raft.commit_index = 500;
    raft.servers_count = 3;
    for (unsigned i = 0; i < 3; i++) {
        snprintf(raft.servers[i].id, sizeof(raft.servers[i].id), "node%u", i + 1);
        raft.servers[i].voter = i < 2;
        raft.peers[i].connected = i == 1;
        raft.peers[i].round_trip_us = 250;
    }
    for (unsigned i = 0; i < 8; i++) {
        strcpy(samples[i].version, "0.3.0");
        samples[i].time_ms = BEGIN_MS + i * (uint64_t)NODE_SAMPLE_MS;
    }
}

static void render(size_t count)
{
    struct buffer text = {0};
    nodes_render(&text, &(struct nodes_head){BEGIN_MS + 60000}, &raft, samples, count);
    buffer_append(&text, "", 1);
    cJSON_Delete(answer);
    answer = cJSON_Parse((const char *)text.bytes);
    ck_assert_msg(answer != NULL, "%s", (const char *)text.bytes);
    buffer_free(&text);
}

static const cJSON *member(int index)
{
    return cJSON_GetArrayItem(cJSON_GetObjectItem(answer, "members"), index);
}

static const cJSON *sample_at(int index, int number)
{
    return cJSON_GetArrayItem(cJSON_GetObjectItem(member(index), "samples"), number);
}

/* -1: there is none. */
static double figure(const cJSON *object, const char *name)
{
    const cJSON *item = cJSON_GetObjectItemCaseSensitive(object, name);
    return cJSON_IsNumber(item) ? item->valuedouble : -1;
}

static const char *reason(int index)
{
    const char *text = cJSON_GetStringValue(cJSON_GetObjectItem(member(index), "lag_reason"));
    return text ? text : "";
}

START_TEST(test_nodes_counts_are_those_of_the_interval)
{
    setup();
    for (unsigned i = 0; i < 3; i++) {
        samples[i].answers[NODE_READS] = 100 + i * 40;
        samples[i].read_buckets[1] = 100 + i * 30; /* 250 to 500 us */
        samples[i].read_buckets[14] = i * 10;      /* without an end */
        samples[i].syncs = i * 10;
        samples[i].sync_us = i * 30000;
        samples[i].memory_bytes[NODE_RAFTD] = 4096;
        samples[i].started_ms[NODE_RAFTD] = BEGIN_MS;
        samples[i].is_leader = i == 2;
        samples[i].cpu_us[NODE_RAFTD] = i == 2 ? 3000 : 900000; /* it was restarted */
    }
    render(3);
    ck_assert_int_eq(cJSON_GetArraySize(cJSON_GetObjectItem(member(0), "samples")), 2);
    const cJSON *last = sample_at(0, 1), *daemons = cJSON_GetObjectItem(last, "daemons");
    ck_assert(figure(last, "interval_ms") == NODE_SAMPLE_MS);
    ck_assert(figure(last, "reads") == 40 && figure(last, "writes") == 0);
    ck_assert(figure(last, "read_p50_ms") == 0.42 && figure(last, "read_p99_ms") == 5000);
    ck_assert(figure(last, "write_p50_ms") == -1); /* there was none */
    ck_assert(figure(last, "log_syncs") == 10 && figure(last, "log_sync_ms") == 3);
    ck_assert(figure(cJSON_GetObjectItem(daemons, "raftd"), "cpu_ms") == 3);
    ck_assert(figure(cJSON_GetObjectItem(daemons, "raftd"), "uptime_s") == 10);
    ck_assert(cJSON_IsTrue(cJSON_GetObjectItem(last, "is_leader")));
    ck_assert(cJSON_IsFalse(cJSON_GetObjectItem(sample_at(0, 0), "is_leader")));
    ck_assert_ptr_null(cJSON_GetObjectItem(daemons, "etcdd"));
}
END_TEST

START_TEST(test_nodes_gap_has_no_counts)
{
    setup();
    render(1); /* nothing to compare it to */
    ck_assert(figure(sample_at(0, 0), "time_ms") == BEGIN_MS);
    ck_assert(figure(sample_at(0, 0), "reads") == -1);
    samples[1].time_ms = BEGIN_MS + 2 * NODE_SAMPLE_MS; /* one is missing */
    samples[2].time_ms = BEGIN_MS + 5 * NODE_SAMPLE_MS;
    samples[2].connections = 7;
    render(3);
    ck_assert(figure(sample_at(0, 0), "interval_ms") == 2 * NODE_SAMPLE_MS);
    ck_assert(figure(sample_at(0, 1), "interval_ms") == -1);
    ck_assert(figure(sample_at(0, 1), "reads") == -1);
    ck_assert(figure(sample_at(0, 1), "connections") == 7);
}
END_TEST

START_TEST(test_nodes_members_that_are_down_or_older)
{
    setup();
    samples[0].server = 2; /* node2 is of an earlier release */
    samples[0].applied_index = 100;
    render(1);
    ck_assert(cJSON_IsTrue(cJSON_GetObjectItem(member(0), "is_leader")));
    ck_assert(cJSON_IsTrue(cJSON_GetObjectItem(member(0), "reachable")));
    ck_assert(cJSON_IsTrue(cJSON_GetObjectItem(member(1), "reachable")));
    ck_assert(figure(member(1), "round_trip_us") == 250 && figure(member(1), "lag_entries") == -1);
    ck_assert_ptr_null(sample_at(1, 0));
    ck_assert_str_eq(reason(1), "");
    ck_assert(cJSON_IsFalse(cJSON_GetObjectItem(member(2), "reachable")));
    ck_assert(figure(member(2), "unreachable_since_ms") == BEGIN_MS);
    ck_assert(figure(member(2), "lag_entries") == 400 && figure(member(2), "lag_ms") == 60000);
    ck_assert_str_eq(reason(2), "it does not answer");
    render(0); /* nothing is known about node3 either */
    ck_assert_str_eq(reason(2), "it does not answer");
    ck_assert(figure(member(2), "unreachable_since_ms") == -1);
}
END_TEST

START_TEST(test_nodes_say_why_one_lags)
{
    static const struct {
        struct node_sample sample;
        const char *reason;
    } rows[] = {
        {{.lag_entries = 0, .health = PROTO_STATUS_NO_SPACE}, ""},
        {{.lag_entries = 9, .is_installing = true}, "it is receiving a snapshot"},
        {{.lag_entries = 9, .health = PROTO_STATUS_NO_SPACE}, "its disk is full"},
        {{.lag_entries = 9, .health = PROTO_STATUS_DAMAGED}, "its data is damaged"},
        {{.lag_entries = 9, .health = PROTO_STATUS_UNAVAILABLE}, "its storaged does not answer"},
        {{.lag_entries = 9, .syncs = 2, .sync_us = 400000}, "its disk needs 200 ms for a sync"},
        {{.lag_entries = 9, .applied_index = 10, .last_log_index = 19},
         "it has received the entries, but not applied them yet"},
        {{.lag_entries = 9, .applied_index = 10, .last_log_index = 11},
         "it is still receiving the entries"},
    };
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        setup();
        samples[1] = rows[i].sample;
        samples[1].time_ms = BEGIN_MS + NODE_SAMPLE_MS;
        samples[0].server = samples[1].server = 1;
        render(2);
        ck_assert_str_eq(reason(1), rows[i].reason);
    }
}
END_TEST

/* ---- what httpd counts ---- */

static void set_number(const char *name, unsigned number)
{
    char text[16];
    snprintf(text, sizeof(text), "%u", number);
    ck_assert_int_eq(setenv(name, text, 1), 0);
}

/* httpd begins again with the memory that it shares with others. */
static void start_httpd(void)
{
    share_open(SHARE_HTTPD);
    share_name_routes(routes);
}

static void count(const char *path, unsigned method, unsigned status)
{
    unsigned allowed;
    const struct route *route = route_find(routes, path, strlen(path), method, &allowed);
    metrics_count(&share_own()->figures.metrics, (size_t)(route - routes), status, 300);
}

START_TEST(test_nodes_samples_survive_a_restart_of_httpd)
{
    struct node_sample before = {0}, after = {0};
    set_number(INHERIT_SHARED_VARIABLE, (unsigned)memfd_create("share", 0));
    set_number(DAEMON_NUMBER_VARIABLE, 1);
    start_httpd();
    count("/kv/a", METHOD_GET, 404);
    count("/kv/a", METHOD_PUT, 503);
    count("/kv", METHOD_GET, 200);
    count("/watch", METHOD_GET, 200);
    count("/status", METHOD_GET, 200);
    sampling_add_clients(&before);
    start_httpd();
    count("/kv/a", METHOD_DELETE, 200);
    count("/txn", METHOD_POST, 200);
    sampling_add_clients(&after);
    for (unsigned i = 0; i < NODE_REQUESTS; i++) {
        ck_assert_uint_eq(before.answers[i], 1);
        ck_assert_uint_eq(after.answers[i], i == NODE_WRITES ? 3 : 1);
    }
    ck_assert_uint_eq(after.errors, 1);
    ck_assert_uint_eq(after.read_buckets[1], 1);
    ck_assert_uint_eq(after.write_buckets[1], 3);
}
END_TEST

/* ---- the request ---- */

static void expect(struct fixture *fixture, const char *target, int status, const char *text)
{
    struct fixture_answer got = fixture_do(fixture, target, NULL, NULL);
    ck_assert_int_eq(got.status, status);
    ck_assert_msg(strstr(got.text, text) != NULL, "%s", got.text);
    fixture_answer_free(&got);
}

START_TEST(test_nodes_of_an_earlier_raftd_and_wrong_times)
{
    struct fixture fixture;
    fixture_open(&fixture, FOLLOWER_REDIRECT); /* its raftd refuses the message */
    expect(&fixture, "GET /nodes", 503, "raftd does not answer on this node");
    expect(&fixture, "GET /nodes?since=5m", 400, "query parameter since: invalid value");
    expect(&fixture, "GET /nodes?since=", 400, "query parameter since: invalid value");
    expect(&fixture, "GET /nodes?since=-1", 400, "query parameter since: invalid value");
    expect(&fixture, "GET /nodes?until=1", 400, "until");
    fixture_close(&fixture);
}
END_TEST

UNIT_MAIN("nodes", test_nodes_counts_are_those_of_the_interval, test_nodes_gap_has_no_counts,
          test_nodes_members_that_are_down_or_older, test_nodes_say_why_one_lags,
          test_nodes_samples_survive_a_restart_of_httpd,
          test_nodes_of_an_earlier_raftd_and_wrong_times)
