#include "storaged/store/private.h"

#include "common/buffer.h"
#include "common/config/config.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/logger.h"
#include "common/memory_limit.h"
#include "proto/hello.h"
#include "storaged/store/lineage.h"
#include "storaged/store/system.h"
#include "storaged/tree/scout.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

/* The MESSAGES_VERSION (proto/hello.h) of the first release that reads plain runs (tree/page.h). */
#define PLAIN_RUNS_SINCE 6u

/* ---- opening and closing ---- */

/* The free map can be derived from the trees. If one of them is damaged, too, all pages stay in
 * use, so that nothing readable is overwritten. */
static void store_rebuild_free_map(struct store *store)
{
    size_t bytes = freemap_bytes(pager_pages(store->pager));
    uint8_t *bits = memory_new_zeroed(1, bytes);
    int code = 0;
    for (unsigned kind = 0; kind < TREES_COUNT && !code; kind++)
        code = store->trees[kind].root.number ? tree_mark(&store->trees[kind], bits) : 0;
    if (!code) {
        for (size_t i = 0; i < bytes; i++)
            bits[i] = (uint8_t)~bits[i];
        pager_set_free_map(store->pager, bits);
    }
    free(bits);
}

/* If the free space cannot be determined, the disk does not count as full. The history must not be
 * the reason why writes fail, so it leaves more space than they need. */
void store_read_disk_space(struct store *store)
{
    if (file_free_bytes("tree.space", ".", &store->disk_free_bytes))
        store->disk_free_bytes = INT64_MAX;
    uint64_t space_bytes = store->disk_free_bytes + recorder_bytes(&store->recorder);
    store->recorder.space_bytes =
        space_bytes > LIMIT_DISK_HISTORY_BYTES ? space_bytes - LIMIT_DISK_HISTORY_BYTES : 0;
    /* Deleted changes become free pages long before the file shrinks. */
    uint64_t unused_bytes = pager_freemap(store->pager)->unused_count * PAGE_BYTES;
    store->recorder.uncompacted_space_bytes =
        (space_bytes + unused_bytes) / LIMIT_UNCOMPACTED_DISK_SHARE;
}

static int explain(const struct store *store, int code, struct error *error)
{
    return code ? error_set(error, code, "%s", store_damage(store)) : 0;
}

static void on_history_deleted(void *store)
{
    store_note_progress(store);
}

/* The latest changes are in memory only if they are applied from now on; earlier ones are read from
 * the history tree. */
static int store_open_history(struct store *store, struct error *error)
{
    struct pager_task task = pager_begin_task(store->pager);
    store->recorder.compacted = &store->compacted;
    store->recorder.on_deleted = on_history_deleted;
    store->recorder.context = store;
    int code = recorder_open(&store->recorder, &store->trees[TREE_HISTORY], store->applied_index);
    history_reset(store->history, store->applied_index);
    /* Both depend on the size of the history. */
    store_read_disk_space(store);
    store_limit_memtable(store);
    return explain(store, store_end_change(store, task, code), error);
}

void store_assume_version(struct store *store, uint16_t version_min)
{
    store->version_min = version_min;
    store->names_expiry = version_min >= COMMAND_WITH_AUTHOR_SINCE;
}

void store_choose_format(struct store *store)
{
    uint16_t version_min = apply_version_min(store->configuration, store->configuration_bytes);
    if (version_min >= PLAIN_RUNS_SINCE)
        pager_begin_plain_runs(store->pager);
    store->may_write_origins = version_min >= ORIGINS_SINCE || pager_has_origins(store->pager);
    store_assume_version(store, version_min);
}

bool store_needs_later_release(const struct store *store)
{
    return apply_version_min(store->configuration, store->configuration_bytes) > MESSAGES_VERSION;
}

static int store_derive_facts(struct store *store, struct error *error)
{
    struct pager_task task = pager_begin_task(store->pager);
    store->has_leased_keys = system_has(store, 'A'); /* leases.h */
    store->has_lease_clock = system_has(store, 'E');
    store->lease_id_max = system_last_id(store, 'L');
    lineage_open(store);
    store->is_auth_enabled = users_are_enabled(store);
    store->has_tokens = system_has(store, 'P'); /* tokens.h */
    store->has_owned_leases = system_has(store, 'O');
    return explain(store, pager_end_task(task, 0), error);
}

static int store_load(struct store *store, const char *path, struct error *error)
{
    struct meta meta;
    int code = pager_open(&store->pager, path, false, &meta, error);
    if (code)
        return code;
    for (unsigned kind = 0; kind < TREES_COUNT; kind++)
        store->trees[kind] = tree_of(store->pager, &meta.trees[kind]);
    store->keys = meta.keys;
    store->applied_index = store->found_index = meta.applied_index;
    store->applied_term = meta.applied_term;
    store->locks_index = store->tokens_index = meta.applied_index;
    memcpy(store->state_hash, meta.state_hash, sizeof(store->state_hash));
    store->configuration_bytes = meta.configuration_bytes;
    memcpy(store->configuration, meta.configuration, meta.configuration_bytes);
    store_choose_format(store);
    if (pager_free_map_is_lost(store->pager))
        store_rebuild_free_map(store);
    code = store_derive_facts(store, error);
    if (!code)
        code = memtable_open(&store->memtable, &store->trees[TREE_KEYS], &store->trees[TREE_SYSTEM],
                             error);
    if (code)
        pager_close(store->pager);
    return code;
}

/* If the process before was killed when it had just created or replaced the file, the name may not
 * be on the disk yet. raftd removes its old log as soon as it learns that the store was replaced. */
static int store_sync_name(struct store *store, const char *path, struct error *error)
{
    int code = file_code_of_sync(file_sync_name("store.name", path));
    if (!code)
        return 0;
    pager_close(store->pager);
    return error_set_errno(error, code, "cannot sync the directory of %s", path);
}

int store_open(struct store **ret_store, const char *path, struct error *error)
{
    struct store *store = memory_new_zeroed(1, sizeof(*store));
    int code = store_load(store, path, error);
    if (!code)
        code = store_sync_name(store, path, error);
    if (code) {
        free(store);
        return code;
    }
    store->history = history_new(store->applied_index);
    store_limit_history(store, LIMIT_HISTORY_BYTES_DEFAULT, 0);
    store_limit_entry_memory(store, memory_limit_bytes() / STORE_ENTRY_MEMORY_SHARE);
    code = store_open_history(store, error);
    if (code)
        store_close(store);
    else
        *ret_store = store;
    return code;
}

int store_reopen(struct store *store, const char *path, struct pager **ret_old, struct error *error)
{
    struct store fresh = {.replacements = store->replacements + 1,
                          .checkpoints = store->checkpoints,
                          .must_use_memtable = store->must_use_memtable,
                          .entry_bytes_max = store->entry_bytes_max,
                          .history = store->history,
                          .recorder = store->recorder,
                          .txn_result = store->txn_result,
                          .readers = store->readers,
                          .on_progress = store->on_progress,
                          .on_progress_context = store->on_progress_context,
                          .on_lease = store->on_lease,
                          .on_lease_context = store->on_lease_context};
    int code = store_load(&fresh, path, error);
    if (code)
        return code;
    fresh.durable_index = fresh.applied_index; /* this process has synced the file */
    views_expire_all(store->pager);
    *ret_old = store->pager;
    memtable_free(&store->memtable);
    store_forget_rights(store);
    *store = fresh;
    store->memtable.keys = &store->trees[TREE_KEYS];
    store->memtable.log = &store->trees[TREE_SYSTEM];
    return store_open_history(store, error);
}

void store_close(struct store *store)
{
    if (!store)
        return;
    pager_close(store->pager);
    history_free(store->history);
    recorder_free(&store->recorder);
    memtable_free(&store->memtable);
    store_forget_rights(store);
    buffer_free(&store->txn_result);
    free(store);
}

void store_begin_cluster(struct store *store, uint64_t index, uint64_t term)
{
    store->applied_index = index;
    store->applied_term = term;
    store->configuration_bytes = 0;
}

/* ---- for the other modules ---- */

int store_end_change(struct store *store, struct pager_task task, int code)
{
    code = store->has_failed ? -EBADMSG : pager_end_task(task, code);
    store->has_failed = code == -EBADMSG;
    if (store->has_failed && !store_damage(store)[0]) /* all pages were intact */
        pager_report_damage(store->pager, "it contains an invalid record");
    return code;
}

void store_on_progress(struct store *store, store_progress_fn *fn, void *context)
{
    store->on_progress = fn;
    store->on_progress_context = context;
}

void store_note_progress(struct store *store)
{
    enum { STEPS = 8 }; /* each one may wait for a slow disk */
    if (++store->progress % STEPS == 0 && store->on_progress)
        store->on_progress(store->on_progress_context);
}

void store_next_round(struct store *store)
{
    store_note_progress(store);
    pager_trim_verified(store->pager, 0);
}

void store_after_delete(struct store *store)
{
    pager_trim_verified(store->pager, 0);
    if (pager_unspilled_bytes(store->pager) > store->spill_bytes && !pager_spill(store->pager))
        store->spill_bytes = UINT64_MAX;
}

void store_limit_entry_memory(struct store *store, uint64_t bytes)
{
    store->entry_bytes_max = store->spill_bytes = bytes;
}

/* Old trails are forgotten, because their pages may have left the memory. */
void store_use_trails(struct store *store, bool is_on)
{
    struct tree *trees[STORE_TRAILED_TREES] = {&store->trees[TREE_KEYS], &store->trees[TREE_SYSTEM],
                                               &store->trees[TREE_HISTORY], &store->memtable.table};
    for (unsigned i = 0; i < STORE_TRAILED_TREES; i++) {
        store->trails[i] = (struct tree_trails){0};
        trees[i]->trails = is_on ? &store->trails[i] : NULL;
    }
}

void store_on_lease(struct store *store, store_lease_fn *fn, void *context)
{
    store->on_lease = fn;
    store->on_lease_context = context;
}

void store_tell_lease(struct store *store, uint64_t id, uint64_t ttl_ms)
{
    if (store->on_lease)
        store->on_lease(store->on_lease_context, id, ttl_ms);
}

uint64_t store_locks_index(const struct store *store)
{
    return store->locks_index;
}

uint64_t store_tokens_index(const struct store *store)
{
    return store->tokens_index;
}

const struct history *store_history(const struct store *store)
{
    return store->history;
}

void store_limit_history(struct store *store, uint64_t bytes_max, uint64_t age_ms_max)
{
    store->recorder.bytes_max = bytes_max;
    store->recorder.age_ms_max = age_ms_max;
}

void store_configure_history(struct store *store, const struct config *config)
{
    bool is_fixed = config->history_bytes_max != CONFIG_UNTIL_COMPACTED;
    store_limit_history(store, is_fixed ? config->history_bytes_max : LIMIT_HISTORY_BYTES_DEFAULT,
                        config->history_age_ms_max);
    store->recorder.uncompacted_bytes_max = is_fixed ? 0 : LIMIT_UNCOMPACTED_BYTES_MAX;
}

struct history_status store_history_status(const struct store *store)
{
    return (struct history_status){.compacted_revision = store->compacted,
                                   .limit_bytes = recorder_limit_bytes(&store->recorder),
                                   .kept_bytes = recorder_kept_bytes(&store->recorder),
                                   .dropped_bytes = store->recorder.dropped_bytes};
}

struct bytes store_txn_result(const struct store *store)
{
    return (struct bytes){store->txn_result.bytes, store->txn_result.length};
}

/* ---- reading ---- */

int store_get(struct store *store, struct bytes key, struct tree_record *ret_record)
{
    struct memtable_path path;
    int code = memtable_search(&store->memtable, key, &path);
    if (code)
        return code;
    return path.found ? memtable_load(&store->memtable, &path, ret_record) : STORE_NOT_FOUND;
}

void store_get_many(struct store *store, struct memtable_load *loads, unsigned count,
                    size_t bytes_soft)
{
    memtable_load_many(&store->memtable, loads, count, bytes_soft);
}

int store_peek(struct store *store, struct bytes key, struct tree_record *ret_record)
{
    struct memtable_path path;
    int code = memtable_search(&store->memtable, key, &path);
    if (code)
        return code;
    return path.found ? memtable_peek(&store->memtable, &path, ret_record) : STORE_NOT_FOUND;
}

/* A scout must not write the history, because a missing page would look damaged; its view lacks the
 * last changes. */
static struct view_state store_view_state(struct store *store)
{
    struct pager_task task = pager_begin_task(store->pager);
    if (!scout_is_running(store->pager))
        (void)store_end_change(store, task, recorder_flush(&store->recorder));
    struct view_state state = {
        .keys = store->keys,
        .applied_index = store->applied_index,
        .applied_term = store->applied_term,
    };
    memcpy(state.trees, store->trees, sizeof(state.trees));
    state.recent = store->memtable.table;
    memcpy(state.state_hash, store->state_hash, sizeof(state.state_hash));
    return state;
}

int store_view(struct store *store, uint64_t deadline_ms, struct view **ret_view)
{
    struct view_state state = store_view_state(store);
    return view_open(ret_view, store->pager, &state, deadline_ms);
}

struct view *store_borrow_view(struct store *store)
{
    struct view_state state = store_view_state(store);
    return view_borrow(store->pager, &state);
}

/* ---- state ---- */

struct bytes store_configuration(const struct store *store)
{
    return (struct bytes){store->configuration, store->configuration_bytes};
}

unsigned store_replacements(const struct store *store)
{
    return store->replacements;
}

uint64_t store_applied_index(const struct store *store)
{
    return store->applied_index;
}

uint64_t store_applied_term(const struct store *store)
{
    return store->applied_term;
}

uint64_t store_keys(const struct store *store)
{
    return store->keys;
}

uint64_t store_durable_index(const struct store *store)
{
    return store->durable_index;
}

struct time_bound store_time_bound(const struct store *store)
{
    return store->recorder.bound;
}

int store_forget_clock(struct store *store)
{
    struct pager_task task = pager_begin_task(store->pager);
    return store_end_change(store, task,
                            recorder_set_clock(&store->recorder, store->applied_index, 0));
}

uint64_t store_clock_ms(const struct store *store)
{
    return store->recorder.clock_ms;
}

const char *store_damage(const struct store *store)
{
    return pager_damage(store->pager);
}

void store_log_damage(const struct store *store)
{
    char reason[600];
    logger_error("page_damaged", "reason=%s",
                 logger_quoted(reason, sizeof(reason), store_damage(store)));
}

void store_set_no_space(struct store *store, bool no_space)
{
    store->no_space = no_space;
}

struct tree *store_trees(struct store *store)
{
    return store->trees;
}

struct pager *store_pager(struct store *store)
{
    return store->pager;
}
