/* Creates a complete conure.db from records in the order of their keys: with full pages, each of
 * which is written once. For --load and for snapshots from another node. Owner: storaged.
 *
 * It needs memory for one page per level and a write buffer, however many records there are. The
 * file gets its final name only when it is complete and synced; until then, its name ends with
 * BULK_SUFFIX, and a crash may leave it behind. May be used in any thread. */
#pragma once

#include "common/error.h"
#include "storaged/tree/tree.h"

struct bulk;

#define BULK_SUFFIX ".new"

enum bulk_outcome { BULK_OUT_OF_ORDER = 1 /* the key is not greater than the previous one */ };

enum bulk_target { BULK_NEW, BULK_REPLACE /* replaces the file with this name */ };
/* Whether programs of the release before must be able to read the file (page.h). */
enum bulk_format { BULK_FOR_ALL, BULK_PLAIN_RUNS };
/* The same as in the file of this pager. */
enum bulk_format bulk_format_of(const struct pager *pager);

/* Errors have a text: -EEXIST if `path` exists and `target` is BULK_NEW, or the errno of the call
 * that failed. */
int bulk_begin(struct bulk **ret_bulk, const char *path, enum bulk_target target,
               enum bulk_format format, struct error *error);
/* The record comes from record_of or a cursor. Its key has 1 to LIMIT_STORED_KEY_BYTES_MAX bytes,
 * its value up to LIMIT_VALUE_BYTES_CAP. If it has an origin, the file gets PAGE_FORMAT_ORIGINS
 * whatever bulk_begin was told, and the store must count versions (lineage_begin_in_bulk). The name
 * of an author gives it PAGE_FORMAT_AUTHORS. Returns 0, BULK_OUT_OF_ORDER, or a negative errno. */
int bulk_add(struct bulk *bulk, struct tree_record record);
/* The system records include blocks of a memtable. Its keys are missing from the count and the state hash. */
void bulk_allow_memtable(struct bulk *bulk);
/* The records that follow belong to the next tree (enum tree_kind). The first one is that of the
 * keys. Returns 0, BULK_OUT_OF_ORDER if there is no further tree, or a negative errno. */
int bulk_next_tree(struct bulk *bulk);
/* Writes the rest of the current tree, as bulk_next_tree and bulk_finish do anyway. Returns 0 or a
 * negative errno. */
int bulk_end_tree(struct bulk *bulk);
enum tree_kind bulk_tree(const struct bulk *bulk);
/* Only in TREE_HISTORY: removes its records so far, and frees their space on the disk. Further ones
 * can be added, even if a write has failed for lack of space. Returns 0 or a negative errno. */
int bulk_drop_history(struct bulk *bulk);

struct bulk_end {
    uint64_t applied_index, applied_term;
    struct bytes configuration; /* at most LIMIT_CONFIGURATION_BYTES_MAX */
};
/* The number of records in the tree of the keys. */
uint64_t bulk_keys(const struct bulk *bulk);
/* The state hash of the records so far, which does not include the history. */
const uint8_t *bulk_state_hash(const struct bulk *bulk);
/* Writes the rest, syncs the file and gives it its final name. Always frees `bulk`. Errors have a
 * text: the errno of the call that failed, in which case the file is removed, or -EIO if the disk
 * or a sync failed, in which case it is unknown which file has the name (invariant 7). */
int bulk_finish(struct bulk *bulk, const struct bulk_end *end, struct error *error);
/* Removes the incomplete file. */
void bulk_abandon(struct bulk *bulk);
