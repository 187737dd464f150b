/* Remembers whether a user may renew a lease, if that was expensive to find out (lease_access.h). A
 * verdict is valid until the lease gains or loses a key, or any rights change. No command reads it,
 * so nodes need not agree. Owner: storaged. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Leases share so many sets, and a full set replaces its oldest verdict. Together 128 KiB. */
#define LEASE_VERDICT_SETS 1024u
#define LEASE_VERDICTS_OF_SET 5u

/* NULL is an empty cache. free() releases it. */
struct lease_verdicts;

struct lease_verdict {
    uint64_t lease, user;
    bool is_allowed;
};

/* NULL: there is none. */
const struct lease_verdict *lease_verdicts_find(const struct lease_verdicts *verdicts,
                                                uint64_t lease, uint64_t user);
void lease_verdicts_add(struct lease_verdicts **verdicts, struct lease_verdict verdict);
void lease_verdicts_forget(struct lease_verdicts *verdicts, uint64_t lease);
