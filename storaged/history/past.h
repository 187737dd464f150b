/* The records of single keys at an earlier revision, from the change log (change_log.h). Owner:
 * storaged. */
#pragma once

#include "storaged/history/change_log.h"

/* Finding a change in the log takes as long as reading so many. */
#define PAST_SEEK_COST 16u

enum past_outcome {
    PAST_IS_CURRENT = 1, /* the key was not changed after the revision */
    PAST_IS_UNKNOWN,     /* the change log must be read from the revision on */
};

/* Searches the first change of the key after `revision`, which must be available. The function goes
 * back from the current record: each change tells the revision of the record that it replaced. So
 * it is fast, but it does not find anything if the key was deleted since, or changed very often. With
 * PAST_IS_CURRENT, *ret_current is the record, with its value. Adds its work to *cost, in changes. */
int past_find(const struct view *view, struct bytes key, uint64_t revision,
              struct change *ret_change, struct tree_record *ret_current, unsigned *cost);
/* Reads the current record. Returns CURSOR_END if there is none. The bytes are valid until the end of the
 * current turn of the event loop. */
int past_load_current(const struct view *view, struct bytes key, struct tree_record *ret_record);
/* Reads the revision and the value of the record that a change replaced. The change must be
 * available. */
int past_load(const struct view *view, uint64_t revision, uint32_t ordinal,
              struct tree_record *ret_record);
/* All functions can also return -ESTALE or -EBADMSG, as those of a cursor. */
