/* raft/copied marks a data directory that a member has recognized as a copy (peers/peers.h). raftd
 * does not run while this file exists. So the copy cannot take the place of the member later,
 * whatever its address is then, and whichever nodes have been restarted. */
#pragma once

#include "common/error.h"

/* Creates the file, which is empty. Returns -EPROTO with advice for the operator. */
int copy_mark_set(struct error *error);
/* Returns the same if the file exists, and otherwise 0. */
int copy_mark_check(struct error *error);
