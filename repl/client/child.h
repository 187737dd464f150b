/* Runs the program of pull or env, one at a time.
 *
 *    conure-repl --> keeper --> program --> its processes
 *
 * The keeper is a subreaper, so it finds all processes of the program and no others. It stops them
 * when asked, and kills them if conure-repl is killed. All are in one process group, so a terminal
 * works as with the program alone. */
#pragma once

#include "repl/client/session.h"

enum child_kind {
    /* A signal that ends conure-repl stops it. What it leaves behind, such as a daemon, continues. */
    CHILD_TASK,
    /* It gets the signals of conure-repl. What it leaves behind is stopped. Its end sets
     * interrupt_requested. */
    CHILD_SERVICE,
};

/* From here to child_release, the signals that end a process set interrupt_requested, and every child
 * that ends is reaped: as process 1 of a container, conure-repl inherits all orphans. */
void child_catch(enum child_kind kind);
/* Returns the signal that has asked conure-repl to end, or 0. */
int child_release(void);

/* Closes the sockets of libcurl, which a program would inherit. The next request connects again. */
void child_disconnect(struct session *session);

/* Starts the operands from words[first] on. False if such a signal has arrived, or after an error was
 * printed. */
bool child_start(const struct invocation *invocation, unsigned first, char *const *environment);
/* Sends SIGTERM to all processes of the program, and SIGKILL after REPL_STOP_MS_MAX. */
void child_stop(void);
/* Whether child_wait would return at once. */
bool child_has_ended(void);
/* Returns the program's status, as in waitpid. */
int child_wait(void);
/* Replaces this process with the program. */
void child_exec(const struct invocation *invocation, unsigned first, char *const *environment)
    __attribute__((noreturn));

/* Returns the exit code of the program. If a signal has ended the program, it also ends this process,
 * because a shell then knows that its script was interrupted. But a script or a session of commands
 * continues. */
int child_end_like(const struct invocation *invocation, int status);
