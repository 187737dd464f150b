#include "proto/commands/author.h"

#include "proto/commands/command.h"
#include "proto/format_table.h"

const struct format with_author_format = {sizeof(struct with_author),
                                          MEMBERS(TAG(COMMAND_WITH_AUTHOR),
                                                  BLOB(with_author, author, 1, AUTHOR_BYTES_MAX),
                                                  REST(with_author, command, 0))};

struct bytes author_take(const uint8_t **bytes, size_t *length)
{
    struct with_author with;
    if (!*length || **bytes != COMMAND_WITH_AUTHOR || with_author_decode(*bytes, *length, &with))
        return (struct bytes){0};
    *bytes = with.command;
    *length = with.command_bytes;
    return (struct bytes){with.author, with.author_bytes};
}
