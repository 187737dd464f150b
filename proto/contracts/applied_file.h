/* run/applied names the last entry that storaged has applied, which is usually not in conure.db yet.
 * After a crash, it tells storaged how far it must catch up, and raftd that these entries are committed,
 * so that this needs no quorum (invariant 20).
 *
 * The file also names the last forwarded write that raftd has acknowledged, which the node may not have
 * applied or even received. Local reads wait for it after a restart, too (invariant 21).
 *
 * Both write through a mapping and never sync. After a power failure, the file may name earlier entries or none. */
#pragma once

#include "common/datadir.h"

#include <stdint.h>

#define APPLIED_FILE_PATH DATADIR_RUN_PATH "/applied"

struct applied_entry {
    uint64_t index, term; /* zeros: none */
};

/* For storaged, after its own handler of SIGBUS was set, and for raftd. They return 0 or a negative errno. */
int applied_file_map(void);
int applied_file_write(const struct applied_entry *entry);
/* `term`: of the leader that has reported the entry as committed; 0: unknown. An earlier entry of the cluster
 * is ignored. */
int applied_file_write_acknowledged(uint64_t cluster, const struct applied_entry *entry);
void applied_file_unmap(void);

struct applied_entry applied_file_read(void);
struct applied_entry applied_file_read_acknowledged(uint64_t cluster);
/* Returns 0 or a negative errno. */
int applied_file_clear(void);
