/* Nothing that was started under a lock may run when another client can get the lock.
 *
 *    shell, cron, ... --> front --> guardian --> program --> its processes
 *                     (conure-repl)    |
 *                                      +--- renews and releases the lock
 *
 * The front is the process that the user has started. It passes signals on to the program, and stops
 * and ends like the program does. Both are in the process group that the terminal knows, so Ctrl-C,
 * Ctrl-Z and reading from the terminal work as without the front.
 *
 * The guardian is in a session of its own. So it is not stopped or killed together with the program,
 * and renews the lock while the program is stopped with Ctrl-Z. Both are subreapers: if a process
 * ends, its children belong to the guardian, and if the guardian ends, to the front. So there is
 * always one that finds them all, in whatever session they are:
 *
 *   program has ended     the guardian ends what it has left, and then releases the lock
 *   renewals fail         the guardian sends SIGTERM after two thirds of the time to live, and SIGKILL
 *                         before the lock can belong to another client
 *   the lock was lost     the guardian sends SIGKILL at once
 *   the front was killed  the same; then the guardian releases the lock
 *   the guardian hangs    the kernel kills it before the lock can belong to another client: it has a
 *                         timer that sends it SIGKILL, also while it is stopped, or when a suspended
 *                         machine continues. Its death kills the program (PR_SET_PDEATHSIG)
 *   it was killed         the front sends SIGKILL to all others
 *
 * The guardian tries only once to release the lock, because it blocks all signals. The front retries
 * (lock.c), unless it was killed. */
#include "repl/commands/locks/guard.h"

#include "common/clock.h"
#include "repl/client/child.h"
#include "repl/client/descendants.h"
#include "repl/client/interrupt.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define NEVER (UINT64_MAX / 2)
#define GUARD_LOST "the lock was lost; stopping the command"

/* What the guardian tells the front, in shared memory. */
struct report {
    _Atomic pid_t program;   /* 0: it does not run */
    atomic_int stop_signal;  /* 0 while the program runs */
    atomic_bool is_complete; /* `result` is set */
    struct guard_result result;
    struct held_lock lock; /* the front reads it when the guardian has ended */
};

struct guardian {
    struct held_lock *lock;
    struct report *report;
    sigset_t signals;
    pid_t front, program;
    timer_t timer;    /* kills the guardian */
    uint64_t ask_ms;  /* when the lock is renewed next */
    uint64_t left_ms; /* when the processes that still run get SIGTERM, or NEVER */
    bool has_told;    /* they have got it */
    struct guard_result result;
};

/* ---- the program ---- */

static void run_program(struct held_lock *lock, char *const *arguments, const sigset_t *mask)
{
    char fence[32];
    snprintf(fence, sizeof(fence), "%llu", lock->fence);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)signal(SIGPIPE, SIG_DFL);
    (void)setenv("CONURE_FENCE", fence, 1);
    (void)interrupt_release();
    (void)sigprocmask(SIG_SETMASK, mask, NULL);
    (void)execvp(arguments[0], arguments);
    lock->kept_until_ms = 0; /* another machine may be able to run it */
    fprintf(stderr, "conure-repl: cannot run %s: %s\n", arguments[0], strerror(errno));
    _exit(errno == ENOENT ? 127 : 126);
}

/* ---- the guardian ---- */

static void on_program_ended(struct guardian *guardian, int status)
{
    uint64_t wait_ms = WIFSIGNALED(status) ? 0 : REPL_LEFT_MS;
    atomic_store(&guardian->report->program, 0);
    guardian->program = 0;
    guardian->result.status = status;
    if (guardian->left_ms == NEVER)
        guardian->left_ms = clock_boot_ms() + wait_ms;
}

/* Returns whether processes still run. The front stops and continues together with the program. */
static bool reap(struct guardian *guardian)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED | WCONTINUED)) > 0) {
        if (pid != guardian->program)
            continue;
        bool is_stopped = WIFSTOPPED(status);
        atomic_store(&guardian->report->stop_signal, is_stopped ? WSTOPSIG(status) : 0);
        if (!is_stopped && !WIFCONTINUED(status))
            on_program_ended(guardian, status);
        if (getppid() == guardian->front)
            (void)kill(guardian->front, is_stopped ? SIGTSTP : SIGCONT);
    }
    return pid == 0;
}

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

/* The kernel kills the guardian a moment after it should have killed the others itself. */
static void set_timer(const struct guardian *guardian)
{
    uint64_t at_ms = guardian->lock->expires_ms - guardian->lock->ttl_ms / 20;
    struct itimerspec when = {
        .it_value = {.tv_sec = (time_t)(at_ms / 1000), .tv_nsec = (long)(at_ms % 1000) * 1000000}};
    (void)timer_settime(guardian->timer, TIMER_ABSTIME, &when, NULL);
}

static volatile sig_atomic_t awaited; /* the pid of the program */

/* The end of the program cancels a renewal, which a silent server would prolong. */
static void on_child(int signal_number)
{
    int saved = errno;
    siginfo_t info = {0};
    (void)signal_number;
    if (awaited && !waitid(P_PID, (id_t)awaited, &info, WEXITED | WNOWAIT | WNOHANG) && info.si_pid)
        interrupt_requested = 1;
    errno = saved;
}

static void renew(struct guardian *guardian, uint64_t timeout_ms)
{
    struct held_lock *lock = guardian->lock;
    uint64_t next_ms = clock_boot_ms() + least(lock->ttl_ms / 3, REPL_RENEW_MS_MAX);
    sigset_t others = guardian->signals;
    sigdelset(&others, SIGCHLD);
    awaited = guardian->program;
    (void)sigprocmask(SIG_SETMASK, &others, NULL);
    bool is_renewed = held_lock_renew(lock, timeout_ms);
    (void)sigprocmask(SIG_SETMASK, &guardian->signals, NULL);
    interrupt_requested = 0;
    uint64_t now_ms = clock_boot_ms();
    set_timer(guardian);
    guardian->ask_ms = is_renewed && next_ms > now_ms ? next_ms : now_ms + REPL_RETRY_MS;
}

/* The lock belongs to this client at least until then: the time to live began when a node received the
 * renewal. The rest is for ending the program. */
static uint64_t valid_until_ms(const struct held_lock *lock)
{
    return lock->expires_ms - lock->ttl_ms / 10;
}

/* Until then, the lock can be renewed without the program noticing anything. */
static uint64_t late_ms(const struct held_lock *lock)
{
    return lock->expires_ms - lock->ttl_ms / 3;
}

/* If the program has ended by itself before, its result counts. */
static void lose(struct guardian *guardian)
{
    if (!guardian->program || guardian->result.is_lost)
        return;
    guardian->result.is_lost = true;
    (void)FAIL(guardian->lock->invocation, EXIT_UNAVAILABLE, GUARD_LOST);
}

static bool must_kill(struct guardian *guardian, uint64_t now_ms)
{
    if (!guardian->lock->lease || now_ms >= valid_until_ms(guardian->lock)) {
        lose(guardian);
        return true;
    }
    return getppid() != guardian->front || now_ms >= guardian->left_ms + REPL_STOP_MS_MAX;
}

static void kill_all(const struct guardian *guardian)
{
    if (guardian->program)
        (void)kill(guardian->program, SIGKILL);
    descendants_kill();
}

/* Sends SIGTERM to all. A stopped process handles it when it continues. */
static void tell(struct guardian *guardian, uint64_t now_ms)
{
    if (now_ms < guardian->left_ms)
        lose(guardian);
    else if (!WIFSIGNALED(guardian->result.status))
        (void)FAIL(guardian->lock->invocation, EXIT_CODE_OK,
                   "stopping what the command has left running");
    guardian->has_told = true;
    guardian->left_ms = now_ms;
    if (!descendants_signal(SIGTERM) && guardian->program) /* there is no /proc */
        (void)kill(guardian->program, SIGTERM);
    (void)descendants_signal(SIGCONT);
}

/* Passes signals that are not for the guardian on to the program. SIGCONT means that everything was
 * paused. */
static void wait_for_signal(struct guardian *guardian, uint64_t until_ms)
{
    uint64_t now_ms = clock_boot_ms(), left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
    struct timespec left = {.tv_sec = (time_t)(left_ms / 1000),
                            .tv_nsec = (long)(left_ms % 1000) * 1000000};
    int signal_number = sigtimedwait(&guardian->signals, NULL, &left);
    if (signal_number == SIGCONT)
        guardian->ask_ms = 0;
    if (signal_number > 0 && signal_number != SIGCHLD && guardian->program)
        (void)kill(guardian->program, signal_number);
}

/* Returns when nothing runs any more. */
static void watch(struct guardian *guardian)
{
    while (reap(guardian)) {
        uint64_t now_ms = clock_boot_ms();
        uint64_t tell_ms =
            guardian->has_told ? NEVER : least(late_ms(guardian->lock), guardian->left_ms);
        uint64_t act_ms = least(tell_ms, valid_until_ms(guardian->lock));
        if (must_kill(guardian, now_ms))
            kill_all(guardian);
        else if (now_ms >= tell_ms)
            tell(guardian, now_ms);
        else if (now_ms >= guardian->ask_ms)
            renew(guardian, act_ms - now_ms);
        else
            wait_for_signal(guardian, least(guardian->ask_ms, act_ms));
    }
}

static void be_guardian(struct guardian *guardian, char *const *arguments, const sigset_t *mask)
{
    struct held_lock *lock = guardian->lock;
    const struct invocation *invocation = lock->invocation;
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    (void)prctl(PR_SET_NAME, "conure-lock"); /* `killall conure-repl` must not end both */
    (void)prctl(PR_SET_PDEATHSIG, SIGCHLD);  /* wakes it */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    lock->kept_until_ms = clock_boot_ms() + lock->hold_ms;
    guardian->program = fork();
    if (!guardian->program)
        run_program(lock, arguments, mask);
    atomic_store(&guardian->report->program, guardian->program);
    (void)signal(SIGCHLD, on_child);
    (void)setsid();                        /* the program stays in the session of the front */
    child_disconnect(invocation->session); /* the connections of the front cannot be shared */
    if (guardian->program < 0 || timer_create(CLOCK_BOOTTIME, &event, &guardian->timer)) {
        (void)FAIL(invocation, EXIT_CODE_FAILURE, "cannot run the command: %s", strerror(errno));
        if (guardian->program > 0)
            kill_all(guardian);
        guardian->result.status = W_EXITCODE(126, 0);
        lock->kept_until_ms = 0;
    } else {
        set_timer(guardian);
        watch(guardian);
        if (getppid() != guardian->front)
            (void)timer_delete(guardian->timer);
    }
    guardian->report->result = guardian->result;
    atomic_store(&guardian->report->is_complete, true);
    held_lock_try_release(lock, REPL_LEAVE_MS_MAX);
    if (getppid() != guardian->front)
        held_lock_release(lock, false);
    _exit(0);
}

/* ---- the front ---- */

/* Shells tell the signals apart: bash leaves a running loop when a job stops with SIGTSTP. If the program
 * continues in the meantime, SIGCONT from the guardian removes the pending signal. */
static void stop_like_program(const struct report *report, int stop_signal)
{
    const struct timespec none = {0};
    sigset_t stop;
    if (stop_signal == SIGSTOP) /* it cannot be pending */
        stop_signal = SIGTSTP;
    sigemptyset(&stop);
    sigaddset(&stop, stop_signal);
    (void)raise(stop_signal);
    if (atomic_load(&report->stop_signal)) {
        (void)sigprocmask(SIG_UNBLOCK, &stop, NULL); /* it stops here */
        (void)sigprocmask(SIG_BLOCK, &stop, NULL);
    } else {
        (void)sigtimedwait(&stop, NULL, &none);
    }
}

/* Many services reload on SIGHUP. */
static bool asks_to_end(int signal_number, bool may_reload)
{
    return signal_number == SIGINT || signal_number == SIGQUIT || signal_number == SIGTERM ||
           (signal_number == SIGHUP && !may_reload);
}

/* Returns when the guardian has ended. Signals of the terminal reach the program without the front,
 * except when the connection to the terminal ends: only the first process of a session notices
 * that. The result is the last signal that has asked to end, or 0. */
static int relay(const struct report *report, pid_t guardian, const sigset_t *signals)
{
    bool is_first = getsid(0) == getpid();
    int ending = 0;
    siginfo_t info;
    while (waitpid(guardian, NULL, WNOHANG) == 0) {
        int signal_number = sigwaitinfo(signals, &info);
        if (signal_number <= 0 || signal_number == SIGCHLD)
            continue;
        bool is_sent = info.si_code <= 0; /* by a process, not by the kernel */
        pid_t program = atomic_load(&report->program);
        int stop_signal = atomic_load(&report->stop_signal);
        if (asks_to_end(signal_number, is_sent && program > 0))
            ending = signal_number;
        /* SIGTSTP of the guardian may have been merged with that of the terminal. */
        if (signal_number == SIGTSTP && stop_signal)
            stop_like_program(report, stop_signal);
        else if (is_sent ? info.si_pid != guardian : signal_number == SIGHUP && is_first)
            (void)kill(program > 0 ? program : guardian, signal_number);
    }
    return ending;
}

/* The guardian was killed. */
static struct guard_result clean_up(const struct held_lock *lock)
{
    descendants_kill();
    (void)FAIL(lock->invocation, EXIT_UNAVAILABLE, GUARD_LOST);
    return (struct guard_result){.is_lost = true};
}

bool guard_run(struct held_lock *lock, char *const *arguments, struct guard_result *ret_result)
{
    struct guardian guardian = {.front = getpid(), .left_ms = NEVER};
    *ret_result = (struct guard_result){.status = W_EXITCODE(126, 0)};
    sigset_t mask;
    struct report *report =
        mmap(NULL, sizeof(*report), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (report == MAP_FAILED)
        memory_fail(sizeof(*report));
    report->lock = *lock;
    guardian.report = report;
    guardian.lock = &report->lock;
    child_disconnect(lock->invocation->session);
    sigfillset(&guardian.signals);
    sigdelset(&guardian.signals, SIGPIPE); /* it is ignored */
    (void)signal(SIGCHLD, SIG_DFL);        /* cron and others may have ignored it */
    (void)sigprocmask(SIG_BLOCK, &guardian.signals, &mask);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    bool is_wanted = !interrupt_requested;
    pid_t pid = is_wanted ? fork() : -1;
    if (!pid)
        be_guardian(&guardian, arguments, &mask);
    if (pid > 0) {
        int ending = relay(report, pid, &guardian.signals);
        *ret_result = atomic_load(&report->is_complete) ? report->result : clean_up(lock);
        *lock = report->lock;
        if (ending)
            (void)raise(ending); /* its handler runs when the mask is restored */
    } else if (is_wanted) {
        (void)FAIL(lock->invocation, EXIT_CODE_FAILURE, "cannot run the command: %s",
                   strerror(errno));
    }
    (void)prctl(PR_SET_CHILD_SUBREAPER, 0);
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    (void)munmap(report, sizeof(*report));
    return is_wanted;
}
