/* The functions of all commands, and the files that contain them. command.c has their table. */
#pragma once

#include "repl/client/session.h"

/* Runs the command, and returns the exit code. */
typedef int command_fn(const struct invocation *invocation);

command_fn command_put, command_get, command_delete; /* kv.c */
command_fn command_scan, command_export;             /* scan.c */
command_fn command_import;                           /* import.c */
command_fn command_push;                             /* push.c */
command_fn command_copy, command_move;               /* copy.c */
command_fn command_watch;                            /* watch.c */
command_fn command_pull;                             /* pull.c */
command_fn command_env;                              /* env.c */
command_fn command_log;                              /* log.c */
command_fn command_diff, command_revert;             /* revert.c */
command_fn command_lease;                            /* lease.c */
command_fn command_lock, command_elect;              /* lock.c */
command_fn command_locks;                            /* locks.c */
command_fn command_token;                            /* token.c */
command_fn command_backup;                           /* backup.c */
command_fn command_status, command_members;          /* members.c */
command_fn command_change; /* members.c: join, remove, transfer, finish-upgrade */
command_fn command_top;    /* top.c */
