#include "deploy/admin/migration/move/hooks.h"

#include "deploy/admin/base/program.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>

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
    struct buffer line = {0};
    for (const char *at = hook->command; *at;) {
        const char *word = !strncmp(at, HOST, strlen(HOST))   ? member->host
                           : !strncmp(at, NAME, strlen(NAME)) ? member->name
                                                              : NULL;
        buffer_append(&line, word ? word : at, word ? strlen(word) : 1);
        at += word ? (size_t)(strchr(at, '}') + 1 - at) : 1;
    }
    buffer_append(&line, "", 1);
    struct program shell = {"/bin/sh",
                            {"sh", "-c", (const char *)line.bytes},
                            .input = "/dev/null",
                            .shows_output = true,
                            .is_detached = true,
                            .directory_fd = hook->directory_fd};
    pid_t pid = program_start(shell, NULL, NULL);
    buffer_free(&line);
    return pid;
}

void hook_begin(struct hook *hook, const struct source *source)
{
    bool is_for_each = strstr(hook->command, HOST) || strstr(hook->command, NAME);
    hook->count = is_for_each ? source->members_count : 1;
    for (unsigned i = 0; i < hook->count; i++) {
        hook->pids[i] = spawn(hook, &source->members[i]);
        if (hook->pids[i] < 0)
            fprintf(stderr, "conure-launch: cannot run %s: %s\n", hook->flag,
                    strerror(-hook->pids[i]));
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
