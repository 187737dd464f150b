/* An exact copy of a running etcd in the staged data directory (staging.h). It begins as a snapshot,
 * and a conure-storaged process then applies etcd's revision r as index r.
 *
 *   staging_begin, copy_open, copy_deliver ..., copy_close, staging_commit
 *
 * The working directory must be the data directory. All functions block, and return 0 or a negative
 * errno with a text. */
#pragma once

#include "common/config/config.h"
#include "deploy/admin/migration/move/replica.h"

struct copy;

/* Only checks whether the snapshot can be imported, and prints all refusals on stderr. It needs no
 * data directory, and keeps its temporary files next to the snapshot. */
int copy_check(const struct config *config, const char *snapshot, struct replica_state *ret_state,
               struct error *error);

/* Imports the snapshot, which may be deleted afterwards. Progress and refusals appear on stderr.
 * `founders` is a file as in proto/contracts/founders.h, or NULL. It and `config` must outlive the copy. */
int copy_open(struct copy **ret_copy, const struct config *config, const char *snapshot,
              const char *founders, struct replica_state *ret_state, struct error *error);
/* Its context is the copy. */
replica_deliver_fn copy_deliver;
/* Ends the process, and leaves the staged directory as it is. Accepts NULL. */
void copy_close(struct copy *copy);
