/* The functions of all commands, and the files that contain them. command.c has their table. */
#pragma once

#include "repl/client/session.h"

/* Runs the command, and returns the exit code. */
typedef int command_fn(const struct invocation *invocation);

command_fn command_put, command_get, command_delete; /* keys/kv.c */
command_fn command_increment;                        /* keys/kv.c */
command_fn command_ttl, command_renew;               /* keys/ttl.c */
command_fn command_scan, command_export;             /* keys/scan.c */
command_fn command_copy, command_move;               /* keys/copy.c */
command_fn command_du;                               /* keys/usage.c */
command_fn command_watch;                            /* keys/watch.c */
command_fn command_import;                           /* import/import.c */
command_fn command_push;                             /* files/push.c */
command_fn command_pull;                             /* files/pull.c */
command_fn command_env;                              /* files/env.c */
command_fn command_log;                              /* history/log.c */
command_fn command_diff, command_revert;             /* history/revert.c */
command_fn command_erase_history;                    /* history/erase.c */
command_fn command_lease;                            /* locks/lease.c */
command_fn command_lock, command_elect;              /* locks/lock.c */
command_fn command_locks, command_lease_list;        /* locks/locks.c */
command_fn command_token;                            /* cluster/token.c */
command_fn command_backup;                           /* cluster/backup.c */
command_fn command_scrub;                            /* cluster/scrub.c */
command_fn command_wait;                             /* cluster/wait.c */
command_fn command_status, command_members;          /* cluster/members.c */
command_fn command_change; /* cluster/members.c: join, remove, transfer and the like */
command_fn command_top;    /* top/top.c */
