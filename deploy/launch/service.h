/* A daemon with its process, state and timer. State and event determine the next state and an
 * action: service.c has the table. */
#pragma once

#include "common/loop.h"
#include "common/process/inherit.h"
#include "deploy/launch/child.h"
#include "deploy/launch/plan.h"
#include "deploy/launch/relay.h"

enum state {
    STATE_STOPPED,    /* no process, as requested */
    STATE_STARTING,   /* the process runs but has not sent READY=1 */
    STATE_READY,      /* the process is ready */
    STATE_STOPPING,   /* SIGTERM was sent */
    STATE_RESTARTING, /* SIGTERM was sent; the daemon starts again afterwards */
    STATE_ENDING,     /* the process exits by itself, or was killed because it hung */
    STATE_BACKOFF,    /* the process has exited by itself and will be started after a delay */
    STATE_FAILED,     /* the process has exited and must not be started again */
    STATE_COUNT,
};

enum event {
    EVENT_START,
    EVENT_STOP,
    EVENT_RESTART,
    EVENT_READY,        /* the process has sent READY=1 */
    EVENT_ALIVE,        /* the process has sent WATCHDOG=1 */
    EVENT_ENDING,       /* the process has sent STOPPING=1 */
    EVENT_SILENT,       /* the process has not sent WATCHDOG=1 for LAUNCH_WATCHDOG_MS */
    EVENT_EXITED,       /* the process has exited or could not be started */
    EVENT_EXITED_FATAL, /* the process has exited with EXIT_CODE_USAGE or EXIT_CODE_PERMANENT */
    EVENT_TIMEOUT, /* the state's timer has expired, or the user does not want to wait for it */
    EVENT_COUNT,
};

enum action {
    ACTION_NONE,
    ACTION_SPAWN,         /* start the process, and the timer for the warning that it is slow */
    ACTION_NOTE_READY,    /* log that it is ready, and start the watchdog */
    ACTION_WATCH,         /* restart the time of the watchdog */
    ACTION_COUNT_SILENCE, /* count a period without a message; EVENT_SILENT after the last one */
    ACTION_AWAIT_EXIT,    /* start the timer for SIGKILL */
    ACTION_TERMINATE,     /* send SIGTERM and start the timer for SIGKILL */
    ACTION_KILL,          /* send SIGKILL, because SIGTERM had no effect */
    ACTION_KILL_HUNG,     /* send SIGKILL, because the process hangs */
    ACTION_DELAY,         /* start the timer for the next start */
    ACTION_WARN,          /* log that the process is slow */
    ACTION_NOTE_EXIT,     /* cancel the timer and log why the process has exited */
};

struct transition {
    enum state next;
    enum action action;
};

/* What the process says about the node and its cluster (inherit.h). Only raftd does. */
enum catch_up { CATCH_UP_UNKNOWN, CATCH_UP_DONE, CATCH_UP_RUNNING, CATCH_UP_BLOCKED };

struct service {
    const struct service_kind *kind;
    char name[32]; /* that of the kind, with a number if it is not the first one */
    struct loop *loop;
    struct child_plan plan;
    struct relay relay;
    struct loop_timer timer;
    enum state state;
    bool is_surplus; /* a reload has lowered the number of processes: it stops, and stays so */
    pid_t pid;       /* 0: no process */
    uint64_t started_ms, ready_ms; /* of the current or last process; 0: it was not ready */
    uint32_t backoff_ms;           /* see backoff_next */
    uint32_t delay_ms;             /* of the last restart */
    unsigned silent_periods;       /* in STATE_READY: periods without WATCHDOG=1 */
    enum catch_up catch_up;
    uint64_t catch_up_ms; /* when that changed */
    uint64_t checked_ms;  /* when it last asked for a restart (INHERIT_REPLACED) */
    int exit_code;        /* of the last process; 128 + signal if it was killed */
    char last_exit[64];   /* the reason as text; "" if no process has exited */

    /* For the front ends, which wait for a planned restart. */
    int share_fd;
    enum inherit_mark mark;          /* 0: none */
    struct loop_timer restart_timer; /* set while the mark is */
};

/* Handles a command. */
void service_event(struct service *service, enum event event);
/* Handles a line that the process has sent to the supervisor (sd_notify(3)). */
void service_on_message(struct service *service, const char *line);
/* Must be called when the process has exited, with the status of waitpid. */
void service_on_exit(struct service *service, int wait_status);

/* The table. It has no side effects. */
struct transition state_transition(enum state state, enum event event);
/* Returns the name for logs and status, for example "starting". */
const char *state_name(enum state state);

/* Returns the delay before a restart. *backoff_ms is the previous one without jitter, or 0.
 * `ready_ms` is how long the process was ready; negative: never. `random` may be any number, and
 * reduces the delay by up to a quarter. */
uint32_t backoff_next(uint32_t *backoff_ms, int64_t ready_ms, uint32_t random);
