#include "proto/commands/key_budget.h"

#include <sys/param.h>

/* The keys of a range are neighbours, so one without a lease needs only a page in the history. */
#define UNLEASED_FACTOR 4u
#define LEASED_KEY_BYTES (LIMIT_DISK_RESERVE_BYTES / KEY_BUDGET_MIN)
/* A node needs this and a quarter of its memory for everything but the delete. */
#define OTHER_MEMORY_BYTES (96u << 20)
/* Changed pages need not stay in memory (store_limit_entry_memory). The keys do, as recent changes and
 * as the events of a watch. */
#define COPIES_IN_MEMORY 2u

static uint32_t deleted_keys(uint32_t budget)
{
    return MIN(MAX(UNLEASED_FACTOR * budget, LIMIT_TXN_DELETED_KEYS_MAX), KEY_BUDGET_MAX);
}

struct key_limits key_budget_limits(uint32_t budget, uint32_t short_budget)
{
    uint32_t leased = MAX(short_budget ? short_budget : budget, KEY_BUDGET_MIN);
    uint64_t longest_bytes = LIMIT_KEY_BYTES_CAP + KEY_BUDGET_OVERHEAD_BYTES;
    return (struct key_limits){.deleted = deleted_keys(leased),
                               .deleted_leased = leased,
                               .of_lease = budget ? KEY_BUDGET_MAX : LIMIT_LEASE_KEYS_MAX,
                               .memory_bytes =
                                   short_budget ? deleted_keys(budget) * longest_bytes : 0};
}

/* No delete copies more than the whole file, once in its trees and once into the history. */
uint32_t key_budget_of_disk(uint64_t free_bytes, uint64_t file_bytes)
{
    uint64_t space = free_bytes - MIN(free_bytes, LIMIT_DISK_TIGHT_BYTES);
    uint32_t budget = KEY_BUDGET_MAX;
    if (file_bytes && space / 2 >= file_bytes)
        return budget;
    while (budget > KEY_BUDGET_MIN && budget > space / LEASED_KEY_BYTES)
        budget /= 2;
    return budget;
}

uint32_t key_budget_of_memory(uint64_t memory_bytes, uint64_t file_bytes)
{
    uint64_t space = MAX(memory_bytes / 4 * 3, OTHER_MEMORY_BYTES) - OTHER_MEMORY_BYTES;
    uint64_t key_bytes = space / COPIES_IN_MEMORY, keys = key_bytes / LIMIT_KEY_BYTES_CAP;
    if (!memory_bytes || keys >= KEY_BUDGET_MAX || (file_bytes && key_bytes / 2 >= file_bytes))
        return KEY_BUDGET_MAX;
    return (uint32_t)MAX(keys / UNLEASED_FACTOR, KEY_BUDGET_MIN);
}
