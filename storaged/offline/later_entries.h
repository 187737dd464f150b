/* After a crash, the conure.db of a node lacks the last changes, which are only in the node's Raft log. A
 * copy of that file would silently lack acknowledged writes. Only conure-raftd reads the log, so it is run
 * to tell its last index. */
#pragma once

#include "common/error.h"

#include <stdint.h>

/* `index` is the last entry in the file. Returns 0 if the file is not in a data directory, or its log ends
 * there too. Otherwise TOOLS_FAILED, with a line that says how to continue. */
int later_entries_check(const char *path, uint64_t index, struct error *error);
