#include "proto/commands/work.h"

#include "proto/commands/command.h"
#include "proto/format_table.h"

const struct format with_work_limit_format = {
    sizeof(struct with_work_limit),
    MEMBERS(TAG(COMMAND_WITH_WORK_LIMIT), MEMBER_FROM_TO(with_work_limit, steps, 1, WORK_MAX),
            REST(with_work_limit, command, 0))};

uint32_t work_limit_take(const uint8_t **bytes, size_t *length)
{
    struct with_work_limit with;
    if (!*length || **bytes != COMMAND_WITH_WORK_LIMIT ||
        with_work_limit_decode(*bytes, *length, &with))
        return 0;
    *bytes = with.command;
    *length = with.command_bytes;
    return with.steps;
}
