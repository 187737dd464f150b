/* Admission of a transaction: whether its writes may use their leases, stay within the limits on
 * keys, and fit the disk. There is no rollback, so all writes are added here before the first one is
 * applied. They are measured against the state before the transaction. Owner: storaged. */
#pragma once

#include "common/limits.h"
#include "storaged/store/context.h"
#include "storaged/store/store.h"

struct admission {
    /* OK, or why the transaction is refused: the status of the first lease that cannot be used
     * (struct lease_check), otherwise TOO_LARGE. */
    uint16_t status;
    enum key_limit exceeded; /* NONE with the status NO_LEASE: the lease does not exist */

    uint32_t writes;
    uint64_t deleted_keys, deleted_leased_keys, memory_bytes; /* by ranges */
    uint32_t new_leases;
    uint32_t leases_count;
    uint64_t leases[LIMIT_TXN_OPERATIONS_MAX]; /* of each key that an existing lease gets */
};

void admission_begin(struct admission *admission);
/* At most LIMIT_TXN_OPERATIONS_MAX times. Returns 0, -EBADMSG or the error of apply_spend. */
int admission_add_put(struct apply *apply, struct admission *admission, struct bytes key,
                      const struct key_lease *lease);
/* A delete of one key. */
void admission_add_delete(struct admission *admission);
/* A delete of a range, as in delete_range.h. Returns 0, -EBADMSG or the error of apply_spend. */
int admission_add_range(struct apply *apply, struct admission *admission, struct bytes start,
                        struct bytes end);
/* The last step before the writes, if the status is OK. Errors as in store_reserve_leaves. */
int admission_reserve(struct apply *apply, const struct admission *admission);
