/* Reads all valid records of a damaged log, and changes nothing. */
#pragma once

#include "raftd/disk/log.h"

#define LOG_END_UNKNOWN UINT64_MAX

/* Calls `fn` for the entries in raft/ in their order, which may have gaps, and ignores its result.
 * *ret_last_index is the last entry that the log has had, or LOG_END_UNKNOWN if its end is damaged or torn,
 * or lacks a seal although it `needs_seal`.
 * Errors have a text, and say nothing about the content of the files. */
int log_salvage(bool needs_seal, log_visit_fn *fn, void *context, uint64_t *ret_last_index,
                struct error *error);
