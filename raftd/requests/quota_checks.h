/* While the quota may be reached, or a full disk has no space for results, batches of commands wait here
 * for the verdicts of storaged (proto/raft/quota.h).
 * They are checked one at a time in the order of their arrival, so a client whose
 * writes are refused cannot starve the others. */
#pragma once

#include "common/sizing.h"
#include "raftd/requests/writes.h"

/* Of all waiting batches. Further ones are refused with BUSY, unless they are small: the calls of the
 * front ends limit those. */
#define QUOTA_CHECKS_BYTES_MAX sizing_of(SIZING_UNCOMMITTED_BYTES)
#define QUOTA_CHECKS_SMALL_BYTES (64u << 10)

struct quota_checks_options {
    struct loop *loop;
    const struct writes *writes;
    /* Gets each request back that was not refused. Without `verdicts`, it must be retried. */
    void (*on_checked)(void *context, struct request request);
    void *context;
};

struct quota_checks *quota_checks_new(const struct quota_checks_options *options);
/* The waiting requests end without a reply. */
void quota_checks_free(struct quota_checks *checks);
/* For a valid PROPOSE. Returns false if it needs no check, or has had it. */
bool quota_checks_take(struct quota_checks *checks, const struct request *request);
/* Call at turn end. */
void quota_checks_flush(struct quota_checks *checks);
bool quota_checks_are_idle(const struct quota_checks *checks);
