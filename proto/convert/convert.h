/* Converts messages for a daemon of the previous release on the same node.
 *
 * Callers and handlers know only the messages of this release, with all their members. The newer of two
 * daemons converts where it sends and receives: it leaves out the members that were added after the
 * peer's version (SINCE in format_table.h), and fills them with zeros in what it receives. Daemons of the
 * same release convert nothing. */
#pragma once

#include "common/bus/bus.h"
#include "proto/hello.h"

/* Returns the format of a message that may get further members. NULL: it is frozen. */
const struct format *extensible_format(uint16_t type);

/* Returns NULL if the messages between these daemons need no conversion. */
const struct bus_converter *converter_for(const struct hello *own, const struct hello *peer);
/* As bus_call. `converter` may be NULL; otherwise `fn` must pass the reply to its `received`. */
int convert_and_call(const struct bus_converter *converter, struct bus_client *client,
                     uint16_t type, struct buffer *body, uint64_t deadline_ms, bus_reply_fn *fn,
                     void *context);
