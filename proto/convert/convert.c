#include "proto/convert/convert.h"

#include "proto/reads/evaluate.h"
#include "proto/reads/lock_wait.h"
#include "proto/reads/read.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"
#include "proto/status/nodes.h"
#include "proto/status/status.h"

/* Only local reads and status, which are neither stored nor forwarded to another node. */
static const struct format *const extensible[PROTO_NUMBERS_END] = {
    [PROTO_READ] = &read_format,
    [PROTO_READ_OK] = &read_ok_format,
    [PROTO_SCAN_OPEN] = &scan_open_format,
    [PROTO_SCAN_NEXT] = &scan_next_format,
    [PROTO_SCAN_CHUNK] = &scan_chunk_format,
    [PROTO_WATCH] = &watch_format,
    [PROTO_WATCH_OK] = &watch_ok_format,
    [PROTO_EVALUATE] = &evaluate_format,
    [PROTO_LOCK_WAIT] = &lock_wait_format,
    [PROTO_LOCK_WAIT_OK] = &lock_wait_format,
    [PROTO_AVAILABILITY_OK] = &availability_ok_format,
    [PROTO_NODE_STATE] = &node_state_format,
    [PROTO_NODES_OK] = &nodes_ok_format,
    [PROTO_RAFT_STATUS] = &status_request_format,
    [PROTO_RAFT_STATUS_OK] = &raft_status_format,
    [PROTO_STORE_STATUS] = &status_request_format,
    [PROTO_STORE_STATUS_OK] = &store_status_format,
};

const struct format *extensible_format(uint16_t type)
{
    return type < PROTO_NUMBERS_END ? extensible[type] : NULL;
}

static void convert(uint16_t type, struct wire_reader *body, uint16_t from, uint16_t to,
                    struct buffer *space)
{
    const struct format *format = extensible_format(type);
    if (!format)
        return;
    int code = format_convert(*body, format, from, to, space);
    *body =
        code ? (struct wire_reader){.failed = true} : wire_reader_of(space->bytes, space->length);
}

/* The handshake refuses releases that are even older. */
static uint16_t from_previous(uint16_t type, struct wire_reader *body, struct buffer *space)
{
    convert(type, body, MESSAGES_VERSION_MIN, MESSAGES_VERSION, space);
    return type;
}

static uint16_t to_previous(uint16_t type, struct wire_reader *body, struct buffer *space)
{
    convert(type, body, MESSAGES_VERSION, MESSAGES_VERSION_MIN, space);
    return type;
}

const struct bus_converter *converter_for(const struct hello *own, const struct hello *peer)
{
    static const struct bus_converter converter = {.received = from_previous,
                                                   .to_send = to_previous};
    bool is_current = own->version_max >= MESSAGES_VERSION && peer->version_max >= MESSAGES_VERSION;
    return is_current ? NULL : &converter;
}

int convert_and_call(const struct bus_converter *converter, struct bus_client *client,
                     uint16_t type, struct buffer *body, uint64_t deadline_ms, bus_reply_fn *fn,
                     void *context)
{
    struct buffer space = {0};
    if (converter && body) {
        struct wire_reader bytes = wire_reader_of(body->bytes, body->length);
        type = converter->to_send(type, &bytes, &space);
        body = bytes.at == body->bytes ? body : &space;
    }
    int code = bus_call(client, type, body, deadline_ms, fn, context);
    buffer_free(&space);
    return code;
}
