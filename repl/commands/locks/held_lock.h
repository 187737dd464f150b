/* A lock that this client owns as long as it renews the lease (proto/commands/lock.h).
 *
 * The time to live of a lease cannot be changed, and a second lease would queue behind other clients.
 * So with --hold, the lease lasts for that time from the start, and is left to expire if the program
 * ends sooner. A renewal would start the whole time again, so the lease is only read until no more
 * than --ttl is left. */
#pragma once

#include "repl/client/session.h"

#define HELD_LOCK_REMAINS "cannot release the lock; it stays held until its lease expires"

struct held_lock {
    const struct invocation *invocation;
    struct buffer path;       /* /locks/NAME and a NUL */
    struct buffer client;     /* &client=TEXT and a NUL, to ask for the lock */
    uint64_t ttl_ms, hold_ms; /* the options; the time to live of the lease is the longer one */
    unsigned long long fence;
    unsigned long long lease; /* 0: it has ended, or this client does not have to release it */
    uint64_t expires_ms;      /* clock_boot_ms() before which the lease cannot expire */
    uint64_t kept_until_ms;   /* clock_boot_ms() before which it must not be released */
};

uint64_t held_lock_lease_ms(const struct held_lock *lock);
/* These two try each server once. */
bool held_lock_renew(struct held_lock *lock, uint64_t timeout_ms);
void held_lock_try_release(struct held_lock *lock, uint64_t timeout_ms);
/* Retries until a signal arrives, or for as long as a request may take; in a hurry, for
 * REPL_LEAVE_MS_MAX. `lease` is 0 afterwards, unless the cluster was unavailable. */
void held_lock_release(struct held_lock *lock, bool is_in_hurry);
