/* The services Lock and Election, with a storaged that has a queue of keys. */
#include "tests/unit/httpd/fixture.h"

#include "common/clock.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/etcd/rpc/etcd.h"
#include "proto/commands/eval.h"
#include "proto/commands/once.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"
#include "tests/unit/injected_clock.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define LOCK "POST /v3/lock/lock HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n"
#define BODY "{\"name\":\"bg==\",\"lease\":\"26\"}" /* the key is n/1a */

static struct fixture fixture;
static struct buffer txn_result;

/* The keys below "n/" in the order of their names. Each was created at the revision `created`. */
static struct {
    const char *key;
    uint64_t created;
} queue[3];
static unsigned queue_count, reads;
static struct bus_route watch_route; /* waits for changes from watch_from on */
static uint64_t watch_from, applied;

static void answer_records(struct bus_request *request)
{
    struct buffer reply = {0};
    scan_chunk_begin(&reply, NULL);
    for (unsigned i = 0; i < queue_count; i++)
        scan_chunk_add(&reply, &(struct scan_record){.revision = queue[i].created,
                                                     .key = (const uint8_t *)queue[i].key,
                                                     .key_bytes = strlen(queue[i].key),
                                                     .lineage.created = queue[i].created});
    scan_chunk_finish(&reply, &(struct scan_chunk_head){.index = applied, .keys = queue_count});
    bus_reply(&request->route, PROTO_SCAN_CHUNK, &reply);
    buffer_free(&reply);
    reads++;
}

/* A call for the current state is answered at once, and others when something changes. */
static void play_storaged(struct fixture *which, struct bus_request *request)
{
    struct watch watch;
    (void)which;
    if (request->type == PROTO_SCAN_OPEN)
        answer_records(request);
    if (request->type != PROTO_WATCH)
        return;
    ck_assert_int_eq(watch_decode(&request->body, &watch), 0);
    watch_route = request->route;
    watch_from = watch.from;
}

/* Deletes the first key of the queue. */
static void delete_first(void)
{
    struct buffer reply = {0};
    const char *key = queue[0].key;
    applied++;
    watch_ok_begin(&reply, NULL);
    watch_ok_add(&reply, &(struct watch_change){.index = applied,
                                                .kind = WATCH_DELETE,
                                                .key = (const uint8_t *)key,
                                                .key_bytes = strlen(key)});
    watch_ok_finish(&reply,
                    &(struct watch_head){.oldest = 1, .applied = applied, .next = applied + 1});
    memmove(queue, queue + 1, --queue_count * sizeof(*queue));
    watch_from = 0;
    bus_reply(&watch_route, PROTO_WATCH_OK, &reply);
    buffer_free(&reply);
}

static void open_fixture(void)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.on_storaged = play_storaged;
    applied = 77; /* the index of what raftd proposes */
    struct buffer result = {0};
    eval_result_begin(&result, &(struct eval_result){.entry = 77});
    eval_result_add(&result, &(struct eval_outcome){.count = 1}); /* the lease has no key yet */
    eval_result_add(&result, &(struct eval_outcome){.count = 1});
    once_result_encode(
        &txn_result,
        &(struct once_result){.index = 77, .result = result.bytes, .result_bytes = result.length});
    buffer_free(&result);
    fixture.txn_result = &txn_result;
    reads = 0;
    watch_from = 0;
}

static void close_fixture(void)
{
    fixture_close(&fixture);
    buffer_free(&txn_result);
}

static int begin_lock(void)
{
    char request[256];
    snprintf(request, sizeof(request), LOCK "Content-Length: %zu\r\n\r\n%s", strlen(BODY), BODY);
    return fixture_begin(&fixture, request);
}

#define WAIT_FOR(condition) WAIT_UNTIL(condition, fixture_turn(&fixture, 1))

static void set_queue(const char *first, const char *second)
{
    queue[0].key = first;
    queue[0].created = 60;
    queue[1].key = second;
    queue[1].created = 77;
    queue_count = second ? 2 : 1;
}

START_TEST(test_etcd_lock_is_free)
{
    open_fixture();
    set_queue("n/1a", NULL);
    struct fixture_answer answer = fixture_do(&fixture, "POST /v3/lock/lock", NULL, BODY);
    ck_assert_msg(answer.status == 200 && strstr(answer.body, "\"key\":\"bi8xYQ==\""), "%s",
                  answer.text);
    fixture_answer_free(&answer);
    close_fixture();
}
END_TEST

/* The order of the create revisions counts, not that of the keys. */
START_TEST(test_etcd_lock_waits_for_older_keys)
{
    char answer[1024] = "";
    open_fixture();
    set_queue("n/ff", "n/1a");
    int fd = begin_lock();
    WAIT_FOR(watch_from);
    ck_assert_uint_eq(watch_from, 78);
    ck_assert_int_lt(recv(fd, answer, sizeof(answer) - 1, 0), 0);
    delete_first();
    WAIT_FOR(recv(fd, answer, sizeof(answer) - 1, 0) > 0);
    ck_assert_msg(strstr(answer, "200 OK") && strstr(answer, "bi8xYQ=="), "%s", answer);
    ck_assert_uint_eq(reads, 2);
    close(fd);
    close_fixture();
}
END_TEST

/* Its key would block the others until the lease ends. */
START_TEST(test_etcd_lock_deletes_the_key_of_a_client_that_leaves)
{
    struct command command;
    open_fixture();
    set_queue("n/ff", "n/1a");
    int fd = begin_lock();
    WAIT_FOR(watch_from);
    unsigned calls = fixture.calls;
    close(fd);
    WAIT_FOR(fixture.calls > calls);
    ck_assert_int_eq(
        command_decode(fixture.last_command.bytes, fixture.last_command.length, &command), 0);
    ck_assert_uint_eq(command.operation, COMMAND_DELETE);
    ck_assert(command.condition == COMMAND_IF_REVISION && command.revision == 77);
    ck_assert_uint_eq(command.key_bytes, 4);
    ck_assert_mem_eq(command.key, "n/1a", 4);
    ck_assert_str_eq(fixture.last_author, "anonymous");
    ck_assert(fixture.last_proposed.may_use_reserve);
    close_fixture();
}
END_TEST

START_TEST(test_etcd_lock_is_withdrawn_after_an_unknown_outcome_but_not_for_ever)
{
    struct buffer first = {0};
    open_fixture();
    fixture.status = PROTO_STATUS_UNKNOWN;
    int fd = begin_lock();
    WAIT_FOR(command_operation_of(envelope_content(buffer_bytes(&fixture.last_command))) ==
             COMMAND_EVAL);
    struct bytes once = envelope_decode(buffer_bytes(&fixture.last_command), &(struct envelope){0});
    buffer_append(&first, once.bytes, once.length);
    unsigned calls = fixture.calls;
    WAIT_FOR(fixture.calls > calls + 1);
    once = envelope_decode(buffer_bytes(&fixture.last_command), &(struct envelope){0});
    ck_assert(once.bytes[0] == COMMAND_ONCE && !bytes_compare(once, buffer_bytes(&first)));
    WAIT_FOR(!LIST_EMPTY(&etcd_of(&fixture.front)->paused_withdrawals));
    clock_advance_us(5ull * 60 * 1000 * 1000);
    fixture_turn(&fixture, 1);
    WAIT_FOR(LIST_EMPTY(&etcd_of(&fixture.front)->paused_withdrawals) &&
             !writes_are_pending(fixture.front.writes));
    buffer_free(&first);
    close(fd);
    close_fixture();
}
END_TEST

/* The client then asks another node. */
START_TEST(test_etcd_lock_ends_when_the_node_ends)
{
    char answer[64];
    open_fixture();
    set_queue("n/ff", "n/1a");
    int fd = begin_lock();
    WAIT_FOR(watch_from);
    close_fixture();
    ck_assert_int_eq(recv(fd, answer, sizeof(answer), 0), 0);
    close(fd);
}
END_TEST

START_TEST(test_etcd_lock_of_an_expired_lease)
{
    open_fixture();
    set_queue("n/ff", NULL);
    struct fixture_answer answer = fixture_do(&fixture, "POST /v3/lock/lock", NULL, BODY);
    ck_assert_msg(answer.status == 404 && strstr(answer.body, "requested lease not found"), "%s",
                  answer.text);
    fixture_answer_free(&answer);
    close_fixture();
}
END_TEST

static void expect(const char *request, const char *body, int status, const char *part)
{
    struct fixture_answer answer = fixture_do(&fixture, request, NULL, body);
    ck_assert_msg(answer.status == status && strstr(answer.body, part), "%s: no \"%s\" in %s",
                  request, part, answer.text);
    fixture_answer_free(&answer);
}

START_TEST(test_etcd_election_names_the_leader)
{
    open_fixture();
    set_queue("n/1a", "n/05");
    queue[1].created = 50;
    expect("POST /v3/election/leader", "{\"name\":\"bg==\"}", 200, "\"key\":\"bi8wNQ==\"");
    queue_count = 0;
    expect("POST /v3/election/leader", "{\"name\":\"bg==\"}", 500, "\"election: no leader\"");
    expect("POST /v3/election/resign", "{}", 500, "\\\"leader\\\" field must be provided");
    expect("POST /v3/election/proclaim", "{}", 500, "\\\"leader\\\" field must be provided");
    close_fixture();
}
END_TEST

START_TEST(test_etcd_election_campaign_answers_the_create_revision)
{
    open_fixture();
    set_queue("n/1a", NULL);
    expect("POST /v3/election/campaign", "{\"name\":\"bg==\",\"lease\":\"26\",\"value\":\"dg==\"}",
           200,
           "\"leader\":{\"name\":\"bg==\",\"key\":\"bi8xYQ==\",\"rev\":\"60\",\"lease\":\"26\"}");
    close_fixture();
}
END_TEST

UNIT_MAIN("etcd_lock", test_etcd_lock_is_withdrawn_after_an_unknown_outcome_but_not_for_ever,
          test_etcd_lock_is_free, test_etcd_lock_waits_for_older_keys,
          test_etcd_lock_deletes_the_key_of_a_client_that_leaves,
          test_etcd_lock_ends_when_the_node_ends, test_etcd_lock_of_an_expired_lease,
          test_etcd_election_names_the_leader,
          test_etcd_election_campaign_answers_the_create_revision)
