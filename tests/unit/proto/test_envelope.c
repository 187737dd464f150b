/* The envelope of a command, and the release that both need. */
#include "proto/commands/envelope.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/user.h"
#include "proto/hello.h"
#include "tests/unit/unit.h"

#include <string.h>
#include <sys/param.h>

#define LEASE 0x1122334455667788u

enum { WORK, AUTHOR, SHORT, BUDGET, TOKEN, CHECK, SEED, CLIENT, ONCE, WRAPPERS_COUNT };
#define HAS(set, wrapper) ((set) >> (wrapper)&1u)

static struct envelope envelope_with(unsigned set)
{
    const uint8_t *name = (const uint8_t *)"ann";
    return (struct envelope){.work_limit = HAS(set, WORK) * 256,
                             .author = name,
                             .author_bytes = HAS(set, AUTHOR) ? 3 : 0,
                             .short_key_budget = HAS(set, SHORT) * KEY_BUDGET_MIN,
                             .key_budget = HAS(set, BUDGET) * KEY_BUDGET_MAX,
                             .token = HAS(set, TOKEN) ? USER_NUMBER_MIN : 0,
                             .checks_keys = HAS(set, TOKEN) && HAS(set, CHECK),
                             .lease_seed = HAS(set, SEED) ? LEASE : 0,
                             .client = {.client = name, .client_bytes = HAS(set, CLIENT) ? 3 : 0},
                             .once = {.key = name, .key_bytes = HAS(set, ONCE) ? 3 : 0}};
}

static struct bytes bytes_in(const struct buffer *buffer)
{
    return (struct bytes){buffer->bytes, buffer->length};
}

/* A released row never changes, and a new one has the version in preparation. With a lower one, a
 * member of the previous release would get a command that it cannot apply. */
START_TEST(test_envelope_each_command_has_the_version_that_added_it)
{
    static const struct {
        uint16_t since;
        uint8_t numbers[16];
    } released[] = {{0, {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13}},
                    {6, {14, 15, 16, 17}},
                    {7, {18, 19, 20, 21, 22, 25}},
                    {8, {30, 31}},
                    {9, {33}},
                    {12, {34}}};
    static const uint8_t numbers[] = {
#define COMMAND(name, number, since, audit) number,
#define WRAPPER(name, number, since) number,
#include "proto/commands/commands.def"
    };
    for (const uint8_t *number = numbers; number < numbers + sizeof(numbers); number++) {
        uint16_t expected = MESSAGES_VERSION;
        for (unsigned i = 0; i < sizeof(released) / sizeof(*released); i++)
            if (memchr(released[i].numbers, *number, sizeof(released[i].numbers)))
                expected = released[i].since;
        ck_assert_msg(*number && memchr(numbers, *number, sizeof(numbers)) == number,
                      "the number %u is not free", *number);
        ck_assert_msg(envelope_needs(&(struct envelope){0}, *number).since == expected,
                      "operation %u must have the version %u", *number, expected);
    }
}
END_TEST

START_TEST(test_envelope_needs_its_newest_wrapper)
{
    for (unsigned set = 0; set < 1u << WRAPPERS_COUNT; set++) {
        struct envelope envelope = envelope_with(set);
        bool is_incidental = envelope.work_limit || envelope.author_bytes || envelope.lease_seed ||
                             envelope.short_key_budget;
        unsigned since = envelope.short_key_budget                     ? 12
                         : envelope.lease_seed                         ? 9
                         : is_incidental                               ? 8
                         : envelope.key_budget || envelope.checks_keys ? 7
                         : envelope.client.client_bytes                ? 6
                                                                       : 0;
        ck_assert_uint_eq(envelope_needs(&envelope, COMMAND_PUT).since, since);
        ck_assert_uint_eq(envelope_needs(&envelope, COMMAND_EVAL).since, MAX(since, 7));
        ck_assert(envelope_needs(&envelope, COMMAND_EVAL).is_optional == is_incidental);
    }
    ck_assert_uint_eq(
        envelope_needs(&(struct envelope){.token = USER_CERTIFIED}, COMMAND_PUT).since, 7);
}
END_TEST

START_TEST(test_envelope_round_trip)
{
    for (unsigned set = 0; set < 1u << WRAPPERS_COUNT; set++) {
        struct envelope sent = envelope_with(set), received;
        struct buffer entry = {0};
        envelope_encode(&entry, &sent);
        size_t start = entry.length;
        lock_command_encode(&entry, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK});
        struct bytes command = envelope_decode(bytes_in(&entry), &received);
        ck_assert_uint_eq(received.work_limit, sent.work_limit);
        ck_assert_uint_eq(envelope_work_limit(bytes_in(&entry)), sent.work_limit);
        ck_assert_uint_eq(received.author_bytes, sent.author_bytes);
        ck_assert_uint_eq(received.key_budget, sent.key_budget);
        ck_assert_uint_eq(received.short_key_budget, sent.short_key_budget);
        ck_assert_uint_eq(received.token, sent.token);
        ck_assert_uint_eq(received.lease_seed, sent.lease_seed);
        ck_assert(received.checks_keys == sent.checks_keys);
        ck_assert_uint_eq(command.bytes[0], HAS(set, CLIENT) ? COMMAND_WITH_CLIENT
                                            : HAS(set, ONCE) ? COMMAND_ONCE
                                                             : COMMAND_ACQUIRE_LOCK);
        ck_assert_ptr_eq(envelope_content(command).bytes, entry.bytes + start);
        buffer_free(&entry);
    }
}
END_TEST

START_TEST(test_envelope_lease_is_found_in_every_envelope)
{
    for (unsigned set = 0; set < 1u << WRAPPERS_COUNT; set++) {
        struct envelope envelope = envelope_with(set);
        struct buffer entry = {0};
        /* Without a ONCE, WITH_CLIENT may only contain an ACQUIRE. */
        uint64_t expected = HAS(set, CLIENT) && !HAS(set, ONCE) ? 0 : LEASE;
        envelope_encode(&entry, &envelope);
        size_t start = entry.length;
        lease_revoke_encode(&entry, &(struct lease_revoke){.id = LEASE});
        ck_assert_uint_eq(lease_named_by(bytes_in(&entry)), expected);
        entry.length = start;
        lease_grant_as_encode(&entry,
                              &(struct lease_grant_as){.ttl_ms = LIMIT_TTL_MS_MIN, .id = LEASE});
        ck_assert_uint_eq(lease_named_by(bytes_in(&entry)), expected);
        while (entry.length--)
            ck_assert_uint_eq(lease_named_by(bytes_in(&entry)), 0);
        buffer_free(&entry);
    }
}
END_TEST

/* raftd would refuse such a put while it asks whether that lease has expired. */
START_TEST(test_envelope_value_that_ends_like_a_revoke_names_no_lease)
{
    struct buffer value = {0}, entry = {0};
    lease_revoke_encode(&value, &(struct lease_revoke){.id = LEASE});
    command_encode(&entry, &(struct command){.operation = COMMAND_PUT,
                                             .key = (const uint8_t *)"a",
                                             .key_bytes = 1,
                                             .value = value.bytes,
                                             .value_bytes = value.length});
    ck_assert_uint_eq(lease_named_by(bytes_in(&entry)), 0);
    buffer_free(&value);
    buffer_free(&entry);
}
END_TEST

UNIT_MAIN("envelope", test_envelope_each_command_has_the_version_that_added_it,
          test_envelope_needs_its_newest_wrapper, test_envelope_round_trip,
          test_envelope_lease_is_found_in_every_envelope,
          test_envelope_value_that_ends_like_a_revoke_names_no_lease)
