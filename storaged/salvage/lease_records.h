/* Makes the records of leases (store/leases.h) agree with each other and with the salvaged keys. A lease names
 * its keys, and a key its lease, so either side restores the other. Owner: storaged.
 *
 * Functions return the errors of store_apply. */
#pragma once

#include "storaged/salvage/losses.h"
#include "storaged/store/store.h"

/* The caller sets the first two members. */
struct lease_records {
    struct store *store;
    struct losses *losses;
    uint64_t count; /* of the leases so far */
};

/* Call for all system records, in their order. The key must not point into a page. */
int lease_records_mend(struct lease_records *leases, const struct tree_record *record);
int lease_records_finish(struct lease_records *leases);
bool lease_records_have(struct store *store, uint64_t id);
