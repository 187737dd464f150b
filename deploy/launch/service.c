/* service_event looks up the transition, changes the state, carries out the action and calls
 * on_change. Each state has its own use of the timer: the actions that enter a state set or cancel
 * it. */
#include "deploy/launch/service.h"

#include "common/error.h"
#include "common/logger.h"
#include "common/signal_names.h"
#include "deploy/launch/launch_limits.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/wait.h>

static void service_on_timer(void *context)
{
    service_event(context, EVENT_TIMEOUT);
}

static void service_set_timer(struct service *service, uint32_t ms)
{
    loop_timer_set(service->loop, &service->timer, loop_now_ms(service->loop) + ms,
                   service_on_timer, service);
}

static unsigned long long service_run_ms(const struct service *service)
{
    return (unsigned long long)(loop_now_ms(service->loop) - service->started_ms);
}

static bool service_was_ready(const struct service *service)
{
    return service->ready_ms != 0;
}

/* ---- actions ---- */

static void act_none(struct service *service)
{
    (void)service;
}

static void act_spawn(struct service *service)
{
    struct error error = {""};
    service->started_ms = loop_now_ms(service->loop);
    service->ready_ms = 0;
    service->plan.restarts = service->restarts;
    if (child_spawn(&service->plan, &service->pid, &error)) {
        char reason[ERROR_TEXT_BYTES];
        logger_error("child_not_started", "child=%s reason=%s", service->name,
                     logger_quoted(reason, sizeof(reason), error.text));
        snprintf(service->last_exit, sizeof(service->last_exit), "could not be started");
        service->exit_code = EXIT_CODE_FAILURE;
        service_event(service, EVENT_EXITED);
        return;
    }
    logger_info("child_started", "child=%s pid=%ld restarts=%u", service->name, (long)service->pid,
                service->restarts);
    service_set_timer(service, service->kind->slow_ms);
}

static void act_watch(struct service *service)
{
    service->silent_periods = 0;
    service_set_timer(service, LAUNCH_WATCHDOG_MS / LAUNCH_WATCHDOG_PERIODS);
}

static void act_count_silence(struct service *service)
{
    if (++service->silent_periods == LAUNCH_WATCHDOG_PERIODS)
        service_event(service, EVENT_SILENT);
    else
        service_set_timer(service, LAUNCH_WATCHDOG_MS / LAUNCH_WATCHDOG_PERIODS);
}

static void act_note_ready(struct service *service)
{
    act_watch(service);
    service->ready_ms = loop_now_ms(service->loop);
    logger_info("child_ready", "child=%s pid=%ld start_ms=%llu", service->name, (long)service->pid,
                service_run_ms(service));
}

static void act_await_exit(struct service *service)
{
    service_set_timer(service, service->kind->stop_ms);
}

static void act_terminate(struct service *service)
{
    logger_info("child_stopping", "child=%s pid=%ld", service->name, (long)service->pid);
    (void)kill(service->pid, SIGTERM);
    act_await_exit(service);
}

static void act_kill(struct service *service)
{
    loop_timer_cancel(service->loop, &service->timer);
    logger_warning("child_killed", "child=%s pid=%ld reason=\"did not stop on SIGTERM\"",
                   service->name, (long)service->pid);
    (void)kill(service->pid, SIGKILL);
}

static void act_kill_hung(struct service *service)
{
    loop_timer_cancel(service->loop, &service->timer);
    logger_error("child_killed",
                 "child=%s pid=%ld reason=\"hung: it has not responded for %u seconds\"",
                 service->name, (long)service->pid, LAUNCH_WATCHDOG_MS / 1000u);
    (void)kill(service->pid, SIGKILL);
}

static void act_delay(struct service *service)
{
    struct backoff_run run = {.was_ready = service_was_ready(service)};
    uint32_t random = 0;
    if (run.was_ready)
        run.ready_ms = loop_now_ms(service->loop) - service->ready_ms;
    (void)!getrandom(&random, sizeof(random),
                     GRND_NONBLOCK); /* without a random number there is no jitter */
    uint32_t delay_ms = backoff_next(&service->backoff, run, random);
    service->restarts++;
    service->retry_ms = loop_now_ms(service->loop) + delay_ms;
    service_set_timer(service, delay_ms);
    logger_warning("child_restart", "child=%s reason=\"%s\" ran_ms=%llu restarts=%u backoff_ms=%u",
                   service->name, service->last_exit, service_run_ms(service), service->restarts,
                   delay_ms);
}

static void act_warn(struct service *service)
{
    logger_warning("child_slow", "child=%s pid=%ld waited_ms=%llu reason=\"not ready yet\"",
                   service->name, (long)service->pid, service_run_ms(service));
}

static void act_note_exit(struct service *service)
{
    loop_timer_cancel(service->loop, &service->timer);
    if (service->state == STATE_FAILED)
        logger_error("child_failed", "child=%s reason=\"%s, which a restart cannot correct\"",
                     service->name, service->last_exit);
    else
        logger_info("child_stopped", "child=%s reason=\"%s\"", service->name, service->last_exit);
}

/* ---- events ---- */

void service_event(struct service *service, enum event event)
{
    static void (*const actions[])(struct service *) = {
        [ACTION_NONE] = act_none,
        [ACTION_SPAWN] = act_spawn,
        [ACTION_NOTE_READY] = act_note_ready,
        [ACTION_WATCH] = act_watch,
        [ACTION_COUNT_SILENCE] = act_count_silence,
        [ACTION_AWAIT_EXIT] = act_await_exit,
        [ACTION_KILL_HUNG] = act_kill_hung,
        [ACTION_TERMINATE] = act_terminate,
        [ACTION_KILL] = act_kill,
        [ACTION_DELAY] = act_delay,
        [ACTION_WARN] = act_warn,
        [ACTION_NOTE_EXIT] = act_note_exit,
    };
    enum state before = service->state;
    struct transition transition = state_transition(before, event);
    service->state = transition.next;
    actions[transition.action](service);
    if (service->state != before)
        service->on_change(service->context, service);
}

static enum event service_note_exit(struct service *service, int wait_status)
{
    if (WIFSIGNALED(wait_status)) {
        int number = WTERMSIG(wait_status);
        const char *name = sigabbrev_np(number);
        snprintf(service->last_exit, sizeof(service->last_exit), "killed by signal %d (SIG%s)",
                 number, name ? name : "?");
        service->exit_code = 128 + number;
        return EVENT_EXITED;
    }
    service->exit_code = WEXITSTATUS(wait_status);
    snprintf(service->last_exit, sizeof(service->last_exit), "exited with code %d",
             service->exit_code);
    bool fatal = service->exit_code == EXIT_CODE_USAGE || service->exit_code == EXIT_CODE_PERMANENT;
    return fatal ? EVENT_EXITED_FATAL : EVENT_EXITED;
}

void service_on_exit(struct service *service, int wait_status)
{
    journal_drain(
        &service->journal); /* prints the last lines of the process before the launcher's own */
    service->pid = 0;
    service_event(service, service_note_exit(service, wait_status));
}

int service_open(struct service *service, struct output *output, unsigned colour)
{
    int code = journal_open(&service->journal, service->loop, output, service->name, colour);
    if (!code)
        service->plan.output_fd = service->journal.write_fd;
    return code;
}

void service_close(struct service *service)
{
    loop_timer_cancel(service->loop, &service->timer);
    journal_close(&service->journal, service->loop);
}
