/* The record 'L' of leases.h, for leases.c and lease_deadlines.c. */
#pragma once

#include "storaged/store/leases.h"

struct lease {
    struct lease_info info;
    uint64_t created_index;           /* 0: before the last SAVE_DEADLINES was made */
    uint8_t key[LIMIT_KEY_BYTES_CAP]; /* of a lease that belongs to one key */
    size_t key_bytes;                 /* 0: any keys can be attached */
};

/* STORE_NOT_FOUND: there is no such lease. */
int lease_get(struct store *store, uint64_t id, struct lease *ret_lease);
int lease_put(struct store *store, const struct lease *lease);

static inline bool lease_is_ending(const struct lease *lease)
{
    return lease->info.ttl_ms == LEASE_ENDING_TTL_MS;
}
