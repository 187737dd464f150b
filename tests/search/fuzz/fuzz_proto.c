/* Every decoder of proto/, the frame, and raftd's records and membership: any bytes give a
 * result or an error, and a result can be read completely. The first byte chooses the decoder:
 * the number of a message, or one of `others`. Owner: tests/search/fuzz. */
#include "tests/search/fuzz/scratch.h"

#include "common/bus/frame.h"
#include "common/crc32c.h"
#include "proto/convert/convert.h"
#include "raftd/disk/membership.h"
#include "raftd/disk/record.h"
#include "raftd/disk/segment.h"
#include "tests/support/lib/message_formats.h"

static volatile uint64_t sink; /* bytes given out are read, so that the sanitizer sees them */

static void touch(const void *bytes, size_t length)
{
    for (size_t i = 0; i < length; i++)
        sink += ((const uint8_t *)bytes)[i];
}

/* ---- messages ---- */

static void message(uint16_t number, const uint8_t *bytes, size_t length)
{
    struct buffer again = {0};
    if (!message_rewrite(message_formats[number], bytes, length, &again) &&
        (again.length != length || (length && memcmp(again.bytes, bytes, length))))
        abort(); /* the same message has two encodings */
    buffer_free(&again);
}

/* The same bytes from a daemon of the previous release. What was converted can be converted back. */
static void previous_message(uint16_t number, const uint8_t *bytes, size_t length)
{
    const struct bus_converter *converter = converter_for(&(struct hello){0}, &(struct hello){0});
    struct wire_reader body = wire_reader_of(bytes, length);
    struct buffer received = {0}, sent = {0};
    uint16_t type = converter->received(number, &body, &received);
    if (received.length && !body.failed &&
        !message_rewrite(message_formats[type], body.at, body.left, &sent)) {
        (void)converter->to_send(type, &body, &sent);
        if (body.failed)
            abort();
    }
    buffer_free(&received);
    buffer_free(&sent);
}

/* ---- commands, and what has a format of its own ---- */

static void command(const uint8_t *bytes, size_t length)
{
    static const struct format *const formats[] = {
        &once_format,           &once_result_format,   &forget_format,       &lease_grant_format,
        &lease_grant_as_format, &lease_revoke_format,  &lock_command_format, &with_client_format,
        &auth_change_format,    &user_format,          &permission_format,   &token_delete_format,
        &compact_format,        &erase_history_format, &txn_result_format,   &command_result_format,
        &save_deadlines_format, &clear_deadline_format};
    for (unsigned i = 0; i < sizeof(formats) / sizeof(*formats); i++) {
        struct buffer again = {0};
        (void)message_rewrite(formats[i], bytes, length, &again);
        buffer_free(&again);
    }
    struct envelope envelope;
    struct bytes content =
        envelope_content(envelope_decode((struct bytes){bytes, length}, &envelope));
    touch(envelope.author, envelope.author_bytes);
    touch(content.bytes, content.length);
    (void)lease_named_by((struct bytes){bytes, length});
    struct eval eval;
    struct eval_item item;
    if (!eval_decode(bytes, length, &eval))
        while (eval_next(&eval.items, &item))
            touch(item.value, item.value_bytes);
    struct command put;
    if (!command_decode(bytes, length, &put)) {
        touch(put.key, put.key_bytes);
        touch(put.value, put.value_bytes);
    }
}

static void transaction(const uint8_t *bytes, size_t length)
{
    struct txn txn;
    struct txn_compare compare;
    struct txn_operation operation;
    if (txn_decode(bytes, length, &txn))
        return;
    while (txn_compare_next(&txn.compares, &compare)) {
        touch(compare.key, compare.key_bytes);
        touch(compare.value, compare.value_bytes);
    }
    while (txn_operation_next(&txn.thens, &operation))
        touch(operation.key, operation.key_bytes);
    while (txn_operation_next(&txn.elses, &operation))
        touch(operation.value, operation.value_bytes);
}

static void token(const uint8_t *bytes, size_t length)
{
    struct expiring_token command;
    struct token *token = &command.token;
    if (!token_decode(bytes, length, token) || !token_change_decode(bytes, length, token) ||
        !token_create_expiring_decode(bytes, length, &command))
        for (unsigned i = 0; i < token->prefixes_count; i++)
            touch(token->prefixes[i].prefix, token->prefixes[i].prefix_bytes);
}

/* Its checksum is made right: what it would refuse must not do harm either. */
static void chunk(const uint8_t *bytes, size_t length)
{
    struct buffer sealed = {0};
    struct install_records list;
    struct install_record record;
    wire_put_u32(&sealed, crc32c(0, bytes, length));
    wire_put_bytes(&sealed, bytes, length);
    if (!install_records_decode(sealed.bytes, sealed.length, &list))
        while (install_records_next(&list, &record)) {
            touch(record.key, record.key_bytes);
            touch(record.value, record.value_bytes);
        }
    buffer_free(&sealed);
}

static void members(const uint8_t *bytes, size_t length)
{
    static struct raft_status status;
    struct peer_hello hello;
    struct membership membership;
    struct wire_reader reader = wire_reader_of(bytes, length);
    if (!raft_status_decode(&reader, &raft_status_format, &status))
        touch(status.servers, sizeof(status.servers));
    reader = wire_reader_of(bytes, length);
    if (!peer_hello_decode(&reader, &hello))
        touch(&hello, sizeof(hello));
    reader = wire_reader_of(bytes, length);
    (void)membership_decode(&reader, &membership);
}

static void files(const uint8_t *bytes, size_t length)
{
    struct record record;
    struct frame frame;
    struct segment_header header;
    struct error error;
    if (!record_decode(bytes, length, 0, &record))
        touch(record.data, record.data_bytes);
    if (!frame_decode(bytes, length, &frame))
        touch(frame.body, frame.body_bytes);
    if (length >= SEGMENT_HEADER_BYTES)
        (void)segment_header_decode(bytes, "fuzz", &header, &error);
}

static void (*const others[])(const uint8_t *bytes, size_t length) = {command, transaction, token,
                                                                      chunk,   members,     files};
#define OTHERS_COUNT (sizeof(others) / sizeof(*others))

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length)
{
    if (length == 0)
        return 0;
    unsigned which = bytes[0] % (PROTO_NUMBERS_END + OTHERS_COUNT);
    uint8_t *exact = malloc(length); /* so that a byte too far is seen */
    memcpy(exact, bytes + 1, length - 1);
    if (which >= PROTO_NUMBERS_END)
        others[which - PROTO_NUMBERS_END](exact, length - 1);
    else if (message_formats[which])
        message((uint16_t)which, exact, length - 1);
    if (which < PROTO_NUMBERS_END)
        previous_message((uint16_t)which, exact, length - 1);
    free(exact);
    return 0;
}
