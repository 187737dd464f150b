/* The data of the pager, for pager.c (pages), frames.c (memory), pager_map.c (the map of the file),
 * pager_verify.c (reading), pager_commit.c (writing), pager_open.c (opening), view.c, scout.c,
 * scrub.c and page_loader.c. Owner: storaged; no other file includes this header.
 *
 * A frame contains a page or run. `frames` finds a changed one by page number. It is an array for all
 * page numbers that a file can have, of which only the used parts take memory. `made` lists the
 * frames of the transaction that is being built. Each frame knows its position in the list, so that
 * a dropped page can be removed at once and costs nothing in the commit. */
#pragma once

#include "storaged/tree/pager.h"
#include "storaged/tree/view.h"

#include <pthread.h>

#define PAGER_HUGE_PAGES 512u     /* our pages in a huge page of the kernel */
#define PAGER_GROW_PAGES_MIN 256u /* the file grows by an eighth, but by at least this */
#define PAGER_GROW_PAGES_MAX 16384u

struct frame {
    uint64_t number;
    size_t position; /* in its list */
    uint32_t pages;
    uint32_t
        padding_bytes; /* after the value of a plain run; undefined until pager_write clears them */
    uint64_t plain_transaction; /* that made this plain run; 0: the page or run has a header */
    struct slab *slab;          /* only for single pages */
    struct frame *next;         /* in the slab's list of released frames, or in its bucket */
    uint8_t bytes[];
};

struct frame_list {
    struct frame **frames;
    size_t count, capacity;
};

/* Unchanged pages that were read lately (pager_verify.c). */
struct verified {
    struct frame_list stack;
    uint64_t pages;
    uint64_t expires_ms;
    struct frame *buckets[PAGER_VERIFIED_PAGES_SOFT];
};

/* A page or run that was dropped while a view could still reach it. */
struct held {
    struct page_ref ref;
    uint64_t build; /* the commit that was being built */
    uint32_t pages;
};

struct held_list {
    struct held *runs;
    size_t count, capacity;
    uint64_t pages;   /* the sum while the view is open */
    uint64_t view_id; /* the view that held them */
    struct held_list *next;
};

struct frozen {
    bool active;
    bool written; /* committed; the frames are being released */
    uint64_t transaction;
    /* The writer thread sorts it, so nobody else reads it until `written`. */
    struct frame_list made;
    uint64_t bytes;
    int spill_code;
    uint64_t pages;           /* length of the file according to the meta page */
    uint64_t file_pages;      /* real length of the file after it grew */
    uint64_t truncated_pages; /* truncate the file to this length at the end; 0: do not */
    bool resizes; /* the writer thread changes the length of the file, so the event loop must not */
    uint8_t meta_page[PAGE_BYTES];
};

struct pager {
    int fd;
    bool read_only;
    char path[256];
    const uint8_t *map;
    uint64_t map_bytes;     /* the file cannot be longer */
    uint64_t numbers_count; /* in `frames` and `sound` */
    bool has_huge_pages;    /* the map */
    uint64_t disk_reads;    /* of this process, before the file was large enough for huge pages */
    uint64_t transaction;
    pthread_mutex_t found_mutex;
    bool is_found_durable; /* the commit that the file had when it was opened */
    /* The meta pages as they were found or written, and which has the last commit. Once the found
     * commit is durable, only the thread of pager_write uses them. */
    uint8_t metas[PAGE_METAS][PAGE_BYTES];
    unsigned last_meta;
    bool has_unknown_meta; /* its write has failed, so the disk may have any content */
    uint64_t build_first;  /* first transaction number of the commit that is being built */
    uint64_t build;        /* number of the commit that is being built */
    uint64_t committed_build;
    uint64_t committed;
    uint64_t committed_pages; /* length of the file according to the newest meta page on disk */
    uint64_t file_pages;      /* real length of the file */
    bool is_short_of_space;
    bool is_tight;              /* pager_set_tight */
    uint32_t longest_run_pages; /* of an overflow run; 0: none was made yet */
    uint32_t version;           /* of the format */
    uint8_t store_id[16];
    struct page_ref free_map;
    uint32_t free_map_pages;
    bool free_map_lost;
    struct freemap freemap;
    uint8_t **frames; /* by page number: the bytes of the frame */
    /* A byte for each page. Not 0: if its checksum matches, it passes node_is_sound. Above 1, it is a
     * leaf with one record less than that. */
    uint8_t *sound;
    struct frame_list made;
    bool has_new_pages;      /* since the transaction number changed */
    struct slab *slabs;      /* those with free frames */
    struct slab *slabs_free; /* those without used frames, kept for the next pages */
    struct slab *slabs_idle; /* the same, but not needed since pager_mark_memory */
    uint64_t dirty_bytes;
    uint64_t spilled_bytes;       /* the part of them that has no frames (pager_spill) */
    uint64_t spilled_transaction; /* pages of later ones have frames */
    int spill_code;               /* of a failed write, which fails the commit (invariant 7) */
    struct frozen frozen;
    struct view *views; /* newest first */
    unsigned views_count;
    uint64_t view_id_last;
    uint64_t held_pages, allowed_pages; /* the latter by view_allow_all */
    uint64_t viewed_pages;              /* the most that one view has reached since none was open */
    struct held_list *closed_lists;     /* of closed views, not yet processed */
    char damage[512];
    uint64_t failed_reads; /* except those of pager_try_read */
    bool has_bad_page;
    struct scout *scout;  /* between scout_begin and scout_end; otherwise NULL */
    struct pager *memory; /* pager_memory */
    struct verified verified;
};

/* Whether it is the result of pager_memory. */
static inline bool pager_is_in_memory(const struct pager *pager)
{
    return pager->fd < 0;
}

/* pager.c */
const uint8_t *pager_set_damage(struct pager *pager, uint64_t number, const char *what);
/* Whether the run is within the file. If not, this is damage. */
bool pager_contains(struct pager *pager, uint64_t number, uint32_t run);
void frames_add(struct frame_list *list, struct frame *frame);
struct frame *frame_of(uint8_t *bytes);
/* Releases the frame of a page or run that no view and no meta page reaches. */
void pager_forget_frame(struct pager *pager, uint64_t number, uint32_t pages);
void pager_guard(struct pager *pager);
void pager_unguard(struct pager *pager);

/* pager_verify.c: the first page is within the file, and so is a plain run. NULL: it is damaged. */
const uint8_t *pager_verify(struct pager *pager, struct page_ref ref);
const uint8_t *pager_verify_value(struct pager *pager, struct page_ref ref, size_t bytes,
                                  uint64_t hash);
bool pager_copy_verified(struct pager *pager, struct page_ref ref, size_t bytes, uint64_t hash,
                         uint8_t *into);
/* An earlier result of pager_verify. NULL: there is none, or it was released. */
const uint8_t *pager_find_verified(struct pager *pager, struct page_ref ref);
void pager_release_verified(struct pager *pager, uint64_t kept_pages);
void pager_set_sound(struct pager *pager, const struct frame *frame);

/* pager_map.c */
int pager_map_file(struct pager *pager);
void pager_map_numbers(struct pager *pager); /* makes `frames` and `sound` */
void pager_unmap(struct pager *pager);
/* Decides whether the map has huge pages, which a store with so many keys may need. No other thread may use it meanwhile. */
void pager_choose_map(struct pager *pager, uint64_t keys);
/* The length of a file that has to contain so many pages. */
uint64_t pager_file_length(uint64_t pages);
/* Must be called before branches and leaves are written there. These bytes of the file exist. */
void pager_load_part(const struct pager *pager, uint64_t offset, size_t bytes);

/* scout.c: as pager_is_cached, and pager->scout notes the pages if they are missing. */
bool scout_finds(struct pager *pager, uint64_t number, uint64_t pages);

/* frames.c */
struct frame *frame_new(struct pager *pager, uint64_t number, uint32_t pages);
void frame_release(struct pager *pager, struct frame *frame);

/* view.c: if an open view can reach the dropped page, holds it until the view is closed. */
bool views_hold(struct pager *pager, struct page_ref ref, uint32_t pages);
void views_free(struct pager *pager);
