/* Converts the changes in a snapshot of etcd into a history tree (history/change_block.h).
 *
 * etcd stores the new record of each change, and ConureDB the replaced one. The history must have no
 * gaps, so it begins again after a change that cannot be stored. It is never a reason to refuse a
 * snapshot. */
#pragma once

#include "common/sorter.h"
#include "storaged/etcd/bolt_reader.h"
#include "storaged/tree/bulk.h"

/* Of a KeyValue in the file. */
struct place {
    uint64_t offset, length; /* length 0: the key was deleted */
};

struct import_history {
    /* Set by the caller. */
    struct bolt_reader *reader; /* whose bucket of keys was checked */
    struct bulk *bulk;          /* at the beginning of TREE_HISTORY */
    const char *directory;      /* on the disk of the new file */
    /* For each change that has replaced a record: its number, from 1, and the place of that record. */
    struct sorter *replaced;
    uint64_t changes_count, compacted, revision;
    /* The results. */
    uint64_t begin;       /* the first revision whose changes were written */
    const char *cut_text; /* why that is later than in etcd, or NULL */
};

/* Returns 0, -EBADMSG if the snapshot is damaged, or another negative errno. */
int import_history_write(struct import_history *history);
