/* Checkpoints of the store: how much space changes may use in the file and on the disk, when a
 * checkpoint is due, and what it contains. */
#include "storaged/store/private.h"

#include "common/limits.h"
#include "common/memory_limit.h"
#include "proto/message.h"
#include "storaged/history/range.h"
#include "storaged/store/lineage.h"
#include "storaged/store/scouts.h"

#include <errno.h>
#include <string.h>
#include <sys/param.h>

#define SHRINK_COMMITS 12u /* after the last write, to free pages and truncate the file */
/* With fewer freed pages, no checkpoint begins for them, even on a full disk. */
#define WAITING_PAGES_MIN 64u
#define SHRINK_PAGES_MIN 512u /* fewer free pages are not worth a checkpoint */

/* ---- space ---- */

/* Pages that a checkpoint needs for the free map and for splits of branches. */
static uint64_t pages_of_commit(const struct store *store)
{
    return freemap_bytes(pager_pages(store->pager)) / PAGE_BYTES + 64;
}

/* Free space in the file and on the disk. After the disk has refused to grow the file, the free
 * space that it reports is ignored, because quotas and other users reduce it. Free pages count only
 * if they are contiguous: a large value that fits none of them would make the file grow, and on a
 * full disk no checkpoint could be written after that. */
static uint64_t store_free_bytes(const struct store *store)
{
    uint64_t enough = LIMIT_DISK_RESERVE_BYTES;
    uint64_t free_bytes = pager_is_short_of_space(store->pager) ? 0 : store->disk_free_bytes;
    uint64_t at_end = pager_free_pages_in_runs(store->pager, 0) * PAGE_BYTES;
    if (at_end >= enough || free_bytes >= enough)
        return enough;
    if (at_end + free_bytes >= enough)
        return at_end + free_bytes;
    return free_bytes + pager_free_pages_in_runs(store->pager, enough / PAGE_BYTES) * PAGE_BYTES;
}

static uint64_t store_unwritten_bytes(const struct store *store)
{
    return pager_dirty_bytes(store->pager) + pager_frozen_bytes(store->pager);
}

static uint16_t store_health(const struct store *store)
{
    if (store_damage(store)[0])
        return PROTO_STATUS_DAMAGED;
    return store->no_space || store->has_small_disk ||
                   store_free_bytes(store) < LIMIT_DISK_RESERVE_BYTES
               ? PROTO_STATUS_NO_SPACE
               : PROTO_STATUS_OK;
}

void store_fill_applied(const struct store *store, struct applied_head *head)
{
    head->applied_index = store->applied_index;
    head->durable_index = store->durable_index;
    head->health = store_health(store);
    memcpy(head->state_hash, store->state_hash, sizeof(head->state_hash));
    head->mark_index = store->mark_index;
    memcpy(head->mark_hash, store->mark_hash, sizeof(head->mark_hash));
}

void store_fill_status(struct store *store, struct store_status *status)
{
    const char *damage = store_damage(store);
    struct view *view = store_borrow_view(store);
    store_read_disk_space(store);
    *status = (struct store_status){
        .health = store_health(store),
        .applied_index = store->applied_index,
        .applied_term = store->applied_term,
        .clock_ms = store->recorder.clock_ms,
        .durable_index = store->durable_index,
        .keys = store->keys,
        .file_bytes = pager_pages(store->pager) * PAGE_BYTES,
        .free_bytes = pager_freemap(store->pager)->unused_count * PAGE_BYTES,
        .dirty_bytes = store_unwritten_bytes(store),
        .checkpoints = store->checkpoints,
        .history_bytes = recorder_bytes(&store->recorder),
        .oldest_revision = range_oldest(view),
        .oldest_ms = change_search_oldest_ms(view, store_time_bound(store)),
    };
    view_close(view);
    memcpy(status->state_hash, store->state_hash, STATE_HASH_BYTES);
    if (status->health == PROTO_STATUS_DAMAGED)
        strncpy(status->health_text, damage, sizeof(status->health_text) - 1);
    else if (store->has_small_disk)
        strcpy(status->health_text, STORE_SMALL_DISK_TEXT);
    else if (status->health == PROTO_STATUS_NO_SPACE)
        strcpy(status->health_text,
               store->no_space ? "the disk is too full for a checkpoint"
                               : "the disk is full; the remaining space is reserved for deletes");
}

/* On a full disk, all changes must fit the free pages of the file. A checkpoint may use a quarter
 * of them, because the pages that it frees can be used only two checkpoints later. */
static uint64_t store_dirty_bytes_max(const struct store *store, uint64_t limit, unsigned share)
{
    if (!pager_is_short_of_space(store->pager) || store->no_space)
        return limit;
    uint64_t space = pager_free_pages(store->pager) * PAGE_BYTES / share;
    return space < limit ? space : limit;
}

/* With little memory, the result can be below `min`. */
static uint64_t share_within(uint64_t bytes, uint64_t share, uint64_t min, uint64_t max)
{
    return MIN(MAX(bytes / share, min), memory_limit_scale(max));
}

_Static_assert(STORE_CHECKPOINT_SHARE > 3 * COMPACT_SHARE,
               "the free pages that three checkpoints leave do not cause a compaction");

uint64_t store_checkpoint_bytes(uint64_t pages_used)
{
    return share_within(pages_used * PAGE_BYTES, STORE_CHECKPOINT_SHARE, STORE_CHECKPOINT_BYTES_MIN,
                        STORE_CHECKPOINT_BYTES_MAX);
}

uint64_t store_full_bytes(uint64_t pages_used)
{
    return share_within(pages_used * PAGE_BYTES, STORE_FULL_SHARE, STORE_FULL_BYTES_MIN,
                        STORE_FULL_BYTES_MAX);
}

/* The pages of an open checkpoint have their space in the file already. So only the pages that have
 * changed since it began count on a full disk, where it may take long. */
bool store_is_full(const struct store *store)
{
    uint64_t limit = store_full_bytes(freemap_used(pager_freemap(store->pager)));
    return store_unwritten_bytes(store) >= limit ||
           pager_dirty_bytes(store->pager) > store_dirty_bytes_max(store, limit, 2);
}

/* What may change beside an open checkpoint that leaves less than this of the limit. Returns 0 if there
 * is no such checkpoint, or if the disk is full. */
static uint64_t extra_bytes(const struct store *store)
{
    uint64_t limit = store_full_bytes(freemap_used(pager_freemap(store->pager)));
    uint64_t extra = limit / STORE_EXTRA_SHARE;
    bool has_space = !store->no_space && !pager_is_short_of_space(store->pager);
    return has_space && pager_frozen_bytes(store->pager) + extra > limit ? extra : 0;
}

uint64_t store_allowance_for(const struct store *store, uint64_t bytes)
{
    uint64_t extra = extra_bytes(store), dirty = pager_dirty_bytes(store->pager);
    if (!extra)
        return store_is_full(store) ? 0 : store_checkpoint_bytes(0);
    return !store->has_postponed_entry && dirty + bytes < extra ? extra - dirty : 0;
}

int store_admit_leaves(struct store *store, uint64_t leaves)
{
    uint64_t extra = extra_bytes(store);
    if (!extra || pager_dirty_bytes(store->pager) + leaves * PAGE_BYTES <= extra)
        return 0;
    store->has_postponed_entry = true;
    return -EBUSY;
}

/* There is little space, and the next checkpoints make freed pages usable. */
static bool store_waits_for_pages(const struct store *store)
{
    const struct freemap *map = pager_freemap(store->pager);
    uint64_t usable = map->reusable_count + views_held_pages(store->pager);
    return map->unused_count > usable + WAITING_PAGES_MIN &&
           store_free_bytes(store) < LIMIT_DISK_RESERVE_BYTES;
}

/* The next checkpoints will make freed pages usable, or let raftd delete old log files. */
static bool will_have_more_space(const struct store *store)
{
    return !store->no_space &&
           (store->applied_index > store->durable_index || store_waits_for_pages(store));
}

/* If waiting does not help, the entries are applied nevertheless, because refusing them would not give
 * the next checkpoint more space. If it does not fit, it is written as soon as there is space. */
static int reserve(struct store *store, uint64_t pages)
{
    int code = pager_reserve(store->pager, pages, false);
    if (pager_lacks_space(code) && !will_have_more_space(store))
        return 0;
    store->needs_space = code != 0;
    return code;
}

uint64_t store_leaves_of_key(const struct store *store, bool has_lease)
{
    return 1u + (has_lease ? 2u : 0u) + lineage_is_separate(store);
}

/* No page is copied twice, and those of the history are not copied at all. */
uint64_t store_leaves_of_leased(const struct store *store, uint64_t keys)
{
    uint64_t used = freemap_used(pager_freemap(store->pager));
    uint64_t history = MIN(used, recorder_bytes(&store->recorder) / PAGE_BYTES);
    return MIN(keys * store_leaves_of_key(store, true), used - history);
}

/* Some file systems need many seconds to allocate gigabytes, and one call cannot report progress. On a
 * disk that may be too small, the steps would only take its last space. */
static void grow_in_steps(struct store *store, uint64_t pages)
{
    const uint64_t step = LIMIT_DISK_RESERVE_BYTES / PAGE_BYTES / 2;
    if (pages < 2 * step || store->disk_free_bytes < pages * PAGE_BYTES + LIMIT_DISK_TIGHT_BYTES)
        return;
    for (uint64_t part = step; part < pages && !pager_reserve(store->pager, part, false);
         part += step)
        store_note_progress(store);
}

/* The history must not count on space that a large reservation has taken. */
int store_reserve_leaves(struct store *store, uint64_t leaves)
{
    int code = store_admit_leaves(store, leaves);
    if (code)
        return code;
    grow_in_steps(store, leaves);
    code = reserve(store, leaves + pages_of_commit(store));
    if (leaves > LIMIT_DISK_RESERVE_BYTES / PAGE_BYTES)
        store_read_disk_space(store);
    return code;
}

/* Each entry changes at least one leaf, which may be split, and adds up to half a page to the
 * history. */
int store_reserve(struct store *store, uint64_t bytes, uint64_t entries)
{
    if (entries) {
        pager_set_tight(store->pager, false);
        store->has_small_disk = false;
    }
    uint64_t pages = bytes / PAGE_BYTES * 5 / 4 + entries * store_leaves_of_key(store, false) +
                     pages_of_commit(store);
    if (store->recorder.is_on && !pager_is_short_of_space(store->pager))
        pages += entries / 2;
    if (store->memtable.table.root.number)
        pages += entries * MEMTABLE_MOVED_RECORDS;
    uint64_t at_end = pager_free_pages_in_runs(store->pager, 0);
    int code = reserve(store, pages);
    if (pager_free_pages_in_runs(store->pager, 0) != at_end)
        store_read_disk_space(store);
    return code;
}

/* Each checkpoint writes the whole free map, which must remain a small part of it. */
static bool has_moved_enough(const struct store *store)
{
    return store->moved_bytes >= STORE_MOVED_BYTES_SOFT &&
           store->moved_bytes >= 16 * freemap_bytes(pager_pages(store->pager));
}

bool store_wants_checkpoint(const struct store *store)
{
    uint64_t limit = store_checkpoint_bytes(freemap_used(pager_freemap(store->pager)));
    return store_waits_for_pages(store) || store->needs_space || has_moved_enough(store) ||
           pager_dirty_bytes(store->pager) >= store_dirty_bytes_max(store, limit, 4);
}

/* Pages are free two checkpoints after they were freed, and the next one truncates the file. */
static bool store_may_shrink(const struct store *store)
{
    const struct freemap *map = pager_freemap(store->pager);
    uint64_t used = freemap_used(map);
    return store->shrink_commits > 0 &&
           (map->unused_count > used / COMPACT_SHARE + SHRINK_PAGES_MIN ||
            pager_is_tight(store->pager) || pager_may_shrink(store->pager));
}

bool store_has_changes(const struct store *store)
{
    return store->applied_index > store->durable_index || store->moved || store_may_shrink(store) ||
           pager_is_short_of_space(store->pager) || store_waits_for_pages(store);
}

void store_note_change(struct store *store)
{
    store->moved = true;
}

bool store_is_as_found(const struct store *store)
{
    return !store->durable_index && !store->moved && store->applied_index == store->found_index;
}

/* For work that can wait. It must not take the last space on the disk, which was promised to the
 * next entries. */
static bool reserve_spare(struct store *store, uint64_t pages)
{
    return !store_is_full(store) && !pager_is_short_of_space(store->pager) &&
           store->disk_free_bytes >= STORE_FULL_BYTES_MAX &&
           !pager_reserve(store->pager, pages + pages_of_commit(store), false);
}

/* store_reserve has provided for one step. */
static bool may_settle_more(struct store *store)
{
    return memtable_has_records(&store->memtable) && !memtable_is_settled(&store->memtable) &&
           reserve_spare(store, MEMTABLE_MOVED_RECORDS);
}

int store_settle_entry(struct store *store, uint64_t keys)
{
    uint64_t steps = keys < LIMIT_TXN_OPERATIONS_MAX ? keys : LIMIT_TXN_OPERATIONS_MAX;
    int code = memtable_settle(&store->memtable);
    for (; steps > 1 && !code && may_settle_more(store); steps--) {
        store_next_round(store);
        code = memtable_settle(&store->memtable);
    }
    return code;
}

/* Each entry does some of this. But after many deletes, there may be none. Returns 1 if there is
 * nothing to do, or no space on the disk. */
static int settle_memtable(struct store *store, unsigned leaves_max)
{
    if (memtable_is_settled(&store->memtable) || store_reserve_leaves(store, 2 * leaves_max))
        return 1;
    int code = 0;
    for (unsigned i = 0; i < leaves_max && !code; i += MEMTABLE_MOVED_RECORDS)
        code = memtable_settle(&store->memtable);
    return code;
}

/* Deleting a long history may take any number of checkpoints, and the file shrinks after them. */
static int trim_history(struct store *store, unsigned leaves_max)
{
    int code = recorder_trim(&store->recorder, store->recorder.clock_ms, leaves_max * PAGE_BYTES);
    if (!code)
        store->shrink_commits = SHRINK_COMMITS;
    return code;
}

/* The migration is not urgent, so it must neither make entries wait for a checkpoint, nor expire
 * views, nor fill the disk. Returns 1 if there is nothing to do now. */
static int migrate_origins(struct store *store, unsigned leaves_max)
{
    if (!lineage_is_migrating(store) || pager_is_frozen(store->pager) ||
        views_held_pages(store->pager) > LIMIT_VIEWS_HELD_PAGES_MIN / 4 ||
        !reserve_spare(store, 2 * leaves_max))
        return 1;
    return lineage_migrate(store, leaves_max);
}

bool store_compact_step(struct store *store, unsigned leaves_max)
{
    if (!store->shrink_commits || store_wants_checkpoint(store) || store_damage(store)[0])
        return false;
    uint64_t before = pager_dirty_bytes(store->pager);
    struct pager_task task = pager_begin_task(store->pager);
    int code = settle_memtable(store, leaves_max);
    if (code == 1)
        code = trim_history(store, leaves_max);
    code = store_end_change(store, task, code);
    /* These two visit all keys. They read before they change, so a damaged page only stops them. */
    if (code == 1)
        code = migrate_origins(store, leaves_max);
    if (code == 1) {
        code = compact_step(&store->compact, store->trees, leaves_max);
        store->moved_bytes += MAX(pager_dirty_bytes(store->pager), before) - before;
    }
    /* A round must also continue through leaves that can stay where they are. */
    store->moved = store->moved || code == 0 || pager_dirty_bytes(store->pager) != before;
    return code == 0;
}

void store_scout_compact_step(struct store *store, unsigned leaves_max)
{
    recorder_scout(&store->recorder, leaves_max * SCOUTS_TRIMMED_RECORDS);
    memtable_scout(&store->memtable, leaves_max);
    compact_scout(&store->compact, store->trees, leaves_max);
}

/* A long history is no reason for a memtable, because it does not spread the keys over more leaves. */
static uint64_t bytes_with_default_history(const struct store *store)
{
    uint64_t used = freemap_used(pager_freemap(store->pager)) * PAGE_BYTES;
    uint64_t history = MIN(recorder_bytes(&store->recorder), used);
    return used - history + MIN(history, LIMIT_HISTORY_BYTES_DEFAULT);
}

/* On a full disk, deletes must free pages at once. Releases before 0.3 do not know the log of the
 * memtable. */
void store_limit_memtable(struct store *store)
{
    struct memtable *memtable = &store->memtable;
    uint64_t used = bytes_with_default_history(store);
    bool is_large =
        (used >= STORE_MEMTABLE_FROM_BYTES && !store->avoids_memtable) || store->must_use_memtable;
    memtable->bytes_max = is_large
                              ? share_within(used, STORE_MEMTABLE_SHARE, STORE_MEMTABLE_BYTES_MIN,
                                             STORE_MEMTABLE_BYTES_MAX)
                              : 0;
    memtable->is_open =
        is_large && pager_has_plain_runs(store->pager) && !pager_is_short_of_space(store->pager);
}

void store_use_memtable(struct store *store)
{
    pager_begin_plain_runs(store->pager);
    store->must_use_memtable = true;
    store_limit_memtable(store);
}

/* ---- space for a snapshot ---- */

void store_shrink(struct store *store)
{
    struct pager_task task = pager_begin_task(store->pager);
    int code = recorder_flush(&store->recorder);
    (void)store_end_change(store, task, code ? code : recorder_stop(&store->recorder));
    pager_set_tight(store->pager, true);
    store->shrink_commits = SHRINK_COMMITS;
}

/* A store that cannot write its checkpoints will not shrink. */
enum store_shrink_state store_shrink_state(const struct store *store)
{
    if (!pager_is_tight(store->pager))
        return STORE_SHRINK_NONE;
    return store->shrink_commits && !store->no_space && !store_damage(store)[0]
               ? STORE_SHRINK_RUNNING
               : STORE_SHRINK_DONE;
}

void store_report_small_disk(struct store *store)
{
    store->has_small_disk = true;
}

/* ---- checkpoints ---- */

bool store_checkpoint_begin(struct store *store)
{
    if (pager_is_frozen(store->pager) || !store_has_changes(store))
        return false;
    struct pager_task task = pager_begin_task(store->pager);
    int code = recorder_flush(&store->recorder);
    if (store_end_change(store, task, code ? code : memtable_flush(&store->memtable)))
        return false; /* a half-applied entry must never reach the disk (invariant 5) */
    /* If this fails, so does the write. */
    (void)pager_reserve(store->pager, pages_of_commit(store), true);
    store_read_disk_space(store);
    struct meta meta = {
        .keys = store->keys,
        .applied_index = store->applied_index,
        .applied_term = store->applied_term,
        .configuration_bytes = store->configuration_bytes,
    };
    for (unsigned kind = 0; kind < TREES_COUNT; kind++)
        meta.trees[kind] = tree_root(&store->trees[kind]);
    memcpy(meta.state_hash, store->state_hash, sizeof(meta.state_hash));
    memcpy(meta.configuration, store->configuration, store->configuration_bytes);
    bool has_work = store->compact.active || lineage_is_migrating(store) ||
                    !memtable_is_settled(&store->memtable);
    /* On a full disk, each step is followed by checkpoints that only make its pages usable. */
    bool advances = store->moved || store_waits_for_pages(store);
    if (store->applied_index > store->durable_index)
        store->shrink_commits = SHRINK_COMMITS;
    else if (store->shrink_commits > 0 && !(has_work && advances)) {
        /* The writes that made earlier rounds useless have stopped. */
        if (store->shrink_commits == SHRINK_COMMITS)
            compact_retry(&store->compact);
        store->shrink_commits--;
    }
    store->moved = store->needs_space = store->has_postponed_entry = false;
    store->moved_bytes = 0;
    store_limit_memtable(store);
    pager_freeze(store->pager, &meta);
    store->freezing_index = store->applied_index;
    return true;
}

int store_checkpoint_write(struct store *store)
{
    return pager_write(store->pager);
}

bool store_checkpoint_end_step(struct store *store, size_t pages)
{
    bool is_done = pager_thaw(store->pager, pages);
    store->durable_index = store->freezing_index;
    store->checkpoints += is_done;
    return is_done;
}

void store_checkpoint_end(struct store *store)
{
    while (!store_checkpoint_end_step(store, SIZE_MAX))
        ;
}

bool store_checkpoint_is_open(const struct store *store)
{
    return pager_is_frozen(store->pager);
}
