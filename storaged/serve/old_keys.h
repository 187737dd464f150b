/* Reads the keys of a READ that have an earlier revision. Owner: storaged.
 *
 * Only what past_find finds is read, and only until the call has used its share of work. All else is
 * left to a scan, which takes steps, waits for the disk, and tells why a revision is not available. */
#pragma once

#include "proto/reads/read.h"
#include "storaged/store/lineage.h"

/* For one call, during which the store must not change. The caller sets the first two members; the
 * others are zeros. */
struct old_keys {
    struct store *store;
    struct lineages *lineages; /* NULL: the call is without lineage */

    struct view *view;
    uint64_t available; /* the last revision that was checked with success */
    unsigned cost;      /* in changes (past.h) */
};

/* Returns false if a scan must read the key. The value is valid until the end of the turn. */
bool old_keys_read(struct old_keys *keys, const struct read_key *key,
                   struct read_record *ret_record);
void old_keys_end(struct old_keys *keys);
