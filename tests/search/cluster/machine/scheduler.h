/* Virtual time, chance and tasks. Everything runs on one thread: a task is a coroutine, which runs until
 * it waits. The clock then jumps to the next timer. The seed is the only source of randomness. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/queue.h>

#define MS UINT64_C(1000)
#define SECOND UINT64_C(1000000)
#define NEVER UINT64_MAX
#define COUNT(array) (sizeof(array) / sizeof(*(array)))

extern uint64_t now_us;
extern uint64_t digest; /* of all that has happened; two runs of a seed must agree on it */
extern bool is_verbose;

void random_begin(uint64_t seed);
uint64_t random_below(uint64_t end);
bool one_in(uint64_t count);
/* From `least` to `most`, with short times as likely as long ones on a logarithmic scale. */
uint64_t random_scale(uint64_t least, uint64_t most);

/* A line of the merged log. */
void trace(const char *who, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Ends the run. This is the place for a breakpoint. */
_Noreturn void violation(const char *format, ...) __attribute__((format(printf, 1, 2)));
#define REQUIRE(condition, ...) ((condition) ? (void)0 : violation(__VA_ARGS__))

struct timer {
    uint64_t due_us;
    void (*fn)(void *context); /* must not wait */
    void *context;
    TAILQ_ENTRY(timer) link;
};
void timer_set(struct timer *timer, uint64_t due_us);

struct process;
struct task;
/* `process` is NULL for the tasks of the simulator itself. */
struct task *task_start(struct process *process, void *(*fn)(void *), void *argument);
void task_join(struct task *task);
/* Ends all tasks of the process. The running one ends when it next waits. */
void tasks_end(const struct process *process);
struct process *running_process(void);

/* Returns after a `wake` of the channel, which is any address, or at the given time. */
void wait_on(const void *channel, uint64_t until_us);
void wake(const void *channel);
void pause_us(uint64_t us);
_Noreturn void scheduler_run(void);
