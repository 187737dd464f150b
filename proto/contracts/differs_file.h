/* The empty file that marks the data of a member whose state has differed from that of a quorum
 * (invariant 11). raftd keeps it as DATADIR_DIFFERS_PATH until the store is replaced. storaged then
 * ends the continuous backup, and leaves DIFFERS_FILE_NAME in its folder forever. Whatever reads the
 * files of either directory without the node looks for the mark.
 *
 * The mark has no revision: a hash covers no history, so nothing proves that an earlier one is right. */
#pragma once

#include "common/error.h"

#include <stdbool.h>

#define DIFFERS_FILE_NAME "differs"
#define DIFFERS_FILE_TEXT                                                                          \
    "this is the data of a member that has differed from a quorum, so values or their history "    \
    "may be wrong"

/* `source` is a conure.db, the folder of a continuous backup, or a base copy in it. */
bool differs_file_marks(const char *source);
/* Before `source` becomes a cluster. If it is marked, fails with advice, or with `is_forced` prints a
 * warning. */
int differs_file_check(const char *source, bool is_forced, struct error *error);
