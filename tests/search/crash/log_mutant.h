/* For a copy of raftd's log that only this test uses (compiled with -include of this file):
 * segments are small, so that there are many of them, and a sync can be skipped by the name of its
 * fault point. Owner: tests/search/crash. */
#pragma once

#include "common/file.h"
#include "raftd/disk/segment.h"

#undef SEGMENT_BYTES
#define SEGMENT_BYTES (24u << 10)

/* The sync to skip; NULL: none. Set before threads start. */
extern const char *log_mutant_point;

int log_mutant_sync(const char *point, int fd);
int log_mutant_sync_directory(const char *point, const char *path);
int log_mutant_replace(const char *point, const char *path, const void *bytes, size_t length);

#ifndef LOG_MUTANT_OWN
#define file_sync log_mutant_sync
#define file_sync_directory log_mutant_sync_directory
#define file_replace log_mutant_replace
#endif
