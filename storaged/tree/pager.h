/* The pages of conure.db in memory: unchanged pages are copied from a map of the file when
 * they are read, changed pages stay in frames until they are written. Owner: storaged.
 *
 * One transaction is being built, and at most one older transaction is being written to disk; it is
 * frozen. The life of a transaction:
 *
 *   (pager_read | pager_make | pager_copy | pager_drop)*  event loop
 *   pager_freeze                                          event loop; the next one begins
 *   pager_write                                           worker thread
 *   pager_thaw                                            event loop
 *
 * A page may be changed in place only if it was made under the current transaction number.
 * Otherwise pager_copy gives it a new page number (copy on write) and frees the old page. When a
 * read view is opened, the transaction gets another number, so that the pages of the view do not
 * change. The meta page contains the last number.
 *
 * Whenever a page is copied from the file, the copy is verified: checksum, page number, transaction,
 * type, and the layout of branches and leaves; a plain run is compared with the hash in the reference
 * to it. A page that fails is never returned, and one that was returned does not change if the file
 * does. */
#pragma once

#include "common/error.h"
#include "common/file.h"
#include "storaged/tree/freemap.h"
#include "storaged/tree/meta.h"
#include "storaged/tree/node.h"
#include "storaged/tree/page.h"

#define PAGER_FILE_BYTES_MAX (1ull << 40) /* address space, not memory; a longer file is damaged */
#define PAGER_VERIFIED_PAGES_SOFT 2048u
#define PAGER_VERIFIED_MS 1000u

struct pager;

/* The longest file that this process can map: less than PAGER_FILE_BYTES_MAX if it has few addresses. */
uint64_t pager_file_bytes_max(void);
/* Opens the file, or creates it if it is missing or empty. *ret_meta is the newest valid meta page.
 * Errors have a text: -EBADMSG (damaged, or not a regular file), -EPROTO (another format version),
 * -EFBIG (longer than pager_file_bytes_max), or the errno of the call that failed. */
int pager_open(struct pager **ret_pager, const char *path, bool read_only, struct meta *ret_meta,
               struct error *error);
void pager_close(struct pager *pager);
/* Another pager, for pages that are never written: they stay in memory. It belongs to this one. */
struct pager *pager_memory(struct pager *pager);
/* If a page of the map cannot be read, because another program truncated the file or the disk
 * failed, the kernel sends SIGBUS. `on_lost` then gets a text, "page 17 of conure.db: ...", and
 * must end the process. It may log, because the signal is raised by a read of the map and never
 * inside a library function. Call this before pager_open; it works for the pager that was opened
 * last. */
void pager_guard_maps(void (*on_lost)(const char *line));

/* Returns the page or run. It is valid until it is dropped or released (see below), or until
 * pager_thaw. NULL: it is damaged; pager_damage says what is wrong. For a scout (scout.h), also if it
 * is not cached. */
const uint8_t *pager_read(struct pager *pager, struct page_ref ref, enum page_type type);
/* The same for a page without which the result is the same, so that damage fails no task (see below). */
const uint8_t *pager_try_read(struct pager *pager, struct page_ref ref, enum page_type type);
/* As pager_read, for a plain run with a value of `bytes` bytes. */
const uint8_t *pager_read_value(struct pager *pager, struct page_ref ref, size_t bytes,
                                uint64_t hash);
/* The same without a frame: copies the value to `into`, and verifies this copy. Not for scouts. If it returns
 * false, `into` has arbitrary bytes, which must be discarded. */
bool pager_copy_value(struct pager *pager, struct page_ref ref, size_t bytes, uint64_t hash,
                      uint8_t *into);
/* Pages that were read take memory until they are released. So a loop that may read any number of them
 * gets pager_verified_pages before it begins, and passes that to pager_trim_verified in each round.
 * This releases the pages that were read since, if they are more than PAGER_VERIFIED_PAGES_SOFT. */
uint64_t pager_verified_pages(const struct pager *pager);
void pager_trim_verified(struct pager *pager, uint64_t kept_pages);
/* Releases this value now if it is the plain run that was read last. So the values of a list pass through
 * one frame, which stays in the processor's cache, and do not displace branches and leaves. */
void pager_release_value(struct pager *pager, const uint8_t *value);
/* The same for a key that may be read again soon. Verifying a short value again costs less than verifying
 * the leaves that it would displace. */
#define PAGER_SHORT_VALUE_BYTES (2 * PAGE_BYTES)
void pager_release_short_value(struct pager *pager, struct bytes value);
/* For the event loop, when no page is in use. Also releases all of them every PAGER_VERIFIED_MS, so
 * that the damage of a page is noticed even if it is read all the time. */
void pager_expire_verified(struct pager *pager, uint64_t now_ms);
/* The number of records that a leaf had when this process wrote or verified it; 0: read it. */
unsigned pager_known_records(const struct pager *pager, struct page_ref leaf);
/* Whether pager_read would have to wait for the disk to get this branch or leaf. */
bool pager_needs_disk(struct pager *pager, struct page_ref ref);
/* Whether these pages of the file can be read without the disk. */
bool pager_is_cached(const struct pager *pager, uint64_t number, uint64_t pages);
/* Tells the processor that this page will be read next, so that it loads the beginning in
 * advance. */
void pager_prefetch(const struct pager *pager, struct page_ref ref);
void pager_prefetch_value(const struct pager *pager, struct page_ref ref, size_t bytes);
/* "page 17 of conure.db: ...", or "" if all pages were correct so far. */
const char *pager_damage(const struct pager *pager);
/* A failed read fails its task, such as a start, an entry or a step of a scan, whatever the readers in it
 * have returned: some cannot tell a damaged page from a missing record. Nothing that a failed task has
 * computed may be sent or kept. Tasks may be nested. */
struct pager_task {
    const struct pager *pager;
    uint64_t failed_reads; /* before it */
};
struct pager_task pager_begin_task(const struct pager *pager);
/* Returns -EBADMSG if a read has failed since then, and otherwise `code`. */
int pager_end_task(struct pager_task task, int code);
/* Whether any read has failed since the file was opened. */
bool pager_has_bad_page(const struct pager *pager);
/* For damage that no single page shows, such as a wrong state hash. */
void pager_report_damage(struct pager *pager, const char *what);
/* Whether the current transaction made the page, and may change it. */
static inline bool pager_is_own(uint64_t transaction, struct page_ref ref)
{
    return ref.transaction == transaction;
}
const char *pager_path(const struct pager *pager);
uint64_t pager_transaction(const struct pager *pager);
/* The number of the commit that is being built. The first one after pager_open is 1. */
uint64_t pager_build(const struct pager *pager);
uint64_t pager_pages(const struct pager *pager);
const struct freemap *pager_freemap(const struct pager *pager);

/* If the free map is damaged, every page counts as in use. The caller then finds out from the tree
 * which pages are not reachable and sets them: a bitmap as in freemap.h, of pager_pages bits. */
bool pager_free_map_is_lost(const struct pager *pager);
void pager_set_free_map(struct pager *pager, const uint8_t *unused);

/* Creates a page, or a run of `pages`. The header is filled in and the last page is zeroed. */
uint8_t *pager_make(struct pager *pager, enum page_type type, uint32_t pages,
                    struct page_ref *ret_ref);
/* Creates a plain run with this value. */
void pager_make_value(struct pager *pager, struct bytes value, struct page_ref *ret_ref);
/* Whether new overflow runs are plain ones. If not, programs of the release before can read the file. A
 * file that has begun with them cannot go back. */
bool pager_has_plain_runs(const struct pager *pager);
void pager_begin_plain_runs(struct pager *pager);
/* The same for the log of a memtable (memtable.h). */
bool pager_has_memtable(const struct pager *pager);
void pager_begin_memtable(struct pager *pager);
/* The same for records with an origin (origin.h). */
bool pager_has_origins(const struct pager *pager);
void pager_begin_origins(struct pager *pager);
/* The same for authors in the history (history/authors.h). */
void pager_begin_authors(struct pager *pager);
/* Returns the page for writing: the page itself if the current transaction made it, otherwise a
 * copy with a new page number, which is stored in *ref. NULL: the page is damaged. */
uint8_t *pager_copy(struct pager *pager, struct page_ref *ref, enum page_type type);
/* Lets the next pages and runs take the lowest free page numbers. */
void pager_prefer_front(struct pager *pager);
/* Whether the pages that are made from now on will live long. They get a place of their own. */
void pager_expect_long_life(struct pager *pager, bool lives_long);
/* Returns false if the header of the page or run is wrong, or if the free map says that one of its
 * pages is free; this is damage. Must be called before a page or run of an older transaction is
 * dropped. pager_copy does this itself. */
bool pager_may_drop(struct pager *pager, struct page_ref ref, uint32_t pages);
/* The same for a plain run. */
bool pager_may_drop_value(struct pager *pager, struct page_ref ref, uint32_t pages);
/* The tree no longer reaches the page or run. `pages` is the length that its parent knows. */
void pager_drop(struct pager *pager, struct page_ref ref, uint32_t pages);

/* Pages that exist now are copied before they are changed. Returns the highest transaction number
 * among them. For view.c and compact.c. */
uint64_t pager_seal_transaction(struct pager *pager);

/* Size of the changed pages: in the transaction being built, and in the frozen one until it is
 * written. */
uint64_t pager_dirty_bytes(const struct pager *pager);
uint64_t pager_frozen_bytes(const struct pager *pager);
/* For a change that exceeds the memory: writes the pages that were made last to their places in the
 * file, which no meta page reaches, and releases their frames. They still count as dirty, and the
 * commit syncs them. The first call after pager_open may wait for one sync. Returns false if the
 * pages stay in memory, for example because the disk is full. */
bool pager_spill(struct pager *pager);
uint64_t pager_unspilled_bytes(const struct pager *pager); /* of the dirty ones */

/* Ends the transaction that is being built and begins the next one. The caller fills in `meta`
 * except for transaction, pages, free map and store id. No transaction may be frozen. */
void pager_freeze(struct pager *pager, struct meta *meta);
/* Writes the frozen transaction: pages, sync, meta page, sync. The meta page must never be on disk
 * before the pages it refers to. The first call of this or of pager_spill begins by making the
 * commit durable that the file had when it was opened. Returns 0 or a negative errno. After -ENOSPC,
 * this may be called again; after any other error, the process must exit (invariant 7). Runs in any
 * thread. */
int pager_write(struct pager *pager);
/* After pager_write returned 0: releases the frozen frames and makes freed pages reusable, about
 * `pages` per call, so that the event loop is not blocked for long. Returns true after the last
 * step. The transaction counts as committed from the first step on, as frozen until the last. */
bool pager_thaw(struct pager *pager, size_t pages);
/* Marks the memory that no frame uses now. It loses the mark when it is needed again. */
void pager_mark_memory(struct pager *pager);
/* Returns about `pages` pages of marked memory to the system. Returns true if none is left. */
bool pager_release_memory(struct pager *pager, size_t pages);
/* A tight file is kept as short as possible, because another file needs the disk: it has hardly
 * any reserve, and few free pages cause a compaction. */
void pager_set_tight(struct pager *pager, bool is_tight);
bool pager_is_tight(const struct pager *pager);
/* The file is longer than necessary; one of the next commits will truncate it. */
bool pager_may_shrink(const struct pager *pager);
/* Makes sure that `pages` more pages fit the file, and grows it if necessary. A transaction that
 * does not fit the disk could never be written. The file grows by more than needed, to have a
 * reserve. If the disk is too full for the reserve, the next attempt to get one is made only with
 * `retry_reserve`. Returns 0, -ENOSPC, -EBUSY (a commit is changing the length of the file: try
 * again later), or another negative errno, after which the process must exit. */
int pager_reserve(struct pager *pager, uint64_t pages, bool retry_reserve);
/* Whether this error of pager_reserve only means that there is no space now. */
static inline bool pager_lacks_space(int code)
{
    return file_lacks_space(code) || code == -EBUSY;
}
/* The disk had no space for the reserve. */
bool pager_is_short_of_space(const struct pager *pager);
/* Pages that can be created without growing the file. */
uint64_t pager_free_pages(const struct pager *pager);
/* The same for runs as long as the longest value that was stored since the file was opened, which
 * do not fit single free pages. Counts all pages at the end of the file, and free pages before that
 * only until `enough` is reached. */
uint64_t pager_free_pages_in_runs(const struct pager *pager, uint64_t enough);
bool pager_is_frozen(const struct pager *pager);
