/* Proves before a move that the nodes will reach each other. Each standby takes the place of its node on
 * the Raft and HTTP ports, with the node's certificate, and calls the others as its node would. A port
 * that etcd still holds is proved by etcd. */
#pragma once

#include "deploy/admin/migration/move/dialog.h"

/* Answers until reach_close. files_check_certificate must have run. */
void reach_open(const struct config *config);
void reach_close(void);
/* Prints findings. */
void reach_check(const struct config *config, const struct founders *founders,
                 const struct ports *etcd);
