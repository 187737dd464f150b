/* The states of a daemon as a table: state and event determine the next state and an action. The
 * table has no side effects; service.c carries out the actions. */
#pragma once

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
    /* These change no state (readiness.h). */
    EVENT_CAUGHT_UP,
    EVENT_BEHIND,
    EVENT_BLOCKED,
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

struct transition state_transition(enum state state, enum event event);

/* Returns the name for logs and status, for example "starting". */
const char *state_name(enum state state);
