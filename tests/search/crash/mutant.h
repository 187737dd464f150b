/* Deliberate errors in the way a commit is written, one at a time. They are in a copy of the pager
 * that only this test uses (compiled with -include of this file). Owner: tests/search/crash.
 *
 * tests/search/crash/mutants.sh checks that crash_store finds each of them. Otherwise, it would not prove
 * anything. */
#pragma once

#include "common/file.h"
#include "storaged/tree/freemap.h"
#include "storaged/tree/page.h"

#include <sys/random.h>

enum mutant {
    MUTANT_NONE,
    MUTANT_SKIP_FIRST_SYNC,  /* the meta page may reach the disk before the pages it refers to */
    MUTANT_SKIP_SECOND_SYNC, /* a commit is reported as durable although it is not */
    MUTANT_META_FIRST,       /* the meta page is written and synced before the pages */
    MUTANT_REUSE_EARLY,      /* freed pages are reused one commit too early */
    MUTANT_NO_CHECKSUM,      /* checksums are not verified */
    MUTANT_NO_SKIP,          /* numbers of transactions that a crash interrupted are used again */
    MUTANT_SPILL_UNSYNCED,   /* SKIP_FIRST_SYNC, but only after pages were written early */
};

/* `name` is, for example, "skip-first-sync". Returns false if there is no such mutant. */
bool mutant_choose(const char *name);

int mutant_sync(const char *point, int fd);
int mutant_write_at(const char *point, int fd, const void *bytes, size_t length, uint64_t offset);
int mutant_write_parts_at(const char *point, int fd, struct iovec *parts, int parts_count,
                          uint64_t offset);
void mutant_on_commit(struct freemap *map, uint64_t committed);
bool mutant_is_sealed(const uint8_t *page, uint32_t pages);
ssize_t mutant_random(void *bytes, size_t length, unsigned flags);

#ifndef MUTANT_OWN
#define file_sync mutant_sync
#define file_write_at mutant_write_at
#define file_write_parts_at mutant_write_parts_at
#define freemap_on_commit mutant_on_commit
#define page_is_sealed mutant_is_sealed
#define getrandom mutant_random
#endif
