/* What storaged does with a damaged store until raftd has it replaced (raftd/replication/repair.h).
 *
 * It goes on with the pages that it can verify. That is impossible if the file cannot be opened, if an
 * entry needs a damaged page, or if the process had to end for one. The store is then *unusable*.
 * Without other members, the process exits, and says what to do. Otherwise it starts again with an empty
 * stand-in for the store, accepts no front ends, and waits for a snapshot or for the damage to pass (recheck.h).
 *
 * DATADIR_UNUSABLE_PATH takes the reason from one process to the next. That one removes the file, so
 * another restart tries the store again.
 *
 * An intact store is evidence, too, if the node has a committed entry that the leader lacks. raftd then
 * creates DATADIR_LOST_PATH, and storaged removes it once a snapshot has replaced that store. */
#pragma once

#include "proto/raft/snapshot.h"
#include "storaged/store/store.h"

#define DAMAGE_REMEDY_ALONE                                                                        \
    "no other member has a copy: restore a backup, or run conure-launch restore --salvage "        \
    "(deploy/docs/troubleshooting.md#damaged-files)"

struct damage {
    bool is_unusable;
    struct store_damaged found; /* as raftd was told; empty: the store is intact */
};

/* Whether this node has other members that can repair it. */
bool damage_can_be_repaired(void);
/* The process is about to exit, because it cannot use the store. */
void damage_leave_unusable(const char *reason);
/* Opens conure.db, or the stand-in. Errors as in store_open. */
int damage_open_store(struct damage *damage, struct store **ret_store, struct error *error);
/* Returns true once after the store has found damage. */
bool damage_is_new(struct damage *damage, const struct store *store);
/* Adds what the store itself does not know. */
void damage_fill_status(const struct damage *damage, struct store_status *status);
/* Before a snapshot begins. Keeps a store that may be the only copy of a write, as DATADIR_LOST_TREE_PREFIX
 * and its index, however full the disk is. Returns why the snapshot must wait, or NULL. */
const char *damage_keep_lost(const struct store *store);
/* A snapshot begins, or has replaced the store. A damaged file stays as DATADIR_DAMAGED_TREE_PATH,
 * instead of the previous one, unless the disk is nearly full. */
void damage_on_install_begun(const struct damage *damage);
void damage_on_installed(struct damage *damage);
