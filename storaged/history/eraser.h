/* Erases the history up to a revision, whatever the limits of the recorder are. Owner: storaged.
 *
 * Afterwards, no record contains a value that was replaced or deleted up to that revision. The state at the
 * revision can still be read. As in etcd, a watch can begin there, so its changes stay without their
 * replaced values (CHANGE_ORDINAL_ERASED). */
#pragma once

#include "storaged/history/recorder.h"

/* `index` is the entry that is being applied, which follows `revision`. Calls `on_step` whenever it uses no
 * page. Returns 0 or -EBADMSG. */
int eraser_run(struct recorder *recorder, uint64_t revision, uint64_t index,
               void (*on_step)(void *context));
