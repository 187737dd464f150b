/* run/applied names the last entry that storaged has applied, which is usually not in conure.db yet.
 * After a crash, it tells storaged how far it must catch up, and raftd that these entries are committed,
 * so that this needs no quorum (invariant 20).
 *
 * storaged writes it through a mapping and never syncs it. After a power failure, it may name an earlier entry or none. */
#pragma once

#include <stdint.h>

#define APPLIED_FILE_SINCE 7u /* the MESSAGES_VERSION (hello.h) that has added it */

struct applied_entry {
    uint64_t index, term; /* zeros: none */
};

/* For storaged, after its own handler of SIGBUS was set. They return 0 or a negative errno. */
int applied_file_map(void);
int applied_file_write(const struct applied_entry *entry);
void applied_file_unmap(void);

struct applied_entry applied_file_read(void);
/* Returns 0 or a negative errno. */
int applied_file_clear(void);
