/* Tests the feed with a storaged that this file simulates. The sockets and raft/ are real. */
#include "tests/unit/raftd/consensus_events.h"
#include "tests/unit/raftd/output.h"
#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/datadir.h"
#include "proto/convert/convert.h"
#include "proto/message.h"
#include "proto/status/status.h"
#include "raftd/replication/feed.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define WAIT_MS TIMING_PATIENCE_MS

static char folder[] = "/tmp/conure-test-feed-XXXXXX";
static const struct config config = {.node_id = "node1",
                                     .bootstrap = true,
                                     .election_timeout_ms = 1000,
                                     .heartbeat_interval_ms = 100,
                                     .raft_advertise_address = {"h1", 7001},
                                     .http_advertise_address = {"h1", 8081}};
static struct hello hello;
static struct loop *loop;
static struct consensus *consensus;
static struct proposals *proposals;
static struct feed *feed;
static struct bus_server *storaged;
static bool refuses_status;
static unsigned status_requests, busy_replies, busy_replies_wanted;
static bool has_applied;
static uint16_t storaged_version = MESSAGES_VERSION;
static uint64_t storaged_index; /* applied */
static bool answers_calls;
static unsigned leaves_entries;
static struct message_list waiting;
static struct waiting_call waiting_last;

/* ---- storaged ---- */

static int on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                    struct buffer *welcome, struct error *error)
{
    struct hello own = hello_of(PROTO_ROLE_STORAGED, 7, "node1");
    own.version_max = storaged_version;
    bus_server_convert_client(storaged, converter_for(&own, &hello));
    (void)context;
    (void)body;
    (void)error;
    *ret_peer = 0;
    hello_encode(welcome, &own);
    return 0;
}

/* Applies all entries except the last `leaves_entries` of a call. Their results are their positions
 * in the message. */
static void on_apply_and_answer(struct bus_request *request)
{
    struct applied_and_answered_head head = {.answered_index = 0};
    struct apply_and_answer_head apply;
    struct message_list list;
    struct buffer body = {0};
    ck_assert_int_eq(apply_and_answer_decode(&request->body, &apply, &list), 0);
    struct wire_reader calls = wire_reader_of(apply.calls, apply.calls_bytes);
    ck_assert_int_eq(waiting_calls_decode(&calls, &waiting), 0);
    if (!waiting_calls_next(&waiting, &waiting_last))
        leaves_entries = 0;
    ck_assert_uint_eq(waiting.left, 0);
    applied_and_answered_begin(&body, NULL);
    for (uint8_t i = 0; i + leaves_entries < list.left; i++)
        applied_and_answered_add(&body, &(struct applied_result){&i, 1});
    head.applied.applied_index = apply.first_index - 1 + list.left - leaves_entries;
    storaged_index = head.applied.applied_index;
    if (answers_calls)
        head.answered_index = storaged_index;
    applied_and_answered_finish(&body, &head);
    bus_reply(&request->route, PROTO_APPLIED_AND_ANSWERED, &body);
    buffer_free(&body);
}

/* At first it has to write a checkpoint. */
static void on_apply(struct bus_request *request)
{
    struct applied_head head = {.status = PROTO_STATUS_BUSY};
    struct message_list list;
    struct apply_entry entry;
    struct buffer body = {0};
    struct apply_head apply;
    ck_assert_int_eq(apply_decode(&request->body, &apply, &list), 0);
    applied_begin(&body, NULL);
    if (busy_replies < busy_replies_wanted) {
        busy_replies++;
    } else {
        head.status = PROTO_STATUS_OK;
        head.applied_index = apply.first_index - 1 + list.left;
        while (apply_next(&list, &entry))
            applied_add(&body, &(struct applied_result){(const uint8_t *)"x", 1});
        has_applied = true;
        storaged_index = head.applied_index;
    }
    applied_finish(&body, &head);
    bus_reply(&request->route, PROTO_APPLIED, &body);
    buffer_free(&body);
}

static void on_request(void *context, struct bus_request *request)
{
    struct store_status status = {.health = PROTO_STATUS_OK,
                                  .applied_index = storaged_index,
                                  .applied_term = storaged_index > 0};
    struct buffer body = {0};
    (void)context;
    if (request->type == PROTO_APPLY)
        on_apply(request);
    if (request->type == PROTO_APPLY_AND_ANSWER)
        on_apply_and_answer(request);
    if (request->type != PROTO_STORE_STATUS)
        return;
    status_requests++;
    if (refuses_status) {
        bus_refuse(&request->route, PROTO_STATUS_BUSY, "not now");
        return;
    }
    store_status_encode(&body, &status);
    bus_reply(&request->route, PROTO_STORE_STATUS_OK, &body);
    buffer_free(&body);
}

/* ---- raftd ---- */

void events_on_store_replaced(struct raftd *raftd)
{
    (void)raftd;
}

void events_on_applied(struct raftd *raftd, const struct peer_state *state)
{
    (void)raftd;
    (void)state;
}

void events_on_storaged(struct raftd *raftd)
{
    (void)raftd;
}

bool events_is_current(struct raftd *raftd)
{
    (void)raftd;
    return true;
}

void events_on_failed(struct raftd *raftd, int code, const struct error *error)
{
    (void)raftd;
    ck_abort_msg("%d: %s", code, error->text);
}

static void start(void)
{
    struct error error = {""};
    ck_assert_ptr_nonnull(mkdtemp(folder));
    ck_assert_int_eq(datadir_enter(folder, &error), 0);
    ck_assert_int_eq(loop_new(&loop), 0);
    hello = hello_of(PROTO_ROLE_RAFTD, 5, "node1");
    struct bus_server_options server = {.loop = loop,
                                        .url = DATADIR_STORAGED_URL,
                                        .epoch = 7,
                                        .on_hello = on_hello,
                                        .on_request = on_request};
    ck_assert_msg(bus_server_new(&storaged, &server, &error) == 0, "%s", error.text);
    struct consensus_options options = {.loop = loop, .config = &config};
    ck_assert_msg(consensus_open(&consensus, &options, &error) == 0, "%s", error.text);
    proposals = proposals_new(consensus);
    struct feed_options feeding = {
        .loop = loop, .hello = &hello, .consensus = consensus, .proposals = proposals};
    ck_assert_msg(feed_new(&feed, &feeding, &error) == 0, "%s", error.text);
}

static void stop(void)
{
    char command[128];
    feed_free(feed);
    consensus_close(consensus);
    proposals_free(proposals);
    bus_server_free(storaged);
    loop_free(loop);
    ck_assert_int_eq(chdir("/"), 0);
    snprintf(command, sizeof(command), "rm -rf %s", folder);
    ck_assert_int_eq(system(command), 0);
}

static void wait_for_requests(unsigned count)
{
    uint64_t until_ms = clock_monotonic_ms() + WAIT_MS;
    while (status_requests < count) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(loop, 10);
    }
}

START_TEST(test_feed_refused_status_is_requested_again_after_a_pause_and_logged_once)
{
    refuses_status = true;
    output_capture();
    uint64_t before_ms = clock_monotonic_ms();
    start();
    wait_for_requests(3);
    ck_assert_uint_ge(clock_monotonic_ms() - before_ms, 1900);
    ck_assert_uint_eq(output_count("event=storaged_status_missing"), 1);
    ck_assert(!consensus_is_running(consensus));
    refuses_status = false;
    wait_for_requests(4);
    uint64_t until_ms = clock_monotonic_ms() + WAIT_MS;
    while (!consensus_is_running(consensus)) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(loop, 10);
    }
    stop();
}
END_TEST

static void turn(void)
{
    consensus_flush(consensus);
    feed_flush(feed);
    loop_turn(loop, 10);
}

#define TURN_UNTIL(condition) WAIT_UNTIL(condition, turn())

/* It begins to send entries once, however often they have to wait. */
START_TEST(test_feed_is_logged_once_while_storaged_is_busy)
{
    busy_replies_wanted = 5;
    output_capture();
    start();
    TURN_UNTIL(has_applied);
    ck_assert_uint_eq(busy_replies, busy_replies_wanted);
    ck_assert_uint_eq(output_count("event=feeding"), 1);
    stop();
}
END_TEST

/* As soon as the log may contain a command that it cannot apply, it gets no more entries. */
START_TEST(test_feed_refuses_a_storaged_that_is_older_than_the_members_must_be)
{
    storaged_version = MESSAGES_VERSION - 1;
    output_capture();
    start();
    TURN_UNTIL(has_applied);
    struct membership changed = *consensus_membership(consensus);
    changed.version_min = MESSAGES_VERSION;
    ck_assert_int_eq(consensus_propose_members(consensus, &changed), RAFT_DONE);
    has_applied = false;
    TURN_UNTIL(output_count("conure-storaged is of an earlier release") > 0);
    ck_assert(!has_applied && !feed_is_up(feed));
    storaged_version = MESSAGES_VERSION; /* it was upgraded */
    TURN_UNTIL(has_applied);
    stop();
}
END_TEST

/* ---- results ---- */

#define FRONT 30u /* the boot epoch of httpd */

static struct bus_server *raftd;
static struct bus_client *httpd;
static unsigned results;
static struct buffer result_bytes; /* of all commands of the last RESULT */

static int on_httpd_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                          struct buffer *welcome, struct error *error)
{
    (void)context, (void)body, (void)error;
    *ret_peer = PROTO_ROLE_HTTPD;
    bus_server_name_client(raftd, FRONT);
    hello_encode(welcome, &hello);
    return 0;
}

static void on_httpd_request(void *context, struct bus_request *request)
{
    static const struct leader_hint no_hint;
    struct message_list list;
    size_t bytes = request->body.left;
    (void)context;
    ck_assert_int_eq(propose_decode(&request->body, &list), 0);
    proposals_propose_batch(proposals, &request->route, list, bytes, NULL, &no_hint);
}

static int on_raftd_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    (void)context, (void)body;
    *ret_epoch = hello.boot_epoch;
    return 0;
}

static void ignore(void *context)
{
    (void)context;
}

static void on_result(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct result_head head;
    struct message_list list;
    struct result_record record;
    (void)context;
    if (end != BUS_REPLIED)
        return;
    ck_assert_uint_eq(type, PROTO_RESULT);
    ck_assert_int_eq(result_decode(body, &head, &list), 0);
    result_bytes.length = 0;
    while (result_next(&list, &record)) {
        ck_assert_uint_eq(record.status, PROTO_STATUS_OK);
        buffer_append(&result_bytes, record.result, record.result_bytes);
    }
    results++;
}

static void start_httpd(void)
{
    struct error error = {""};
    struct bus_server_options server = {.loop = loop,
                                        .url = DATADIR_RAFTD_URL,
                                        .epoch = hello.boot_epoch,
                                        .on_hello = on_httpd_hello,
                                        .on_request = on_httpd_request};
    struct bus_client_options client = {.loop = loop,
                                        .url = DATADIR_RAFTD_URL,
                                        .on_welcome = on_raftd_welcome,
                                        .on_up = ignore,
                                        .on_down = ignore};
    ck_assert_msg(bus_server_new(&raftd, &server, &error) == 0, "%s", error.text);
    ck_assert_msg(bus_client_new(&httpd, &client, &error) == 0, "%s", error.text);
    TURN_UNTIL(bus_client_is_up(httpd) && has_applied);
}

/* Proposes two commands, and waits until storaged has applied them. */
static void propose_two(void)
{
    struct buffer body = {0};
    struct propose_record record = {.command = (const uint8_t *)"c", .command_bytes = 1};
    propose_begin(&body);
    propose_add(&body, &record);
    propose_add(&body, &record);
    ck_assert_int_eq(
        bus_call(httpd, PROTO_PROPOSE, &body, clock_monotonic_ms() + WAIT_MS, on_result, NULL), 0);
    buffer_free(&body);
    TURN_UNTIL(!proposals_is_empty(proposals));
    TURN_UNTIL(proposals_is_empty(proposals));
}

START_TEST(test_feed_sends_only_the_results_that_storaged_has_not_sent)
{
    output_capture();
    start();
    start_httpd();
    answers_calls = true;
    propose_two();
    ck_assert_uint_eq(waiting_last.front, FRONT);
    ck_assert_uint_ne(waiting_last.correlation, 0);
    ck_assert_uint_eq(waiting_last.count, 2);
    ck_assert_uint_eq(waiting_last.first_index, storaged_index - 1);
    answers_calls = false;
    propose_two();
    TURN_UNTIL(results > 0);
    ck_assert_uint_eq(results, 1); /* the first two have none */
    ck_assert_uint_eq(result_bytes.bytes[1], result_bytes.bytes[0] + 1);
    leaves_entries = 1; /* the other one follows without a call */
    propose_two();
    TURN_UNTIL(results == 2);
    ck_assert_uint_eq(result_bytes.length, 2);
    ck_assert_uint_eq(result_bytes.bytes[1], 0);
    bus_client_free(httpd);
    bus_server_free(raftd);
    buffer_free(&result_bytes);
    stop();
}
END_TEST

UNIT_MAIN("feed", test_feed_sends_only_the_results_that_storaged_has_not_sent,
          test_feed_refuses_a_storaged_that_is_older_than_the_members_must_be,
          test_feed_is_logged_once_while_storaged_is_busy,
          test_feed_refused_status_is_requested_again_after_a_pause_and_logged_once)
