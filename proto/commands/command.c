#include "proto/commands/command.h"

#include "common/limits.h"
#include "proto/format_table.h"
#include "proto/message.h"

#include <errno.h>

static bool lease_is_valid(const void *value)
{
    const struct key_lease *lease = value;
    return lease->id ? !lease->ttl_ms : lease->ttl_ms >= LIMIT_TTL_MS_MIN;
}

const struct format key_lease_format = {
    sizeof(struct key_lease),
    MEMBERS(MEMBER(key_lease, id), MEMBER_UP_TO(key_lease, ttl_ms, LIMIT_TTL_MS_MAX)),
    .is_valid = lease_is_valid};

bool key_lease_exists(const struct key_lease *lease)
{
    return lease->id || lease->ttl_ms;
}

static bool command_is_valid(const void *value)
{
    const struct command *command = value;
    return command->operation != COMMAND_TXN &&
           (command->operation != COMMAND_DELETE || command->value_bytes == 0) &&
           (command->condition == COMMAND_IF_REVISION || command->revision == 0);
}

/* Without the lease. */
static const struct format command_format = {
    sizeof(struct command),
    MEMBERS(KIND(command, operation, COMMAND_PUT, COMMAND_PUT_WITH_LEASE),
            KIND(command, condition, COMMAND_ALWAYS, COMMAND_IF_PRESENT), MEMBER(command, revision),
            BLOB(command, key, 1, LIMIT_KEY_BYTES_CAP),
            BLOB(command, value, 0, LIMIT_VALUE_BYTES_CAP)),
    .is_valid = command_is_valid};

void command_encode(struct buffer *into, const struct command *command)
{
    struct command encoded = *command;
    if (key_lease_exists(&command->lease))
        encoded.operation = COMMAND_PUT_WITH_LEASE;
    format_put(into, &command_format, &encoded);
    if (key_lease_exists(&command->lease))
        format_put(into, &key_lease_format, &command->lease);
}

int command_decode(const uint8_t *bytes, size_t length, struct command *ret_command)
{
    struct wire_reader reader = wire_reader_of(bytes, length);
    bool is_valid = format_get(&reader, &command_format, ret_command);
    if (is_valid && ret_command->operation == COMMAND_PUT_WITH_LEASE) {
        ret_command->operation = COMMAND_PUT;
        is_valid = format_get(&reader, &key_lease_format, &ret_command->lease);
    }
    return is_valid && wire_finished(&reader) ? 0 : -EPROTO;
}

const struct format command_result_format = {
    sizeof(struct command_result),
    MEMBERS(MEMBER_UP_TO(command_result, status, PROTO_STATUS_MAX),
            MEMBER(command_result, revision), MEMBER(command_result, existed))};

const struct format count_versions_format = {0, MEMBERS(TAG(COMMAND_COUNT_VERSIONS))};

const struct format compact_format = {
    sizeof(struct forget_before), MEMBERS(TAG(COMMAND_COMPACT), MEMBER(forget_before, revision))};

const struct format erase_history_format = {sizeof(struct erase_history),
                                            MEMBERS(TAG(COMMAND_ERASE_HISTORY),
                                                    MEMBER(erase_history, revision),
                                                    MEMBER(erase_history, compacts))};
