/* The author of a command, which the history records for each of its changes: the name of a client
 * (httpd/backend/auth/client_name.h). It affects neither the state nor the result. WITH_AUTHOR is outside of
 * ONCE, so a repeated request matches whether or not it has one.
 *
 * Front ends add it only if all members must know it anyway, so it never prevents a downgrade. From
 * then on, storaged itself names AUTHOR_EXPIRY for the keys of an expired lease. */
#pragma once

#include "proto/author_limit.h"
#include "proto/format.h"

#define AUTHOR_EXPIRY "expiry"

struct with_author {
    const uint8_t *author, *command;
    size_t author_bytes, command_bytes;
};
COMMAND_FORMAT(with_author, with_author)

/* Returns the author, and changes *bytes and *length to those of the contained command. Empty: the
 * command has none. */
struct bytes author_take(const uint8_t **bytes, size_t *length);
