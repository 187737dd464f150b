#include "storaged/serve/recheck.h"

#include "common/logger.h"
#include "common/process/daemon.h"

#include <stdlib.h>
#include <sys/param.h>

static void step(void *context);

/* A wrong state hash is damage without a failed read, and a scrub does not notice it. */
static bool is_wanted(const struct recheck *recheck)
{
    return recheck->install && !install_is_ending(recheck->install) &&
           recheck->damage->found.text[0] &&
           (recheck->damage->is_unusable || pager_has_bad_page(store_pager(recheck->store)));
}

static int run(void *context)
{
    struct recheck *recheck = context;
    return recheck->pager ? scrub_step(recheck->pager, recheck->is_durable, &recheck->position)
                          : scrub_step_unopened(DATADIR_TREE_PATH, &recheck->position);
}

static void on_done(void *context, int code)
{
    struct recheck *recheck = context;
    if (code < 0 || !is_wanted(recheck))
        return;
    if (code == SCRUB_HAS_MORE || recheck->replacements != store_replacements(recheck->store)) {
        step(recheck);
        return;
    }
    logger_warning("damage_gone", "file=%s", DATADIR_TREE_PATH);
    loop_stop(recheck->loop, EXIT_CODE_FAILURE);
}

static void step(void *context)
{
    struct recheck *recheck = context;
    if (!is_wanted(recheck))
        return;
    if (recheck->replacements != store_replacements(recheck->store))
        recheck->position = (struct scrub_position){.has_begun = false};
    recheck->replacements = store_replacements(recheck->store);
    recheck->pager = recheck->damage->is_unusable ? NULL : store_pager(recheck->store);
    recheck->is_durable = store_durable_index(recheck->store) > 0;
    recheck->job = (struct worker_job){.run = run, .done = on_done, .context = recheck};
    worker_submit(recheck->worker, &recheck->job);
}

void recheck_flush(struct recheck *recheck)
{
    if (loop_timer_is_set(&recheck->timer) || recheck->job.is_submitted)
        return;
    const char *restarts = getenv(DAEMON_RESTARTS_VARIABLE);
    uint64_t pause_ms = RECHECK_PAUSE_MS +
                        (restarts ? strtoul(restarts, NULL, 10) : 0) * RECHECK_PAUSE_MS_PER_RESTART;
    loop_timer_set(recheck->loop, &recheck->timer,
                   loop_now_ms(recheck->loop) + MIN(pause_ms, RECHECK_PAUSE_MS_MAX), step, recheck);
}
