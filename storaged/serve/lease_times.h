/* How much time each lease has left. Only the leader counts; owner: expiry.c.
 *
 * Time passes only while renewals can be served. raftd proves this with each LEASE_POLL, which takes
 * the same path as a renewal. If the next call is late, the clock stops until it arrives.
 *
 * The next leader continues where this one has stopped, without a wall clock and without a log entry
 * for each renewal. The store has a lease clock, which SAVE_DEADLINES advances by the time that has
 * passed. When a lease has not been renewed for a while, its deadline on this clock is saved, once.
 *
 *   UNSAVED --no renewal for a while--> SAVED --its time is over--> EXPIRED
 *   BRIEF   -------------------------------------its time is over--> EXPIRED
 *
 * No lease expires early (invariant 23), because
 *  - the lease clock never advances faster than the clock of the leader;
 *  - a lease that is due expires only after a barrier, which renewals that wait have passed first;
 *  - a lease without a saved deadline gets its full time from the next leader;
 *  - a renewal is acknowledged only if no deadline is saved, or on its way into the log. */
#pragma once

#include "common/buffer.h"
#include "storaged/store/leases.h"

/* The unit of the times at which deadlines and the clock are saved. A new leader also gives each
 * saved lease at least this time, so that its client can find the leader. The election itself, however
 * long, does not count. */
#define LEASE_TIMES_STEP_MS 5000u
#define LEASE_TIMES_RETRY_MS 1000u /* after the page of a lease could not be read */

struct lease_times;

/* `step_ms` is LEASE_TIMES_STEP_MS, or less in tests. */
struct lease_times *lease_times_new(struct store *store, uint64_t step_ms);
void lease_times_free(struct lease_times *times);
/* Forgets all leases. */
void lease_times_reset(struct lease_times *times);

/* ---- one lease ---- */

/* Continues with the time that the store has for the lease, unless it is being counted already. Returns 0
 * or -EBADMSG. */
int lease_times_load(struct lease_times *times, const struct lease_info *lease);
/* The lease expires after `ttl_ms` from now. */
void lease_times_begin(struct lease_times *times, uint64_t id, uint64_t ttl_ms);
/* The same with its full time. False: the renewal must not be acknowledged before CLEAR_DEADLINE. */
bool lease_times_renew(struct lease_times *times, const struct lease_info *lease);
void lease_times_remove(struct lease_times *times, uint64_t id);
/* Whether it has been reported as expired. Then it cannot be renewed any more. */
bool lease_times_is_expired(const struct lease_times *times, uint64_t id);
/* The same, or it only waits for its barrier and its report. */
bool lease_times_is_over(const struct lease_times *times, uint64_t id);
uint64_t lease_times_remaining_ms(const struct lease_times *times, const struct lease_info *lease);

/* ---- barriers (proto/raft/renewal.h) ---- */

/* The monotonic time at which a lease needs a barrier. UINT64_MAX: not before the next report. */
uint64_t lease_times_barrier_ms(const struct lease_times *times);
/* The time that a barrier covers if it begins now. It never decreases, even with a reset. */
uint64_t lease_times_now_ms(const struct lease_times *times);
/* A barrier has covered this time. UINT64_MAX: leases expire without one. */
void lease_times_on_barrier(struct lease_times *times, uint64_t passed_ms);

/* ---- reports to raftd ---- */

/* raftd waits for a report. The commands of the previous one are applied, or will never be. */
void lease_times_on_poll(struct lease_times *times, bool may_save);
/* Adds the commands that are due to a PROPOSE. */
void lease_times_report(struct lease_times *times, uint32_t key_budget, struct buffer *into);
/* The monotonic time at which the report must be sent, at most `latest_ms`. UINT64_MAX: never. The
 * clock runs until shortly after it. */
uint64_t lease_times_schedule(struct lease_times *times, uint64_t latest_ms);
