/* A lock that this client owns as long as it renews the lease (proto/commands/lock.h). */
#pragma once

#include "repl/client/session.h"

struct held_lock {
    const struct invocation *invocation;
    struct buffer path;   /* /locks/NAME and a NUL */
    struct buffer client; /* &client=TEXT and a NUL, to ask for the lock */
    uint64_t ttl_ms;
    unsigned long long fence, lease;
    uint64_t renewed_ms; /* clock_boot_ms() when the last successful renewal was sent */
    bool has_ended;      /* a node has answered that there is no such lease any more */
};

/* Tries it once on each server. */
bool held_lock_renew(struct held_lock *lock, uint64_t timeout_ms);
/* Without success, the lease expires. */
void held_lock_release(const struct held_lock *lock);
