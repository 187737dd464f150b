/* The data directory of one node: store/ with conure.db, raft/, and run/ with sockets and locks. Each
 * daemon has a directory of its own, so that its sandbox (sandbox.h) can keep it out of the others.
 *
 * The processes change into the data directory (datadir_enter), so all paths below are relative and
 * short enough for Unix sockets, which allow 107 bytes. */
#pragma once

#include "common/error.h"

#include <stdint.h>
#include <sys/types.h>

#define DATADIR_STORE_PATH "store"
#define DATADIR_TREE_NAME "conure.db"
#define DATADIR_TREE_PATH DATADIR_STORE_PATH "/" DATADIR_TREE_NAME
#define DATADIR_UNUSABLE_PATH "store/unusable"                 /* storaged/serve/damage.h */
#define DATADIR_DAMAGED_TREE_PATH DATADIR_TREE_PATH ".damaged" /* the same */
#define DATADIR_LOST_TREE_PREFIX DATADIR_TREE_PATH ".lost-"    /* the same */
#define DATADIR_BACKUP_NAME_PATH "store/backup"                /* storaged/archive/disk.h */
#define DATADIR_RAFT_PATH "raft"
/* These three: raftd/replication/repair.h */
#define DATADIR_REPLICATED_PATH "raft/replicated"
#define DATADIR_REPAIRS_PATH "raft/repairs"
#define DATADIR_DAMAGED_LOG_PATH "raft/damaged.log"
#define DATADIR_AWAITED_PATH "raft/awaited"   /* raftd/members/arrivals.h */
#define DATADIR_COPIED_PATH "raft/copied"     /* raftd/members/copy_mark.h */
#define DATADIR_DIFFERS_PATH "raft/differs"   /* raftd/health/health.h */
#define DATADIR_FOUNDING_PATH "raft/founding" /* raftd/members/founding.h */
#define DATADIR_SEEDS_PATH "raft/seeds"       /* raftd/members/seeds.h */
#define DATADIR_RUN_PATH "run"
#define DATADIR_ASIDE_PATH "run/data_aside"   /* proto/contracts/aside_file.h */
#define DATADIR_UNDONE_PATH "run/move_undone" /* deploy/admin/node/elsewhere.h */
#define DATADIR_LOST_PATH "run/data_lost"     /* storaged/serve/damage.h */
#define DATADIR_REFUSED_PATH "run/damaged"    /* damage has ended the last start of raftd */
#define DATADIR_RESTORING_PATH "restoring"    /* see deploy/admin/node/staging.h */
#define DATADIR_STORAGED_URL "ipc://run/storaged.sock"
#define DATADIR_SLOTS_PATH "run/slots.sock" /* common/bus/bus_handoff.h */
#define DATADIR_RAFTD_URL "ipc://run/raftd.sock"
#define DATADIR_NOTIFY_PATH "run/notify.sock"
#define DATADIR_CONTROL_PATH "run/launch.sock"
#define DATADIR_ADMIN_PATH "run/admin.sock" /* the HTTP API with all rights (httpd) */

/* Creates the directory, its parents and run/ if they do not exist, with mode 0700, and changes
 * into it. The directory and run/ must belong to the user of this process or to root: if root
 * started a node in the directory of another user, that user could make it write to any file.
 * Errors: negative errno with a line. */
int datadir_enter(const char *path, struct error *error);

/* Changes into the directory of a node that exists, for a tool that uses this node. Creates nothing.
 * Errors: negative errno with a line that says who may use the directory. */
int datadir_visit(const char *path, struct error *error);

/* Creates a directory in the data directory if it does not exist. Errors: negative errno with a
 * line. */
int datadir_make(const char *path, struct error *error);

/* Locks run/<name>.lock and writes the pid into it. The lock lasts until the descriptor is closed
 * or the process exits. If another process has the lock, waits for it up to `wait_ms`. Errors:
 * -EBUSY with a line that names the pid of that process, or another negative errno. */
int datadir_lock(const char *name, unsigned wait_ms, int *ret_fd, struct error *error);
/* Locks the directory `path` itself, for the process `name` that writes its files. This also
 * protects them if a user deletes run/ with the lock files while the node runs. Errors: as
 * datadir_lock. */
int datadir_lock_directory(const char *path, const char *name, unsigned wait_ms, int *ret_fd,
                           struct error *error);
/* The name of the lock for one of several daemons, which are numbered from 1: "httpd", "httpd2" */
void datadir_lock_name(const char *daemon, unsigned number, char ret_name[32]);
/* Returns the process that has the lock of datadir_lock, according to the kernel, or 0. A process
 * cannot ask about its own lock. */
pid_t datadir_lock_owner(const char *name);
/* When the lock of datadir_lock was taken, in ms since 1970, or 0. So this is when the daemon started. */
uint64_t datadir_lock_time_ms(const char *name);
/* Takes the lock of datadir_lock for a tool that reads a file in the data directory `directory`,
 * without waiting and without creating files. If there is no run/<name>.lock, no process uses the
 * directory: it returns 0 and sets *ret_fd to -1. */
int datadir_lock_outside(const char *directory, const char *name, int *ret_fd, struct error *error);
