/* Finds everything in etcd that would stop a move, or make its pause long, in one run. Leaves no change. */
#pragma once

#include "deploy/admin/migration/move/dialog.h"
#include "deploy/admin/migration/move/move.h"

/* Prints the findings as the doctor does, and returns the number of problems. Adds the members, their
 * client URLs and their ports to `source`. The plan lacks its fence and its founders. */
unsigned checks_run(const struct config *config, const struct move_options *options,
                    struct source *source, struct move_plan *ret_plan);
