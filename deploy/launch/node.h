/* The node: daemons that start one after the other, run independently, and stop in reverse order. */
#pragma once

#include "common/config/config.h"
#include "deploy/launch/control.h"
#include "deploy/launch/kinds.h"
#include "deploy/launch/notify.h"
#include "deploy/launch/output.h"
#include "deploy/launch/readiness.h"
#include "deploy/launch/refusals.h"
#include "deploy/launch/service.h"

enum node_phase {
    NODE_STARTING, /* each daemon waits until the previous one is ready */
    NODE_RUNNING,
    NODE_STOPPING,
};

#define NODE_SERVICES_MAX (KIND_HTTPD + (KINDS_COUNT - KIND_HTTPD) * LIMIT_FRONTS_MAX)

struct node {
    struct config config; /* what the node uses; the file may have changed since (reload.h) */
    int directory_fd;     /* the working directory when the launcher started */
    struct loop *loop;
    struct output output;
    struct notify notify;
    struct control control;
    struct refusals refusals[KINDS_COUNT];      /* for the kinds that serve clients */
    struct service services[NODE_SERVICES_MAX]; /* in the order of their kinds */
    unsigned services_count;
    int shared_fd; /* memory for all daemons that serve clients */
    enum node_phase phase;
    struct readiness readiness;
    struct loop_timer answer_timer; /* LAUNCH_ANSWER_MS */
    unsigned started_count;         /* in NODE_STARTING: number of services that were started */
    unsigned left_count;  /* in NODE_STOPPING: number of services that have not stopped yet */
    bool kills_remaining; /* the remaining daemons get SIGKILL */
    int exit_code;
    uint64_t begun_ms;
    uint64_t running_ms; /* when NODE_RUNNING began */
};

/* The settings for the processes of the daemons. All of them must exist as long as the node. */
struct node_plan {
    const struct config *config;
    const char *program_directory;
    char *const *flags; /* the launcher's own flags, which the daemons get, too; ends with NULL */
    unsigned flags_count;
    int directory_fd;
    int listen_fds[KINDS_COUNT]; /* the sockets for clients; -1: this kind has none */
};

/* Opens the sockets in run/ and starts the first daemon. The data directory must be entered and
 * locked. `loop` handles SIGCHLD, SIGTERM and SIGINT from now on. When the node has stopped, it
 * calls loop_stop with the exit code: 0 if it was asked to stop, or that of the daemon that cannot
 * be started (EXIT_CODE_USAGE, EXIT_CODE_PERMANENT). Errors: negative errno with a line. */
int node_open(struct node *node, struct loop *loop, const struct node_plan *plan,
              struct error *error);
void node_close(struct node *node);

/* Stops httpd, raftd and storaged, one after the other. */
void node_stop(struct node *node, int exit_code);
