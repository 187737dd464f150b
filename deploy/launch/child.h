/* Runs the other programs of ConureDB, which are in the same directory as this one. */
#pragma once

#include "common/error.h"

#include <linux/limits.h>
#include <stdbool.h>
#include <sys/types.h>

#define CHILD_WORDS_MAX 3u

/* A child inherits only what is listed here. */
struct child_plan {
    const char *programs;               /* their directory */
    const char *name;                   /* of the program, without "conure-" */
    const char *words[CHILD_WORDS_MAX]; /* the first arguments, as far as they are not NULL */
    char *const *flags;                 /* the other arguments; ends with NULL */
    const char *config;                 /* ACCEPTED_CONFIG_VARIABLE; NULL: none */
    int directory_fd;                   /* the working directory */
    int output_fd, error_fd;            /* stdout and stderr */
    int listen_fd;                      /* passed as descriptor 3 (sd_listen_fds(3)); -1: none */
    int shared_fd;                      /* shared memory (inherit.h); -1: none */
    unsigned number;                    /* among the daemons of its kind, from 1 */
    unsigned count;                     /* of these daemons */
    unsigned restarts;                  /* so far; the daemon shows them in /metrics */
};

/* Starts the process and returns once the program runs. The process has its own process group,
 * because the supervisor reacts to Ctrl-C and stops the daemons in the right order. It receives
 * SIGTERM if the supervisor dies. It inherits no other descriptors and no blocked signals. Errors:
 * negative errno with a line that names the program. */
int child_spawn(const struct child_plan *plan, pid_t *ret_pid, struct error *error);

/* Runs the program to its end, and returns its stdout as a string, which may be truncated. Blocks
 * for at most LAUNCH_ADMIN_MS_MAX without output. Returns 0, CHILD_FAILED if the program did not
 * exit with 0, or a negative errno with a line. */
#define CHILD_FAILED 1
int child_run(struct child_plan plan, char *output, size_t output_bytes, struct error *error);

/* The directory of this program. Errors: negative errno with a line. */
int child_find_programs(char ret_directory[PATH_MAX], struct error *error);

/* Replaces this process with conure-admin. If that fails, prints why and returns the exit code. */
int child_become_admin(char **argv);
/* The kernel discards signals to the first process of a container unless it handles or blocks them. So
 * SIGTERM and SIGINT are blocked there, and stay pending until the supervisor runs. */
void child_hold_stop_signals(bool holds);
