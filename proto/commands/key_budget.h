/* The key budget: how many keys one command may delete.
 *
 * A delete copies pages before it frees any, and cannot fail on only one member. So each raftd derives
 * a budget from the free space and the memory of all members, and the proposer puts it into the
 * entry, in a WITH_KEY_BUDGET (envelope.h). It counts leased keys, whose records are scattered.
 *
 * raftd knows no keys, so for the memory it assumes the longest ones. If that has lowered the budget,
 * WITH_SHORT_KEYS adds the one that the disks allow. A command may use it if its keys need no more
 * memory than the largest delete of the lower budget could.
 *
 * The budget 0 stands for a command without this wrapper, which has the limits of release 0.3.
 *
 * If a lease has more keys than the budget, a client's REVOKE is refused with TOO_LARGE. Expiry cannot
 * be refused, so it deletes the keys in several entries (storaged/store/leases.h). */
#pragma once

#include "common/limits.h"

#include <stdint.h>

#define KEY_BUDGET_MIN LIMIT_LEASE_KEYS_MAX /* fits the reserve of a full disk */
#define KEY_BUDGET_MAX LIMIT_BUDGET_KEYS_MAX
/* The memory of a deleted key beyond its length. It decides results, so it never changes. */
#define KEY_BUDGET_OVERHEAD_BYTES 128u

struct key_limits {
    uint32_t deleted, deleted_leased; /* by the ranges of one transaction */
    uint32_t of_lease;
    uint64_t memory_bytes; /* of all deleted keys; 0: only their number is limited */
};
struct key_limits key_budget_limits(uint32_t budget, uint32_t short_budget /* 0: none */);

/* The budget of a node with so much free space, and a conure.db of this size (0: unknown). */
uint32_t key_budget_of_disk(uint64_t free_bytes, uint64_t file_bytes);
/* The same for a node with so much memory (0: unknown). */
uint32_t key_budget_of_memory(uint64_t memory_bytes, uint64_t file_bytes);
