/* A storaged that stores nothing, and reports no expiry by itself. */
#include "tests/unit/raftd/whole/world.h"

#include "common/datadir.h"
#include "proto/commands/lease.h"

#define WAITING_MAX 256u

struct storaged storaged;

static struct bus_server *server;
static struct waiting {
    struct bus_request request;
    struct buffer body;
} waiting[WAITING_MAX];
static unsigned waiting_count;

static void apply(uint16_t type, struct wire_reader body, struct buffer *reply)
{
    static uint8_t result[LIMIT_VALUE_BYTES_CAP];
    struct apply_and_answer_head head; /* begins like an apply_head */
    struct message_list list;
    struct apply_entry entry;
    storaged.batch_bytes_max = MAX(storaged.batch_bytes_max, body.left);
    const struct format *format = type == PROTO_APPLY ? &apply_format : &apply_and_answer_format;
    ck_assert_int_eq(format_decode_list(&body, format, &head, &list), 0);
    ck_assert_uint_eq(head.first_index, storaged.applied_index + 1);
    storaged.batch_records_max = MAX(storaged.batch_records_max, list.left);
    applied_begin(reply, NULL);
    while (reply->length < LIMIT_APPLIED_BYTES_SOFT && apply_next(&list, &entry)) {
        applied_add(reply, &(struct applied_result){result, storaged.result_bytes});
        storaged.applied_index++;
        storaged.applied_term = entry.term;
    }
    applied_finish(reply, &(struct applied_head){.applied_index = storaged.applied_index});
}

static void answer(const struct bus_request *request)
{
    struct wire_reader body = request->body;
    struct buffer reply = {0};
    if (request->type == PROTO_APPLY || request->type == PROTO_APPLY_AND_ANSWER) {
        apply(request->type, body, &reply);
        bus_reply(&request->route, PROTO_APPLIED, &reply);
    } else if (request->type == PROTO_STORE_STATUS) {
        store_status_encode(&reply,
                            &(struct store_status){.applied_index = storaged.applied_index,
                                                   .applied_term = storaged.applied_term,
                                                   .durable_index = storaged.durable_index,
                                                   .health = storaged.health,
                                                   .quota.needs_checks = storaged.needs_checks});
        bus_reply(&request->route, PROTO_STORE_STATUS_OK, &reply);
    } else if (request->type == PROTO_QUOTA_CHECK) {
        uint8_t verdicts[LIMIT_BATCH_RECORDS_MAX];
        struct message_list list;
        ck_assert_int_eq(quota_check_decode(&body, &storaged.check, &list), 0);
        memset(verdicts, storaged.verdict, list.left);
        quota_checked_encode(&reply, &(struct quota_checked){verdicts, list.left});
        bus_reply(&request->route, PROTO_QUOTA_CHECKED, &reply);
    } else if (request->type == PROTO_LEASE_USE) {
        ck_assert_int_eq(lease_use_decode(&body, &storaged.use), 0);
        lease_ok_begin(&reply, &(struct lease_reply){.status = storaged.lease_status});
        bus_reply(&request->route, PROTO_LEASE_USED, &reply);
    } else if (request->type == PROTO_LEASE_POLL) {
        ck_assert_int_eq(lease_poll_decode(&body, &storaged.poll), 0);
        storaged.poll_route = request->route;
    } else if (request->type == PROTO_LEASE_DUE) {
        ck_assert_int_eq(lease_due_decode(&body, &storaged.passed_ms), 0);
        storaged.due_route = request->route;
    }
    buffer_free(&reply);
}

static void on_request(void *context, struct bus_request *request)
{
    if (request->type == PROTO_RAFT_STATUS) { /* of world_settle */
        bus_refuse(&request->route, PROTO_STATUS_BAD_REQUEST, "");
        return;
    }
    storaged.calls[request->type == PROTO_APPLY_AND_ANSWER ? PROTO_APPLY : request->type]++;
    if (!storaged.hangs) {
        answer(request);
        return;
    }
    ck_assert_uint_lt(waiting_count, WAITING_MAX);
    struct waiting *call = &waiting[waiting_count++];
    *call = (struct waiting){.request = *request};
    buffer_append(&call->body, request->body.at, request->body.left);
    call->request.body = wire_reader_of(call->body.bytes, call->body.length);
}

void storaged_resume(void)
{
    storaged.hangs = false;
    for (unsigned i = 0; i < waiting_count; i++) {
        answer(&waiting[i].request);
        buffer_free(&waiting[i].body);
    }
    waiting_count = 0;
    world_settle();
}

static int on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                    struct buffer *welcome, struct error *error)
{
    struct hello own = hello_of(PROTO_ROLE_STORAGED, 7 + storaged.restarts, config.node_id);
    *ret_peer = 0;
    hello_encode(welcome, &own);
    return 0;
}

void storaged_start(void)
{
    struct error error = {""};
    struct bus_server_options options = {.loop = raftd.loop,
                                         .url = DATADIR_STORAGED_URL,
                                         .epoch = 7 + storaged.restarts,
                                         .on_hello = on_hello,
                                         .on_request = on_request};
    ck_assert_msg(!bus_server_new(&server, &options, &error), "%s", error.text);
}

void storaged_stop(void)
{
    bus_server_free(server);
}

void storaged_start_again(void)
{
    storaged.restarts++;
    storaged_start();
    while (feed_storaged_hello(raftd.feed)->boot_epoch != 7 + storaged.restarts) {
        world_advance(1);
        loop_turn(raftd.loop, 1);
    }
    world_settle();
}
