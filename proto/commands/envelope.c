#include "proto/commands/envelope.h"

#include "proto/author.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/user.h"
#include "proto/commands/work.h"
#include "proto/format_table.h"

#include <assert.h>
#include <sys/param.h>

struct wrapper {
    uint8_t operation;
    /* It is only an improvement, so it must never be the reason why a downgrade is impossible. */
    bool is_incidental;
    size_t marker, marker_bytes; /* the member that is not zero if the envelope has this wrapper */
    const struct format *format;
    size_t value; /* where the struct of a CONTAINER begins in the envelope; otherwise 0 */
};

#define IF_SET(name)                                                                               \
    .marker = offsetof(struct envelope, name), .marker_bytes = sizeof(FORMAT_MEMBER(envelope, name))
/* The size 0 keeps the members that other wrappers have set. */
#define OUTER(name, ...)                                                                           \
    .operation = COMMAND_##name, .format = &(const struct format)                                  \
    {                                                                                              \
        0, MEMBERS(TAG(COMMAND_##name), ##__VA_ARGS__)                                             \
    }
#define CONTAINER(name, its_format, member)                                                        \
    .operation = COMMAND_##name, .format = &(its_format), .value = offsetof(struct envelope, member)

/* From the outside to the inside. */
static const struct wrapper wrappers[] = {
    {OUTER(WITH_WORK_LIMIT, MEMBER_FROM_TO(envelope, work_limit, 1, WORK_MAX)), IF_SET(work_limit),
     .is_incidental = true},
    {OUTER(WITH_AUTHOR, BLOB(envelope, author, 1, AUTHOR_BYTES_MAX)), IF_SET(author_bytes),
     .is_incidental = true},
    {OUTER(WITH_SHORT_KEYS,
           MEMBER_FROM_TO(envelope, short_key_budget, KEY_BUDGET_MIN, KEY_BUDGET_MAX)),
     IF_SET(short_key_budget), .is_incidental = true},
    {OUTER(WITH_KEY_BUDGET, MEMBER_FROM_TO(envelope, key_budget, KEY_BUDGET_MIN, KEY_BUDGET_MAX)),
     IF_SET(key_budget)},
    {OUTER(WITH_TOKEN, MEMBER(envelope, token)), IF_SET(token)},
    {OUTER(WITH_KEY_CHECK), IF_SET(checks_keys)},
    {OUTER(WITH_LEASE_SEED, MEMBER_NOT_EMPTY(envelope, lease_seed)), IF_SET(lease_seed),
     .is_incidental = true},
    {CONTAINER(WITH_CLIENT, with_client_format, client), IF_SET(client.client_bytes)},
    {CONTAINER(ONCE, once_format, once), IF_SET(once.key_bytes)},
};
/* Every write takes these loops. Unrolled, they become a few tests of constants. */
#define FOR_EACH_WRAPPER(each)                                                                     \
    _Pragma("GCC unroll 16") for (const struct wrapper *each = wrappers;                           \
                                  each < wrappers + sizeof(wrappers) / sizeof(*wrappers); each++)

static bool has(const struct envelope *envelope, const struct wrapper *wrapper)
{
    const uint8_t *marker = (const uint8_t *)envelope + wrapper->marker;
    return wrapper->marker_bytes == sizeof(uint64_t)   ? wire_load_u64(marker)
           : wrapper->marker_bytes == sizeof(uint32_t) ? wire_load_u32(marker)
                                                       : *marker;
}

void envelope_encode(struct buffer *into, const struct envelope *envelope)
{
    assert(!envelope->client.command_bytes && !envelope->once.command_bytes);
    FOR_EACH_WRAPPER(wrapper)
    {
        if (has(envelope, wrapper))
            format_put(into, wrapper->format, (const uint8_t *)envelope + wrapper->value);
    }
}

uint32_t envelope_work_limit(struct bytes entry)
{
    struct wire_reader reader = wire_reader_of(entry.bytes, entry.length);
    struct envelope envelope;
    assert(wrappers->operation == COMMAND_WITH_WORK_LIMIT);
    return command_operation_of(entry) == wrappers->operation &&
                   format_get(&reader, wrappers->format, &envelope)
               ? envelope.work_limit
               : 0;
}

struct bytes envelope_decode(struct bytes entry, struct envelope *ret_envelope)
{
    *ret_envelope = (struct envelope){0};
    FOR_EACH_WRAPPER(wrapper)
    {
        if (wrapper->value || command_operation_of(entry) != wrapper->operation)
            continue;
        struct wire_reader reader = wire_reader_of(entry.bytes, entry.length);
        bool is_key_check = wrapper->operation == COMMAND_WITH_KEY_CHECK;
        if ((is_key_check && !ret_envelope->token) ||
            !format_get(&reader, wrapper->format, ret_envelope))
            break;
        ret_envelope->checks_keys |= is_key_check;
        entry = (struct bytes){reader.at, reader.left};
    }
    return entry;
}

struct bytes envelope_content(struct bytes command)
{
    for (;;) {
        uint8_t operation = command_operation_of(command);
        struct with_client client;
        struct once once;
        if (operation == COMMAND_ONCE && !once_decode(command.bytes, command.length, &once))
            command = (struct bytes){once.command, once.command_bytes};
        else if (operation == COMMAND_WITH_CLIENT &&
                 !with_client_decode(command.bytes, command.length, &client))
            command = (struct bytes){client.command, client.command_bytes};
        else
            return command;
    }
}

struct propose_head envelope_needs(const struct envelope *envelope, uint8_t operation)
{
    static const uint16_t since[UINT8_MAX + 1] = {
#define COMMAND(name, number, since, audit) [number] = (since),
#define WRAPPER(name, number, since) [number] = (since),
#include "proto/commands/commands.def"
    };
    uint16_t required = since[operation], incidental = 0;
    if (envelope->token == USER_CERTIFIED)
        required = MAX(required, since[COMMAND_CHANGE_AUTH]);
    FOR_EACH_WRAPPER(wrapper)
    {
        uint16_t *version = wrapper->is_incidental ? &incidental : &required;
        if (has(envelope, wrapper))
            *version = MAX(*version, since[wrapper->operation]);
    }
    return (struct propose_head){.since = MAX(required, incidental),
                                 .is_optional = incidental && incidental >= required};
}
