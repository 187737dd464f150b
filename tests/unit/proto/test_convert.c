/* Formats that grow, and the conversion of messages for a daemon of the previous release. */
#include "tests/unit/unit.h"

#include "proto/convert/convert.h"
#include "tests/support/lib/message_formats.h"
#include "tests/unit/proto/samples.h"

#include <stdlib.h>

struct grown {
    uint32_t first, second;
    char third[8];
};

static const struct format grown_record_format = {
    sizeof(struct grown),
    MEMBERS(MEMBER(grown, first), SINCE(8), MEMBER(grown, second), SINCE(9), MEMBER(grown, third))};
static const struct format grown_format = {
    sizeof(struct grown), MEMBERS(MEMBER(grown, first), SINCE(9), MEMBER(grown, second)),
    .record = &grown_record_format};

static int convert_grown(const struct buffer *message, uint16_t from, uint16_t to,
                         struct buffer *into)
{
    return format_convert(wire_reader_of(message->bytes, message->length), &grown_format, from, to,
                          into);
}

static void check_members_of(uint16_t version)
{
    static const size_t lengths[] = {[7] = 16, [8] = 24, [9] = 42};
    struct buffer message = {0}, sent = {0}, received = {0};
    struct grown head, record;
    struct message_list list;
    format_begin(&message, &grown_format, NULL);
    format_add(&message, &grown_format, &(struct grown){3, 4, "abc"});
    format_add(&message, &grown_format, &(struct grown){3, 4, "abc"});
    format_finish(&message, &grown_format, &(struct grown){1, 2});
    ck_assert_int_eq(convert_grown(&message, 9, version, &sent), 0);
    ck_assert_uint_eq(sent.length, lengths[version]);
    ck_assert_int_eq(convert_grown(&sent, version, 9, &received), 0);
    struct wire_reader body = wire_reader_of(received.bytes, received.length);
    ck_assert_int_eq(format_decode_list(&body, &grown_format, &head, &list), 0);
    ck_assert_uint_eq(head.first, 1);
    ck_assert_uint_eq(head.second, version >= 9 ? 2 : 0);
    ck_assert_uint_eq(list.left, 2);
    while (format_next(&list, &grown_record_format, &record)) {
        ck_assert_uint_eq(record.first, 3);
        ck_assert_uint_eq(record.second, version >= 8 ? 4 : 0);
        ck_assert_str_eq(record.third, version >= 9 ? "abc" : "");
    }
    wire_put_u8(&sent, 0);
    ck_assert_int_eq(convert_grown(&sent, version, 9, &received), -EPROTO);
    for (sent.length--; sent.length--;)
        ck_assert_int_eq(convert_grown(&sent, version, 9, &received), -EPROTO);
    buffer_free(&message);
    buffer_free(&sent);
    buffer_free(&received);
}

START_TEST(test_members_of_later_versions_are_left_out_and_read_as_zeros)
{
    for (uint16_t version = 7; version <= 9; version++)
        check_members_of(version);
}
END_TEST

/* The version that has added the last members; 0: the format has not grown. */
static uint64_t last_version(const struct format *format)
{
    uint64_t version = 0;
    for (const struct format_member *member = format->members; member->size; member++) {
        if (member->kind != FORMAT_SINCE)
            continue;
        ck_assert_uint_gt(member->min, version);
        ck_assert_uint_le(member->min, MESSAGES_VERSION);
        version = member->min;
    }
    return version;
}

static bool is_local_read_or_status(const struct proto_entry *entry)
{
    if (entry->number == PROTO_NODE_STATE) /* the only status that needs no call */
        return true;
    bool is_status = strstr(entry->name, "STATUS") || entry->number == PROTO_AVAILABILITY_OK ||
                     entry->number == PROTO_NODES_OK;
    enum proto_role caller = entry->kind == PROTO_KIND_CALL ? entry->from : entry->to;
    enum proto_role callee = entry->kind == PROTO_KIND_CALL ? entry->to : entry->from;
    bool is_local = caller == PROTO_ROLE_HTTPD || (caller == PROTO_ROLE_ANY && is_status);
    return entry->kind != PROTO_KIND_CAST && is_local &&
           (callee == PROTO_ROLE_STORAGED || (callee == PROTO_ROLE_RAFTD && is_status));
}

/* The test `includes` checks that commands and files do not grow. */
START_TEST(test_only_local_reads_and_status_grow)
{
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        const struct format *format = message_formats[entry->number];
        bool has_grown = last_version(format) || (format->record && last_version(format->record));
        if (!has_grown && !extensible_format(entry->number))
            continue;
        ck_assert_msg(is_local_read_or_status(entry), "%s is frozen", entry->name);
        ck_assert_msg(extensible_format(entry->number) == format,
                      "%s is not in proto/convert/convert.c", entry->name);
    }
}
END_TEST

/* ---- the previous release ---- */

static const struct bus_converter *converter(void)
{
    struct hello own = hello_of(PROTO_ROLE_HTTPD, 1, "n"), peer = own;
    ck_assert_ptr_null(converter_for(&own, &peer));
    peer.version_max++; /* the newer one converts */
    ck_assert_ptr_null(converter_for(&own, &peer));
    peer.version_max = MESSAGES_VERSION - 1;
    return converter_for(&own, &peer);
}

static struct buffer released_bytes(uint16_t type)
{
    const struct sample *sample = samples;
    struct buffer bytes = {0};
    while (sample->number != type)
        sample++;
    for (const char *hex = sample->golden; *hex; hex += 2)
        wire_put_u8(&bytes, (uint8_t)strtoul((char[]){hex[0], hex[1], 0}, NULL, 16));
    return bytes;
}

/* The released message becomes a valid one of this release, and then the same bytes again. */
static void check_round_trip(uint16_t type)
{
    struct buffer released = released_bytes(type), received = {0}, sent = {0};
    struct wire_reader body = wire_reader_of(released.bytes, released.length);
    ck_assert_uint_eq(converter()->received(type, &body, &received), type);
    ck_assert_int_eq(message_rewrite(message_formats[type], body.at, body.left, &sent), 0);
    ck_assert_uint_eq(converter()->to_send(type, &body, &sent), type);
    ck_assert_uint_eq(body.left, released.length);
    ck_assert_mem_eq(body.at, released.bytes, released.length);
    body = wire_reader_of(released.bytes, released.length - 1);
    (void)converter()->received(type, &body, &received);
    ck_assert(body.failed);
    buffer_free(&released);
    buffer_free(&received);
    buffer_free(&sent);
}

START_TEST(test_messages_of_the_previous_release_are_converted_in_both_directions)
{
    unsigned count = 0;
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        if (!extensible_format(entry->number))
            continue;
        check_round_trip(entry->number);
        count++;
    }
    ck_assert_uint_ge(count, 13);
}
END_TEST

START_TEST(test_frozen_messages_are_not_converted)
{
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        struct buffer space = {0};
        struct wire_reader body = wire_reader_of("no", 2);
        if (extensible_format(entry->number))
            continue;
        ck_assert_uint_eq(converter()->to_send(entry->number, &body, &space), entry->number);
        ck_assert_uint_eq(converter()->received(entry->number, &body, &space), entry->number);
        ck_assert(body.left == 2 && !body.failed && !space.bytes);
    }
}
END_TEST

UNIT_MAIN("convert", test_members_of_later_versions_are_left_out_and_read_as_zeros,
          test_only_local_reads_and_status_grow,
          test_messages_of_the_previous_release_are_converted_in_both_directions,
          test_frozen_messages_are_not_converted)
