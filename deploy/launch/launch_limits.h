/* The limits of the supervisor, each with its reason and what happens when it is reached. Only
 * LAUNCH_BLOCKED_MS involves other machines. */
#pragma once

#include "common/limits.h"
#include "common/timeouts.h"

/* The delay before a daemon that has exited is started again. It doubles from MIN to MAX, less up
 * to a quarter at random. MIN is so short that clients do not notice the crash of a daemon. */
#define LAUNCH_BACKOFF_MS_MIN 100u
#define LAUNCH_BACKOFF_MS_MAX 30000u
/* The longest delay if the daemon had become ready. */
#define LAUNCH_BACKOFF_READY_MS_MAX 1000u
/* If the daemon was ready for this long, the next delay is MIN again. */
#define LAUNCH_BACKOFF_RESET_MS 10000u

/* If a daemon fails permanently within this time after the node became ready, the node stops. The
 * user who has just started it then sees the reason, instead of a node that runs but does not
 * work. */
#define LAUNCH_NEW_MS 5000u

/* If the node has not started by then, for example because its disk hangs, httpd starts before the other
 * daemons are ready, so that clients get an answer. Shorter starts are not noticed by them. */
#define LAUNCH_ANSWER_MS 3000u

/* A node that stops gives its front ends so long to accept the waiting connections of a port. */
#define LAUNCH_SHUT_MS_MAX 100u

/* A node that cannot catch up for this long is reported as ready anyway (node.h). This is enough
 * to connect to the other members, and for an election with the default timeout. A longer one is not
 * waited for, because the first node of a stopped cluster always takes this time. */
#define LAUNCH_BLOCKED_MS(heartbeat_ms) timeouts_with_distance_ms(heartbeat_ms, 3000u)
/* A command that has started raftd or storaged waits at least so long, until httpd and etcdd have
 * connected to it. */
#define LAUNCH_RECONNECT_MS (2u * LIMIT_RECONNECT_MS_MAX)

/* Requests wait for so long after a planned restart of raftd or storaged has begun, or after a single
 * crash. Then they are refused. */
#define LAUNCH_RESTART_MS_MAX (2u * LIMIT_WRITE_MS_MAX)
/* The same after the new process is ready: enough to connect, and for an election. */
#define LAUNCH_RESTART_READY_MS_MAX 3000u

/* A daemon that is ready but has not sent WATCHDOG=1 for this time is killed and started again.
 * Clients may have to wait for this, so the time is short. Daemons send the message every 2.5
 * seconds, also during long operations (common/process/watchdog.h). The time is divided into periods with a
 * timer each: if the launcher itself was stopped, only one period expires immediately, and the
 * daemons can send a message in the next one. */
#define LAUNCH_WATCHDOG_MS 10000u
#define LAUNCH_WATCHDOG_PERIODS 2u
_Static_assert(
    LAUNCH_BACKOFF_READY_MS_MAX + LAUNCH_RECONNECT_MS < TIMEOUTS_DAEMON_MS &&
        TIMEOUTS_DAEMON_MS < LIMIT_WRITE_MS_MAX && LIMIT_WRITE_MS_MAX < LAUNCH_WATCHDOG_MS,
    "a write outlasts a restart, and no daemon is killed while it could still serve one");

/* A log line of a daemon. Longer lines are split. With its prefix, a line fits into one atomic
 * write to a pipe (PIPE_BUF, 4096). */
#define LAUNCH_LINE_BYTES_MAX 3072u
/* The output of one daemon that is read in one turn of the loop, before the other daemons: the
 * capacity of a pipe. */
#define LAUNCH_LOG_BYTES_PER_TURN (64u << 10)

/* The control socket. Further connections are closed immediately. */
#define LAUNCH_CONTROL_CONNECTIONS_MAX 16u
/* A command, which consists of two words. Longer ones are refused. */
#define LAUNCH_REQUEST_BYTES_MAX 128u
/* A connection that has not sent a command by then is closed. */
#define LAUNCH_REQUEST_MS_MAX 5000u
/* The copy of the configuration file, which must fit into an environment variable. The daemons read
 * a larger file themselves, and a failed reload then cannot return to the old settings. */
#define LAUNCH_CONFIG_BYTES_MAX (64u << 10)
/* What reload has found. Longer texts are truncated. */
#define LAUNCH_NOTE_BYTES 600u
/* The supervisor waits so long for conure-admin to read the configuration, which normally takes
 * milliseconds, and then kills it. This is at most one period of the watchdog. */
#define LAUNCH_ADMIN_MS_MAX 5000
/* A command fails if the daemon has not reached the requested state by then. This is enough for a
 * slow stop and a slow start. */
#define LAUNCH_COMMAND_MS_MAX 420000u
/* An answer. The status of three daemons has less than 2 KiB. */
#define LAUNCH_REPLY_BYTES_MAX 16384u

/* A message of a daemon. The rest of a longer one is ignored. */
#define LAUNCH_NOTIFY_BYTES_MAX 4096u
/* Messages that are read in one turn of the loop: as many as can wait in the socket
 * (net.unix.max_dgram_qlen is 10, or 512 with systemd). */
#define LAUNCH_NOTIFY_PER_TURN 512u

/* If a daemon asks for its restart again sooner than this, the request is ignored. */
#define LAUNCH_CHECK_PAUSE_MS 1000u
