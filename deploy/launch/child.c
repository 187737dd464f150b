/* The supervisor has only one thread, so the child process may call any function between fork and
 * exec. If exec fails, the child sends the errno through a pipe. If it succeeds, the pipe closes
 * without data. */
#include "deploy/launch/child.h"

#include "common/accepted_config.h"
#include "common/buffer.h"
#include "common/datadir.h"
#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "deploy/launch/launch_limits.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define SHARED_FD (INHERIT_LISTEN_FD + 1)

static int set_number(const char *variable, long number)
{
    char text[24];
    snprintf(text, sizeof(text), "%ld", number);
    return setenv(variable, text, 1);
}

/* The descriptor `to` becomes a copy of `fd` that survives exec. */
static int pass_fd(int fd, int to)
{
    return dup2(fd, to) < 0 ? -1 : fcntl(to, F_SETFD, 0);
}

/* Runs in the child. Returns only if it fails, with errno set. */
static void become(const struct child_plan *plan, const char *path, pid_t parent)
{
    sigset_t none;
    sigemptyset(&none);
    errno = ESRCH; /* if the supervisor has died before the call of prctl */
    if (setpgid(0, 0) || prctl(PR_SET_PDEATHSIG, SIGTERM) || getppid() != parent ||
        signal(SIGPIPE, SIG_DFL) == SIG_ERR || sigprocmask(SIG_SETMASK, &none, NULL) ||
        fchdir(plan->directory_fd))
        return;

    /* conure-admin has removed the LISTEN_ variables of systemd. */
    if (unsetenv("WATCHDOG_PID") || set_number("WATCHDOG_USEC", LAUNCH_WATCHDOG_MS * 1000L) ||
        setenv("NOTIFY_SOCKET", DATADIR_NOTIFY_PATH, 1) ||
        (plan->config && setenv(ACCEPTED_CONFIG_VARIABLE, plan->config, 1)) ||
        set_number(DAEMON_RESTARTS_VARIABLE, plan->restarts) ||
        set_number(DAEMON_NUMBER_VARIABLE, plan->number) ||
        set_number(DAEMON_COUNT_VARIABLE, plan->count))
        return;

    /* For the descriptors that the supervisor has inherited. Fails on old kernels, but its own are
     * close-on-exec anyway. */
    (void)close_range(STDERR_FILENO + 1, ~0u, CLOSE_RANGE_CLOEXEC);
    int shared_fd = fcntl(plan->shared_fd, F_DUPFD_CLOEXEC, SHARED_FD + 1); /* it may be 3 */
    if (pass_fd(open("/dev/null", O_RDONLY | O_CLOEXEC), STDIN_FILENO) ||
        pass_fd(plan->output_fd, STDOUT_FILENO) || pass_fd(plan->error_fd, STDERR_FILENO))
        return;
    if (plan->listen_fd >= 0 && (pass_fd(plan->listen_fd, INHERIT_LISTEN_FD) ||
                                 set_number("LISTEN_FDS", 1) || set_number("LISTEN_PID", getpid())))
        return;
    if (plan->shared_fd >= 0 &&
        (pass_fd(shared_fd, SHARED_FD) || set_number(INHERIT_SHARED_VARIABLE, SHARED_FD)))
        return;

    struct buffer argv = {0};
    const char *program = strrchr(path, '/') + 1;
    buffer_append(&argv, &program, sizeof(program));
    for (unsigned i = 0; i < CHILD_WORDS_MAX && plan->words[i]; i++)
        buffer_append(&argv, &plan->words[i], sizeof(char *));
    for (unsigned i = 0; i == 0 || plan->flags[i - 1]; i++) /* with the final NULL */
        buffer_append(&argv, &plan->flags[i], sizeof(char *));
    execv(path, (void *)argv.bytes);
}

int child_spawn(const struct child_plan *plan, pid_t *ret_pid, struct error *error)
{
    char path[PATH_MAX + 32];
    int report[2];
    snprintf(path, sizeof(path), "%s/conure-%s", plan->programs, plan->name);
    if (pipe2(report, O_CLOEXEC) < 0)
        return error_set_errno(error, -errno, "cannot start %s", path);
    pid_t parent = getpid(), pid = fork();
    int code = pid < 0 ? -errno : 0;
    if (pid == 0) {
        int fd = fcntl(report[1], F_DUPFD_CLOEXEC, SHARED_FD + 1); /* lower ones are replaced */
        become(plan, path, parent);
        code = -errno;
        _exit(write(fd, &code, sizeof(code)) < 0 ? 126 : 127);
    }
    (void)close(report[1]);
    if (pid > 0 && TEMP_FAILURE_RETRY(read(report[0], &code, sizeof(code))) > 0)
        (void)waitpid(pid, NULL, 0);
    (void)close(report[0]);
    if (code)
        return error_set_errno(error, code, "cannot start %s", path);
    *ret_pid = pid;
    return 0;
}

int child_run(struct child_plan plan, char *output, size_t output_bytes, struct error *error)
{
    int fds[2];
    pid_t pid = 0;
    size_t length = 0;
    int status = 0;
    if (pipe2(fds, O_CLOEXEC) < 0)
        return error_set_errno(error, -errno, "cannot create a pipe");
    plan.output_fd = fds[1];
    int code = child_spawn(&plan, &pid, error);
    (void)close(fds[1]);
    for (ssize_t count = 1; !code && count > 0; length += count > 0 ? (size_t)count : 0) {
        struct pollfd readable = {.fd = fds[0], .events = POLLIN};
        if (poll(&readable, 1, LAUNCH_ADMIN_MS_MAX) != 1)
            code = error_set(error, -ETIMEDOUT, "conure-%s does not respond", plan.name);
        count = code ? 0 : read(fds[0], output + length, output_bytes - 1 - length);
    }
    output[length] = '\0';
    (void)close(fds[0]);
    if (pid && !kill(pid, SIGKILL) && !code) /* one that hangs is reaped by the loop */
        (void)waitpid(pid, &status, 0);
    return status ? CHILD_FAILED : code;
}

int child_find_programs(char ret_directory[PATH_MAX], struct error *error)
{
    ssize_t length = readlink("/proc/self/exe", ret_directory, PATH_MAX - 1);
    if (length < 0)
        return error_set_errno(error, -errno, "cannot read /proc/self/exe");
    ret_directory[length] = '\0';
    *strrchr(ret_directory, '/') = '\0';
    return 0;
}

void child_hold_stop_signals(bool holds)
{
    sigset_t stops;
    sigemptyset(&stops);
    sigaddset(&stops, SIGTERM);
    sigaddset(&stops, SIGINT);
    if (getpid() == 1)
        (void)sigprocmask(holds ? SIG_BLOCK : SIG_UNBLOCK, &stops, NULL);
}

int child_become_admin(char **argv)
{
    char directory[PATH_MAX], path[PATH_MAX + 32];
    struct error error = {""};
    child_hold_stop_signals(true);
    if (!child_find_programs(directory, &error)) {
        snprintf(path, sizeof(path), "%s/conure-admin", directory);
        execv(path, argv);
        (void)error_set_errno(&error, -errno, "cannot run %s", path);
    }
    fprintf(stderr, "conure-launch: %s\n", error.text);
    return EXIT_CODE_USAGE;
}
