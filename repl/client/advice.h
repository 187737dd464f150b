/* Writes a command that the user can paste. */
#pragma once

#include "repl/client/session.h"

/* Appends the command for sh, with the options that reach the same cluster, or for the prompt if the user is there.
 * `words` need no quotes, and the operands follow them. The text ends with a NUL. */
void advice_append_command(const struct invocation *invocation, const char *words,
                           const struct bytes *operands, unsigned count, struct buffer *into);
/* Appends the text as one word for sh. */
void advice_append_quoted(struct bytes text, struct buffer *into);
