/* The names of the authors in the stored history. Owner: storaged.
 *
 * A change has only the id of its author: the revision of an entry by the same author, at most
 * AUTHORS_WINDOW earlier. The name is a record of the history tree, before all blocks (change_block.h).
 * So an id never means two names, and a record can be deleted, without counting its uses, when the
 * history begins more than a window after it. One name gets a new id in each window and after a restart,
 * so ids differ between nodes. */
#pragma once

#include "storaged/history/change_block.h"
#include "storaged/tree/view.h"

#define AUTHORS_WINDOW 16384u /* part of the format: it says when a name may be deleted */
/* With more names than this, the cache begins again. They are then stored more often. */
#define AUTHORS_CACHED_MAX 2048u

struct author_key {
    uint8_t bytes[AUTHOR_KEY_BYTES];
};
struct author_key author_key_of(uint64_t id);

/* Reads a name, which is valid until the end of the turn of the event loop. It is empty for the id 0, and
 * if the record was dropped with the older part of a snapshot (serve/install.c). Returns 0, -ESTALE or
 * -EBADMSG. */
int authors_load(const struct view *view, uint64_t id, struct bytes *ret_name);

/* The latest id of each name. Zero-initialised, it is empty. */
struct author_cache {
    struct author_slot *slots;
    unsigned count;
    struct buffer names;
};

/* Returns the id for a change of the entry `revision`. *ret_is_new: the caller must store the name. */
uint64_t author_cache_id(struct author_cache *cache, struct bytes name, uint64_t revision,
                         bool *ret_is_new);
void author_cache_clear(struct author_cache *cache);
void author_cache_free(struct author_cache *cache);
