/* The requests for etcdd, in gRPC and in JSON. */
#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/messages.h"
#include "httpd/etcd/lifecycle.h"
#include "httpd/etcd/rpc/etcd.h"
#include "tests/search/fuzz/front/backend.h"
#include "tests/search/fuzz/front/call.h"
#include "tests/search/fuzz/front/world.h"

#include <stdio.h>

#define PREFIX_BYTES 5u /* of a message of gRPC */
#define SCHEMAS(name) &etcd_##name##_request_schema, &etcd_##name##_response_schema

/* ---- requests ---- */

static void encode(struct fuzz_call *call, const char *grpc_path, const char *json_path,
                   const struct schema *request, const struct schema *response, const void *message)
{
    struct buffer *body = &call->body;
    snprintf(call->path, sizeof(call->path), "%s", call->is_grpc ? grpc_path : json_path);
    call->schema = response;
    buffer_append(body, (uint8_t[PREFIX_BYTES]){0}, call->is_grpc ? PREFIX_BYTES : 0);
    message_encode(request, call->is_grpc ? ENCODING_PROTOBUF : ENCODING_JSON, message, body);
    if (call->is_grpc)
        wire_store_u32(body->bytes + 1, __builtin_bswap32((uint32_t)body->length - PREFIX_BYTES));
}

static struct etcd_range_request random_range(struct fuzz_call *call)
{
    struct etcd_range_request range = {.key = bytes_of_text(call->key),
                                       .serializable = world_one_in(3)};
    if (world_one_in(4)) {
        call_expect(call, 1, false);
        return range;
    }
    range.range_end = bytes_of_text(call->end_key);
    range.limit = world_one_in(3) ? world_below(MODEL_KEYS) : 0;
    range.sort_order = world_one_in(3) ? ETCD_SORT_DESCEND : ETCD_SORT_ASCEND;
    if (world_one_in(5))
        range.sort_target = world_one_in(2) ? ETCD_SORT_CREATE : ETCD_SORT_VALUE;
    call_expect(call, (unsigned)range.limit, range.sort_order == ETCD_SORT_DESCEND);
    return range;
}

static struct etcd_put_request random_put(struct fuzz_call *call)
{
    struct bytes value = bytes_of_text(call_write_value(call));
    return (struct etcd_put_request){bytes_of_text(call_write_key(call)), value,
                                     .prev_kv = world_one_in(2)};
}

static void make_range(struct fuzz_call *call)
{
    struct etcd_range_request range = random_range(call);
    if (world_one_in(4))
        range.revision = (int64_t)call_go_back(call);
    encode(call, "/etcdserverpb.KV/Range", "/v3/kv/range", SCHEMAS(range), &range);
    if (call->is_grpc && world_one_in(3)) {
        strcpy(call->path, "/etcdserverpb.KV/RangeStream");
        call->schema = &etcd_range_stream_response_schema;
    }
}

static void make_put(struct fuzz_call *call)
{
    struct etcd_put_request put = random_put(call);
    encode(call, "/etcdserverpb.KV/Put", "/v3/kv/put", SCHEMAS(put), &put);
}

static void make_txn(struct fuzz_call *call)
{
    struct etcd_range_request ranges[3];
    struct etcd_put_request put;
    struct etcd_request_op steps[COUNT(ranges) + 1] = {0};
    struct etcd_txn_request txn = {.success = steps,
                                   .success_count = 1 + world_below(COUNT(ranges))};
    for (size_t i = 0; i < txn.success_count; i++) {
        ranges[i] = random_range(call);
        steps[i].request_range = &ranges[i];
    }
    if (world_one_in(2)) {
        put = random_put(call);
        steps[txn.success_count++].request_put = &put;
    }
    encode(call, "/etcdserverpb.KV/Txn", "/v3/kv/txn", SCHEMAS(txn), &txn);
}

static void make_watch(struct fuzz_call *call)
{
    struct etcd_watch_create_request create = {bytes_of_text(call->key),
                                               bytes_of_text(call->end_key),
                                               .start_revision = (int64_t)call_go_back(call)};
    call->kind = CALL_WATCH;
    encode(call, "/etcdserverpb.Watch/Watch", "/v3/watch", SCHEMAS(watch),
           &(struct etcd_watch_request){&create});
}

static void make_election(struct fuzz_call *call)
{
    struct etcd_leader_request leader = {bytes_of_text(call->is_forbidden ? FORBIDDEN : "a")};
    call->first = 0;
    call->end = 1;
    if (world_one_in(2)) {
        call_expect(call, 1, false);
        encode(call, "/v3electionpb.Election/Leader", "/v3/election/leader", SCHEMAS(leader),
               &leader);
        return;
    }
    call->kind = CALL_OBSERVE;
    call->change = model_state(0, call->change);
    encode(call, "/v3electionpb.Election/Observe", "/v3/election/observe", SCHEMAS(leader),
           &leader);
}

static void make(struct fuzz_call *call)
{
    static void (*const makers[])(struct fuzz_call *) = {
        make_range, make_range, make_range, make_range, make_put,
        make_put,   make_txn,   make_txn,   make_watch, make_election};
    makers[world_below(COUNT(makers))](call);
}

/* ---- responses ---- */

/* In protobuf, the values appear as they are. */
static void decode_message(struct fuzz_call *call, size_t begin, size_t end)
{
    max_align_t message[16];
    struct arena arena = {0};
    struct error error = {""};
    int code = message_decode(call->schema, call->is_grpc ? ENCODING_PROTOBUF : ENCODING_JSON,
                              call->received.bytes + begin, end - begin, &arena, message, &error);
    call_require(call, !code, error.text);
    message_encode(call->schema, ENCODING_PROTOBUF, message, &call->text);
    arena_free(&arena);
}

/* These return the length of the first message, or 0 if it is incomplete. */
static size_t decode_grpc(struct fuzz_call *call)
{
    if (call->received.length < PREFIX_BYTES)
        return 0;
    size_t end = PREFIX_BYTES + (size_t)__builtin_bswap32(wire_load_u32(call->received.bytes + 1));
    if (end > call->received.length)
        return 0;
    decode_message(call, PREFIX_BYTES, end);
    return end;
}

static size_t decode_json(struct fuzz_call *call, bool is_end)
{
    static const char result[] = "{\"result\":";
    const char *begin = (const char *)call->received.bytes, *end = find_text(&call->received, "\n");
    size_t length = end ? (size_t)(end + 1 - begin) : is_end ? call->received.length : 0;
    if (length && call->status == HTTP_OK && call->kind == CALL_UNARY)
        decode_message(call, 0, length);
    else if (end && find_text(&call->received, result) == begin)
        decode_message(call, strlen(result), length - strlen("}\n"));
    else
        buffer_append(&call->text, begin, length);
    return length;
}

static void decode(struct fuzz_call *call, bool is_end)
{
    for (size_t length; (length = call->is_grpc ? decode_grpc(call) : decode_json(call, is_end));)
        drop_front(&call->received, length);
}

static enum outcome outcome(const struct fuzz_call *call)
{
    static const struct {
        const char *text;
        enum outcome outcome;
    } errors[] = {
        {"permission denied", OUTCOME_DENIED},   {"invalid auth token", OUTCOME_DENIED},
        {"user name is empty", OUTCOME_DENIED},  {"too many wrong tokens", OUTCOME_DENIED},
        {"grpc-status: 12\n", OUTCOME_DENIED},   {"have too many bytes", OUTCOME_OVERLOADED},
        {"too many requests", OUTCOME_NOT_DONE}, {"no leader", OUTCOME_NOT_DONE},
        {"grpc-status: 0\n", OUTCOME_OK},
    };
    for (unsigned i = 0; i < COUNT(errors); i++)
        if (find_text(&call->fields, errors[i].text) || find_text(&call->text, errors[i].text))
            return errors[i].outcome;
    if (call->status == HTTP_NOT_FOUND)
        return OUTCOME_DENIED;
    return call->status == HTTP_OK && !call->is_grpc ? OUTCOME_OK : OUTCOME_UNKNOWN;
}

static struct etcd etcd;
const struct fuzz_front fuzz_front = {.has_http2 = true,
                                      .token_scheme = "",
                                      .front = &etcd.front,
                                      .start = etcd_start,
                                      .end = etcd_end,
                                      .make = make,
                                      .decode = decode,
                                      .outcome = outcome};
