/* After a crash, the store is that of the last checkpoint. Front ends are accepted only when it has
 * again all entries that it had before (invariant 20; proto/contracts/applied_file.h). */
#pragma once

#include "proto/contracts/applied_file.h"
#include "storaged/store/store.h"

#include <stdbool.h>

/* Zeros: nothing is remembered. */
struct catch_up {
    const struct store *store;
    uint64_t index;    /* that was written last */
    bool is_behind;    /* the file may name an entry that the store does not have yet */
    uint64_t retry_ms; /* after a write that has failed */
    bool is_skipped;
};

void catch_up_open(struct catch_up *catch_up, const struct store *store);
/* After the last checkpoint. */
void catch_up_close(struct catch_up *catch_up);
bool catch_up_is_pending(const struct catch_up *catch_up);
/* Call these before anybody can see the new state. */
void catch_up_on_applied(struct catch_up *catch_up);
void catch_up_on_installed(struct catch_up *catch_up);
/* The entries may not be applied for a long time, so the older state is served. */
void catch_up_skip(struct catch_up *catch_up, const char *reason);
