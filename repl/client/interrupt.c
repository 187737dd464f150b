#include "repl/client/interrupt.h"

#include <stddef.h>
#include <time.h>
#include <unistd.h>

static const int signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM};
#define SIGNALS (sizeof(signals) / sizeof(*signals))

volatile sig_atomic_t interrupt_requested;

static struct sigaction former[SIGNALS];
static volatile sig_atomic_t caught; /* 0: none */

static void on_signal(int signal_number)
{
    caught = signal_number;
    interrupt_requested = 1;
}

static void on_deferred_signal(int signal_number)
{
    static volatile time_t first;
    if (!caught)
        first = time(nullptr);
    caught = signal_number;
    interrupt_requested = time(nullptr) > first + 1;
}

static void end_process(int signal_number)
{
    _exit(128 + signal_number);
}

void interrupt_start(void)
{
    for (unsigned i = 0; getpid() == 1 && i < SIGNALS; i++)
        if (signal(signals[i], end_process) == SIG_IGN)
            (void)signal(signals[i], SIG_IGN);
}

/* Signals that are ignored remain so, for example after nohup. */
static void catch_with(struct sigaction action)
{
    caught = 0;
    for (unsigned i = 0; i < SIGNALS; i++) {
        (void)sigaction(signals[i], &action, &former[i]);
        if (former[i].sa_handler == SIG_IGN)
            (void)sigaction(signals[i], &former[i], NULL);
    }
}

void interrupt_catch(void)
{
    catch_with((struct sigaction){.sa_handler = on_signal}); /* no SA_RESTART */
}

void interrupt_defer(void)
{
    catch_with((struct sigaction){.sa_handler = on_deferred_signal, .sa_flags = SA_RESTART});
}

bool interrupt_has_arrived(void)
{
    return caught;
}

int interrupt_release(void)
{
    for (unsigned i = 0; i < SIGNALS; i++)
        (void)sigaction(signals[i], &former[i], NULL);
    interrupt_requested = 0;
    return caught;
}
