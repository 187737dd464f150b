#include "proto/convert/convert.h"

#include "proto/previous/reads.h"
#include "proto/previous/status.h"
#include "proto/reads/evaluate.h"
#include "proto/reads/read.h"
#include "proto/reads/scan.h"
#include "proto/reads/watch.h"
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
    [PROTO_RAFT_STATUS] = &status_request_format,
    [PROTO_RAFT_STATUS_OK] = &raft_status_format,
    [PROTO_STORE_STATUS] = &status_request_format,
    [PROTO_STORE_STATUS_OK] = &store_status_format,
};

const struct format *extensible_format(uint16_t type)
{
    return type < PROTO_NUMBERS_END ? extensible[type] : NULL;
}

static struct format_version current(uint16_t type)
{
    return (struct format_version){extensible_format(type), MESSAGES_VERSION};
}

/* The handshake refuses releases that are even older. */
static struct format_version previous(uint16_t type)
{
    const struct previous_read *read = previous_read_of(type);
    return (struct format_version){read ? read->format : extensible_format(type),
                                   MESSAGES_VERSION - 1};
}

static void convert(struct wire_reader *body, struct format_version from, struct format_version to,
                    const void *defaults, struct buffer *space)
{
    if (from.format)
        *body = format_convert(*body, from, to, defaults, space)
                    ? (struct wire_reader){.failed = true}
                    : wire_reader_of(space->bytes, space->length);
}

static uint16_t from_previous(uint16_t type, struct wire_reader *body, struct buffer *space)
{
    if (previous_status_is_call(type))
        return previous_status_received(type, body, space);
    const struct previous_read *read = previous_read_of(type);
    uint16_t current_type = read ? read->current : type;
    convert(body, previous(type), current(current_type), read ? &read->implied : NULL, space);
    return current_type;
}

static uint16_t to_previous(uint16_t call, uint16_t type, struct wire_reader *body,
                            struct buffer *space)
{
    if (previous_status_is_call(call) && type != PROTO_REFUSED)
        return previous_status_to_send(call, body, space);
    const struct previous_read *read = previous_read_of(call);
    uint16_t previous_type =
        read && type != PROTO_REFUSED ? read->reply : previous_read_type(type, *body);
    convert(body, current(type), previous(previous_type), NULL, space);
    return previous_type;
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
        type = converter->to_send(0, type, &bytes, &space);
        body = bytes.at == body->bytes ? body : &space;
    }
    int code = bus_call(client, type, body, deadline_ms, fn, context);
    buffer_free(&space);
    return code;
}
