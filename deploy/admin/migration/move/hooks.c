#include "deploy/admin/migration/move/hooks.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define HOST "{host}"
#define NAME "{name}"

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

static pid_t spawn(const struct hook *hook, const struct source_member *member)
{
    pid_t pid = fork();
    if (pid)
        return pid;
    struct buffer line = {0};
    for (const char *at = hook->command; *at;) {
        const char *word = !strncmp(at, HOST, strlen(HOST))   ? member->host
                           : !strncmp(at, NAME, strlen(NAME)) ? member->name
                                                              : NULL;
        buffer_append(&line, word ? word : at, word ? strlen(word) : 1);
        at += word ? (size_t)(strchr(at, '}') + 1 - at) : 1;
    }
    buffer_append(&line, "", 1);
    int input_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (setsid() > 0 && fchdir(hook->directory_fd) == 0 && input_fd >= 0 &&
        dup2(input_fd, STDIN_FILENO) >= 0)
        execl("/bin/sh", "sh", "-c", (const char *)line.bytes, NULL);
    _exit(127);
}

void hook_begin(struct hook *hook, const struct source *source)
{
    bool is_for_each = strstr(hook->command, HOST) || strstr(hook->command, NAME);
    hook->count = is_for_each ? source->members_count : 1;
    for (unsigned i = 0; i < hook->count; i++) {
        hook->pids[i] = spawn(hook, &source->members[i]);
        if (hook->pids[i] < 0)
            fprintf(stderr, "conure-launch: cannot run %s: %s\n", hook->flag, strerror(errno));
        hook->running += hook->pids[i] > 0;
        hook->failed += hook->pids[i] < 0;
    }
}

bool hook_is_running(struct hook *hook)
{
    for (unsigned i = 0; i < hook->count; i++) {
        int status = 0;
        if (hook->pids[i] <= 0 || waitpid(hook->pids[i], &status, WNOHANG) == 0)
            continue;
        hook->pids[i] = 0;
        hook->running--;
        hook->failed += status != 0;
        if (status)
            fprintf(stderr, "conure-launch: the command of %s has failed with status %d\n",
                    hook->flag, WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    }
    return hook->running > 0;
}

void hook_kill(struct hook *hook)
{
    for (unsigned i = 0; i < hook->count; i++)
        if (hook->pids[i] > 0)
            (void)kill(-hook->pids[i], SIGKILL);
}
