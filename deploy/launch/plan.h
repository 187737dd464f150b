/* What conure-admin hands to the supervisor, once it has read the configuration, opened the sockets
 * and entered and locked the data directory. It writes the struct to a file in memory, and executes
 * conure-launch with that descriptor in PLAN_VARIABLE. Both must be of the same release. */
#pragma once

#include <linux/limits.h>
#include <stdint.h>

#define PLAN_VARIABLE "CONURE_PLAN_FD"
#define PLAN_KINDS 4u

/* The daemons that run the same program. Those with a socket for clients are the front ends. */
struct service_kind {
    char name[16];    /* "httpd"; the program is conure-NAME */
    unsigned count;   /* of processes at the start, at most LIMIT_FRONTS_MAX */
    char absence[96]; /* if the count is 0: the response to a command for this kind */
    uint32_t stop_ms; /* time between SIGTERM and SIGKILL */
    uint32_t slow_ms; /* time after which a warning is logged if it is not ready */
    int listen_fd;    /* -1: none */
};

struct plan {
    char version[32];                      /* CONURE_VERSION */
    struct service_kind kinds[PLAN_KINDS]; /* in the order in which they start; front ends last */
    int lock_fd;                           /* only kept open */
    int directory_fd;           /* the working directory when conure-launch was started */
    int settings_fd;            /* only passed back to conure-admin */
    uint64_t heartbeat_ms;      /* heartbeat_interval at the start */
    char log_fields[512];       /* identify the node in the log event "ready" */
    char status_fields[1024];   /* identify the node in the status */
    char config_path[PATH_MAX]; /* relative to directory_fd; empty: no file */
};

/* The commands of conure-admin that only the supervisor runs, followed by the node's flags. The
 * program may have been replaced by a later release since the start, so these must not change.
 *
 *   internal-reload          prints a result and a message. "run:1,0,2,2" has the number of new
 *                            processes for each kind, or 0 if it keeps its old ones. If settings
 *                            remain unapplied, it exits with 1, and the result is "restart" (the
 *                            front ends) or "failed"
 *   internal-restart KIND    notes that these daemons get the current settings
 *   internal-check           prints "ok", or why a daemon must not be restarted now
 *   internal-refuse KIND WHY responds to clients on the kind's socket until SIGTERM; WHY is
 *                            PLAN_STOPPED, or how the daemon has exited
 *
 * The first three inherit settings_fd as shared memory (inherit.h). */
#define PLAN_RELOAD "internal-reload"
#define PLAN_RESTART "internal-restart"
#define PLAN_CHECK "internal-check"
#define PLAN_REFUSE "internal-refuse"
#define PLAN_RUN_FORMAT "run:%u,%u,%u,%u"
_Static_assert(PLAN_KINDS == 4, "PLAN_RUN_FORMAT has a number for each kind");
#define PLAN_STOPPED "stopped"
