/* The node: daemons that start one after the other, run independently, and stop in reverse order.
 *
 * The node counts as ready, and raftd or storaged as started, only when raftd says that the node has
 * caught up with its cluster. So a rolling restart does not go on too early. If the node cannot
 * catch up, the wait ends after LAUNCH_BLOCKED_MS: the next node of a stopped cluster may be started
 * only after this one is ready. */
#pragma once

#include "common/limits.h"
#include "deploy/launch/service.h"

enum node_phase {
    NODE_STARTING, /* each daemon waits until the previous one is ready */
    NODE_RUNNING,
    NODE_STOPPING,
};

/* The conure-admin that responds to clients while no front end of a kind can run. Otherwise they
 * would wait in the backlog of the socket. */
struct responder {
    char reason[64]; /* empty: it is not needed, and exits */
    pid_t pid;       /* 0: no process */
    uint32_t backoff_ms;
    struct loop_timer timer; /* for its restart */
};

/* A copy of the configuration file. Empty: there is none, and each process reads the file. */
struct config_copy {
    char text[LAUNCH_CONFIG_BYTES_MAX / 3 * 4 + 1]; /* base64 */
};

struct node {
    const struct plan *plan;
    struct loop *loop;
    struct child_plan admin;                                /* runs conure-admin, given the words */
    struct service services[PLAN_KINDS * LIMIT_FRONTS_MAX]; /* storaged, raftd, the front ends */
    unsigned services_count;
    struct responder responders[PLAN_KINDS];
    struct config_copy config; /* with which the daemons start */
    int share_fd;              /* the memory of the front ends */
    int notify_fd;
    enum node_phase phase;
    unsigned started_count; /* in NODE_STARTING: number of services that were started */
    bool is_announced;      /* the supervisor has reported that the node is ready */
    bool kills_remaining;   /* in NODE_STOPPING: the remaining daemons get SIGKILL */
    int exit_code;
    uint64_t begun_ms;
    uint64_t running_ms;            /* when NODE_RUNNING began */
    struct loop_timer answer_timer; /* LAUNCH_ANSWER_MS */
    struct loop_timer catch_up_timer;
};

/* The daemons start in the first turn of `loop`, from the directory `programs` and with the `flags`,
 * which end with NULL. All arguments must exist as long as the node. When the node has stopped, it
 * calls loop_stop with the exit code: 0 after SIGTERM or SIGINT, or that of the daemon that cannot
 * be started (EXIT_CODE_USAGE, EXIT_CODE_PERMANENT). Errors: negative errno with a line. */
int node_open(struct node *node, struct loop *loop, const struct plan *plan, const char *programs,
              char *const *flags, struct error *error);
/* Removes what would outlast the process: the sockets in run/, and the responders. */
void node_close(struct node *node);
void node_stop(struct node *node, int exit_code);

void node_read_config(const struct node *node, struct config_copy *ret_copy);
/* Sets the number of processes of a kind, but starts and stops none. Errors: negative errno. */
int node_resize(struct node *node, const struct service_kind *kind, unsigned count);

/* Whether the wait for the node to catch up continues. */
bool node_is_catching_up(const struct node *node);
/* Whether raftd says that the node has not caught up. */
bool node_is_behind(const struct node *node);

/* Returns NULL if no daemon has this pid. */
struct service *node_service_of(struct node *node, pid_t pid);
/* Creates a Unix socket of this type, and calls `fn` when it is readable. Replaces an existing one,
 * because the data directory is locked. Errors: negative errno with a line. */
int node_listen(struct node *node, const char *path, int type, loop_ready_fn *fn, void *context,
                int *ret_fd, struct error *error);

static inline bool kind_is_front(const struct service_kind *kind)
{
    return kind->listen_fd >= 0;
}
/* child_run for conure-admin. */
int node_run_admin(struct node *node, struct child_plan plan, char *output, size_t output_bytes,
                   struct error *error);
