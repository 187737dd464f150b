/* The author of a command, which the history records for each of its changes: the name of a client
 * (httpd/backend/auth/client_name.h). It affects neither the state nor the result.
 *
 * Front ends put it into the envelope (commands/envelope.h) only if all members must know authors
 * anyway. From then on, storaged itself names AUTHOR_EXPIRY for the keys of an expired lease. */
#pragma once

#define AUTHOR_BYTES_MAX 261u
#define AUTHOR_EXPIRY "expiry"
