#include "proto/commands/once.h"

#include "proto/commands/command.h"
#include "proto/format_table.h"
#include "proto/message.h"

/* A ONCE within another one could use up the stack, and no client sends FORGET. */
static bool once_is_valid(const void *value)
{
    const struct once *once = value;
    return once->command[0] != COMMAND_ONCE && once->command[0] != COMMAND_FORGET;
}

const struct format once_format = {sizeof(struct once),
                                   MEMBERS(TAG(COMMAND_ONCE), MEMBER(once, is_stored),
                                           BLOB(once, key, 1, ONCE_KEY_BYTES_MAX),
                                           REST(once, command, 1)),
                                   .is_valid = once_is_valid};

const struct format once_result_format = {
    sizeof(struct once_result), MEMBERS(MEMBER_UP_TO(once_result, status, PROTO_STATUS_MAX),
                                        MEMBER(once_result, index), REST(once_result, result, 0))};

const struct format forget_format = {sizeof(struct forget),
                                     MEMBERS(TAG(COMMAND_FORGET), MEMBER(forget, index))};
