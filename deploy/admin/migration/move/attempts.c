/* Repeats the steps of a move, and decides what a signal does to them. */
#include "deploy/admin/migration/move/private.h"

#include "common/clock.h"
#include "deploy/admin/base/print.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

/* ---- signals ---- */

static volatile sig_atomic_t is_signalled;
static volatile sig_atomic_t on_signal; /* an enum reaction */

static void handle_signal(int number)
{
    if (number == SIGPIPE) /* unlike SIG_IGN, a handler is not inherited */
        return;
    is_signalled = true;
    etcd_client_interrupted = on_signal == INTERRUPT;
    if (on_signal != LEAVE)
        return;
    (void)!write(STDOUT_FILENO, MOVED_TEXT, strlen(MOVED_TEXT));
    _exit(EXIT_CODE_MOVED);
}

void attempts_on_signal(enum reaction reaction)
{
    on_signal = (sig_atomic_t)reaction;
    etcd_client_interrupted = reaction == INTERRUPT && is_signalled;
}

void attempts_catch_signals(void)
{
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGPIPE};
    struct sigaction action = {.sa_handler = handle_signal, .sa_flags = SA_RESTART}, before;
    for (size_t i = 0; i < sizeof(numbers) / sizeof(*numbers); i++)
        if (numbers[i] != SIGHUP ||
            (!sigaction(SIGHUP, NULL, &before) && before.sa_handler != SIG_IGN)) /* nohup */
            (void)sigaction(numbers[i], &action, NULL);
}

/* ---- attempts ---- */

int attempts_run(struct move *move, step_fn *step)
{
    uint64_t give_up_ms = move->give_up_ms, shown_ms = 0;
    int code;
    while ((code = etcd_client_interrupted ? -EINTR : step(move)) == SOURCE_LOST) {
        uint64_t now_ms = clock_monotonic_ms();
        give_up_ms = give_up_ms ? give_up_ms : now_ms + MOVE_LOST_MS_MAX;
        if (now_ms >= give_up_ms)
            return -ETIMEDOUT;
        if (!shown_ms || now_ms - shown_ms >= MOVE_REVIEW_MS) {
            print_escaped(stdout, "Reconnecting: %s\n", move->error.text);
            shown_ms = now_ms;
        }
        follower_disconnect(&move->follower);
        source_use(&move->source, move->source.current + 1);
        (void)usleep(MOVE_RETRY_MS * 1000);
    }
    return code;
}

void attempts_limit(struct move *move, unsigned total_ms, unsigned call_ms)
{
    move->give_up_ms = total_ms ? clock_monotonic_ms() + total_ms : 0;
    move->source.call_ms = call_ms;
    move->crew.call_ms = total_ms;
}
