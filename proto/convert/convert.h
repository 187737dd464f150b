/* Converts messages for a daemon of the previous release on the same node.
 *
 * Callers and handlers know only the messages of this release, with all their members. The newer of two
 * daemons converts where it sends and receives: it leaves out the members that were added after the
 * peer's version (SINCE in format_table.h), and fills them with zeros in what it receives. Daemons of the
 * same release convert nothing. */
#pragma once

#include "proto/format.h"

/* Returns the format of a message that may get further members. NULL: it is frozen. */
const struct format *extensible_format(uint16_t type);

/* Both functions return the type of the converted message. They let `body` point to its bytes, which are
 * in `space` unless they have not changed. */

/* For a message from a peer with this MESSAGES_VERSION. If it is invalid, body->failed is set. */
uint16_t convert_received(uint16_t version, uint16_t type, struct wire_reader *body,
                          struct buffer *space);
/* For a message to such a peer. If it is a reply, `call` is the type that the peer has sent; else 0. */
uint16_t convert_to_send(uint16_t version, uint16_t call, uint16_t type, struct wire_reader *body,
                         struct buffer *space);
