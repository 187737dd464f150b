/* Signals that cancel the current request, for example Ctrl-C at the prompt. */
#pragma once

#include <signal.h>

/* Set by a signal handler. Requests then end at once, until it is 0 again. */
extern volatile sig_atomic_t interrupt_requested;

/* Process 1 of a container gets no signal for which it has no handler. After this call, the signals that
 * end other processes also end it. */
void interrupt_start(void);
/* From here to interrupt_release, the signals that end a process only set interrupt_requested. */
void interrupt_catch(void);
/* The same, but the current request goes on, so that its outcome is known. Only a signal that follows the first one
 * after more than a second sets interrupt_requested; some programs send a signal twice at once. */
void interrupt_defer(void);
bool interrupt_has_arrived(void);
/* Returns the last signal that has arrived, or 0. */
int interrupt_release(void);
