#include "storaged/store/checkpointer.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/logger.h"

#include <errno.h>
#include <stdlib.h>

#define STEP_LEAVES 64u
#define COMPACT_PAUSE_MS 2u /* from the end of a step */
#define SHRINK_WAIT_MS 20u  /* after the last step of a compaction for which a snapshot waits */
#define RELEASE_PAGES 512u  /* memory returned to the system in one step */
#define STEP_PAGES 2048u    /* frames released in one turn of the event loop; takes 0.1 to 0.2 ms */

struct checkpointer {
    struct checkpointer_options options;
    struct loop *loop; /* copies from `options` */
    struct store *store;
    struct worker_job write;
    int code; /* result of the last write */
    struct loop_timer timer;
    struct loop_timer memory_timer;
    struct loop_timer compact_timer;
    struct fetch compact_fetch;
    uint64_t began_us;
    uint64_t tokens_index; /* store_tokens_index when the last checkpoint began */
    bool is_written;       /* the last checkpoint is on disk; its frames may not be released yet */
    bool is_paused, is_finishing;
};

static int checkpointer_run(void *context)
{
    struct checkpointer *checkpointer = context;
    return store_checkpoint_write(checkpointer->store);
}

/* ---- starting checkpoints ---- */

static void checkpointer_begin(void *context)
{
    struct checkpointer *checkpointer = context;
    if (checkpointer->is_paused || !store_checkpoint_begin(checkpointer->store))
        return;
    loop_timer_cancel(checkpointer->loop, &checkpointer->timer);
    checkpointer->began_us = clock_monotonic_us();
    checkpointer->tokens_index = store_tokens_index(checkpointer->store);
    checkpointer->is_written = false;
    worker_submit(checkpointer->options.worker, &checkpointer->write);
}

static void checkpointer_retry(void *context)
{
    struct checkpointer *checkpointer = context;
    if (!checkpointer->is_paused)
        worker_submit(checkpointer->options.worker, &checkpointer->write);
}

static void checkpointer_wait_for(struct checkpointer *checkpointer, unsigned ms)
{
    loop_timer_set(checkpointer->loop, &checkpointer->timer, loop_now_ms(checkpointer->loop) + ms,
                   checkpointer_begin, checkpointer);
}

void checkpointer_check(struct checkpointer *checkpointer)
{
    if (checkpointer->is_paused || store_checkpoint_is_open(checkpointer->store) ||
        !store_has_changes(checkpointer->store))
        return;
    if (store_wants_checkpoint(checkpointer->store) ||
        store_tokens_index(checkpointer->store) > checkpointer->tokens_index)
        checkpointer_begin(checkpointer);
    else if (store_shrink_state(checkpointer->store) == STORE_SHRINK_RUNNING)
        checkpointer_wait_for(checkpointer, SHRINK_WAIT_MS);
    else if (!loop_timer_is_set(&checkpointer->timer))
        checkpointer_wait_for(checkpointer, CHECKPOINT_WAIT_MS);
}

/* Returns the memory that no frame has needed for a whole period to the system, in small steps. */
static void checkpointer_release_memory(void *context)
{
    struct checkpointer *checkpointer = context;
    struct pager *pager = store_pager(checkpointer->store);
    bool is_done = pager_release_memory(pager, RELEASE_PAGES);
    if (is_done)
        pager_mark_memory(pager);
    loop_timer_set(checkpointer->loop, &checkpointer->memory_timer,
                   loop_now_ms(checkpointer->loop) + (is_done ? CHECKPOINT_MEMORY_KEEP_MS : 1),
                   checkpointer_release_memory, checkpointer);
}

static void checkpointer_compact(void *context);

static void checkpointer_scout(void *context)
{
    store_scout_compact_step(((struct checkpointer *)context)->store, STEP_LEAVES);
}

static void checkpointer_compact_now(void *context)
{
    struct checkpointer *checkpointer = context;
    if (store_compact_step(checkpointer->store, STEP_LEAVES))
        loop_timer_set(checkpointer->loop, &checkpointer->compact_timer,
                       clock_monotonic_ms() + COMPACT_PAUSE_MS, checkpointer_compact, checkpointer);
    checkpointer_check(checkpointer);
}

/* Continues until the round is over or a checkpoint must come first. Called again after every
 * checkpoint. While a step waits for its pages, it asks for no checkpoint: the store takes a few
 * without moved pages to mean that the file cannot shrink. */
static void checkpointer_compact(void *context)
{
    struct checkpointer *checkpointer = context;
    if (!fetch_is_waiting(&checkpointer->compact_fetch) &&
        !fetch_must_wait(checkpointer->options.fetcher, &checkpointer->compact_fetch))
        checkpointer_compact_now(checkpointer);
}

static void checkpointer_end(void *context)
{
    struct checkpointer *checkpointer = context;
    if (!store_checkpoint_end_step(checkpointer->store, STEP_PAGES)) {
        /* Continue in the next turn. No other checkpoint can begin before. */
        loop_timer_set(checkpointer->loop, &checkpointer->timer, loop_now_ms(checkpointer->loop),
                       checkpointer_end, checkpointer);
        return;
    }
    checkpointer_compact(checkpointer);
}

static void checkpointer_on_success(struct checkpointer *checkpointer)
{
    uint64_t bytes = pager_frozen_bytes(store_pager(checkpointer->store));
    store_set_no_space(checkpointer->store, false);
    checkpointer->is_written = true;
    checkpointer_end(checkpointer);
    logger_debug("checkpoint_written", "durable_index=%llu bytes=%llu ms=%llu",
                 (unsigned long long)store_durable_index(checkpointer->store),
                 (unsigned long long)bytes,
                 (unsigned long long)((clock_monotonic_us() - checkpointer->began_us) / 1000));
}

static void checkpointer_on_written(void *context, int code)
{
    struct checkpointer *checkpointer = context;
    checkpointer->code = code;
    if (checkpointer->is_finishing) {
        checkpointer->is_written = code == 0;
    } else if (!code) {
        checkpointer_on_success(checkpointer);
    } else if (file_lacks_space(code)) {
        store_set_no_space(checkpointer->store, true);
        logger_debug("checkpoint_postponed", "retry_ms=%u reason=\"the disk is full\"",
                     CHECKPOINT_RETRY_MS); /* raftd reports the full disk (disk_space.h) */
        loop_timer_set(checkpointer->loop, &checkpointer->timer,
                       loop_now_ms(checkpointer->loop) + CHECKPOINT_RETRY_MS, checkpointer_retry,
                       checkpointer);
    } else {
        checkpointer->options.on_failed(checkpointer->options.context, code);
    }
}

/* ---- pausing while the store is replaced ---- */

void checkpointer_pause(struct checkpointer *checkpointer)
{
    checkpointer->is_paused = true;
}

static void checkpointer_cancel_timers(struct checkpointer *checkpointer)
{
    loop_timer_cancel(checkpointer->loop, &checkpointer->timer);
    loop_timer_cancel(checkpointer->loop, &checkpointer->compact_timer);
    fetch_cancel(&checkpointer->compact_fetch);
}

/* If a checkpoint is waiting because the disk was full, its timer may have fired during the
 * pause. */
void checkpointer_resume(struct checkpointer *checkpointer, bool is_replaced)
{
    checkpointer->is_paused = false;
    if (is_replaced) {
        checkpointer_cancel_timers(checkpointer);
        checkpointer->is_written = false;
        checkpointer->tokens_index = store_tokens_index(checkpointer->store);
    }
    bool waits = store_checkpoint_is_open(checkpointer->store) && !checkpointer->is_written;
    if (waits && !checkpointer->write.is_submitted && !loop_timer_is_set(&checkpointer->timer))
        checkpointer_retry(checkpointer);
    checkpointer_check(checkpointer);
}

/* ---- creating and finishing ---- */

struct checkpointer *checkpointer_new(const struct checkpointer_options *options)
{
    struct checkpointer *checkpointer = memory_new_zeroed(1, sizeof(*checkpointer));
    checkpointer->options = *options;
    checkpointer->loop = options->loop;
    checkpointer->store = options->store;
    checkpointer->tokens_index = store_tokens_index(options->store);
    checkpointer->write = (struct worker_job){
        .run = checkpointer_run, .done = checkpointer_on_written, .context = checkpointer};
    checkpointer->compact_fetch = (struct fetch){.scout = checkpointer_scout,
                                                 .on_ready = checkpointer_compact_now,
                                                 .context = checkpointer,
                                                 .is_bulk = true};
    checkpointer_release_memory(checkpointer);
    checkpointer_check(checkpointer);
    return checkpointer;
}

/* An open checkpoint that could not be written, because the disk was full, must be written
 * first. */
static int checkpointer_write_last(struct checkpointer *checkpointer)
{
    int code = checkpointer->code;
    if (code && !file_lacks_space(code))
        return code;
    code = 0;
    if (store_checkpoint_is_open(checkpointer->store) && !checkpointer->is_written)
        code = store_checkpoint_write(checkpointer->store);
    if (code)
        return code;
    if (store_checkpoint_is_open(checkpointer->store))
        store_checkpoint_end(checkpointer->store);
    if (store_is_as_found(checkpointer->store) || !store_checkpoint_begin(checkpointer->store))
        return 0;
    code = store_checkpoint_write(checkpointer->store);
    if (!code)
        store_checkpoint_end(checkpointer->store);
    return code;
}

int checkpointer_finish(struct checkpointer *checkpointer)
{
    checkpointer->is_finishing = true;
    worker_drain(checkpointer->options.worker);
    int code = checkpointer_write_last(checkpointer);
    checkpointer_cancel_timers(checkpointer);
    loop_timer_cancel(checkpointer->loop, &checkpointer->memory_timer);
    free(checkpointer);
    return code;
}
