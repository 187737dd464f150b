/* Decides which commands the quota allows (proto/raft/quota.h). Owner: storaged.
 *
 * At the quota, no key may be added. But existing values may still grow a little, because Kubernetes
 * renews its leader leases, and marks objects as deleted, with updates. Their headroom begins at the size
 * that the first check finds, which is above the quota if many writes were in flight, or the quota was
 * lowered. In its second half, a value may only fill its last KiB. That stops a client that keeps
 * appending, but hardly any of those updates. */
#pragma once

#include "storaged/serve/steps.h"
#include "storaged/serve/wait_queue.h"

#define QUOTA_UPDATE_BYTES_MAX 4096u /* that one command may add at the quota */
#define QUOTA_HEADROOM_SHARE 10u     /* the headroom is this fraction of the quota */
#define QUOTA_LOG_MS 10000u          /* a lower level is logged only so long after a line */

/* The caller sets the first four members; the others are zeros. */
struct quota {
    struct loop *loop;
    struct store *store;
    struct steps *steps;
    struct wait_queue *wait_queue;

    uint64_t bytes;         /* 0: there is none */
    bool needs_checks;      /* as of the last quota_update */
    uint64_t headroom_from; /* 0: there was no check since the quota was reached */
    struct steps_work count;
    unsigned logged_level;
    uint64_t logged_ms;
    struct loop_timer log_timer;
};

/* Begins to count the keys, unless `bytes` is 0. Call it again after the store was replaced. */
void quota_start(struct quota *quota, uint64_t bytes);
void quota_stop(struct quota *quota);
/* Call after entries, and at turn end. `is_replaying`: the store is older than before the restart (catch_up.h). Returns
 * whether needs_checks has changed. */
bool quota_update(struct quota *quota, bool is_replaying);
struct quota_status quota_status_of(const struct quota *quota);
/* QUOTA_CHECK. Returns 0 or -EPROTO. */
int quota_on_check(struct quota *quota, struct bus_request *request);
