/* A reply of storaged with changes, decoded: all changes that pass `asked` from its position up to `end`. */
#pragma once

#include "proto/reads/watch.h"

#include <sys/queue.h>

/* A place in the list of all changes: after the first `skip` changes of the revision. */
struct position {
    uint64_t revision;
    uint32_t skip;
};

static inline bool position_is_before(struct position a, struct position b)
{
    return a.revision < b.revision || (a.revision == b.revision && a.skip < b.skip);
}

/* The place after a change. */
static inline struct position position_after(const struct watch_change *change)
{
    return (struct position){change->index + !change->ordinal, change->ordinal};
}

struct chunk {
    unsigned users;
    size_t bytes; /* of memory */
    struct watch_head head;
    struct watch asked; /* without the end of a range */
    struct position end;
    struct watcher *reader; /* that has read it alone, or NULL */
    TAILQ_ENTRY(chunk) link;
    unsigned searches;
    uint32_t
        *by_key; /* the indexes of the changes in the order of their keys, after some searches */
    size_t count;
    struct watch_change changes[];
};

/* A chunk ends between two revisions, unless it has only a part of one. The caller is its first user. NULL:
 * the reply is damaged. */
struct chunk *chunk_new(const struct watch *asked, const struct format *format,
                        struct wire_reader reply);
void chunk_release(struct chunk *chunk);
/* The index of the first change after this place, or `count`. */
size_t chunk_find(const struct chunk *chunk, struct position position);
/* The index of the first change from `first` on that the watch accepts, or `count`. */
size_t chunk_search(struct chunk *chunk, const struct watch *watch, size_t first);
