/* DATADIR_ASIDE_PATH tells raftd that an empty node has seen its data elsewhere, so that the node only
 * joins a cluster (invariant 29). conure-admin writes it before each start. It contains the code of a
 * reason, a space and its text. */
#pragma once

#include "proto/contracts/reasons.h"

/* Deletes the file if the reason has no code. Errors: a negative errno. */
int aside_file_write(const struct reason *reason);
/* Whether the file exists. */
bool aside_file_read(struct reason *ret_reason);
