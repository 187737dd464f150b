/* What messages.py cannot see: limits, errors, the structs, and answers that are written record by
 * record. */
#include "tests/unit/unit.h"

#include "common/limits.h"
#include "httpd/etcd/codec/gaps.h"
#include "httpd/etcd/codec/messages.h"

#include <errno.h>

static struct arena arena;
static struct error error;

/* Decodes a copy, because JSON is decoded in place. The copy remains until the next call. */
static int decode(const struct schema *schema, enum encoding encoding, const void *bytes,
                  size_t length, void *ret_message)
{
    static uint8_t *copy;
    free(copy);
    copy = memory_new(length);
    memcpy(copy, bytes, length);
    return message_decode(schema, encoding, copy, length, &arena, ret_message, &error);
}

static int decode_json(const struct schema *schema, const char *text, void *ret_message)
{
    return decode(schema, ENCODING_JSON, text, strlen(text), ret_message);
}

/* ---- structs ---- */

START_TEST(test_codec_an_embedded_message_without_fields_is_present)
{
    struct etcd_watch_request watch;
    ck_assert_int_eq(decode_json(&etcd_watch_request_schema, "{\"progress_request\":{}}", &watch),
                     0);
    ck_assert_ptr_nonnull(watch.progress_request);
    ck_assert_ptr_null(watch.create_request);
    ck_assert_int_eq(decode_json(&etcd_watch_request_schema, "{\"progressRequest\":null}", &watch),
                     0);
    ck_assert_ptr_null(watch.progress_request);
    ck_assert_int_eq(decode(&etcd_watch_request_schema, ENCODING_PROTOBUF, "\x1a\x00", 2, &watch),
                     0);
    ck_assert_ptr_nonnull(watch.progress_request);
}
END_TEST

START_TEST(test_codec_only_the_last_member_of_a_oneof_is_set)
{
    struct etcd_compare compare;
    struct etcd_request_op op;
    const char *numbers =
        "{\"version\":\"3\",\"value\":\"eA==\",\"mod_revision\":0,\"key\":\"eA==\"}";
    ck_assert_int_eq(decode_json(&etcd_compare_schema, numbers, &compare), 0);
    ck_assert_int_eq(compare.version, 0);
    ck_assert_uint_eq(compare.value.length, 0);
    ck_assert_uint_eq(compare.key.length, 1);
    /* A range, and then a put. */
    ck_assert_int_eq(decode(&etcd_request_op_schema, ENCODING_PROTOBUF, "\x0a\x00\x12\x00", 4, &op),
                     0);
    ck_assert_ptr_null(op.request_range);
    ck_assert_ptr_nonnull(op.request_put);
}
END_TEST

/* protobuf allows a message to be sent in parts, and any number without a name in an enum. */
START_TEST(test_codec_parts_of_a_message_are_joined)
{
    struct etcd_put_response put;
    const char parts[] = "\x12\x03\x0a\x01k\x12\x03\x2a\x01v";
    ck_assert_int_eq(
        decode(&etcd_put_response_schema, ENCODING_PROTOBUF, parts, sizeof(parts) - 1, &put), 0);
    ck_assert_mem_eq(put.prev_kv->key.bytes, "k", 1);
    ck_assert_mem_eq(put.prev_kv->value.bytes, "v", 1);
}
END_TEST

START_TEST(test_codec_bytes_are_not_copied_from_protobuf)
{
    uint8_t bytes[] = "\x0a\x03key";
    struct etcd_range_request range;
    arena_free(&arena);
    ck_assert_int_eq(message_decode(&etcd_range_request_schema, ENCODING_PROTOBUF, bytes, 5, &arena,
                                    &range, NULL),
                     0);
    ck_assert_ptr_eq(range.key.bytes, bytes + 2);
    ck_assert_uint_eq(arena.total, 0);
}
END_TEST

/* ---- errors ---- */

START_TEST(test_codec_the_error_names_the_field)
{
    static const struct {
        const char *text, *error;
    } rows[] = {
        {"{\"key\":\"foo!\"}", "key must be a string in base64"},
        {"{\"limit\":5e1}", "limit must be an integer from -2^63 to 2^63 - 1"},
        {"{\"limit\":1", "the message is not valid JSON"},
        {"{\"limit\":1.5}", "limit must be an integer from -2^63 to 2^63 - 1"},
        {"{\"limit\":\"9223372036854775808\"}", "limit must be an integer from -2^63 to 2^63 - 1"},
        {"{\"limit\":\"\"}", "limit must be an integer from -2^63 to 2^63 - 1"},
        {"{\"sortOrder\":\"UP\"}", "sort_order must be one of its names or numbers"},
        {"{\"keys_only\":1}", "keys_only must be true or false"},
        {"{\"key\":\"eA==\"} {}", "the message is not valid JSON"},
        {"{\"key\":\"eA==\",}", "the message is not valid JSON"},
        {"{\"other\":[}", "the message is not valid JSON"},
        {"[]", "the message is not valid JSON"},
    };
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct etcd_range_request range;
        ck_assert_int_eq(decode_json(&etcd_range_request_schema, rows[i].text, &range), -EPROTO);
        ck_assert_str_eq(error.text, rows[i].error);
    }
    struct etcd_txn_request txn;
    ck_assert_int_eq(decode_json(&etcd_txn_request_schema, "{\"success\":{}}", &txn), -EPROTO);
    ck_assert_str_eq(error.text, "success must be a list, and each element an object");
    ck_assert_int_eq(decode_json(&etcd_txn_request_schema, "{\"success\":[null]}", &txn), -EPROTO);
}
END_TEST

START_TEST(test_codec_invalid_protobuf_is_refused)
{
    static const struct {
        const char *bytes;
        size_t length;
    } rows[] = {
        {"\x0a", 1},                                              /* no length */
        {"\x0a\x02k", 3},                                         /* one byte is missing */
        {"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01k", 12},    /* a length of 2^64 - 1 */
        {"\x08\x01", 2},                                          /* the key is a number */
        {"\x18\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02", 11},     /* a number of 65 bits */
        {"\x18\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x00", 12}, /* a number of 11 bytes */
        {"\x02\x00", 2},                                          /* the field 0 */
        {"\x7b\x7c", 2},                                          /* a group */
        {"\x7d\x00\x00\x00", 4}, /* an unknown field without its end */
    };
    struct etcd_range_request range;
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        ck_assert_msg(decode(&etcd_range_request_schema, ENCODING_PROTOBUF, rows[i].bytes,
                             rows[i].length, &range) == -EPROTO,
                      "row %u", i);
    ck_assert_str_eq(error.text, "the message is not valid protobuf");
    struct etcd_authenticate_request login;
    ck_assert_int_eq(
        decode(&etcd_authenticate_request_schema, ENCODING_PROTOBUF, "\x0a\x01\xff", 3, &login),
        -EPROTO);
}
END_TEST

START_TEST(test_codec_unknown_fields_are_ignored)
{
    struct etcd_range_request range;
    /* 15: a number; 1000: bytes; 15 with 4 and 8 bytes; then the key. */
    const char bytes[] = "\x78\x80\x01\xc2\x3e\x02..\x7d....\x79........\x0a\x01k";
    ck_assert_int_eq(
        decode(&etcd_range_request_schema, ENCODING_PROTOBUF, bytes, sizeof(bytes) - 1, &range), 0);
    ck_assert_uint_eq(range.key.length, 1);
    ck_assert_int_eq(
        decode_json(&etcd_range_request_schema, "{\"x\":{\"y\":[1,null]},\"key\":\"eA\"}", &range),
        0);
    ck_assert_uint_eq(range.key.length, 1);
    ck_assert_int_eq(decode_json(&etcd_empty_schema, " {\"x\":1} ", NULL), 0);
}
END_TEST

/* ---- limits ---- */

static struct buffer nested_json(unsigned levels)
{
    struct buffer text = {0};
    for (unsigned i = 0; i < levels; i++)
        buffer_printf(&text, "{\"success\":[{\"request_txn\":");
    buffer_printf(&text, "{}");
    for (unsigned i = 0; i < levels; i++)
        buffer_printf(&text, "}]}");
    return text;
}

/* Each length is a varint of two bytes. */
static struct buffer nested_protobuf(unsigned levels)
{
    struct buffer bytes = {0};
    for (unsigned i = 0; i < 2 * levels; i++) {
        struct buffer outer = {0};
        const uint8_t prefix[] = {i % 2 ? 0x12 : 0x22, (uint8_t)(bytes.length | 0x80),
                                  (uint8_t)(bytes.length >> 7)};
        buffer_append(&outer, prefix, sizeof(prefix));
        buffer_append(&outer, bytes.bytes, bytes.length);
        buffer_free(&bytes);
        bytes = outer;
    }
    return bytes;
}

START_TEST(test_codec_the_depth_is_limited)
{
    for (unsigned levels = 1; levels < MESSAGE_DEPTH_MAX; levels++) {
        int expected = 2 * levels < MESSAGE_DEPTH_MAX ? 0 : -EMSGSIZE;
        struct buffer inputs[] = {nested_protobuf(levels), nested_json(levels)};
        struct etcd_txn_request txn;
        for (unsigned i = 0; i < 2; i++) {
            ck_assert_int_eq(
                decode(&etcd_txn_request_schema, i, inputs[i].bytes, inputs[i].length, &txn),
                expected);
            buffer_free(&inputs[i]);
        }
    }
    ck_assert_str_eq(error.text, "the message has too many parts or levels");
}
END_TEST

static struct buffer many_puts(enum encoding encoding, unsigned count)
{
    static const char *const puts[] = {"\x12\x02\x12", ",{\"request_put\":{}}"};
    struct buffer message = {0};
    if (encoding == ENCODING_JSON)
        buffer_printf(&message, "{\"success\":[{}");
    for (unsigned i = 0; i < count; i++) /* in protobuf, the final NUL is the length of the put */
        buffer_append(&message, puts[encoding],
                      strlen(puts[encoding]) + (encoding == ENCODING_PROTOBUF));
    if (encoding == ENCODING_JSON)
        buffer_printf(&message, "]}");
    return message;
}

START_TEST(test_codec_the_memory_is_limited)
{
    struct etcd_txn_request txn;
    for (enum encoding encoding = ENCODING_PROTOBUF; encoding <= ENCODING_JSON; encoding++) {
        struct buffer large = many_puts(encoding, 3 * LIMIT_TXN_OPERATIONS_MAX);
        struct buffer too_large = many_puts(encoding, 100000);
        ck_assert_int_eq(
            decode(&etcd_txn_request_schema, encoding, large.bytes, large.length, &txn), 0);
        ck_assert_uint_ge(txn.success_count, 3 * LIMIT_TXN_OPERATIONS_MAX);
        ck_assert_uint_le(arena.total, ARENA_BYTES_MAX / 4);
        ck_assert_int_eq(
            decode(&etcd_txn_request_schema, encoding, too_large.bytes, too_large.length, &txn),
            -EMSGSIZE);
        ck_assert_uint_le(arena.total, ARENA_BYTES_MAX);
        arena_clear(&arena);
        ck_assert_uint_le(arena.total, 4096);
        buffer_free(&large);
        buffer_free(&too_large);
    }
}
END_TEST

/* ---- answers ---- */

START_TEST(test_codec_records_can_be_written_one_by_one)
{
    struct etcd_response_header header = {.revision = 7};
    struct etcd_key_value kvs[] = {{.key = bytes_of_text("a"), .lease = -1},
                                   {.key = bytes_of_text("b")}};
    struct etcd_range_response answer = {.header = &header, .more = true, .count = 9};
    for (enum encoding encoding = ENCODING_PROTOBUF; encoding <= ENCODING_JSON; encoding++)
        for (size_t count = 0; count <= 2; count++) {
            struct buffer expected = {0}, actual = {0};
            struct buffer frame = {0};
            struct gap gap = {&answer.kvs, count};
            struct etcd_range_response complete = answer;
            complete.kvs = kvs;
            complete.kvs_count = count;
            message_encode(&etcd_range_response_schema, encoding, &complete, &expected);
            gaps_encode(&etcd_range_response_schema, encoding, &answer, &gap, 1, &frame);
            buffer_append(&actual, frame.bytes, gap.offset);
            for (size_t i = 0; i < count; i++)
                (void)gap_add_record(gap_field(&etcd_range_response_schema), encoding, &kvs[i], !i,
                                     &actual);
            buffer_append(&actual, frame.bytes + gap.offset, frame.length - gap.offset);
            buffer_free(&frame);
            ck_assert_uint_eq(actual.length, expected.length);
            ck_assert_mem_eq(actual.bytes, expected.bytes, expected.length);
            buffer_free(&expected);
            buffer_free(&actual);
        }
}
END_TEST

UNIT_MAIN("codec", test_codec_an_embedded_message_without_fields_is_present,
          test_codec_only_the_last_member_of_a_oneof_is_set,
          test_codec_parts_of_a_message_are_joined, test_codec_bytes_are_not_copied_from_protobuf,
          test_codec_the_error_names_the_field, test_codec_invalid_protobuf_is_refused,
          test_codec_unknown_fields_are_ignored, test_codec_the_depth_is_limited,
          test_codec_the_memory_is_limited, test_codec_records_can_be_written_one_by_one)
