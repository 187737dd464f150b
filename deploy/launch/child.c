/* The launcher has only one thread, so the child process may call any function between fork and
 * exec. If exec fails, the child sends the errno through a pipe. If it succeeds, the pipe closes
 * without data. */
#include "deploy/launch/child.h"

#include "common/datadir.h"
#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "deploy/launch/launch_limits.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define CHILD_LISTEN_FD 3 /* required by sd_listen_fds(3) */
#define CHILD_SHARED_FD 4
#define CHILD_REPORT_FD_MIN CHILD_OWN_FD_MIN

static int child_environment(const struct child_plan *plan)
{
    char pid[16], watchdog_us[16], restarts[16], number[16];
    snprintf(pid, sizeof(pid), "%ld", (long)getpid());
    snprintf(watchdog_us, sizeof(watchdog_us), "%u", LAUNCH_WATCHDOG_MS * 1000u);
    snprintf(restarts, sizeof(restarts), "%u", plan->restarts);
    snprintf(number, sizeof(number), "%u", plan->number);
    if (unsetenv("LISTEN_FDNAMES") || unsetenv("LISTEN_FDS") || unsetenv("LISTEN_PID") ||
        unsetenv("WATCHDOG_PID") || setenv("WATCHDOG_USEC", watchdog_us, 1) ||
        setenv("NOTIFY_SOCKET", DATADIR_NOTIFY_PATH, 1) ||
        setenv(DAEMON_RESTARTS_VARIABLE, restarts, 1) || setenv(DAEMON_NUMBER_VARIABLE, number, 1))
        return -errno;
    if (plan->listen_fd >= 0 && (setenv("LISTEN_FDS", "1", 1) || setenv("LISTEN_PID", pid, 1)))
        return -errno;
    snprintf(number, sizeof(number), "%d", CHILD_SHARED_FD);
    if (plan->shared_fd >= 0 && setenv(INHERIT_SHARED_VARIABLE, number, 1))
        return -errno;
    return 0;
}

/* Sets up the descriptors 0, 1, 2 and possibly 3 and 4. All others are closed by exec, including those
 * that the launcher itself inherited. */
static int child_descriptors(const struct child_plan *plan)
{
    int null_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (null_fd < 0 || dup2(null_fd, STDIN_FILENO) < 0 ||
        dup2(plan->output_fd, STDOUT_FILENO) < 0 || dup2(plan->output_fd, STDERR_FILENO) < 0)
        return -errno;
    unsigned rest = STDERR_FILENO + 1;
    if (plan->listen_fd >= 0) {
        if (plan->listen_fd != CHILD_LISTEN_FD && dup2(plan->listen_fd, CHILD_LISTEN_FD) < 0)
            return -errno;
        if (fcntl(CHILD_LISTEN_FD, F_SETFD, 0) < 0)
            return -errno;
        rest = CHILD_LISTEN_FD + 1;
    }
    if (plan->shared_fd >= 0) {
        if (dup2(plan->shared_fd, CHILD_SHARED_FD) < 0)
            return -errno;
        rest = CHILD_SHARED_FD + 1;
    }
    /* Fails on old kernels, but the launcher has opened its own descriptors with close-on-exec. */
    (void)syscall(__NR_close_range, rest, ~0u, CLOSE_RANGE_CLOEXEC);
    return 0;
}

static int child_signals(pid_t parent)
{
    sigset_t none;
    sigemptyset(&none);
    if (setpgid(0, 0) < 0 || prctl(PR_SET_PDEATHSIG, SIGTERM) < 0)
        return -errno;
    if (getppid() != parent)
        return -ESRCH; /* the launcher died before the call of prctl */
    if (signal(SIGPIPE, SIG_DFL) == SIG_ERR || sigprocmask(SIG_SETMASK, &none, NULL) < 0)
        return -errno;
    return 0;
}

static int child_become(const struct child_plan *plan, pid_t parent)
{
    int code = child_signals(parent);
    if (!code && fchdir(plan->directory_fd) < 0)
        code = -errno;
    if (!code)
        code = child_environment(plan);
    if (!code)
        code = child_descriptors(plan);
    if (code)
        return code;
    execv(plan->path, plan->argv);
    return -errno;
}

/* Creates a pipe whose ends close on exec. The written end must not be one of the descriptors 0 to
 * 3. */
static int report_open(int fds[2])
{
    if (pipe2(fds, O_CLOEXEC) < 0)
        return -errno;
    int moved = fcntl(fds[1], F_DUPFD_CLOEXEC, CHILD_REPORT_FD_MIN);
    int code = moved < 0 ? -errno : 0;
    (void)close(fds[1]);
    if (code)
        (void)close(fds[0]);
    fds[1] = moved;
    return code;
}

/* Returns 0 when the program runs, or the errno of the child. */
static int report_read(int fd)
{
    int code = 0;
    ssize_t length;
    do {
        length = read(fd, &code, sizeof(code));
    } while (length < 0 && errno == EINTR);
    return length == (ssize_t)sizeof(code) ? code : 0;
}

int child_spawn(const struct child_plan *plan, pid_t *ret_pid, struct error *error)
{
    int report[2];
    int code = report_open(report);
    if (code)
        return error_set_errno(error, code, "cannot start %s", plan->path);
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) {
        code = child_become(plan, parent);
        ssize_t written = write(report[1], &code, sizeof(code));
        _exit(written == (ssize_t)sizeof(code) ? 127 : 126);
    }
    code = pid < 0 ? -errno : 0;
    (void)close(report[1]);
    if (!code && (code = report_read(report[0])))
        (void)waitpid(pid, NULL, 0);
    (void)close(report[0]);
    if (code)
        return error_set_errno(error, code, "cannot start %s", plan->path);
    *ret_pid = pid;
    return 0;
}
