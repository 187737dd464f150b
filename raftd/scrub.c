#include "raftd/scrub.h"

#include "common/clock.h"
#include "common/entropy.h"
#include "common/file.h"
#include "common/logger.h"
#include "common/worker.h"
#include "proto/message.h"
#include "proto/status/scrub.h"
#include "raftd/disk/log_scrub.h"
#include "raftd/replication/repair.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>

#define SCRUBBED_PATH "raft/scrubbed"

/* Parts of scrub_interval. With one day, an overdue scrub waits for ten minutes after a start or a
 * failure, and each scrub for a random time of up to an hour, so that the nodes differ. */
#define WAIT_SHARE 144u
#define SPREAD_SHARE 24u
#define PAUSE_FACTOR 4u
#define PAUSE_MS_MAX 1000u  /* a step that took longer has probably waited for a checkpoint */
#define STEP_MS_MAX 600000u /* for storaged, which may write a checkpoint first; then it fails */

enum phase { PHASE_HARD_STATE, PHASE_LOG, PHASE_STORE, PHASE_IDLE };

struct scrub {
    struct loop *loop;
    const struct config *config;
    struct consensus *consensus;
    struct feed *feed;
    struct worker *worker; /* NULL before the first scrub */
    struct worker_job job;
    struct loop_timer timer; /* for the next step or scrub; not set while a step runs */
    uint64_t ended_ms;       /* also in SCRUBBED_PATH */

    /* The scrub that runs. */
    enum phase phase;
    bool must_begin;  /* again, after the step that runs */
    bool had_cluster; /* before the hard state was read */
    uint64_t id, began_ms, step_began_ms;
    struct scrub_report found; /* SCRUB_CLEAN until something is found */
    struct log_scrub log;
    uint64_t until_index;
    struct error error; /* of the job */

    struct scrub_report requested; /* the last one that an operator has started */
};

static void step(void *context);

/* ---- the schedule ---- */

/* Waits while storaged starts or connects, because the scrub would fail without it. */
static void on_due(void *context)
{
    struct scrub *scrub = context;
    if (!bus_client_is_up(feed_storaged(scrub->feed))) {
        loop_timer_set(scrub->loop, &scrub->timer, loop_now_ms(scrub->loop) + PAUSE_MS_MAX, on_due,
                       scrub);
        return;
    }
    scrub->must_begin = true;
    step(scrub);
}

/* A time in the future is from a wrong clock, and does not count. */
static void schedule(struct scrub *scrub)
{
    uint64_t interval_ms = scrub->config->scrub_interval_ms, now_ms = clock_wall_ms();
    uint64_t age_ms = now_ms >= scrub->ended_ms ? now_ms - scrub->ended_ms : interval_ms;
    uint64_t wait_ms = MAX(interval_ms - MIN(age_ms, interval_ms), interval_ms / WAIT_SHARE) +
                       entropy_number() % (interval_ms / SPREAD_SHARE + 1);
    if (interval_ms)
        loop_timer_set(scrub->loop, &scrub->timer, loop_now_ms(scrub->loop) + wait_ms, on_due,
                       scrub);
}

static void continue_with(struct scrub *scrub, enum phase phase)
{
    uint64_t now_ms = loop_now_ms(scrub->loop), took_ms = now_ms - scrub->step_began_ms + 1;
    uint64_t pause_ms = scrub->requested.state == SCRUB_RUNNING ? 0 : PAUSE_FACTOR * took_ms;
    scrub->phase = phase;
    loop_timer_set(scrub->loop, &scrub->timer, now_ms + MIN(pause_ms, PAUSE_MS_MAX), step, scrub);
}

/* The first damage is reported, or else the first failure. Damage is logged at once, because the
 * node may have repaired it when the scrub ends. */
static void note(struct scrub *scrub, enum scrub_state state, const char *reason)
{
    char quoted[600];
    if (scrub->found.state == SCRUB_DAMAGED || scrub->found.state == state)
        return;
    scrub->found.state = (uint8_t)state;
    (void)error_set(&scrub->found.reason, 0, "%s", reason);
    if (state == SCRUB_DAMAGED)
        logger_error("scrub_found_damage", "reason=%s",
                     logger_quoted(quoted, sizeof(quoted), reason));
}

static void submit(struct scrub *scrub, int (*run)(void *), void (*done)(void *, int))
{
    scrub->job = (struct worker_job){.run = run, .done = done, .context = scrub};
    worker_submit(scrub->worker, &scrub->job);
}

/* ---- the phases ---- */

static int read_hard_state(void *context)
{
    return hard_state_verify(&((struct scrub *)context)->error);
}

static void on_hard_state(void *context, int code)
{
    struct scrub *scrub = context;
    if (code == -ENOENT && (!scrub->had_cluster || !consensus_cluster_number(scrub->consensus)))
        code = 0; /* a new node has nothing to remember */
    if (code)
        note(scrub, file_is_damaged(code) ? SCRUB_DAMAGED : SCRUB_FAILED, scrub->error.text);
    if (file_is_damaged(code)) {
        char reason[600];
        logger_error("hard_state_damaged", "reason=%s",
                     logger_quoted(reason, sizeof(reason), scrub->error.text));
        repair_record(scrub->error.text);
        code = consensus_save(scrub->consensus, consensus_hard_state(scrub->consensus));
        if (code)
            consensus_fail(code, "hard state");
    }
    continue_with(scrub, PHASE_LOG);
}

static void step_hard_state(struct scrub *scrub)
{
    scrub->had_cluster = consensus_cluster_number(scrub->consensus) != 0;
    submit(scrub, read_hard_state, on_hard_state);
}

static int read_log(void *context)
{
    return log_scrub_read(&((struct scrub *)context)->log);
}

static void on_log(void *context, int code)
{
    struct scrub *scrub = context;
    code = log_scrub_end(&scrub->log, consensus_log(scrub->consensus), code);
    if (code)
        note(scrub, code == -EBADMSG ? SCRUB_DAMAGED : SCRUB_FAILED, scrub->log.error.text);
    continue_with(scrub, PHASE_LOG);
}

static void step_log(struct scrub *scrub)
{
    const struct log *log = consensus_log(scrub->consensus);
    if (consensus_log_damage(scrub->consensus))
        note(scrub, SCRUB_DAMAGED, consensus_log_damage(scrub->consensus));
    int code = log ? log_scrub_begin(&scrub->log, log, scrub->until_index) : LOG_SCRUB_ENDED;
    if (code == LOG_SCRUB_ENDED)
        continue_with(scrub, PHASE_STORE);
    else if (code)
        on_log(scrub, code);
    else
        submit(scrub, read_log, on_log);
}

static void on_store(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct scrub *scrub = context;
    struct scrub_report report = {.state = SCRUB_FAILED};
    if (feed_damage(scrub->feed))
        note(scrub, SCRUB_DAMAGED, feed_damage(scrub->feed));
    else if (end != BUS_REPLIED)
        note(scrub, SCRUB_FAILED, "storaged does not answer");
    else if (type != PROTO_SCRUB_STEPPED || scrub_report_decode(body, &report))
        note(scrub, SCRUB_FAILED, "storaged is of an earlier release: restart it");
    else if (report.state != SCRUB_RUNNING && report.state != SCRUB_CLEAN)
        note(scrub, report.state == SCRUB_DAMAGED ? SCRUB_DAMAGED : SCRUB_FAILED,
             report.reason.text);
    continue_with(scrub, report.state == SCRUB_RUNNING ? PHASE_STORE : PHASE_IDLE);
}

static void step_store(struct scrub *scrub)
{
    if (bus_call(feed_storaged(scrub->feed), PROTO_SCRUB_STEP, scrub_step_message(scrub->id),
                 loop_now_ms(scrub->loop) + STEP_MS_MAX, on_store, scrub))
        on_store(scrub, BUS_PEER_GONE, 0, NULL);
}

/* Without a sync, which would block the loop. If the time is lost, a scrub only comes earlier. */
static void save_time(struct scrub *scrub)
{
    int fd;
    scrub->ended_ms = clock_wall_ms();
    if (file_open("scrub.save", SCRUBBED_PATH, O_WRONLY | O_CREAT, 0600, &fd))
        return;
    (void)file_write_at("scrub.save", fd, &scrub->ended_ms, sizeof(scrub->ended_ms), 0);
    file_close(fd);
}

static void end(struct scrub *scrub)
{
    char reason[600];
    if (scrub->found.state == SCRUB_CLEAN)
        logger_info("scrub_ended", "ms=%llu",
                    (unsigned long long)(loop_now_ms(scrub->loop) - scrub->began_ms));
    if (scrub->found.state == SCRUB_FAILED)
        logger_warning("scrub_failed", "reason=%s",
                       logger_quoted(reason, sizeof(reason), scrub->found.reason.text));
    else
        save_time(scrub);
    scrub->found.id = scrub->requested.id;
    if (scrub->requested.state == SCRUB_RUNNING)
        scrub->requested = scrub->found;
    scrub->found = (struct scrub_report){.state = SCRUB_CLEAN};
    schedule(scrub);
}

/* Entries that are appended from now on are left to the next scrub, so that this one ends. */
static void begin(struct scrub *scrub)
{
    const struct log *log = consensus_log(scrub->consensus);
    scrub->must_begin = false;
    scrub->phase = PHASE_HARD_STATE;
    scrub->id = entropy_number();
    scrub->began_ms = loop_now_ms(scrub->loop);
    scrub->log.index = 0;
    scrub->until_index = log ? log_last_index(log) : 0;
    if (scrub->found.state != SCRUB_DAMAGED)
        scrub->found = (struct scrub_report){.state = SCRUB_CLEAN};
    if (!scrub->worker && worker_new(&scrub->worker, scrub->loop)) {
        note(scrub, SCRUB_FAILED, "cannot start a thread");
        scrub->phase = PHASE_IDLE;
    }
}

static void step(void *context)
{
    static void (*const steps[])(struct scrub *) = {
        [PHASE_HARD_STATE] = step_hard_state,
        [PHASE_LOG] = step_log,
        [PHASE_STORE] = step_store,
        [PHASE_IDLE] = end,
    };
    struct scrub *scrub = context;
    if (scrub->must_begin)
        begin(scrub);
    scrub->step_began_ms = loop_now_ms(scrub->loop);
    steps[scrub->phase](scrub);
}

/* ---- the interface ---- */

void scrub_answer(struct scrub *scrub, const struct bus_route *route, bool starts)
{
    if (starts && scrub->requested.state != SCRUB_RUNNING) {
        scrub->requested = (struct scrub_report){.id = entropy_number(), .state = SCRUB_RUNNING};
        scrub->found = (struct scrub_report){.state = SCRUB_CLEAN};
    }
    scrub->must_begin = scrub->must_begin || starts;
    if (starts && (scrub->phase == PHASE_IDLE || loop_timer_is_set(&scrub->timer)))
        continue_with(scrub, scrub->phase);
    bus_reply(route, PROTO_SCRUB_OK, scrub_report_message(&scrub->requested));
}

uint64_t scrub_ended_ms(const struct scrub *scrub)
{
    return scrub->ended_ms;
}

struct scrub *scrub_new(struct loop *loop, const struct config *config, struct consensus *consensus,
                        struct feed *feed)
{
    struct scrub *scrub = memory_new(sizeof(*scrub));
    size_t length;
    *scrub = (struct scrub){
        .loop = loop, .config = config, .consensus = consensus, .feed = feed, .phase = PHASE_IDLE};
    (void)file_read_whole("scrub.load", SCRUBBED_PATH, &scrub->ended_ms, sizeof(scrub->ended_ms),
                          &length);
    schedule(scrub);
    return scrub;
}

void scrub_free(struct scrub *scrub)
{
    if (!scrub)
        return;
    worker_free(scrub->worker);
    loop_timer_cancel(scrub->loop, &scrub->timer);
    free(scrub);
}
