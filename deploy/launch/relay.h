/* Copies a daemon's stdout and stderr to the supervisor's stderr, with the daemon's name before each
 * line, in colour on a terminal. It never blocks. While stderr takes no more, the pipe is not read, so
 * further lines wait in the daemon, which counts any that it loses (common/log_queue.h). Lines that
 * are too long are split.
 *
 * The supervisor keeps both ends of the pipe open, so it survives restarts of the daemon. If the
 * supervisor is killed, the daemons continue without log output, because they ignore SIGPIPE. */
#pragma once

#include "common/loop.h"
#include "deploy/launch/launch_limits.h"

#include <stddef.h>

struct relay {
    struct loop *loop;
    struct loop_source *source;
    struct loop_timer timer;
    uint64_t added_bytes; /* of the log queue, after the last line of this daemon */
    int read_fd;
    int write_fd; /* inherited by the daemon */
    char prefix[64];
    char line[LAUNCH_LINE_BYTES_MAX]; /* incomplete */
    size_t length;
};

/* `colour` may be any number. Returns 0 or a negative errno. */
int relay_open(struct relay *relay, struct loop *loop, const char *name, unsigned colour);
/* Prints everything that is in the pipe, including an incomplete last line. Must be called when the
 * process has exited. */
void relay_drain(struct relay *relay);
