/* Runs the program of a daemon for a single task, while the node does not run. The daemons know the
 * formats of their files; the launcher only calls one after the other. */
#pragma once

#include "common/error.h"

#include <stdbool.h>
#include <sys/types.h>

struct offline_task {
    unsigned kind; /* index in kinds.h */
    const char *node_id, *data_dir;
    const char *flag, *value;           /* the task */
    const char *more_flag, *more_value; /* NULL: none */
    const char *input;                  /* a file for stdin; NULL: none */
    const char *output;                 /* a new file for stdout; NULL: it is returned */
    bool shows_output;                  /* on the stdout of this process */
};

#define OFFLINE_OUTPUT_BYTES 2048u /* the names of 16 members, and some numbers */

/* Waits until the process has ended. `ret_output` gets what it has written to stdout, which is
 * truncated if it is longer. Returns an exit code. If it is not 0, the reason was printed on stderr. */
int offline_run(const struct offline_task *task, char ret_output[OFFLINE_OUTPUT_BYTES]);
/* The same without waiting. *ret_fd is a socket: the stdin and stdout of the process, unless the task
 * names others. Returns 0 or a negative errno. */
int offline_start(const struct offline_task *task, pid_t *ret_pid, int *ret_fd,
                  struct error *error);
/* Returns the status of waitpid. */
int offline_wait(pid_t pid);
/* Prints the error. Returns the exit code for it. */
int offline_fail(int code, const struct error *error);
