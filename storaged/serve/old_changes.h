/* Answers a WATCH with changes from the change log (change_log.h), if they are not in
 * memory any more. Owner: storaged.
 *
 * The log contains only replaced values. The new value of a change is the replaced value of the next
 * change of the same key, or the current record. If the search for it outlasts the call
 * (steps.h), the reply ends before the change, and the next call finds the search in a lookahead. */
#pragma once

#include "common/bus/bus.h"
#include "proto/reads/watch.h"
#include "storaged/history/lookahead.h"
#include "storaged/serve/steps.h"
#include "storaged/store/store.h"

/* A lookahead that has taken long or filled a reply is kept for further calls and other watches. One whose call ran out of
 * steps is kept longer: thousands of watches may take turns in the few calls of a front end. */
#define OLD_CHANGES_KEPT_MS 60000u
#define OLD_CHANGES_SEARCH_KEPT_MS 600000u

/* Adds the change with its new value. `old` is the replaced record if it was requested, and otherwise
 * empty. `is_last`: the client gets no further change of the same entry. */
void watch_reply_add(const struct watch *watch, struct buffer *into, const struct change *change,
                     struct bytes value, const struct tree_record *old, bool is_last);

struct old_changes;

struct old_changes *old_changes_new(struct loop *loop, struct steps *steps, struct store *store);
struct lookaheads *old_changes_lookaheads(struct old_changes *old);
void old_changes_free(struct old_changes *old);
/* Replies, in a later turn if this takes long. `watch->from` must have been applied. */
void old_changes_answer(struct old_changes *old, const struct bus_route *route,
                        const struct watch *watch);
/* The client has disconnected. */
void old_changes_on_gone(struct old_changes *old, uint64_t link);
