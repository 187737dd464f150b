/* What the records of all leases have in common: those of clients (leases.h), and those of tokens
 * (token_leases.h). */
#pragma once

#include "storaged/store/store.h"

struct lease_info {
    uint64_t id, ttl_ms;
    uint32_t keys_count;
    uint64_t deadline_ms; /* on the lease clock; 0: it is not saved */
};

/* The beginning of such a record. leases_encode returns the revision. */
#define LEASE_HEAD_BYTES 12u
struct lease_info leases_decode(const struct tree_record *record);
uint64_t leases_encode(const struct lease_info *lease, uint8_t value[LEASE_HEAD_BYTES]);
