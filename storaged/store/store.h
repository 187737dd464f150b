/* The state of a node: it changes when committed entries are applied, and a checkpoint makes it
 * durable. Owner: storaged.
 *
 * The result of applying an entry depends only on the state and the entry (invariant 4). So all
 * nodes have the same data, revisions and state hash (invariant 11). A checkpoint stores the
 * applied index, the configuration, the data and the state hash together (invariant 5). */
#pragma once

#include "common/error.h"
#include "proto/commands/command.h"
#include "proto/raft/apply.h"
#include "proto/status/status.h"
#include "storaged/history/recent.h"
#include "storaged/tree/compact.h"
#include "storaged/tree/memtable.h"
#include "storaged/tree/state_hash.h"
#include "storaged/tree/view.h"

/* A checkpoint begins when the changed pages exceed 1/STORE_CHECKPOINT_SHARE of the used pages. If
 * they exceed 1/STORE_FULL_SHARE, new entries must wait until it is written (BUSY). Both limits
 * have a minimum and a maximum, which is lower with little memory (memory_limit_scale).
 *
 * In a large store, a higher limit saves writes: random keys change one leaf each, but the branches
 * above them are written only once (with 10 million keys, 1.5 pages per write at the minimum, 1.1
 * at the maximum). In a small store, a low limit keeps the file small, because it contains each
 * changed page two or three times until the old pages are free (freemap.h). The free pages that
 * three checkpoints leave behind are reused and do not cause a compaction (COMPACT_SHARE). */
#define STORE_CHECKPOINT_SHARE 16u
#define STORE_CHECKPOINT_BYTES_MIN (32u << 20)
#define STORE_CHECKPOINT_BYTES_MAX (128u << 20)
#define STORE_FULL_SHARE 4u
#define STORE_FULL_BYTES_MIN (2 * STORE_CHECKPOINT_BYTES_MIN)
#define STORE_FULL_BYTES_MAX (2 * STORE_CHECKPOINT_BYTES_MAX)
/* One large delete can fill a checkpoint beyond that limit. While such a checkpoint is written, small
 * entries may still change pages for 1/STORE_EXTRA_SHARE of the limit in total. */
#define STORE_EXTRA_SHARE 8u
#define STORE_ENTRY_MEMORY_SHARE 16u /* the default of store_limit_entry_memory */
/* A checkpoint also begins when a compaction has moved this much, so that the moved pages need little
 * memory and do not make new entries wait. */
#define STORE_MOVED_BYTES_SOFT (8u << 20)
uint64_t store_checkpoint_bytes(uint64_t pages_used);
uint64_t store_full_bytes(uint64_t pages_used);
/* In a store of this size, the latest changes are collected in memory (memtable.h), up to
 * 1/STORE_MEMTABLE_SHARE of the used pages. By then, each leaf has got about three changes. In a
 * smaller store, each leaf changes often before a checkpoint anyway. */
#define STORE_MEMTABLE_FROM_BYTES (128u << 20)
#define STORE_MEMTABLE_SHARE 8u
#define STORE_MEMTABLE_BYTES_MIN (64u << 10) /* reached only with store_use_memtable */
#define STORE_MEMTABLE_BYTES_MAX (256u << 20)
/* The store remembers its state hash at the last applied index that is a multiple of this. So nodes
 * can compare their hashes although they are never at the same index at the same time. */
#define STORE_MARK_ENTRIES 256u

struct store;

/* Opens the file, or creates it. Errors as in pager_open; -EBADMSG also if a page is damaged from which
 * a part of the state in memory is derived. */
int store_open(struct store **ret_store, const char *path, struct error *error);
void store_close(struct store *store);
/* Another file has replaced conure.db: continues with that file as if it were opened for the first
 * time. All views expire. No checkpoint may be open. *ret_old is the pager of the old file. Records
 * that were read before are valid until it is closed, which any thread may do. Errors as in
 * store_open; the process must then exit. */
int store_reopen(struct store *store, const char *path, struct pager **ret_old,
                 struct error *error);

/* How often store_reopen has replaced the data, possibly by that of another cluster. */
unsigned store_replacements(const struct store *store);
uint64_t store_applied_index(const struct store *store);
uint64_t store_applied_term(const struct store *store);
uint64_t store_keys(const struct store *store);
/* The entries up to this one survive a power failure. 0 until the first checkpoint after store_open,
 * because the process before may have ended without a successful sync. */
uint64_t store_durable_index(const struct store *store);
/* When the leader wrote the entries that are being applied, in ms since 1970 (ENTRY_CLOCK). The history
 * keeps it across restarts and snapshots. Only information: it may go backwards in entries of an
 * earlier release. 0: unknown. */
uint64_t store_clock_ms(const struct store *store);
struct time_bound store_time_bound(const struct store *store);
/* After store_begin_cluster: the new cluster does not continue from store_clock_ms, and all changes keep
 * their times. Returns 0 or -EBADMSG. */
int store_forget_clock(struct store *store);

/* Applies the entry with the index after store_applied_index. *ret_result is filled in for a
 * command and is zero otherwise. -ENOSPC or -EBUSY: the entry changes many pages, and the disk is full
 * or a large checkpoint is open; nothing has changed, and the entry can be applied after the next
 * checkpoints. After any other error, the process must exit. -EBADMSG: a read has failed
 * (store_damage), in this entry or an earlier change, which may be half applied; no checkpoint begins
 * any more. -EMSGSIZE: the configuration is longer than LIMIT_CONFIGURATION_BYTES_MAX; nothing has
 * changed. */
int store_apply(struct store *store, const struct apply_entry *entry,
                struct command_result *ret_result);
/* Its scout (tree/scout.h), for all entries of an APPLY. */
void store_scout_entries(struct store *store, struct message_list entries);
/* The state becomes that of this index and term, which begins the log of a new cluster. The members of
 * the old cluster are forgotten. */
void store_begin_cluster(struct store *store, uint64_t index, uint64_t term);
/* The result of the last entry if it was a transaction (proto/commands/txn.h) or a command that is applied
 * only once (proto/commands/once.h), otherwise empty. Valid until the next store_apply. */
struct bytes store_txn_result(const struct store *store);
/* `fn` is called when a lease was created or got a lock, and with `ttl_ms` 0 when it was
 * deleted. */
typedef void store_lease_fn(void *context, uint64_t id, uint64_t ttl_ms);
void store_on_lease(struct store *store, store_lease_fn *fn, void *context);
/* `fn` is called after every few keys or pages, also in the middle of an entry. It must not use the
 * store. */
typedef void store_progress_fn(void *context);
void store_on_progress(struct store *store, store_progress_fn *fn, void *context);
/* Increases when a lease gets or loses a lock. */
uint64_t store_locks_index(const struct store *store);
/* The index of the last entry that has created or deleted a token, or a later one. */
uint64_t store_tokens_index(const struct store *store);
/* The changes since the file was opened, as far as they fit the memory. change_log.h has the
 * others. */
const struct history *store_history(const struct store *store);
/* Limits the history in conure.db (change_log.h), which is LIMIT_HISTORY_BYTES_DEFAULT otherwise. With
 * `bytes_max` 0, there is none. `age_ms_max` 0: changes of any age are kept. */
void store_limit_history(struct store *store, uint64_t bytes_max, uint64_t age_ms_max);
/* The same with the node's settings, which may keep changes until they are compacted. */
struct config;
void store_configure_history(struct store *store, const struct config *config);
struct history_status store_history_status(const struct store *store);
/* The configuration of the latest configuration entry. Valid until the next store_apply. */
struct bytes store_configuration(const struct store *store);
/* For a copy without its configuration: further entries are of a cluster that required this version. */
void store_assume_version(struct store *store, uint16_t version_min);
/* Whether further entries may contain commands of a later release, which store_apply would treat as
 * invalid. raftd never sends these; a caller that reads them from a file must ask. */
bool store_needs_later_release(const struct store *store);
#define STORE_LATER_RELEASE_TEXT "the entries after revision %llu need a later release of ConureDB"

enum store_outcome {
    STORE_NOT_FOUND = 1,
    STORE_FORBIDDEN = 2,   /* the client's token lacks a right (tokens.h) */
    STORE_NO_TOKEN = 3,    /* the client's token does not exist any more */
    STORE_OVER_BUDGET = 4, /* too many keys (proto/commands/key_budget.h) */
};

/* Reads the record, which is valid until the next store_apply or store_checkpoint_end. Returns 0,
 * STORE_NOT_FOUND or -EBADMSG. */
int store_get(struct store *store, struct bytes key, struct tree_record *ret_record);
/* Reads the record without its value, of which only the length is known. Returns 0, STORE_NOT_FOUND
 * or -EBADMSG. */
int store_peek(struct store *store, struct bytes key, struct tree_record *ret_record);
/* Reads up to MEMTABLE_LOADS_MAX keys at once. */
void store_get_many(struct store *store, struct memtable_load *loads, unsigned count,
                    size_t bytes_soft);

/* Opens a read view of the current state, including the history. -EBUSY: too many views are open. */
int store_view(struct store *store, uint64_t deadline_ms, struct view **ret_view);
/* See view_borrow. */
struct view *store_borrow_view(struct store *store);

/* "page 17 of conure.db: ...", or "" if all pages were correct so far. */
const char *store_damage(const struct store *store);
void store_log_damage(const struct store *store);
/* Also determines the free space of the disk. The state hash is not for clients (shown_hash.h). */
void store_fill_status(struct store *store, struct store_status *status);
/* Fills in everything except the status. */
void store_fill_applied(const struct store *store, struct applied_head *head);
/* Whether the disk was too full for the last checkpoint. */
void store_set_no_space(struct store *store, bool no_space);
/* A snapshot needs the disk: the next checkpoints delete the history and make the file as short as
 * possible. It stays so until further entries arrive, which shows that no snapshot is needed. */
void store_shrink(struct store *store);
enum store_shrink_state { STORE_SHRINK_NONE, STORE_SHRINK_RUNNING, STORE_SHRINK_DONE };
enum store_shrink_state store_shrink_state(const struct store *store);
/* The snapshot does not fit even then. The status shows a full disk, with this text, until the
 * store is replaced or entries arrive. */
void store_report_small_disk(struct store *store);
#define STORE_SMALL_DISK_TEXT                                                                      \
    "the leader's keys do not fit the disk, even without history: add disk space, or replace "     \
    "this "                                                                                        \
    "node to free its old copy"
/* Reserves space in the file for `entries` entries with `bytes` bytes in total, before they are
 * applied. Returns the same as pager_reserve. */
int store_reserve(struct store *store, uint64_t bytes, uint64_t entries);

/* Records have changed without an entry, so store_checkpoint_begin has something to write. */
void store_note_change(struct store *store);
/* So many pages have changed that further work should wait for the checkpoint. */
bool store_is_full(const struct store *store);
/* How many bytes of pages a batch of entries with `bytes` bytes may change before its remaining entries
 * must wait. 0: all of them must wait for the checkpoint. */
uint64_t store_allowance_for(const struct store *store, uint64_t bytes);
/* No checkpoint can begin within an entry. So if a large delete changes more pages than fit so many
 * bytes, it writes the others ahead of the checkpoint (pager_spill). */
void store_limit_entry_memory(struct store *store, uint64_t bytes);
bool store_wants_checkpoint(const struct store *store);
/* Whether a checkpoint has something to do: write entries or moved pages, free pages, truncate the
 * file, or try again to grow it on a full disk. */
bool store_has_changes(const struct store *store);
/* Whether nothing was changed or written since store_open, so that a process that exits need not write a
 * checkpoint. */
bool store_is_as_found(const struct store *store);
/* Deletes old changes, migrates origins (lineage.h), and moves pages to make the file shorter
 * (compact.h). Returns false if there is nothing to do before the next checkpoint. */
bool store_compact_step(struct store *store, unsigned leaves_max);
void store_scout_compact_step(struct store *store, unsigned leaves_max);

/* The steps of a checkpoint: store_checkpoint_begin returns false if a checkpoint is open or there
 * is nothing to do. store_checkpoint_write may run in any thread, and again after -ENOSPC. After it
 * has returned 0, store_checkpoint_end ends the checkpoint. */
bool store_checkpoint_begin(struct store *store);
int store_checkpoint_write(struct store *store);
void store_checkpoint_end(struct store *store);
/* Releases about `pages` frames per call, so that the event loop is not blocked for long. Returns
 * true after the last step. */
bool store_checkpoint_end_step(struct store *store, size_t pages);
bool store_checkpoint_is_open(const struct store *store);

/* For tests: the store uses a memtable, as large ones do. */
void store_use_memtable(struct store *store);
/* For tools and tests. */
struct tree *store_trees(struct store *store);
struct pager *store_pager(struct store *store);
