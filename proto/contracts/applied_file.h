/* run/applied names the last entry that storaged has applied, which is usually not in conure.db yet.
 * After a crash, it tells storaged how far it must catch up, and raftd that these entries are committed,
 * so that this needs no quorum (invariant 20).
 *
 * The file also names the last forwarded write that raftd has acknowledged, which the node may not have
 * applied or even received. Local reads wait for it after a restart, too (invariant 21).
 *
 * Both write through a mapping, without a sync. After a power failure, the file may name earlier
 * entries or none.
 *
 * A node applies only committed entries that its own log has synced (consensus_apply_index), and
 * never truncates them. So no crash leaves a log without the applied entry: the disk has lost a
 * write. But the file may also be damaged, have outlived its data, or be part of a copy whose files
 * are from different moments. So the entry has a checksum, which also covers the member's number
 * and the inodes and times of this file and of the empty raft/anchor, which a restore changes. Only
 * then is it a proof. Release 0.7 neither reads nor updates the checksum.
 * The acknowledged entry proves nothing about the log. */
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
/* The same if it is a proof for this member's log; otherwise zeros. */
struct applied_entry applied_file_read_proven(uint64_t member);
struct applied_entry applied_file_read_acknowledged(uint64_t cluster);
/* They return 0 or a negative errno. */
int applied_file_clear(void);
int applied_file_sync(void);
/* For raftd, once store and log belong to this member: the entries that storaged writes from
 * now on are proofs. */
int applied_file_claim(uint64_t member);
