/* The versions of one key in a read view, the oldest first: the records that the changes of the key
 * have replaced, the changes that deleted it, and the current record. Owner: storaged. */
#pragma once

#include "common/buffer.h"
#include "storaged/history/change_log.h"

struct versions {
    struct change_cursor cursor;
    bool has_begun;
    uint64_t time_ms;    /* of the last change of the key that was read; 0: there was none */
    uint64_t author_id;  /* of that change */
    uint64_t count;      /* of the versions that were read */
    struct buffer chunk; /* a SCAN_CHUNK (proto/reads/scan.h) that is not full yet */
};

void versions_free(struct versions *versions);
/* Reads some changes. Returns -EAGAIN if this must be called again for the next chunk, but never if
 * that `is_due`. Otherwise,
 * `into` is replaced by the chunk, which may be empty, and the function returns 0, CURSOR_END after
 * the last version, -ESTALE or -EBADMSG. */
int versions_read(struct versions *versions, const struct view *view, struct bytes key, bool is_due,
                  struct buffer *into);
/* The scout (tree/scout.h) of that call. */
void versions_scout(const struct versions *versions, const struct view *view);
