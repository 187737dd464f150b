/* Commands for the supervisor: SIGHUP, and the socket run/launch.sock. Because run/ has the mode
 * 0700, only the same user and root can connect. Each connection carries one line in each direction.
 * The caller may be of another release, so these must not change:
 *
 *   status                  {"node_id":...,"http_addr":...,"launch":{...},"daemons":[{...},...]}
 *   start|stop|restart D    {"ok":true,"message":"httpd is ready"} or {"ok":false,"message":...}
 *   reload                  likewise */
#pragma once

#include "deploy/launch/node.h"

struct control;

struct control_call {
    struct control *control; /* NULL: the slot is free */
    int fd;
    struct loop_source *source;
    struct loop_timer timer;
    char line[LAUNCH_REQUEST_BYTES_MAX];
    size_t length;
    unsigned awaited;             /* bits of the kinds for which it waits; 0: still reading */
    enum state goal;              /* STATE_READY or STATE_STOPPED */
    char note[LAUNCH_NOTE_BYTES]; /* the response at the goal; empty: the daemon's state */
    bool is_reload;
    bool is_partial; /* a reload that leaves settings unapplied fails even at the goal */
};

struct control {
    struct node *node;
    int fd;
    struct control_call calls[LAUNCH_CONTROL_CONNECTIONS_MAX];
    /* While a reload lasts. */
    unsigned restarting, queued; /* bits of kinds */
    struct config_copy previous; /* for the rollback; empty: there is none */
};

/* Errors: negative errno with a line. */
int control_open(struct control *control, struct node *node, struct error *error);
