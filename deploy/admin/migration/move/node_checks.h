/* Finds what would keep the node of a standby from taking over. Leaves no change. */
#pragma once

#include "deploy/admin/migration/move/dialog.h"

/* Prints findings, and changes the working directory. `urls` are the lists of DIALOG_CHECK, whose ports
 * are added to `etcd`. `is_standard` is the result of service_is_standard. */
void node_checks_run(const struct config *config, const struct move_plan *plan,
                     const struct source_member *member, const char *urls, bool is_standard,
                     struct ports *etcd, struct dialog_card *ret_card);
