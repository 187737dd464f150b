#include "proto/commands/lock.h"

#include "proto/format_table.h"

static bool command_is_valid(const void *value)
{
    const struct lock_command *command = value;
    return command->operation == COMMAND_ACQUIRE_LOCK
               ? command->ttl_ms >= LIMIT_TTL_MS_MIN && command->ttl_ms <= LIMIT_TTL_MS_MAX
               : !command->is_waiting;
}

const struct format lock_command_format = {
    sizeof(struct lock_command),
    MEMBERS(KIND(lock_command, operation, COMMAND_ACQUIRE_LOCK, COMMAND_RELEASE_LOCK),
            MEMBER(lock_command, is_waiting), MEMBER(lock_command, ttl_ms),
            BLOB(lock_command, name, 1, LIMIT_LOCK_NAME_BYTES_MAX)),
    .is_valid = command_is_valid};

static bool with_client_is_valid(const void *value)
{
    uint8_t operation = ((const struct with_client *)value)->command[0];
    return operation == COMMAND_ONCE || operation == COMMAND_ACQUIRE_LOCK;
}

const struct format with_client_format = {
    sizeof(struct with_client),
    MEMBERS(TAG(COMMAND_WITH_CLIENT), BLOB(with_client, client, 1, LIMIT_LOCK_CLIENT_BYTES_MAX),
            REST(with_client, command, 1)),
    .is_valid = with_client_is_valid};
