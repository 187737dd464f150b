/* Finds what would keep the node of a standby from taking over. Leaves no change. */
#pragma once

#include "deploy/admin/migration/move/dialog.h"

/* Prints findings, and changes the working directory. `urls` are the lists of DIALOG_CHECK, whose ports
 * are added to `etcd`. */
void node_checks_run(const struct config *config, const struct move_plan *plan,
                     const struct source_member *member, const char *urls, bool hooks_set_owner,
                     struct ports *etcd, struct dialog_card *ret_card);
