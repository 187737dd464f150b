/* Answers a WATCH or EVENTS with changes from the change log (change_log.h), if they are not in
 * memory any more. Owner: storaged.
 *
 * The log contains only replaced values. The new value of a change is the replaced value of the next
 * change of the same key, or the current record. So storaged collects the changes for one reply,
 * and searches their values, if necessary until the end of the log. */
#pragma once

#include "common/bus/bus.h"
#include "proto/watch.h"
#include "storaged/serve/steps.h"
#include "storaged/store/store.h"

/* Where the reply goes, and what it is: WATCH_OK or EVENTS_OK. */
struct watch_reply {
    struct bus_route route;
    uint16_t type;
    const struct format *format;
};

/* Adds the change with its new value. `old` is the replaced record if it was requested, and otherwise
 * empty. `is_last`: the client gets no further change of the same entry. */
void watch_reply_add(const struct watch_reply *reply, struct buffer *into,
                     const struct change *change, struct bytes value, const struct tree_record *old,
                     bool is_last);

struct old_changes;

struct old_changes *old_changes_new(struct steps *steps, struct store *store);
void old_changes_free(struct old_changes *old);
/* Replies, in a later turn if this takes long. `watch->from` must have been applied. */
void old_changes_answer(struct old_changes *old, const struct watch_reply *reply,
                        const struct watch *watch);
