#include "deploy/admin/node/offline.h"

#include "common/config/environment.h"
#include "deploy/admin/node/kinds.h"
#include "deploy/launch/child.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static int open_output(const struct offline_task *task, int pipe_fd)
{
    if (task->shows_output)
        return STDOUT_FILENO;
    return task->output ? open(task->output, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)
                        : pipe_fd;
}

static void become(const struct offline_task *task, const char *path, int pipe_fd, pid_t parent)
{
    int output_fd = open_output(task, pipe_fd);
    const char *const argv[] = {
        path,       "--node-id", task->node_id,   "--data-dir",     task->data_dir,
        task->flag, task->value, task->more_flag, task->more_value, NULL};
    int input_fd = task->input ? open(task->input, O_RDONLY | O_CLOEXEC) : pipe_fd;
    if (input_fd < 0 || dup2(input_fd, STDIN_FILENO) < 0 || output_fd < 0 ||
        dup2(output_fd, STDOUT_FILENO) < 0 || prctl(PR_SET_PDEATHSIG, SIGKILL) < 0 ||
        getppid() != parent)
        _exit(EXIT_CODE_FAILURE);
    environment_clear();
    execv(path, (char *const *)(uintptr_t)argv);
    fprintf(stderr, "conure-launch: cannot run %s\n", path);
    _exit(EXIT_CODE_FAILURE);
}

/* Reads until the process closes its end of the pipe. */
static void read_output(int fd, char output[OFFLINE_OUTPUT_BYTES])
{
    char rest[OFFLINE_OUTPUT_BYTES];
    size_t length = 0;
    for (;;) {
        size_t left = OFFLINE_OUTPUT_BYTES - 1 - length;
        ssize_t got = read(fd, left ? output + length : rest, left ? left : sizeof(rest));
        if (got == 0 || (got < 0 && errno != EINTR))
            break;
        length += left && got > 0 ? (size_t)got : 0;
    }
    output[length] = '\0';
}

int offline_fail(int code, const struct error *error)
{
    fprintf(stderr, "conure-launch: %s\n", error->text);
    return error_exit_code(code);
}

int offline_start(const struct offline_task *task, pid_t *ret_pid, int *ret_fd, struct error *error)
{
    char directory[PATH_MAX], path[PATH_MAX + 32];
    int fds[2];
    int code = child_find_programs(directory, error);
    if (code)
        return code;
    snprintf(path, sizeof(path), "%s/%s", directory, kinds[task->kind].program);
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return error_set_errno(error, -errno, "cannot start %s", path);
    pid_t parent = getpid(), pid = fork();
    if (pid == 0)
        become(task, path, fds[1], parent);
    code = pid < 0 ? error_set_errno(error, -errno, "cannot start %s", path) : 0;
    (void)close(fds[1]);
    if (code) {
        (void)close(fds[0]);
        return code;
    }
    *ret_pid = pid;
    *ret_fd = fds[0];
    return 0;
}

int offline_wait(pid_t pid)
{
    int status = 0;
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    return status;
}

int offline_run(const struct offline_task *task, char ret_output[OFFLINE_OUTPUT_BYTES])
{
    struct error error = {""};
    pid_t pid = 0;
    int fd = -1;
    int code = offline_start(task, &pid, &fd, &error);
    if (code)
        return offline_fail(code, &error);
    (void)shutdown(fd, SHUT_WR);
    read_output(fd, ret_output);
    (void)close(fd);
    int status = offline_wait(pid);
    if (WIFEXITED(status))
        return WEXITSTATUS(status);
    code = error_set(&error, -EPIPE, "%s was ended by signal %d", kinds[task->kind].program,
                     WTERMSIG(status));
    return offline_fail(code, &error);
}
