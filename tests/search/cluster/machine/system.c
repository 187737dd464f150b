/* Clocks, randomness and threads, and whatever else would tell a daemon about the real machine. */
#include "common/process/inherit.h"
#include "deploy/launch/launch_limits.h"
#include "tests/search/cluster/machine/process.h"

#include <string.h>
#include <sys/resource.h>
#include <time.h>

#define WALL_START_US (1800000000 * SECOND)

/* ---- time and randomness ---- */

/* Reading a clock takes time, so a loop that waits for it ends. */
REPLACE(int, clock_gettime, clockid_t id, struct timespec *ret_time)
{
    const struct machine *machine = running_process()->machine;
    uint64_t us =
        ++now_us + (id == CLOCK_REALTIME ? WALL_START_US + (uint64_t)machine->clock_error_us
                                         : 20 * SECOND - machine->boot_us);
    *ret_time = (struct timespec){(time_t)(us / SECOND), (long)(us % SECOND * 1000)};
    return 0;
}

/* When the daemon of this name has started. */
REPLACE(uint64_t, datadir_lock_time_ms, const char *name)
{
    const struct process *process = running_process()->machine->processes;
    while (!strstr(process->name, name))
        process++;
    return (WALL_START_US + process->started_wall_us) / MS;
}

REPLACE(time_t, time, void)
{
    struct timespec time;
    __wrap_clock_gettime(CLOCK_REALTIME, &time);
    return time.tv_sec;
}

REPLACE(int, nanosleep, const struct timespec *time)
{
    pause_us((uint64_t)time->tv_sec * SECOND + (uint64_t)time->tv_nsec / 1000);
    return 0;
}

REPLACE(ssize_t, getrandom, uint8_t *bytes, size_t length)
{
    for (size_t i = 0; i < length; i++)
        bytes[i] = (uint8_t)random_below(256);
    return (ssize_t)length;
}

/* ---- threads; a mutex or semaphore is the first int of its memory ---- */

REPLACE(int, pthread_create, struct task **task, void *options, void *(*fn)(void *), void *argument)
{
    *task = task_start(running_process(), fn, argument);
    return 0;
}

REPLACE(int, pthread_join, struct task *task)
{
    task_join(task);
    return 0;
}

REPLACE(int, pthread_mutex_lock, int *is_locked)
{
    if (one_in(20)) /* another thread comes first */
        pause_us(random_below(200));
    while (*is_locked)
        pause_us(100);
    *is_locked = true;
    return 0;
}

REPLACE(int, pthread_mutex_unlock, int *is_locked)
{
    *is_locked = false;
    return 0;
}

REPLACE(int, pthread_cond_wait, void *condition, int *is_locked)
{
    *is_locked = false;
    wait_on(condition, NEVER);
    return __wrap_pthread_mutex_lock(is_locked);
}

REPLACE(int, pthread_cond_broadcast, void *condition)
{
    wake(condition);
    return 0;
}

REPLACE(int, sem_wait, int *count)
{
    while (!*count)
        wait_on(count, NEVER);
    --*count;
    return 0;
}

REPLACE(int, sem_post, int *count)
{
    ++*count;
    wake(count);
    return 0;
}

/* ---- the machine ---- */

#define CONSTANT(type, name, value)                                                                \
    REPLACE(type, name, void)                                                                      \
    {                                                                                              \
        return value;                                                                              \
    }

CONSTANT(int, atexit, 0)
CONSTANT(int, bus_descriptor_dup, -1) /* the bus then receives through nng */
CONSTANT(unsigned, cores_count, running_process()->machine->number % 2 ? 8 : 2)
CONSTANT(unsigned, daemon_number, running_process()->number)
CONSTANT(int, fault_check, 0) /* its mutex would change the run in a build with fault points */
CONSTANT(int, flock, 0)
CONSTANT(int, getpid, PROCESS_ID)
CONSTANT(int, hello_check_process, 0) /* there are no file locks */
CONSTANT(uint64_t, memory_limit_bytes, 1u << 30)
CONSTANT(int, sandbox_enter, 0)
CONSTANT(int, socket_owner_open, 0) /* a machine has one user */
CONSTANT(int, setrlimit64, 0)
CONSTANT(int, sigprocmask, 0)
CONSTANT(int, inherit_shared_fd, running_process()->machine->shared_fd)

/* The address space is small, because all stores map their files into the same one. */
REPLACE(int, getrlimit64, int resource, struct rlimit *ret_limit)
{
    ret_limit->rlim_cur = ret_limit->rlim_max = resource == RLIMIT_NOFILE ? 1u << 16 : 1ull << 34;
    return 0;
}

REPLACE(int, getrusage, int who, struct rusage *ret_usage)
{
    bool is_cold = running_process()->machine->pages_per_miss;
    *ret_usage = (struct rusage){.ru_majflt = is_cold ? (long)(now_us / (7 * SECOND)) : 0};
    return 0;
}

REPLACE(int, mincore, void *address, size_t bytes, unsigned char *is_cached)
{
    unsigned pages_per_miss = running_process()->machine->pages_per_miss;
    for (size_t i = 0; i < (bytes + 4095) / 4096; i++)
        is_cached[i] = !pages_per_miss || !one_in(pages_per_miss);
    return 0;
}

REPLACE(bool, inherit_notify, const char *lines)
{
    struct process *process = running_process();
    process->heard_us = now_us;
    if (!strcmp(lines, "READY=1") || !strcmp(lines, "STOPPING=1"))
        process->is_ready = *lines == 'R';
    if (!strcmp(lines, "READY=1") && now_us < process->restart_until_us)
        process->restart_until_us = now_us + LAUNCH_RESTART_READY_MS_MAX * MS;
    return false;
}

/* Of the launcher's marks, only those of a restart exist. */
REPLACE(bool, inherit_has_mark, enum inherit_mark mark)
{
    const struct process *own = running_process(), *processes = own->machine->processes;
    const struct process *marked = mark == INHERIT_RESTART_STORAGED ? &processes[STORAGED]
                                   : mark == INHERIT_RESTART_RAFTD  ? &processes[RAFTD]
                                   : mark == INHERIT_RESTART_FRONT  ? own
                                                                    : NULL;
    return marked && now_us < marked->restart_until_us;
}
