#undef _FORTIFY_SOURCE /* its longjmp refuses to change stacks */
#include "tests/search/cluster/machine/scheduler.h"

#include "common/buffer.h"
#include "tests/search/cluster/machine/process.h"
#include "tests/support/lib/chance.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#define ANNOUNCE_STACK(stack) __sanitizer_start_switch_fiber(NULL, stack, STACK_BYTES)
#define CONFIRM_STACK() __sanitizer_finish_switch_fiber(NULL, NULL, NULL)
#else
#define ANNOUNCE_STACK(stack) (void)0
#define CONFIRM_STACK() (void)0
#endif

#define STACK_BYTES (2u << 20)
#define RUN_US_MAX (1800 * SECOND)

struct task {
    struct timer timer; /* without a function */
    struct process *process;
    const void *channel;
    void *(*fn)(void *), *argument, *stack;
    bool has_begun, has_ended;
    jmp_buf place;
    LIST_ENTRY(task) link;
};

uint64_t now_us, digest;
bool is_verbose;
static struct chance chance;
static TAILQ_HEAD(, timer) timers = TAILQ_HEAD_INITIALIZER(timers); /* the earliest first */
static LIST_HEAD(, task) tasks;
static struct task *running;

/* ---- chance ---- */

void random_begin(uint64_t seed)
{
    chance.state = seed;
    chance.state = chance_next(&chance);
}

uint64_t random_below(uint64_t end)
{
    return chance_below(&chance, end);
}

bool one_in(uint64_t count)
{
    return !random_below(count);
}

uint64_t random_scale(uint64_t least, uint64_t most)
{
    least <<= random_below((uint64_t)(64 - __builtin_clzll(most / least)));
    return chance_between(&chance, least, 2 * least < most ? 2 * least : most);
}

/* ---- the log ---- */

static void digest_add(uint64_t number)
{
    digest = (digest ^ number) * 0x100000001b3;
}

void trace(const char *who, const char *format, ...)
{
    char line[1024];
    va_list values;
    va_start(values, format);
    vsnprintf(line, sizeof(line), format, values);
    va_end(values);
    for (char *at = line; *at; at++) {
        digest_add((uint8_t)*at);
        *at = *at < ' ' || *at > '~' ? (char)' ' : *at;
    }
    if (is_verbose)
        dprintf(STDOUT_FILENO, "%10.6f %-12s %s\n", (double)now_us / SECOND, who, line);
}

void violation(const char *format, ...)
{
    char line[1024];
    va_list values;
    va_start(values, format);
    vsnprintf(line, sizeof(line), format, values);
    va_end(values);
    is_verbose = true;
    trace("VIOLATION", "%s", line);
    machines_exit(1);
}

/* ---- timers and tasks ---- */

void timer_set(struct timer *timer, uint64_t due_us)
{
    struct timer *later;
    if (timer->link.tqe_prev)
        TAILQ_REMOVE(&timers, timer, link);
    timer->link.tqe_prev = NULL;
    timer->due_us = due_us;
    if (due_us == NEVER)
        return;
    for (later = TAILQ_FIRST(&timers); later && later->due_us <= due_us;)
        later = TAILQ_NEXT(later, link);
    if (later)
        TAILQ_INSERT_BEFORE(later, timer, link);
    else
        TAILQ_INSERT_TAIL(&timers, timer, link);
}

static void task_end(struct task *task)
{
    task->has_ended = true;
    timer_set(&task->timer, NEVER);
    LIST_REMOVE(task, link);
    wake(task);
}

static void task_run(void)
{
    CONFIRM_STACK();
    running->fn(running->argument);
    task_end(running);
    scheduler_run();
}

/* Runs the timers that are due before the next task. */
static struct task *next_task(void)
{
    for (;;) {
        struct timer *timer = TAILQ_FIRST(&timers);
        struct task *task = (struct task *)timer;
        REQUIRE(timer && timer->due_us < RUN_US_MAX, "the run does not end");
        now_us = timer->due_us > now_us ? timer->due_us : now_us;
        digest_add(now_us);
        timer_set(timer, NEVER);
        if (timer->fn)
            timer->fn(timer->context);
        else if (task->process && task->process->is_frozen)
            task->channel = &task->process->is_frozen;
        else if (!task->has_ended)
            return task;
    }
}

/* Only the first switch to a task uses its context, because that costs a system call. */
void scheduler_run(void)
{
    static ucontext_t context;
    running = next_task();
    if (running->process)
        machine_enter(running->process->machine);
    ANNOUNCE_STACK(running->stack);
    if (running->has_begun)
        _longjmp(running->place, 1);
    running->has_begun = true;
    getcontext(&context);
    context.uc_stack = (stack_t){.ss_sp = running->stack, .ss_size = STACK_BYTES};
    makecontext(&context, task_run, 0);
    setcontext(&context);
    violation("cannot start a task");
}

struct task *task_start(struct process *process, void *(*fn)(void *), void *argument)
{
    struct task *task = memory_new(sizeof(*task));
    *task = (struct task){.process = process, .fn = fn, .argument = argument};
    task->stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    REQUIRE(task->stack != MAP_FAILED && !mprotect(task->stack, 4096, PROT_NONE), "no stack");
    LIST_INSERT_HEAD(&tasks, task, link);
    timer_set(&task->timer, now_us + random_below(100));
    return task;
}

void task_join(struct task *task)
{
    while (!task->has_ended)
        wait_on(task, NEVER);
}

void tasks_end(const struct process *process)
{
    for (struct task *task = LIST_FIRST(&tasks), *next; task; task = next) {
        next = LIST_NEXT(task, link);
        if (task->process == process)
            task_end(task);
    }
}

struct process *running_process(void)
{
    return running->process;
}

static void suspend(const void *channel, uint64_t until_us)
{
    running->channel = channel;
    timer_set(&running->timer, until_us);
    if (!_setjmp(running->place))
        scheduler_run();
    CONFIRM_STACK();
    running->channel = NULL;
}

void wait_on(const void *channel, uint64_t until_us)
{
    suspend(channel, until_us);
    if (running->process && running->process->machine->cpu_us)
        suspend(NULL, now_us + random_below(running->process->machine->cpu_us));
}

/* Now and then, a thread of a daemon gets the CPU late. */
void wake(const void *channel)
{
    for (struct task *task = LIST_FIRST(&tasks); task; task = LIST_NEXT(task, link)) {
        if (task->channel != channel)
            continue;
        uint64_t due_us = now_us + random_below(task->process && one_in(300) ? 20 * MS : 50);
        task->channel = NULL;
        if (due_us < task->timer.due_us)
            timer_set(&task->timer, due_us);
    }
}

void pause_us(uint64_t us)
{
    wait_on(NULL, now_us + us);
}
