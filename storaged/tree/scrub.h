/* Checks the pages of the last commit on the disk, a few at a time. Owner: storaged.
 *
 * A step reads the file past the page cache, and runs in the thread that writes the commits. So no
 * page changes while it is read, and no view is needed. Between steps, only a key is kept: the next
 * step finds it in the commit that is the last one then. Keys are visited in descending order,
 * because new ones are mostly appended, and a walk towards them might never end. */
#pragma once

#include "storaged/tree/pager.h"

/* A step ends after so many pages, or after the value that exceeds them. A checkpoint waits for it. */
#define SCRUB_STEP_PAGES 256u

/* Zeros: nothing was checked yet. */
struct scrub_position {
    bool has_begun;
    unsigned tree;    /* enum tree_kind */
    size_t key_bytes; /* the keys from this one on were checked; 0: none */
    uint8_t key[LIMIT_STORED_KEY_BYTES_MAX];
    uint64_t pages; /* read so far; each step reads some branches again */
    uint64_t damaged_page;
    const char *damage; /* what is wrong with that page */
};

enum { SCRUB_HAS_MORE = 1 };

/* `is_durable`: the file was synced since it was opened. Otherwise, the meta pages and the free map
 * are left out: a crash may have damaged them, and the first commit replaces them.
 *
 * Returns 0 after the last page, SCRUB_HAS_MORE, -EBADMSG for damage, or another errno.
 * The caller ignores the result if a snapshot has replaced the file meanwhile. */
int scrub_step(const struct pager *pager, bool is_durable, struct scrub_position *position);
/* The same for a file that no pager has open. */
int scrub_step_unopened(const char *path, struct scrub_position *position);
/* In the event loop, after -EBADMSG: sets pager_damage. */
void scrub_note_damage(struct pager *pager, const struct scrub_position *position);
