/* The start-up that the daemons have in common. conure-launch uses only daemon_begin and
 * daemon_fail. */
#pragma once

#include "common/error.h"
#include "common/loop.h"

/* The launcher passes on in this environment variable how often the daemon had to be restarted. */
#define DAEMON_RESTARTS_VARIABLE "CONURE_RESTARTS"
/* And this process's number among the daemons with its name, and how many of them should run. */
#define DAEMON_NUMBER_VARIABLE "CONURE_NUMBER"
#define DAEMON_COUNT_VARIABLE "CONURE_NUMBER_LAST"

/* From 1. Both are 1 without the variable. */
unsigned daemon_number(void);
unsigned daemon_count(void);

/* Names the process in its log lines, ignores SIGPIPE, and disables core dumps, because they would
 * contain keys and values. */
void daemon_begin(const char *name);

/* Creates the event loop, changes into the data directory and locks it for the daemon `name` with
 * its number as long as the process lives. SIGTERM and SIGINT call `on_stop` from the loop. Errors: negative
 * errno with a line. */
int daemon_open(const char *name, const char *data_dir, loop_signal_fn *on_stop, void *context,
                struct loop **ret_loop, struct error *error);

/* Tells the launcher that the daemon is ready, and from now on that its loop still runs. Also
 * starts the trimming of the heap (heap.h). */
void daemon_ready(struct loop *loop);

/* Logs why the process cannot start. `code` is a negative errno. Returns the exit code. */
int daemon_fail(int code, const struct error *error);
