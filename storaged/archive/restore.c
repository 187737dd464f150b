#include "storaged/archive/restore.h"

#include "common/buffer.h"
#include "common/file.h"
#include "common/progress.h"
#include "storaged/archive/archive.h"
#include "storaged/archive/folder.h"
#include "storaged/archive/log.h"
#include "storaged/store/store.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#define COMPACT_LEAVES 1024u
#define EMPTY_LOG_BYTES_MAX 128u /* a longer file had entries, although its beginning is damaged */

/* ---- reading the log files one after the other ---- */

struct chain {
    const char *folder;
    const struct archive_files *logs;
    size_t next; /* in `logs` */
    bool is_open;
    struct backup_reader reader;
    uint64_t index;    /* of the last entry so far */
    bool misses_later; /* there are later entries, but some before them are missing or damaged */
};

static void chain_close(struct chain *chain)
{
    if (chain->is_open)
        archive_reader_close(&chain->reader);
    chain->is_open = false;
}

/* A file that begins after a missing entry does not belong to the chain. */
static int chain_open_next(struct chain *chain)
{
    char path[ARCHIVE_PATH_BYTES_MAX];
    chain_close(chain);
    if (chain->next == chain->logs->count)
        return ARCHIVE_LOG_END;
    const struct archive_file *log = &chain->logs->list[chain->next++];
    if (log->index > chain->index) {
        chain->misses_later = true;
        return ARCHIVE_LOG_END;
    }
    archive_path(path, chain->folder, ARCHIVE_LOG, log->index);
    int code = archive_reader_open(&chain->reader, path);
    chain->is_open = code == 0;
    chain->misses_later |= code == ARCHIVE_LOG_END && log->bytes > EMPTY_LOG_BYTES_MAX;
    return code == ARCHIVE_LOG_END ? 0 : code; /* the next file may follow */
}

/* Returns the next block without a missing entry before it. Its first entries may be old. */
static int chain_next(struct chain *chain, struct archive_block *ret_block)
{
    int code = 0;
    while (!code) {
        if (chain->is_open) {
            code = archive_reader_next(&chain->reader, ret_block);
            bool is_next = !code && ret_block->first_index <= chain->index + 1;
            chain->misses_later =
                !is_next && (chain->misses_later || !code ||
                             archive_reader_has_later(&chain->reader, chain->index));
            if (code < 0 || is_next)
                return code;
        }
        code = chain_open_next(chain);
    }
    return code;
}

/* Begins with the file of the base copy `index`. */
static int chain_begin(struct chain *chain, const char *folder, const struct archive_files *logs,
                       uint64_t index)
{
    *chain = (struct chain){.folder = folder, .logs = logs, .index = index};
    while (chain->next < logs->count && logs->list[chain->next].index < index)
        chain->next++;
    return chain_open_next(chain);
}

/* ---- ranges ---- */

static uint64_t last_index(const struct chain *chain, const struct archive_block *block)
{
    uint64_t last = block->first_index + block->entries.left - 1;
    return last > chain->index ? last : chain->index;
}

/* The first block has the time of the base copy. That is too late if the node had yet to catch up.
 * A later block without entries proves that the state was still the latest one. A block with entries
 * does not, because the node may have been behind. */
static void range_add_block(struct archive_range *range, struct archive_block block)
{
    struct apply_entry entry;
    if (!range->first.time_ms)
        range->first.time_ms = block.time_ms;
    if (!block.entries.left) {
        range->last.time_ms = MAX(range->last.time_ms, block.time_ms);
        return;
    }
    for (uint64_t index = block.first_index; apply_next(&block.entries, &entry); index++) {
        uint64_t stamp_ms = index > range->last.index ? timeline_stamp_of(&entry) : 0;
        if (stamp_ms && !range->stamp_ms)
            range->first.time_ms = MIN(range->first.time_ms, stamp_ms);
        range->stamp_ms = MAX(range->stamp_ms, stamp_ms);
    }
    if (range->stamp_ms)
        range->last.time_ms =
            MAX(range->stamp_ms, MIN(block.time_ms, range->stamp_ms + ARCHIVE_WAIT_MS));
}

/* `timeline` gets the entries after the base copy; NULL: only the range is needed. */
static int read_range(const char *folder, const struct archive_files *logs, uint64_t base,
                      struct archive_range *range, struct timeline *timeline)
{
    struct chain chain;
    struct archive_block block;
    *range = (struct archive_range){.first = {.index = base}, .last = {.index = base}};
    int code = chain_begin(&chain, folder, logs, base);
    while (!code && !(code = chain_next(&chain, &block))) {
        progress_show("reading the log at revision %llu", (unsigned long long)chain.index);
        range_add_block(range, block);
        if (timeline)
            timeline_add_block(timeline, block);
        range->last.index = chain.index = last_index(&chain, &block);
    }
    chain_close(&chain);
    return code == ARCHIVE_LOG_END ? 0 : code;
}

/* A base copy within a range only shortens the way to a moment. */
static int read_ranges(const char *folder, const struct archive_files files[ARCHIVE_KINDS],
                       struct archive_range *ranges, unsigned *ret_count)
{
    unsigned count = 0;
    for (size_t i = 0; i < files[ARCHIVE_BASE].count; i++) {
        uint64_t base = files[ARCHIVE_BASE].list[i].index;
        struct archive_range *before = count ? &ranges[count - 1] : NULL, *range = &ranges[count];
        if (before && base <= before->last.index)
            continue;
        int code = read_range(folder, &files[ARCHIVE_LOG], base, range, NULL);
        if (code)
            return code;
        if (!range->first.time_ms)
            continue; /* its log file is missing */
        /* The node had missed entries, or its clock was fast. */
        if (before && before->last.time_ms > range->first.time_ms)
            before->last.time_ms = MAX(before->first.time_ms, before->stamp_ms);
        count++;
    }
    *ret_count = count;
    return 0;
}

static int list_files(const char *folder, struct archive_files files[ARCHIVE_KINDS],
                      struct error *error)
{
    int code = archive_list(folder, files);
    return code ? error_set_errno(error, code, "cannot read the backup folder %s", folder) : 0;
}

int archive_ranges(const char *folder, struct archive_range **ret_ranges, unsigned *ret_count,
                   struct error *error)
{
    struct archive_files files[ARCHIVE_KINDS];
    int code = list_files(folder, files, error);
    if (code)
        return code;
    struct archive_range *ranges =
        memory_new_zeroed(files[ARCHIVE_BASE].count + 1, sizeof(*ranges));
    code = read_ranges(folder, files, ranges, ret_count);
    archive_files_free(files);
    if (code) {
        free(ranges);
        return error_set_errno(error, code, "cannot read the log files in %s", folder);
    }
    *ret_ranges = ranges;
    return 0;
}

/* ---- finding a time ---- */

static int read_timeline(const char *folder, const struct archive_range *ranges, unsigned count,
                         struct timeline *timeline, struct error *error)
{
    struct archive_files files[ARCHIVE_KINDS];
    struct archive_range ignored;
    int code = list_files(folder, files, error);
    if (code)
        return code;
    for (unsigned i = 0; i < count && !code; i++) {
        timeline_begin_range(timeline, ranges[i].first.index, ranges[i].first.time_ms);
        code = read_range(folder, &files[ARCHIVE_LOG], ranges[i].first.index, &ignored, timeline);
    }
    archive_files_free(files);
    return code ? error_set_errno(error, code, "cannot read the log files in %s", folder) : 0;
}

/* Whether the wanted time is before the first range, or after the end of one. */
static bool is_outside(const struct timeline *timeline, const struct archive_range *ranges,
                       unsigned count)
{
    if (!timeline->has_earliest && !timeline->likely)
        return true;
    for (unsigned i = 0; i < count; i++)
        if (timeline->latest == ranges[i].last.index)
            return timeline->wanted_ms > ranges[i].last.time_ms;
    return false;
}

static int fail_ambiguous(const struct timeline *timeline, struct error *error)
{
    char hint[96] = "";
    if (timeline->likely > timeline->earliest && timeline->likely < timeline->latest)
        snprintf(hint, sizeof(hint), " (%llu if the clocks are right now)",
                 (unsigned long long)timeline->likely);
    return error_set(error, -ERANGE,
                     "the backup does not tell what was stored at this time, because clocks were "
                     "wrong: it is the state of revision %llu, of revision %llu, or of one between "
                     "them%s. Restore one with --at REVISION",
                     (unsigned long long)timeline->earliest, (unsigned long long)timeline->latest,
                     hint);
}

int archive_find_time(const char *folder, uint64_t time_ms, struct timeline *ret_timeline,
                      struct error *error)
{
    struct archive_range *ranges = NULL;
    unsigned count = 0;
    *ret_timeline = (struct timeline){.wanted_ms = time_ms};
    int code = archive_ranges(folder, &ranges, &count, error);
    if (!code)
        code = read_timeline(folder, ranges, count, ret_timeline, error);
    if (!code && is_outside(ret_timeline, ranges, count))
        code = ARCHIVE_OUTSIDE;
    if (!code && !ret_timeline->has_earliest)
        ret_timeline->earliest = ranges[0].first.index;
    free(ranges);
    return code || timeline_is_exact(ret_timeline) ? code : fail_ambiguous(ret_timeline, error);
}

/* ---- applying entries ---- */

struct replay {
    struct store *store;
    const struct moment *target;
    uint64_t time_ms; /* of the last entry */
    bool is_reached;
};

static int write_checkpoint(struct store *store)
{
    if (!store_checkpoint_begin(store))
        return store_damage(store)[0] ? -EBADMSG : 0;
    int code = store_checkpoint_write(store);
    if (code)
        return code;
    store_checkpoint_end(store);
    while (store_compact_step(store, COMPACT_LEAVES))
        ;
    return 0;
}

/* A checkpoint frees pages, but only two checkpoints later. */
static int apply_entry(struct store *store, const struct apply_entry *entry)
{
    struct command_result ignored;
    int code = 0;
    if (store_needs_later_release(store))
        return -EPROTONOSUPPORT;
    for (unsigned tries = 0; tries < 4; tries++) {
        if (tries || store_wants_checkpoint(store))
            code = write_checkpoint(store);
        if (!code)
            code = store_reserve(store, entry->data_bytes, 1);
        if (!code)
            code = store_apply(store, entry, &ignored);
        if (!pager_lacks_space(code))
            return code;
        code = 0;
    }
    return -ENOSPC;
}

/* Whether the target is the state before this entry. */
static bool is_after_target(struct replay *replay, const struct apply_entry *entry)
{
    const struct moment *target = replay->target;
    if (target->kind == MOMENT_REVISION && store_applied_index(replay->store) >= target->value)
        return true;
    if (timeline_stamp_of(entry))
        replay->time_ms = timeline_stamp_of(entry);
    return false;
}

static int replay_block(struct replay *replay, struct archive_block *block)
{
    struct apply_entry entry;
    int code = 0;
    for (uint64_t index = block->first_index; !code && apply_next(&block->entries, &entry);
         index++) {
        if (index <= store_applied_index(replay->store))
            continue;
        if ((replay->is_reached = is_after_target(replay, &entry)))
            return 0;
        progress_show("applying the log at revision %llu", (unsigned long long)index);
        code = apply_entry(replay->store, &entry);
    }
    return code;
}

/* Whether the target is the state after the last entry. */
static int replay_end(const struct replay *replay)
{
    const struct moment *target = replay->target;
    if (replay->is_reached || target->kind == MOMENT_LATEST)
        return 0;
    return store_applied_index(replay->store) >= target->value ? 0 : ARCHIVE_OUTSIDE;
}

static int replay_chain(struct replay *replay, const char *folder, const struct archive_files *logs)
{
    struct chain chain;
    struct archive_block block;
    int code = chain_begin(&chain, folder, logs, store_applied_index(replay->store));
    while (!code && !replay->is_reached) {
        code = chain_next(&chain, &block);
        if (code)
            break;
        if (!replay->time_ms)
            replay->time_ms = block.time_ms;
        code = replay_block(replay, &block);
        chain.index = store_applied_index(replay->store);
    }
    chain_close(&chain);
    if (!code || code == ARCHIVE_LOG_END)
        code = replay_end(replay);
    if (!code && replay->target->kind == MOMENT_LATEST && chain.misses_later)
        code = -ENODATA;
    return code ? code : write_checkpoint(replay->store);
}

/* ---- restoring ---- */

/* Returns -EBADMSG if the base copy is damaged. */
static int copy_base(const char *folder, uint64_t index, const char *path,
                     struct restored *ret_state, struct error *error)
{
    char from[ARCHIVE_PATH_BYTES_MAX];
    struct error reason = {""};
    archive_path(from, folder, ARCHIVE_BASE, index);
    int code = restore_file(from, path, ret_state, &reason);
    return code ? error_set(error, code > 0 ? -EBADMSG : code, "%s: %s", from, reason.text) : 0;
}

static void describe(const struct replay *replay, struct restored *ret_state)
{
    struct store_status status;
    store_fill_status(replay->store, &status);
    *ret_state = (struct restored){.index = status.applied_index,
                                   .term = status.applied_term,
                                   .keys = status.keys,
                                   .time_ms = replay->time_ms};
}

static int restore_from(const char *folder, const struct archive_files files[ARCHIVE_KINDS],
                        uint64_t base, struct replay *replay, const char *path,
                        struct restored *ret_state, struct error *error)
{
    int code = copy_base(folder, base, path, ret_state, error);
    if (!code)
        code = store_open(&replay->store, path, error);
    if (code)
        return code;
    store_assume_version(replay->store, ret_state->version_min);
    code = replay_chain(replay, folder, &files[ARCHIVE_LOG]);
    describe(replay, ret_state);
    if (code == -ENODATA)
        (void)error_set(error, code,
                        "%s contains later changes than revision %llu, but some between them are "
                        "missing or damaged. To restore this revision, add --at %llu",
                        folder, (unsigned long long)ret_state->index,
                        (unsigned long long)ret_state->index);
    else if (code == -EPROTONOSUPPORT)
        (void)error_set(error, code, STORE_LATER_RELEASE_TEXT,
                        (unsigned long long)ret_state->index);
    else if (code < 0)
        (void)error_set_errno(error, code, "cannot apply the entry after revision %llu",
                              (unsigned long long)ret_state->index);
    store_close(replay->store);
    return code;
}

/* Whether the log file of the base copy has a valid beginning. */
static bool has_log(const char *folder, uint64_t index)
{
    char path[ARCHIVE_PATH_BYTES_MAX];
    struct backup_reader reader;
    struct archive_block block = {0};
    archive_path(path, folder, ARCHIVE_LOG, index);
    if (archive_reader_open(&reader, path))
        return false;
    bool is_valid = !archive_reader_next(&reader, &block) && block.time_ms;
    archive_reader_close(&reader);
    return is_valid;
}

static bool is_before(const char *folder, uint64_t base, const struct moment *target)
{
    return has_log(folder, base) && (target->kind == MOMENT_LATEST || base <= target->value);
}

/* If a base copy is damaged, the one before it leads to the same state, unless entries are missing
 * between them. */
static int restore_with(const char *folder, const struct archive_files files[ARCHIVE_KINDS],
                        const struct moment *target, const char *path, struct restored *ret_state,
                        struct error *error)
{
    struct error damage = {""};
    uint64_t damaged = 0; /* the newest base copy that is damaged */
    int code = ARCHIVE_OUTSIDE;
    for (size_t i = files[ARCHIVE_BASE].count; i > 0; i--) {
        uint64_t base = files[ARCHIVE_BASE].list[i - 1].index;
        struct replay replay = {.target = target};
        if (!is_before(folder, base, target))
            continue;
        code = restore_from(folder, files, base, &replay, path, ret_state, error);
        if (code != -EBADMSG)
            break;
        (void)file_unlink("restore.unlink", path);
        if (!damage.text[0]) {
            damaged = base;
            damage = *error;
        }
    }
    if (!damage.text[0] || (!code && ret_state->index >= damaged))
        return code;
    *error = damage;
    return -EBADMSG;
}

int archive_restore(const char *folder, const struct moment *target, const char *path,
                    struct restored *ret_state, struct error *error)
{
    struct archive_files files[ARCHIVE_KINDS];
    struct moment last = *target;
    struct timeline timeline = {0};
    if (access(path, F_OK) == 0)
        return error_set(error, -EEXIST, "%s already exists", path);
    int code = list_files(folder, files, error);
    if (code)
        return code;
    if (target->kind == MOMENT_TIME) {
        code = archive_find_time(folder, target->value, &timeline, error);
        last = (struct moment){MOMENT_REVISION, timeline.latest};
    }
    if (!code)
        code = restore_with(folder, files, &last, path, ret_state, error);
    if (code)
        (void)file_unlink("restore.unlink", path);
    else if (timeline.set_back_ms)
        snprintf(ret_state->notes, sizeof(ret_state->notes),
                 "Warning: the clocks were set back by at least %llu s during this backup. If they "
                 "were wrong at the given time, this is the state of another moment.\n",
                 (unsigned long long)(timeline.set_back_ms / 1000));
    archive_files_free(files);
    return code;
}
