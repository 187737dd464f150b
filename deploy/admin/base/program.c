#include "deploy/admin/base/program.h"

#include "common/config/environment.h"
#include "deploy/admin/base/fail.h"
#include "deploy/launch/child.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static bool redirect(int stream, const char *path, int flags, int socket_fd)
{
    return dup2(path ? open(path, flags | O_CLOEXEC, 0600) : socket_fd, stream) >= 0;
}

/* Runs in the child. Returns its exit code if the program cannot run. */
static int become(struct program *program, int fd, pid_t parent)
{
    int out_fd = program->log_fd ? program->log_fd : fd;
    bool is_placed = program->is_detached
                         ? setsid() > 0 && !fchdir(program->directory_fd)
                         : !prctl(PR_SET_PDEATHSIG, SIGKILL) && getppid() == parent;
    if (!is_placed || !redirect(STDIN_FILENO, program->input, O_RDONLY, fd) ||
        (!program->shows_output &&
         !redirect(STDOUT_FILENO, program->output, O_WRONLY | O_CREAT | O_TRUNC, out_fd)) ||
        ((program->joins_errors || program->log_fd) && dup2(out_fd, STDERR_FILENO) < 0))
        return EXIT_CODE_FAILURE;
    if (program->hides_settings)
        environment_clear();
    if (program->file) {
        execvp(program->file, (void *)program->words);
        return PROGRAM_NOT_FOUND;
    }
    execv(program->words[0], (void *)program->words);
    return fail(EXIT_CODE_FAILURE, "cannot run %s", program->words[0]);
}

pid_t program_start(struct program program, int *ret_fd, struct error *error)
{
    char directory[PATH_MAX], path[PATH_MAX + 32];
    int fds[2];
    assert(program.words[0] && !program.words[PROGRAM_WORDS_MAX]);
    assert(!program.output || !program.shows_output);
    if (!program.file) {
        int code = child_find_programs(directory, error);
        if (code)
            return code;
        (void)snprintf(path, sizeof(path), "%s/%s", directory, program.words[0]);
        program.words[0] = path;
    }
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) < 0)
        return error_set_errno(error, -errno, "cannot start %s", program.words[0]);
    (void)signal(SIGCHLD, SIG_DFL); /* if the caller has ignored it, the status would be lost */
    pid_t parent = getpid(), pid = fork();
    if (pid == 0)
        _exit(become(&program, fds[1], parent));
    if (pid < 0)
        pid = error_set_errno(error, -errno, "cannot start %s", program.words[0]);
    (void)close(fds[1]);
    if (pid > 0 && ret_fd)
        *ret_fd = fds[0];
    else
        (void)close(fds[0]);
    return pid;
}

int program_wait(pid_t pid)
{
    int status = W_EXITCODE(EXIT_CODE_FAILURE, 0); /* an unknown outcome is no success */
    assert(pid > 0); /* otherwise it would take the status of any child */
    (void)TEMP_FAILURE_RETRY(waitpid(pid, &status, 0));
    return status;
}

int program_run(struct program program, char *output, size_t output_bytes, struct error *error)
{
    char part[4096];
    size_t length = 0;
    int fd = -1;
    if (output_bytes)
        output[0] = '\0';
    pid_t pid = program_start(program, &fd, error);
    if (pid < 0)
        return pid;
    (void)shutdown(fd, SHUT_WR);
    for (ssize_t got; (got = TEMP_FAILURE_RETRY(read(fd, part, sizeof(part)))) > 0;
         length += (size_t)got)
        if (length < output_bytes)
            (void)snprintf(output + length, output_bytes - length, "%.*s", (int)got, part);
    (void)close(fd);
    return program_wait(pid);
}
