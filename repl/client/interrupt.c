#include "repl/client/interrupt.h"

#include <stddef.h>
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
void interrupt_catch(void)
{
    struct sigaction action = {.sa_handler = on_signal}; /* no SA_RESTART */
    caught = 0;
    for (unsigned i = 0; i < SIGNALS; i++) {
        (void)sigaction(signals[i], &action, &former[i]);
        if (former[i].sa_handler == SIG_IGN)
            (void)sigaction(signals[i], &former[i], NULL);
    }
}

int interrupt_release(void)
{
    for (unsigned i = 0; i < SIGNALS; i++)
        (void)sigaction(signals[i], &former[i], NULL);
    interrupt_requested = 0;
    return caught;
}
