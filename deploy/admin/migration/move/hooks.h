/* Runs the operator's commands with sh -c, after replacing {host} and {name}. Each process has its own
 * session: Ctrl-C does not leave etcd half stopped, and a prompt of ssh or sudo fails at once instead of
 * waiting while etcd is fenced. */
#pragma once

#include "deploy/admin/migration/move/source.h"

#include <sys/types.h>

/* --stop or --start, for one member. */
struct hook {
    const char *flag, *command;
    int directory_fd; /* its working directory */
    const struct source_member *member;

    pid_t pid; /* 0: it does not run */
    bool has_begun, has_failed;
    int log_fd;
    off_t shown_bytes;
};

/* Fails if the name or the host of the member would be more than a word for the shell. */
int hook_check(const char *command, const struct source_member *member, struct error *error);

/* For --standby. Returns as program_start. */
pid_t hook_connect(const char *command, const struct source_member *member, int *ret_fd);

/* The output goes to a file in run/ of the working directory, because a write to a lost terminal would
 * end the command. */
void hook_begin(struct hook *hook);
/* Returns whether it still runs. Shows new output and failures on stderr. */
bool hook_is_running(struct hook *hook);
void hook_kill(struct hook *hook);
/* Whether any move has begun the command of this flag in this data directory. */
bool hook_has_run(const char *flag);
