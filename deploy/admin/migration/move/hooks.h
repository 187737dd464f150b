/* Runs the operator's commands, --stop and --start, with sh -c. One that contains {host} or {name} runs
 * for all members at once. Each process has its own session: Ctrl-C does not leave etcd half
 * stopped, and a prompt of ssh or sudo fails at once instead of waiting while etcd is fenced. */
#pragma once

#include "deploy/admin/migration/move/source.h"

#include <sys/types.h>

struct hook {
    const char *flag, *command;
    int directory_fd; /* its working directory */
    pid_t pids[MOVE_MEMBERS_MAX];
    unsigned count, running, failed; /* processes */
};

/* Fails if the name or the host of the member would be more than a word for the shell. */
int hook_check(const char *command, const struct source_member *member, struct error *error);

void hook_begin(struct hook *hook, const struct source *source);
/* Returns whether a process still runs. Reports failures on stderr. */
bool hook_is_running(struct hook *hook);
void hook_kill(struct hook *hook);
