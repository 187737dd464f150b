#include "deploy/admin/migration/move/hooks.h"

#include "common/datadir.h"
#include "deploy/admin/base/print.h"
#include "deploy/admin/base/program.h"
#include "deploy/admin/base/user.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define HOST "{host}"
#define NAME "{name}"
#define LOG_PATH_BYTES 32u

static bool is_word(const char *text)
{
    return !text[strspn(text,
                        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-:")];
}

int hook_check(const char *command, const struct source_member *member, struct error *error)
{
    if (!command || ((!strstr(command, HOST) || is_word(member->host)) &&
                     (!strstr(command, NAME) || is_word(member->name))))
        return 0;
    return error_set(error, -EINVAL,
                     "the name or the host of \"%s\" has characters that are special in a shell: "
                     "write the commands without " NAME " and " HOST,
                     member->name);
}

/* `log_fd` is 0 for a command that talks to this process through *ret_fd. */
static pid_t spawn(const char *command, const struct source_member *member, int directory_fd,
                   int log_fd, int *ret_fd)
{
    struct buffer line = {0};
    for (const char *at = command; *at;) {
        const char *word = !strncmp(at, HOST, strlen(HOST))   ? member->host
                           : !strncmp(at, NAME, strlen(NAME)) ? member->name
                                                              : NULL;
        buffer_append(&line, word ? word : at, word ? strlen(word) : 1);
        at += word ? (size_t)(strchr(at, '}') + 1 - at) : 1;
    }
    buffer_append(&line, "", 1);
    struct program shell = {"/bin/sh",
                            {"sh", "-c", (const char *)line.bytes},
                            .input = ret_fd ? NULL : "/dev/null",
                            .log_fd = log_fd,
                            .is_detached = true,
                            .directory_fd = directory_fd};
    pid_t pid = program_start(shell, ret_fd, NULL);
    buffer_free(&line);
    return pid;
}

pid_t hook_connect(const char *command, const struct source_member *member, int *ret_fd)
{
    int directory_fd = open(".", O_PATH | O_CLOEXEC);
    pid_t pid = spawn(command, member, directory_fd, 0, ret_fd);
    (void)close(directory_fd);
    return pid;
}

static void find_log(const char *flag, char into[LOG_PATH_BYTES])
{
    snprintf(into, LOG_PATH_BYTES, DATADIR_RUN_PATH "/%s.log", flag + strlen("--"));
}

bool hook_has_run(const char *flag)
{
    char path[LOG_PATH_BYTES];
    find_log(flag, path);
    return access(path, F_OK) == 0;
}

void hook_begin(struct hook *hook)
{
    char path[LOG_PATH_BYTES];
    find_log(hook->flag, path);
    user_become_writer();
    hook->log_fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_APPEND | O_NOFOLLOW | O_CLOEXEC, 0600);
    user_return();
    if (hook->log_fd < 0)
        hook->log_fd = STDERR_FILENO;
    pid_t pid = spawn(hook->command, hook->member, hook->directory_fd, hook->log_fd, NULL);
    if (pid < 0)
        print_escaped(stderr, "conure-launch: cannot run %s: %s\n", hook->flag, strerror(-pid));
    hook->pid = pid < 0 ? 0 : pid;
    hook->has_begun = true;
    hook->has_failed = pid < 0;
}

static void show_output(struct hook *hook)
{
    char part[4096];
    for (ssize_t got; hook->log_fd > STDERR_FILENO &&
                      (got = pread(hook->log_fd, part, sizeof(part), hook->shown_bytes)) > 0;
         hook->shown_bytes += got)
        (void)fwrite(part, 1, (size_t)got, stderr);
}

bool hook_is_running(struct hook *hook)
{
    int status = 0;
    if (hook->pid && waitpid(hook->pid, &status, WNOHANG))
        hook->pid = 0;
    show_output(hook);
    hook->has_failed |= status != 0;
    if (status)
        print_escaped(stderr, "conure-launch: %s: the command of %s has failed with status %d\n",
                      hook->member->name, hook->flag,
                      WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    return hook->pid != 0;
}

void hook_kill(struct hook *hook)
{
    if (hook->pid)
        (void)kill(-hook->pid, SIGKILL);
}
