#include "storaged/archive/archive.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/datadir.h"
#include "common/file.h"
#include "common/logger.h"
#include "proto/contracts/revisions.h"
#include "proto/message.h"
#include "proto/raft/snapshot.h"
#include "storaged/archive/log.h"
#include "storaged/store/view_chunks.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* Of a base copy. Clients wait for about 0.2 ms while a chunk is read. */
#define CHUNK_BYTES (64u << 10)
#define CHUNK_RECORDS 1024u
#define VIEW_MS_MAX (24u * 3600 * 1000)

struct archive {
    struct archive_options options;
    struct worker *worker;
    struct worker_job job;
    struct archive_disk disk; /* the worker thread uses these two while the job runs */
    struct archive_step step;
    struct buffer pending; /* entries that are not in `step` yet, as in APPLY */
    uint64_t pending_last, pending_since_ms;
    uint64_t idle_index, idle_ms; /* of the last archive_on_idle, in ms since 1970 */
    uint64_t mark_ms;             /* the log gets this time; 0: none */
    struct loop_timer timer, silence_timer;
    bool is_open, is_failing, is_finishing;
    bool is_replaced; /* the store, since the folder was opened */
    bool flushes;     /* the entries must be written without waiting for more */
    bool
        has_gap; /* entries are missing, so a base copy must begin before further ones are useful */
    bool has_base; /* a complete one to which the log belongs */
    bool wants_base;
    uint64_t base_after_ms; /* the next base copy may begin */
    struct view *view;      /* of the base copy that is being written */
    struct view_chunks chunks;
    struct fetch fetch; /* of the next chunk */
    bool is_fetched;
    uint64_t base_began_ms;
    uint64_t checkpoint; /* the first entry of the one that was open in the last turn; 0: none */
    uint64_t written_index, written_ms; /* of the last block, for the status */
    struct error failure;               /* the last one */
};

static void archive_continue(void *context);

static void continue_after(struct archive *archive, uint64_t ms)
{
    struct loop *loop = archive->options.loop;
    loop_timer_set(loop, &archive->timer, loop_now_ms(loop) + ms, archive_continue, archive);
}

/* ---- base copies ---- */

static void end_view(struct archive *archive)
{
    fetch_cancel(&archive->fetch);
    if (archive->view)
        view_close(archive->view);
    archive->view = NULL;
}

static void abandon_base(struct archive *archive, uint64_t pause_ms)
{
    end_view(archive);
    archive->wants_base = true;
    archive->base_after_ms = loop_now_ms(archive->options.loop) + pause_ms;
}

/* After a restart, entries are applied again. A base copy must not begin before those that the log
 * already contains. */
static bool can_begin_base(const struct archive *archive)
{
    return archive->wants_base && !archive->view && !archive->is_finishing &&
           loop_now_ms(archive->options.loop) >= archive->base_after_ms &&
           store_applied_index(archive->options.store) >= archive->disk.last_index;
}

static void begin_base(struct archive *archive)
{
    struct store *store = archive->options.store;
    struct archive_step *step = &archive->step;
    struct bytes configuration = store_configuration(store);
    uint64_t now_ms = loop_now_ms(archive->options.loop);
    if (store_view(store, now_ms + VIEW_MS_MAX, &archive->view)) {
        abandon_base(archive, ARCHIVE_RETRY_MS); /* too many views are open */
        return;
    }
    view_allow_all(archive->view, VIEW_OF_CLUSTER);
    const struct view_state *state = view_state(archive->view);
    archive->chunks = view_chunks_of(archive->view);
    archive->base_began_ms = now_ms;
    archive->wants_base = archive->has_gap = false;
    memcpy(step->configuration, configuration.bytes, configuration.length);
    step->end = (struct bulk_end){.applied_index = state->applied_index,
                                  .applied_term = state->applied_term,
                                  .configuration = {step->configuration, configuration.length}};
    step->begins_base = true;
    step->base_index = state->applied_index;
    step->base_format = bulk_format_of(view_pager(archive->view));
    /* Without the entries before it, nothing would show that the time of the last one was slow. */
    bool begins_range = !archive->has_base || !store_clock_ms(store);
    step->base_time_ms = MAX(store_clock_ms(store), begins_range ? clock_wall_ms() : 0);
}

static void scout_chunk(void *context)
{
    const struct archive *archive = context;
    view_chunks_scout(&archive->chunks, CHUNK_BYTES, CHUNK_RECORDS);
}

/* After waiting, the next chunk is read even if its pages have been evicted again. */
static void on_fetched(void *context)
{
    struct archive *archive = context;
    archive->is_fetched = true;
    archive_continue(archive);
}

static bool has_pages(struct archive *archive)
{
    bool is_fetched = archive->is_fetched;
    archive->is_fetched = false;
    return is_fetched || (!fetch_is_waiting(&archive->fetch) &&
                          !fetch_must_wait(archive->options.fetcher, &archive->fetch));
}

static void read_chunk(struct archive *archive)
{
    struct archive_step *step = &archive->step;
    snapshot_chunk_begin(&step->chunk, NULL);
    int code = view_chunks_read(&archive->chunks, CHUNK_BYTES, CHUNK_RECORDS, &step->chunk);
    step->is_last_chunk = code == CURSOR_END;
    snapshot_chunk_seal(&step->chunk, PROTO_STATUS_OK, step->is_last_chunk);
    if (code >= 0)
        return;
    logger_warning("backup_copy_failed", "index=%llu reason=\"%s\"",
                   (unsigned long long)view_state(archive->view)->applied_index,
                   code == -ESTALE ? "too much was written meanwhile" : "a page is damaged");
    if (code == -EBADMSG)
        store_log_damage(archive->options.store);
    step->chunk.length = 0;
    abandon_base(archive, ARCHIVE_BASE_RETRY_MS);
}

/* ---- results of the worker thread ---- */

static void note_failure(struct archive *archive, const struct error *error)
{
    char reason[600];
    archive->failure = *error;
    if (!archive->is_failing)
        logger_warning("backup_failed", "reason=%s",
                       logger_quoted(reason, sizeof(reason), error->text));
    archive->is_failing = true;
}

static void on_silence(void *context)
{
    struct archive *archive = context;
    struct error error;
    (void)error_set(&error, 0, "the volume of backup_dir %s does not respond",
                    archive->options.backup_dir);
    note_failure(archive, &error);
}

static void on_failure(struct archive *archive)
{
    struct archive_step *step = &archive->step;
    if (!step->has_made_space)
        note_failure(archive, &step->error);
    archive->is_open = archive->is_open && archive->disk.lock_fd;
    if (archive->view || step->begins_base)
        abandon_base(archive, step->has_made_space ? 0 : ARCHIVE_BASE_RETRY_MS);
    step->begins_base = step->is_last_chunk = false;
    step->chunk.length = 0;
    continue_after(archive, step->has_made_space ? 0 : ARCHIVE_RETRY_MS);
}

static void lose_entries(struct archive *archive)
{
    buffer_clear(&archive->pending, 0);
    archive->has_gap = archive->wants_base = true;
    archive->has_base = false;
}

/* The index of the first entry that the log does not need to contain yet. */
static uint64_t first_waiting(const struct archive *archive)
{
    if (archive->step.entries.length)
        return wire_load_u64(archive->step.entries.bytes);
    if (archive->pending.length)
        return wire_load_u64(archive->pending.bytes);
    return store_applied_index(archive->options.store) + 1;
}

/* If another node has sent older data than the log contains, it is that of another cluster. All
 * clusters begin with the same state, so a log without entries can be continued. After a crash,
 * the data may also be older, but not by as much as a new cluster skips: then somebody has put
 * back the data from before a conure-launch recover. */
static bool is_of_other_cluster(const struct archive *archive)
{
    uint64_t applied = store_applied_index(archive->options.store);
    uint64_t last = archive->disk.last_index;
    return applied < last && (archive->is_replaced || last - applied >= REVISIONS_SKIPPED_MIN / 2);
}

static void on_opened(struct archive *archive)
{
    const struct archive_disk *disk = &archive->disk;
    bool is_other = is_of_other_cluster(archive);
    archive->is_replaced = false;
    archive->step.forgets = is_other;
    if (is_other)
        return;
    archive->is_open = true;
    archive->has_base = disk->has_base;
    archive->wants_base = archive->wants_base || !disk->has_base;
    if (!disk->log_fd || first_waiting(archive) > disk->last_index + 1) {
        buffer_clear(&archive->step.entries, 0);
        lose_entries(archive);
    }
    logger_info("backup_opened", "folder=%s last_index=%llu complete=%s", disk->folder,
                (unsigned long long)disk->last_index, archive->has_gap ? "false" : "true");
}

static void on_base_complete(struct archive *archive)
{
    logger_info("backup_copy_written", "index=%llu bytes=%llu ms=%llu",
                (unsigned long long)archive->disk.bulk_index,
                (unsigned long long)archive->disk.base_bytes,
                (unsigned long long)(loop_now_ms(archive->options.loop) - archive->base_began_ms));
    end_view(archive);
    archive->has_base = !archive->has_gap;
}

static uint64_t log_bytes_max(const struct archive *archive)
{
    uint64_t least = archive->options.bytes_max / 8;
    least = least < ARCHIVE_LOG_BYTES_MIN ? least : ARCHIVE_LOG_BYTES_MIN;
    return archive->disk.base_bytes > least ? archive->disk.base_bytes : least;
}

static void on_step_done(void *context, int code)
{
    struct archive *archive = context;
    struct archive_step *step = &archive->step;
    bool is_opened = step->opens, is_base_complete = step->is_last_chunk;
    loop_timer_cancel(archive->options.loop, &archive->silence_timer);
    if (!code) {
        archive->written_index = archive->disk.last_index;
        archive->written_ms =
            step->time_ms > archive->written_ms ? step->time_ms : archive->written_ms;
    }
    step->opens = false;
    if (code) {
        on_failure(archive);
        return;
    }
    step->chunk.length = 0;
    step->begins_base = step->is_last_chunk = false;
    if (is_opened)
        on_opened(archive);
    else if (archive->is_failing)
        logger_info("backup_resumed", "last_index=%llu",
                    (unsigned long long)archive->disk.last_index);
    archive->is_failing = archive->is_failing && is_opened;
    if (is_base_complete)
        on_base_complete(archive);
    if (!archive->view && archive->disk.since_base_bytes > log_bytes_max(archive))
        archive->wants_base = true;
    archive_continue(archive);
}

/* ---- the next step ---- */

static void take_mark(struct archive *archive)
{
    struct archive_step *step = &archive->step;
    uint64_t index = store_applied_index(archive->options.store);
    if (!archive->mark_ms || step->entries.length || archive->has_gap || archive->pending.length ||
        index != archive->disk.last_index)
        return;
    apply_begin(&step->entries, &(struct apply_head){index + 1});
    step->entries_last = index;
    step->time_ms = archive->mark_ms;
    archive->mark_ms = 0;
}

/* A base copy begins after all entries that were applied before it. */
static void take_entries(struct archive *archive, bool takes_all)
{
    struct archive_step *step = &archive->step;
    uint64_t waited_ms = loop_now_ms(archive->options.loop) - archive->pending_since_ms;
    if (!archive->pending.length || !(takes_all || archive->pending.length >= ARCHIVE_STEP_BYTES ||
                                      waited_ms >= ARCHIVE_WAIT_MS))
        return;
    struct buffer empty = step->entries;
    step->entries = archive->pending;
    step->entries_last = archive->pending_last;
    step->time_ms = clock_wall_ms();
    archive->pending = empty;
    archive->flushes = false;
}

static void fill_step(struct archive *archive)
{
    struct archive_step *step = &archive->step;
    if (!step->entries.length) {
        bool begins = can_begin_base(archive);
        take_entries(archive, begins || archive->is_finishing || archive->flushes);
        if (begins)
            begin_base(archive);
    }
    take_mark(archive);
    if (archive->view && has_pages(archive))
        read_chunk(archive);
}

/* In the worker thread. */
static int run_step(void *context)
{
    struct archive *archive = context;
    struct archive_writer *writer = archive->options.writer;
    return writer ? archive_writer_run(writer, &archive->step, &archive->disk)
                  : archive_step_run(&archive->step, &archive->disk);
}

static void submit(struct archive *archive)
{
    struct loop *loop = archive->options.loop;
    loop_timer_set(loop, &archive->silence_timer, loop_now_ms(loop) + ARCHIVE_SILENT_MS, on_silence,
                   archive);
    archive->job = (struct worker_job){.run = run_step, .done = on_step_done, .context = archive};
    worker_submit(archive->worker, &archive->job);
}

static void archive_continue(void *context)
{
    struct archive *archive = context;
    struct archive_step *step = &archive->step;
    if (archive->job.is_submitted)
        return;
    if (!archive->is_open) {
        step->opens = true;
        submit(archive);
        return;
    }
    fill_step(archive);
    if (step->entries.length || step->begins_base || step->chunk.length)
        submit(archive);
    else if (archive->pending.length)
        continue_after(archive, ARCHIVE_WAIT_MS);
    else if (archive->wants_base && !archive->is_finishing)
        continue_after(archive, ARCHIVE_RETRY_MS);
}

/* ---- entries ---- */

void archive_add(struct archive *archive, const struct apply_entry *entry)
{
    uint64_t index = store_applied_index(archive->options.store);
    if (archive->has_gap)
        return;
    if (!archive->pending.length) {
        apply_begin(&archive->pending, &(struct apply_head){index});
        archive->pending_since_ms = loop_now_ms(archive->options.loop);
        if (!loop_timer_is_set(&archive->timer))
            continue_after(archive, ARCHIVE_WAIT_MS);
    }
    apply_add(&archive->pending, entry);
    archive->pending_last = index;
    if (archive->pending.length < ARCHIVE_PENDING_BYTES_MAX)
        return;
    logger_warning("backup_gap",
                   "index=%llu reason=\"too many changes wait for the disk of the backup\"",
                   (unsigned long long)index);
    lose_entries(archive);
}

void archive_on_idle(struct archive *archive)
{
    uint64_t index = store_applied_index(archive->options.store);
    archive->mark_ms = index == archive->idle_index ? archive->idle_ms : 0;
    archive->idle_index = index;
    archive->idle_ms = clock_wall_ms();
    if (archive->mark_ms && !(archive->is_failing && loop_timer_is_set(&archive->timer)))
        archive_continue(archive);
}

void archive_flush(struct archive *archive)
{
    archive->flushes = archive->pending.length > 0;
    if (archive->flushes && !archive->is_failing)
        archive_continue(archive);
}

/* When a checkpoint begins, the entries before it are written, too, so that none is missing if the
 * process is killed afterwards. */
void archive_on_turn_end(struct archive *archive)
{
    struct store *store = archive->options.store;
    uint64_t checkpoint = store_checkpoint_is_open(store) ? store_durable_index(store) + 1 : 0;
    if ((checkpoint && checkpoint != archive->checkpoint) ||
        archive->pending.length >= ARCHIVE_STEP_BYTES)
        archive_flush(archive);
    archive->checkpoint = checkpoint;
}

void archive_on_installed(struct archive *archive)
{
    archive->is_replaced = true;
    archive->is_open = false;
    abandon_base(archive, 0);
    lose_entries(archive);
    archive_continue(archive);
}

void archive_check_verdict(struct archive *archive)
{
    if (!archive->is_open || !file_is_present(DATADIR_DIFFERS_PATH))
        return;
    archive->is_open = false;
    archive_continue(archive);
}

void archive_fill_status(const struct archive *archive, struct archive_status *status)
{
    const char *reason = archive->is_failing ? archive->failure.text
                         : archive->has_gap || !archive->has_base
                             ? "a copy of the data is not complete yet"
                             : "";
    *status = (struct archive_status){
        .is_healthy = !reason[0], .index = archive->written_index, .time_ms = archive->written_ms};
    snprintf(status->reason, sizeof(status->reason), "%s", reason);
}

/* ---- beginning and ending ---- */

int archive_new(struct archive **ret_archive, const struct archive_options *options)
{
    struct archive *archive = memory_new_zeroed(1, sizeof(*archive));
    archive->options = *options;
    archive->disk = (struct archive_disk){.backup_dir = options->backup_dir,
                                          .node_id = options->node_id,
                                          .bytes_max = options->bytes_max};
    archive->fetch = (struct fetch){
        .scout = scout_chunk, .on_ready = on_fetched, .context = archive, .is_bulk = true};
    int code = worker_new(&archive->worker, options->loop);
    if (code) {
        free(archive);
        return code;
    }
    archive_continue(archive);
    *ret_archive = archive;
    return 0;
}

void archive_free(struct archive *archive)
{
    if (!archive)
        return;
    archive->is_finishing = true;
    if (archive->options.writer)
        archive_writer_hurry(archive->options.writer);
    end_view(archive); /* the next start begins another base copy */
    archive_check_verdict(archive);
    worker_drain(archive->worker); /* each step that ends begins the next one */
    /* The volume may be back. If the writer has died, only the second attempt has a new one. */
    for (int i = 0; i < 2 && (archive->pending.length || archive->step.entries.length); i++) {
        archive_continue(archive);
        worker_drain(archive->worker);
    }
    worker_free(archive->worker);
    loop_timer_cancel(archive->options.loop, &archive->timer);
    end_view(archive);
    if (!archive->options.writer)
        archive_disk_close(&archive->disk);
    buffer_free(&archive->pending);
    buffer_free(&archive->step.entries);
    buffer_free(&archive->step.chunk);
    free(archive);
}
