/* What a move leaves in the data directory for --undo: its plan. */
#pragma once

#include "deploy/admin/migration/move/dialog.h"

/* Sets zeros if there is no valid plan. */
void record_read(const char *data_dir, struct move_plan *ret_plan);

/* These two work in the data directory, which must be locked. */
int record_write(const struct move_plan *plan, struct error *error);
/* What has become of the copy of the move with this fence. */
enum copy_state record_examine(const struct config *config, uint64_t fence_id);
