/* Reads all records of a view, in chunks with the format of proto/raft/snapshot.h: for snapshots to other
 * nodes and for base copies of a backup. Owner: storaged. */
#pragma once

#include "common/buffer.h"
#include "proto/raft/snapshot.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/state_hash.h"

#include <stdint.h>

/* The position of the next record. It can be copied, to read a chunk again. */
struct view_chunks {
    enum tree_kind tree;
    struct cursor cursor;
    bool has_begun;
    bool has_origins;                     /* the file had them when the view was opened */
    uint8_t state_hash[STATE_HASH_BYTES]; /* of the records so far */
};

struct view_chunks view_chunks_of(const struct view *view);
/* Adds records to a chunk that snapshot_chunk_begin has begun. The chunk ends with the record that
 * exceeds `bytes_max`, or after `records_max` records. Returns 0, CURSOR_END if it is the last
 * chunk, or an error of cursor.h, after which the position must not be used. The last chunk fails
 * with -EBADMSG if the records do not have the state hash of the view. */
int view_chunks_read(struct view_chunks *chunks, size_t bytes_max, unsigned records_max,
                     struct buffer *into);
/* The scout (tree/scout.h) of that call. */
void view_chunks_scout(const struct view_chunks *chunks, size_t bytes_max, unsigned records_max);
/* For the receiver: as install_records_next. */
bool view_chunks_next_record(struct install_records *records, struct tree_record *ret_record);
