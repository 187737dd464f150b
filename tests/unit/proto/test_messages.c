#include "tests/unit/unit.h"

#include "tests/support/lib/message_formats.h"
#include "tests/unit/proto/samples.h"

#include <stdio.h>

static const struct sample *sample_of(uint16_t number)
{
    for (const struct sample *sample = samples; sample->number; sample++)
        if (sample->number == number)
            return sample;
    return NULL;
}

static struct buffer sample_build(const struct sample *sample)
{
    const struct format *format = message_formats[sample->number];
    const char *record = sample->records;
    struct buffer body = {0};
    if (format->record)
        format_begin(&body, format, sample->head);
    else
        format_encode(&body, format, sample->head);
    for (unsigned i = 0; i < sample->records_count; i++, record += format->record->struct_bytes)
        format_add(&body, format, record);
    return body;
}

/* Decodes from a block of exactly `length` bytes, so that AddressSanitizer detects reads after its
 * end. What can be decoded is encoded with the same bytes again. */
static int decode_exactly(const struct sample *sample, const uint8_t *bytes, size_t length)
{
    uint8_t *block = memory_new(length);
    struct buffer again = {0};
    if (length)
        memcpy(block, bytes, length);
    int code = message_rewrite(message_formats[sample->number], block, length, &again);
    if (!code)
        ck_assert_uint_eq(again.length, length);
    if (!code && length)
        ck_assert_mem_eq(again.bytes, bytes, length);
    buffer_free(&again);
    free(block);
    return code;
}

static void assert_bytes(const char *name, const struct buffer *body, const char *golden)
{
    char hex[4096] = "";
    for (size_t i = 0; i < body->length; i++)
        sprintf(hex + 2 * i, "%02x", body->bytes[i]);
    ck_assert_msg(!strcmp(hex, golden), "%s is %s", name, hex);
}

START_TEST(test_messages_every_entry_of_the_table_has_golden_bytes)
{
    for (const struct proto_entry *entry = proto_table(); entry->number; entry++) {
        const struct sample *sample = sample_of(entry->number);
        ck_assert_msg(sample != NULL, "no sample of %s", entry->name);
        const struct format *format = message_formats[entry->number];
        const char *goldens[] = {sample->golden, sample->golden_14}, *golden = NULL;
        struct buffer body = sample_build(sample), converted = {0};
        for (uint16_t version = 13; version <= 14; version++) {
            golden = goldens[version - 13] ? goldens[version - 13] : golden;
            ck_assert_int_eq(format_convert(wire_reader_of(body.bytes, body.length), format,
                                            MESSAGES_VERSION, version, &converted),
                             0);
            assert_bytes(entry->name, &converted, golden);
        }
        assert_bytes(entry->name, &body, golden);
        ck_assert_uint_le(body.length, entry->body_bytes_max);
        buffer_free(&converted);
        ck_assert_int_eq(decode_exactly(sample, body.bytes, body.length), 0);
        buffer_free(&body);
    }
}
END_TEST

static bool ends_with_rest(const struct format *format)
{
    const struct format_member *member = format->members;
    while (member->size && member[1].size)
        member++;
    return member->kind == FORMAT_REST;
}

START_TEST(test_messages_short_and_trailing_bodies_are_refused)
{
    for (const struct sample *sample = samples; sample->number; sample++) {
        struct buffer body = sample_build(sample);
        bool is_open = ends_with_rest(message_formats[sample->number]);
        for (size_t length = 0; length < body.length && !is_open; length++)
            ck_assert_msg(decode_exactly(sample, body.bytes, length) == -EPROTO,
                          "message %u truncated to %zu bytes", sample->number, length);
        wire_put_u8(&body, 0);
        ck_assert_msg(is_open || decode_exactly(sample, body.bytes, body.length) == -EPROTO,
                      "message %u with an additional byte", sample->number);
        buffer_free(&body);
    }
}
END_TEST

/* HELLO between nodes has a format of its own. */
START_TEST(test_messages_hello_of_a_member_has_golden_bytes)
{
    struct peer_hello hello = {.hello = hello_of(PROTO_ROLE_MEMBER, 7, "n1"),
                               .cluster_id = {1, [15] = 2},
                               .number = 3,
                               .expected_number = 4,
                               .channel = PEER_CONTROL,
                               .raft_address = "h:1",
                               .http_url = "u"};
    struct peer_hello decoded;
    struct buffer body = {0};
    hello.hello.version_min = 3;
    hello.hello.version_max = 4;
    peer_hello_encode(&body, &hello);
    assert_bytes("HELLO", &body,
                 "1300000003000400050700000000000000020000006e310100000000000000000000000000000203"
                 "000000000000000400000000000000020003000000683a310100000075");
    for (size_t length = 0; length <= body.length; length++) {
        struct wire_reader reader = wire_reader_of(body.bytes, length);
        ck_assert_int_eq(peer_hello_decode(&reader, &decoded), length < body.length ? -EPROTO : 0);
    }
    ck_assert_uint_eq(decoded.number, 3);
    ck_assert_str_eq(decoded.hello.node_id, "n1");
    buffer_free(&body);
}
END_TEST

/* The result of a transaction contains its ranges in a format of their own. */
START_TEST(test_messages_range_of_a_transaction_has_golden_bytes)
{
    struct scan_chunk_head head = {.scan = 1, .index = 9, .oldest = 4, .keys = 3, .more = true};
    struct scan_record record = {.revision = 8,
                                 .key = (const uint8_t *)"k",
                                 .key_bytes = 1,
                                 .value = (const uint8_t *)"vv",
                                 .value_bytes = 2,
                                 .lineage = {3, 2, 1024}};
    struct buffer body = {0};
    format_begin(&body, &eval_chunk_format, &head);
    format_add(&body, &eval_chunk_format, &record);
    assert_bytes(
        "the range", &body,
        "00000100000000000000090000000000000004000000000000000300000000000000010100000008000000"
        "00000000030000000000000002000000000000000004000000000000010000006b020000007676");
    buffer_free(&body);
}
END_TEST

static uint64_t random_state = 0x9e3779b97f4a7c15ull;

static uint64_t random_next(void)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state;
}

/* The decoders must return, and the sanitizers must not report an error. */
START_TEST(test_messages_random_and_mutated_bodies_never_crash)
{
    unsigned refused = 0, count = 0;
    while (samples[count].number)
        count++;
    for (unsigned round = 0; round < 20000; round++) {
        const struct sample *sample = &samples[random_next() % count];
        struct buffer body = sample_build(sample);
        for (unsigned flips = 1 + random_next() % 4; flips > 0 && body.length; flips--)
            body.bytes[random_next() % body.length] = (uint8_t)random_next();
        if (random_next() % 4 == 0)
            for (unsigned more = random_next() % 64; more > 0; more--)
                wire_put_u8(&body, (uint8_t)random_next());
        int code = decode_exactly(sample, body.bytes, body.length);
        refused += code == -EPROTO;
        buffer_free(&body);
    }
    ck_assert_uint_gt(refused, 5000);
}
END_TEST

/* The offsets of terms, indexes and rounds in the samples. */
static const struct raft_numbers {
    uint16_t number;
    uint64_t max;
    size_t offsets[8]; /* ends with 0, which is valid only as the first offset */
} raft_numbers[] = {
    {PROTO_RAFT, LIMIT_RAFT_NUMBER_MAX, {21, 29, 37, 45, 53, 61}},
    {PROTO_ENTRIES, LIMIT_RAFT_NUMBER_MAX, {17, 25, 33, 41, 49, 57}},
    {PROTO_ENTRIES, LIMIT_RAFT_STORED_MAX, {75}},
    {PROTO_REPORT, LIMIT_RAFT_NUMBER_MAX, {2, 26}},
    {PROTO_DIVERGED, LIMIT_RAFT_NUMBER_MAX, {0}},
    {PROTO_REMOVED, LIMIT_RAFT_NUMBER_MAX, {0, 8}},
    {PROTO_SNAPSHOT_BEGIN_TO, LIMIT_RAFT_NUMBER_MAX, {0, 8, 16}},
    {PROTO_SNAPSHOT_END_TO, LIMIT_RAFT_NUMBER_MAX, {0, 8}},
    {PROTO_INSTALL_BEGIN, LIMIT_RAFT_NUMBER_MAX, {0, 8}},
    {PROTO_SNAPSHOT_OPENED, LIMIT_RAFT_STORED_MAX, {10, 18}},
    {PROTO_APPLY, LIMIT_RAFT_STORED_MAX, {0, 12}},
    {PROTO_APPLIED, LIMIT_RAFT_STORED_MAX, {2, 10, 36}},
    {PROTO_APPLY_AND_ANSWER, LIMIT_RAFT_STORED_MAX, {0, 48}},
    {PROTO_APPLIED_AND_ANSWERED, LIMIT_RAFT_STORED_MAX, {2, 10, 36, 60}},
};

static void check_raft_numbers(const struct raft_numbers *numbers)
{
    const struct sample *sample = sample_of(numbers->number);
    struct buffer body = sample_build(sample);
    size_t count = 1;
    while (numbers->offsets[count])
        count++;
    for (size_t i = 0; i < count; i++)
        wire_store_u64(body.bytes + numbers->offsets[i], numbers->max);
    ck_assert_int_eq(decode_exactly(sample, body.bytes, body.length), 0);
    for (size_t i = 0; i < count; i++) {
        wire_store_u64(body.bytes + numbers->offsets[i], numbers->max + 1);
        ck_assert_msg(decode_exactly(sample, body.bytes, body.length) == -EPROTO,
                      "message %u, offset %zu", sample->number, numbers->offsets[i]);
        wire_store_u64(body.bytes + numbers->offsets[i], numbers->max);
    }
    buffer_free(&body);
}

START_TEST(test_messages_terms_and_indexes_above_the_limit_are_refused)
{
    for (size_t i = 0; i < sizeof(raft_numbers) / sizeof(*raft_numbers); i++)
        check_raft_numbers(&raft_numbers[i]);
}
END_TEST

START_TEST(test_messages_only_the_named_sender_may_call)
{
    ck_assert(proto_call_allowed(PROTO_PROPOSE, PROTO_ROLE_HTTPD, PROTO_ROLE_RAFTD, 100));
    ck_assert(!proto_call_allowed(PROTO_PROPOSE, PROTO_ROLE_STORAGED, PROTO_ROLE_RAFTD, 100));
    ck_assert(!proto_call_allowed(PROTO_APPLY, PROTO_ROLE_HTTPD, PROTO_ROLE_STORAGED, 100));
    ck_assert(!proto_call_allowed(PROTO_APPLY, PROTO_ROLE_RAFTD, PROTO_ROLE_RAFTD, 100));
    ck_assert(!proto_call_allowed(PROTO_APPLIED, PROTO_ROLE_STORAGED, PROTO_ROLE_RAFTD, 100));
    ck_assert(!proto_call_allowed(PROTO_STORE_STATUS, PROTO_ROLE_TOOL, PROTO_ROLE_STORAGED, 3));
    ck_assert(proto_call_allowed(PROTO_STORE_STATUS, PROTO_ROLE_TOOL, PROTO_ROLE_STORAGED, 2));
    ck_assert(!proto_call_allowed(999, PROTO_ROLE_HTTPD, PROTO_ROLE_RAFTD, 0));
}
END_TEST

START_TEST(test_hello_of_other_version_node_or_role_is_refused_by_name)
{
    struct hello own = hello_of(PROTO_ROLE_STORAGED, 1, "node1");
    struct hello peer = hello_of(PROTO_ROLE_RAFTD, 2, "node1");
    struct error error = {""};
    ck_assert_int_eq(hello_check(&own, &peer, PROTO_ROLE_ANY, &error), 0);
    ck_assert_int_eq(hello_check(&own, &peer, PROTO_ROLE_RAFTD, &error), 0);
    ck_assert_int_eq(hello_check(&own, &peer, PROTO_ROLE_HTTPD, &error), -EPROTO);
    ck_assert_str_eq(error.text, "expected httpd, but this is raftd");
    peer = hello_of(PROTO_ROLE_RAFTD, 2, "node2");
    ck_assert_int_eq(hello_check(&own, &peer, PROTO_ROLE_ANY, &error), -EPROTO);
    ck_assert_str_eq(error.text, "raftd belongs to node node2, but this is node node1");
    peer = hello_of(PROTO_ROLE_RAFTD, 2, "node1");
    peer.version_min = peer.version_max = MESSAGES_VERSION + 1;
    ck_assert_int_eq(hello_check(&own, &peer, PROTO_ROLE_ANY, &error), -EPROTO);
    char expected[160];
    snprintf(expected, sizeof(expected),
             "raftd supports message versions %u to %u, but this process %u to %u: "
             "upgrade one release at a time",
             MESSAGES_VERSION + 1, MESSAGES_VERSION + 1, MESSAGES_VERSION - 1, MESSAGES_VERSION);
    ck_assert_str_eq(error.text, expected);
}
END_TEST

/* The HELLO of the release that is `releases` newer than this one. */
static struct hello hello_of_release(int releases)
{
    struct hello hello = hello_of(PROTO_ROLE_RAFTD, 2, "node1");
    hello.version_min = (uint16_t)(hello.version_min + releases);
    hello.version_max = (uint16_t)(hello.version_max + releases);
    return hello;
}

START_TEST(test_hello_of_successive_releases_is_accepted)
{
    struct hello own = hello_of(PROTO_ROLE_STORAGED, 1, "node1");
    struct error error = {""};
    for (int releases = -2; releases <= 2; releases++) {
        struct hello peer = hello_of_release(releases);
        int code = releases >= -1 && releases <= 1 ? 0 : -EPROTO;
        ck_assert_int_eq(hello_check(&own, &peer, PROTO_ROLE_ANY, &error), code);
        ck_assert_int_eq(hello_check(&peer, &own, PROTO_ROLE_ANY, &error), code);
    }
}
END_TEST

START_TEST(test_invalid_commands_are_refused)
{
    struct command command = {
        .operation = COMMAND_PUT, .key = (const uint8_t *)"k", .key_bytes = 1};
    struct command decoded;
    struct buffer bytes = {0};
    command_encode(&bytes, &command);
    ck_assert_int_eq(command_decode(bytes.bytes, bytes.length, &decoded), 0);
    bytes.bytes[0] = 9; /* operation */
    ck_assert_int_eq(command_decode(bytes.bytes, bytes.length, &decoded), -EPROTO);
    bytes.bytes[0] = COMMAND_PUT;
    bytes.bytes[1] = 9; /* condition */
    ck_assert_int_eq(command_decode(bytes.bytes, bytes.length, &decoded), -EPROTO);
    buffer_clear(&bytes, SIZE_MAX);
    command.operation = COMMAND_DELETE;
    command.value = (const uint8_t *)"v";
    command.value_bytes = 1;
    command_encode(&bytes, &command);
    ck_assert_int_eq(command_decode(bytes.bytes, bytes.length, &decoded), -EPROTO);
    buffer_clear(&bytes, SIZE_MAX);
    command.value_bytes = 0;
    command.key_bytes = 0;
    command_encode(&bytes, &command);
    ck_assert_int_eq(command_decode(bytes.bytes, bytes.length, &decoded), -EPROTO);
    buffer_free(&bytes);
}
END_TEST

UNIT_MAIN("messages", test_messages_every_entry_of_the_table_has_golden_bytes,
          test_messages_short_and_trailing_bodies_are_refused,
          test_messages_hello_of_a_member_has_golden_bytes,
          test_messages_range_of_a_transaction_has_golden_bytes,
          test_messages_random_and_mutated_bodies_never_crash,
          test_messages_terms_and_indexes_above_the_limit_are_refused,
          test_messages_only_the_named_sender_may_call,
          test_hello_of_other_version_node_or_role_is_refused_by_name,
          test_hello_of_successive_releases_is_accepted, test_invalid_commands_are_refused)
