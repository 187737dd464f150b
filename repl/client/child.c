#include "repl/client/child.h"

#include "common/clock.h"
#include "repl/client/descendants.h"
#include "repl/client/interrupt.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define SIGNAL_STOP SIGRTMIN /* for the keeper */

/* A task needs only the first TASK_SIGNALS. */
static const int signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGCHLD, SIGUSR1, SIGUSR2};
#define SIGNALS (sizeof(signals) / sizeof(*signals))
#define TASK_SIGNALS 5u

static struct sigaction former[SIGNALS];
static volatile sig_atomic_t is_service;
static volatile sig_atomic_t keeper; /* its pid; 0: none */
static volatile sig_atomic_t ending; /* the signal that has asked for it; 0: none */

/* ---- signals ---- */

bool child_has_ended(void)
{
    siginfo_t info = {0};
    return waitid(P_PID, (id_t)keeper, &info, WEXITED | WNOWAIT | WNOHANG) || info.si_pid;
}

/* The keeper is left for child_wait, which then reaps those that it has hidden. */
static void reap_orphans(void)
{
    siginfo_t info = {0};
    while (!waitid(P_ALL, 0, &info, WEXITED | WNOWAIT | WNOHANG) && info.si_pid &&
           info.si_pid != keeper)
        (void)waitpid(info.si_pid, NULL, WNOHANG);
}

/* Many services reload on SIGHUP. */
static bool asks_to_end(int signal_number, bool is_sent)
{
    if (signal_number == SIGHUP)
        return !is_service || !is_sent;
    return signal_number != SIGUSR1 && signal_number != SIGUSR2;
}

/* Signals of the terminal reach the program directly, except that only the first process of a session
 * notices a hangup. */
static void on_signal(int signal_number, siginfo_t *info, void *context)
{
    int saved = errno;
    bool is_sent = info->si_code <= 0; /* by a process, not by the kernel */
    (void)context;
    if (signal_number == SIGCHLD) {
        reap_orphans();
        if (is_service && keeper && child_has_ended())
            interrupt_requested = 1;
    } else {
        if (asks_to_end(signal_number, is_sent)) {
            ending = signal_number;
            interrupt_requested = 1;
        }
        if (!is_service)
            child_stop();
        else if (keeper && (is_sent || (signal_number == SIGHUP && getsid(0) == getpid())))
            (void)kill(keeper, signal_number);
    }
    errno = saved;
}

/* Signals that are ignored remain so, for example after nohup. */
void child_catch(enum child_kind kind)
{
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    is_service = kind == CHILD_SERVICE;
    ending = 0;
    for (unsigned i = 0; i < SIGNALS; i++) {
        (void)sigaction(signals[i], NULL, &former[i]);
        if ((is_service || i < TASK_SIGNALS) &&
            (former[i].sa_handler != SIG_IGN || signals[i] == SIGCHLD))
            (void)sigaction(signals[i], &action, NULL);
    }
    reap_orphans();
}

int child_release(void)
{
    for (unsigned i = 0; i < SIGNALS; i++)
        (void)sigaction(signals[i], &former[i], NULL);
    interrupt_requested = 0;
    return ending;
}

static void die_by(int signal_number)
{
    sigset_t one;
    sigemptyset(&one);
    sigaddset(&one, signal_number);
    (void)prctl(PR_SET_DUMPABLE, 0); /* no second core file */
    (void)signal(signal_number, SIG_DFL);
    (void)sigprocmask(SIG_UNBLOCK, &one, NULL);
    (void)raise(signal_number);
}

int child_end_like(const struct invocation *invocation, int status)
{
    if (WIFEXITED(status))
        return WEXITSTATUS(status);
    if (!invocation->session->stdin_is_commands)
        die_by(WTERMSIG(status));
    return 128 + WTERMSIG(status);
}

/* ---- the program ---- */

void child_disconnect(struct session *session)
{
    exchange_free(session->client.exchange);
    session->client.exchange = exchange_new();
    if (!session->client.exchange ||
        !exchange_set_tls(session->client.exchange, &session->options.tls))
        memory_fail(0);
}

void child_exec(const struct invocation *invocation, unsigned first, char *const *environment)
{
    char *arguments[REPL_WORDS_MAX + 1] = {(char *)(uintptr_t)invocation->words[first].bytes};
    for (unsigned i = first + 1; i < invocation->words_count; i++)
        arguments[i - first] = (char *)(uintptr_t)invocation->words[i].bytes;
    child_disconnect(invocation->session);
    (void)signal(SIGPIPE, SIG_DFL);
    (void)execvpe(arguments[0], arguments, environment);
    int code = errno;
    _exit(FAIL(invocation, code == ENOENT ? 127 : 126, "cannot run %s: %s", arguments[0],
               strerror(code)));
}

/* ---- the keeper ---- */

/* Returns whether processes still run. */
static bool reap(pid_t *program, int *ret_status)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
        if (pid == *program) {
            *program = 0;
            *ret_status = status;
        }
    return pid == 0;
}

/* Returns the status of the program. All signals are blocked. */
static int keep(pid_t parent, pid_t program, const sigset_t *all)
{
    static const struct timespec step = {.tv_nsec = REPL_RETRY_MS * 1000000L};
    int status = SIGKILL;
    uint64_t kill_ms = 0; /* after SIGTERM; 0: that was not sent */
    bool must_stop = false;
    while (reap(&program, &status) && (program || is_service || must_stop)) {
        siginfo_t info;
        if (getppid() != parent || (kill_ms && clock_monotonic_ms() >= kill_ms)) {
            if (program) /* there may be no /proc */
                (void)kill(program, SIGKILL);
            descendants_kill();
            break;
        }
        if (!kill_ms && (must_stop || !program)) {
            kill_ms = clock_monotonic_ms() + REPL_STOP_MS_MAX;
            if (!descendants_signal(SIGTERM) && program)
                (void)kill(program, SIGTERM);
            (void)descendants_signal(SIGCONT);
        }
        int signal_number = sigtimedwait(all, &info, kill_ms ? &step : NULL);
        if (signal_number <= 0 || signal_number == SIGCHLD || info.si_pid != parent)
            continue;
        if (signal_number == SIGNAL_STOP)
            must_stop = true;
        else if (program)
            (void)kill(program, signal_number);
    }
    return status;
}

/* Returns only in the process of the program. */
static void be_keeper(const struct invocation *invocation, pid_t parent, const sigset_t *all)
{
    (void)prctl(PR_SET_NAME, "conure-keeper");
    (void)prctl(PR_SET_PDEATHSIG, SIGCHLD); /* wakes it */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1);
    pid_t program = fork();
    if (!program) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        return;
    }
    if (program < 0)
        _exit(FAIL(invocation, 126, "cannot run the command: %s", strerror(errno)));
    int status = keep(parent, program, all);
    if (WIFSIGNALED(status))
        die_by(WTERMSIG(status));
    _exit(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

/* ---- conure-repl ---- */

bool child_start(const struct invocation *invocation, unsigned first, char *const *environment)
{
    sigset_t all, mask;
    pid_t parent = getpid();
    child_disconnect(invocation->session);
    (void)fflush(stdout);
    sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &mask);
    pid_t pid = ending ? -1 : fork();
    if (!pid) {
        be_keeper(invocation, parent, &all);
        (void)child_release();
        (void)sigprocmask(SIG_SETMASK, &mask, NULL);
        child_exec(invocation, first, environment);
    }
    if (pid > 0) {
        keeper = pid;
        interrupt_requested = 0; /* the end of the previous program has set it */
    } else if (!ending) {
        (void)FAIL(invocation, 0, "cannot run the command: %s", strerror(errno));
    }
    (void)sigprocmask(SIG_SETMASK, &mask, NULL);
    return pid > 0;
}

void child_stop(void)
{
    if (keeper)
        (void)kill(keeper, SIGNAL_STOP);
}

/* The pid stays taken for as long as a signal handler can use it. */
int child_wait(void)
{
    siginfo_t info = {0};
    while (waitid(P_PID, (id_t)keeper, &info, WEXITED | WNOWAIT) && errno == EINTR)
        ;
    keeper = 0;
    reap_orphans();
    return info.si_code == CLD_EXITED ? W_EXITCODE(info.si_status, 0)
                                      : W_EXITCODE(0, info.si_status);
}
