/* The event loop of a process: file descriptors, timers and signals on one thread.
 *
 * A turn of the loop waits with epoll, runs the callbacks of all ready descriptors and due timers,
 * then the turn-end callbacks in the order in which they were added, and finally the tasks.
 * Callbacks collect work, turn-end callbacks put it into messages, and tasks write the messages to
 * sockets. This batches requests without a delay: each turn sends at most one message of each kind,
 * with one write for each connection.
 *
 * Callbacks may add and remove anything, including themselves. A removed source is not called
 * again. */
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/queue.h>

struct loop;

struct loop_source; /* a watched descriptor; belongs to the loop */

typedef void loop_ready_fn(void *context, uint32_t epoll_events);
typedef void loop_fn(void *context);
typedef void loop_signal_fn(void *context, int signal_number);

/* The caller owns the memory of a timer, which must be zero-initialised, and must cancel the timer
 * before freeing it. */
struct loop_timer {
    uint64_t due_ms;   /* clock_monotonic_ms() */
    uint64_t sequence; /* orders timers that are due at the same time */
    uint32_t slot;     /* 1 + its index in the heap; 0: not set */
    loop_fn *fn;
    void *context;
};

/* A function that runs at the end of the turn. The caller owns the memory, as for timers. */
struct loop_task {
    TAILQ_ENTRY(loop_task) link;
    bool is_set;
    loop_fn *fn;
    void *context;
};

/* How other threads wake the loop. The caller owns the memory. */
struct loop_wakeup {
    int event_fd;
    struct loop *loop;
    struct loop_source *source;
    loop_fn *fn;
    void *context;
};

/* Returns a negative errno if epoll fails. */
int loop_new(struct loop **ret_loop);
void loop_free(struct loop *loop);

/* Runs turns until loop_stop is called. Returns the code that was passed to loop_stop. */
int loop_run(struct loop *loop);
void loop_stop(struct loop *loop, int code);
/* Runs one turn that waits at most `wait_ms` (-1: no limit), for tests. */
void loop_turn(struct loop *loop, int wait_ms);

/* Watches `fd`, level-triggered, for EPOLLIN and so on. The loop does not close the descriptor. */
int loop_watch(struct loop *loop, int fd, uint32_t epoll_events, loop_ready_fn *fn, void *context,
               struct loop_source **ret_source);
int loop_watch_change(struct loop *loop, struct loop_source *source, uint32_t epoll_events);
void loop_unwatch(struct loop *loop, struct loop_source *source);

/* Sets a timer, or changes the time of one that is set. It fires once, in the first turn at or
 * after `due_ms`, but not in the turn of a timer callback that sets it. Timers that are due at the
 * same time fire in the order in which they were set. */
void loop_timer_set(struct loop *loop, struct loop_timer *timer, uint64_t due_ms, loop_fn *fn,
                    void *context);
void loop_timer_cancel(struct loop *loop, struct loop_timer *timer);
static inline bool loop_timer_is_set(const struct loop_timer *timer)
{
    return timer->slot != 0;
}

/* Delivers the signal in the loop, through a signalfd, and blocks it otherwise. Must be called
 * before threads start. */
int loop_signal(struct loop *loop, int signal_number, loop_signal_fn *fn, void *context);

/* Returns 0 or a negative errno. */
int loop_wakeup_init(struct loop_wakeup *wakeup, struct loop *loop, loop_fn *fn, void *context);
void loop_wakeup_free(struct loop_wakeup *wakeup);
/* May be called on any thread. The loop then calls `fn`, possibly once for several such calls. */
void loop_wakeup_send(struct loop_wakeup *wakeup);
/* Blocks until the wakeup is sent, and calls `fn`. A signal may end it earlier. */
void loop_wakeup_wait(struct loop_wakeup *wakeup);

/* Adds a function that is called at the end of each turn. At most 16 are possible. */
void loop_at_turn_end(struct loop *loop, loop_fn *fn, void *context);

/* Runs `fn` once in this turn, after the turn-end callbacks and the tasks that were set before. Does
 * nothing if the task is already set. */
void loop_before_wait(struct loop *loop, struct loop_task *task, loop_fn *fn, void *context);
void loop_task_cancel(struct loop *loop, struct loop_task *task);

/* Returns clock_monotonic_ms() as of the beginning of the turn, without a system call. */
uint64_t loop_now_ms(const struct loop *loop);

/* Makes the next turn run without waiting, for callbacks that left work undone to let others
 * run. */
void loop_again(struct loop *loop);
/* Starts a turn at this time, for work that is done at the end of turns. */
void loop_again_at(struct loop *loop, struct loop_timer *timer, uint64_t due_ms);
/* Makes the next turn run after at most `wait_us`, which is less than a millisecond. Timers are not
 * that precise. */
void loop_again_within(struct loop *loop, unsigned wait_us);
