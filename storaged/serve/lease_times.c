#include "storaged/serve/lease_times.h"

#include "common/clock.h"
#include "common/logger.h"
#include "proto/commands/envelope.h"
#include "storaged/serve/countdowns.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#define REPORT_AGAIN_MS 1000u /* if the REVOKE of a reported lease has not been applied by then */
/* Leases in one report, and the keys of those that expire. The next report follows when this one
 * has been applied, so other entries do not wait for long. */
#define REPORT_LEASES_MAX LEASE_DEADLINES_MAX
#define REPORT_KEYS_SOFT 4096u

/* raftd is made to call again after a quarter of the time until the next lease is due, but not more
 * often than this, and may need POLL_LATE_MS for it. So much of a stall counts. Together, the two
 * are less than the shortest lease has left when it is renewed. So they cannot grow with the round trip;
 * a longer one makes leases end later. */
#define POLL_MS_MIN 200u
#define POLL_LATE_MS 250u
#define LOGGED_MS_MIN 2000u /* stalls are logged when they add up to this */

/* The longest time, in steps, for which a deadline or the clock is not saved. */
#define UNSAVED_STEPS_MAX 12u
_Static_assert(UINT16_MAX / UNSAVED_STEPS_MAX >= LEASE_TIMES_STEP_MS, "it fits countdown.used_ms");
/* So many times in a step, deadlines are saved together. */
#define BATCHES_IN_STEP 5u

/* What happens when a countdown is due. */
enum state {
    UNSAVED, /* the deadline is saved; `used_ms` of the time to live have passed then */
    SAVED,   /* the lease expires */
    BRIEF,   /* the same; it is too short to be saved */
    EXPIRED, /* it is reported again */
};

struct lease_times {
    struct store *store;
    uint64_t step_ms;
    struct countdowns *countdowns;
    uint64_t saved_count; /* of countdowns in the state SAVED */

    uint64_t stop_ms;    /* the monotonic time at which the clock stops */
    uint64_t stopped_ms; /* for how long it has stood still */
    uint64_t logged_ms;  /* of this time */

    uint64_t passed_ms; /* leases that were due by then may expire */

    bool may_save;
    uint64_t offset_ms;  /* the lease clock minus now_ms, modulo 2^64 */
    uint64_t tick_ms;    /* when the lease clock is saved next */
    uint64_t missing_id; /* from here on, the store may lack deadlines of SAVED leases; 0: none */
    uint64_t repair_ms;  /* they are not saved before */
    struct buffer sent;  /* the deadlines in the last report, until the next poll */
    struct lease_clock clock; /* in the store, at the last poll */
};

static uint64_t now_ms(const struct lease_times *times)
{
    uint64_t monotonic_ms = clock_monotonic_ms();
    return MIN(monotonic_ms, times->stop_ms) - times->stopped_ms;
}

static uint64_t until(uint64_t from_ms, uint64_t to_ms)
{
    return to_ms > from_ms ? to_ms - from_ms : 0;
}

/* ---- one lease ---- */

static bool is_in(const struct lease_times *times, uint64_t id, enum state state)
{
    const struct countdown *countdown = countdowns_find(times->countdowns, id);
    return countdown && countdown->state == state;
}

static void set(struct lease_times *times, uint64_t id, enum state state, uint64_t due_ms,
                uint64_t used_ms)
{
    times->saved_count -= is_in(times, id, SAVED);
    times->saved_count += state == SAVED;
    countdowns_set(times->countdowns, (struct countdown){.id = id,
                                                         .due_ms = due_ms & COUNTDOWN_DUE_MS_MAX,
                                                         .state = state & 3u,
                                                         .used_ms = (uint16_t)used_ms});
}

static uint64_t deadline_of(const struct countdown *countdown, const struct lease_info *lease)
{
    uint64_t due_ms = countdown->due_ms;
    return countdown->state == UNSAVED ? due_ms - countdown->used_ms + lease->ttl_ms : due_ms;
}

static void begin(struct lease_times *times, uint64_t id, uint64_t ttl_ms, uint64_t unsaved_ms)
{
    uint64_t begin_ms = now_ms(times) + 1; /* the clock is rounded down */
    uint64_t save_ms = begin_ms + unsaved_ms;
    save_ms -= save_ms % (times->step_ms / BATCHES_IN_STEP);
    if (ttl_ms <= 2 * times->step_ms)
        set(times, id, BRIEF, begin_ms + ttl_ms, 0);
    else
        set(times, id, UNSAVED, save_ms, save_ms - begin_ms);
}

void lease_times_begin(struct lease_times *times, uint64_t id, uint64_t ttl_ms)
{
    begin(times, id, ttl_ms, times->step_ms);
}

/* Regular renewals must cause no entries. Most clients renew after a third of the time. One that has paused
 * for longer is expected to do so again. */
static uint64_t unsaved_ms_of(const struct lease_times *times, const struct lease_info *lease)
{
    const struct countdown *countdown = countdowns_find(times->countdowns, lease->id);
    uint64_t pause_ms = until(lease_times_remaining_ms(times, lease), lease->ttl_ms);
    uint64_t expected_ms = MAX(lease->ttl_ms / 2, pause_ms + pause_ms / 4);
    if (countdown && countdown->state == UNSAVED)
        expected_ms = MAX(expected_ms, countdown->used_ms);
    return MIN(expected_ms, MIN(lease->ttl_ms, UNSAVED_STEPS_MAX * times->step_ms));
}

bool lease_times_renew(struct lease_times *times, const struct lease_info *lease)
{
    begin(times, lease->id, lease->ttl_ms, unsaved_ms_of(times, lease));
    for (size_t at = 0; at < times->sent.length; at += LEASE_DEADLINE_BYTES)
        if (wire_load_u64(times->sent.bytes + at) == lease->id)
            return false;
    return !lease->deadline_ms;
}

/* The time that a lease gets from a new leader. */
static uint64_t stored_ms(const struct lease_times *times, const struct lease_info *lease)
{
    struct lease_clock clock;
    if (!lease->deadline_ms || leases_clock(times->store, &clock))
        return lease->ttl_ms;
    return MAX(until(clock.time_ms, lease->deadline_ms), times->step_ms);
}

int lease_times_load(struct lease_times *times, const struct lease_info *lease)
{
    if (countdowns_find(times->countdowns, lease->id))
        return 0;
    struct pager_task task = pager_begin_task(store_pager(times->store));
    uint64_t remaining_ms = stored_ms(times, lease);
    if (pager_end_task(task, 0))
        return -EBADMSG;
    if (lease->deadline_ms)
        set(times, lease->id, SAVED, now_ms(times) + 1 + remaining_ms, 0);
    else
        lease_times_begin(times, lease->id, remaining_ms);
    return 0;
}

void lease_times_remove(struct lease_times *times, uint64_t id)
{
    times->saved_count -= is_in(times, id, SAVED);
    countdowns_remove(times->countdowns, id);
}

bool lease_times_is_expired(const struct lease_times *times, uint64_t id)
{
    return is_in(times, id, EXPIRED);
}

bool lease_times_is_over(const struct lease_times *times, uint64_t id)
{
    const struct countdown *countdown = countdowns_find(times->countdowns, id);
    return countdown && (countdown->state == EXPIRED ||
                         (countdown->state == BRIEF && countdown->due_ms <= now_ms(times) + 1));
}

uint64_t lease_times_remaining_ms(const struct lease_times *times, const struct lease_info *lease)
{
    const struct countdown *countdown = countdowns_find(times->countdowns, lease->id);
    if (!countdown)
        return stored_ms(times, lease);
    return countdown->state == EXPIRED ? 0
                                       : until(now_ms(times) + 1, deadline_of(countdown, lease));
}

/* ---- saving ---- */

static void note_missing(struct lease_times *times, uint64_t id)
{
    if (!times->missing_id || id < times->missing_id)
        times->missing_id = id;
}

/* The clock is saved first, because the store notes only from then on when a lease is created. */
static bool can_save_deadlines(const struct lease_times *times)
{
    return times->may_save && times->clock.index;
}

static void save(struct lease_times *times, uint64_t id, uint64_t deadline_ms)
{
    uint8_t bytes[LEASE_DEADLINE_BYTES];
    wire_store_u64(bytes, id);
    wire_store_u64(bytes + 8, deadline_ms + times->offset_ms);
    if (can_save_deadlines(times))
        buffer_append(&times->sent, bytes, sizeof(bytes));
    else
        note_missing(times, id);
}

/* When deadlines are saved whose command was refused, or not allowed yet. UINT64_MAX: never. */
static uint64_t next_repair_ms(const struct lease_times *times)
{
    return times->missing_id && can_save_deadlines(times) ? times->repair_ms : UINT64_MAX;
}

static void repair(struct lease_times *times, unsigned leases_max)
{
    struct lease_info lease;
    for (unsigned i = 0; i < leases_max && times->missing_id; i++) {
        int code = leases_find_any(times->store, times->missing_id, &lease);
        if (code < 0) {
            times->repair_ms = now_ms(times) + LEASE_TIMES_RETRY_MS;
            return;
        }
        times->missing_id = code ? 0 : lease.id + 1;
        if (!code && !lease.deadline_ms && is_in(times, lease.id, SAVED))
            save(times, lease.id, countdowns_find(times->countdowns, lease.id)->due_ms);
    }
}

static uint64_t next_tick_ms(const struct lease_times *times)
{
    return times->may_save && times->saved_count ? times->tick_ms : UINT64_MAX;
}

/* The clock is saved again after a hundredth of the time until the next lease is due. */
static void add_save(struct lease_times *times, uint64_t time_ms, struct buffer *into)
{
    uint64_t pause_ms = until(time_ms, countdowns_first(times->countdowns)->due_ms) / 100;
    struct buffer command = {0};
    pause_ms = MIN(pause_ms, UNSAVED_STEPS_MAX * times->step_ms);
    times->tick_ms = time_ms + MAX(pause_ms, times->step_ms);
    save_deadlines_encode(
        &command, &(struct save_deadlines){.clock_ms = time_ms + times->offset_ms,
                                           .applied_index = store_applied_index(times->store),
                                           .deadlines = times->sent.bytes,
                                           .deadlines_bytes = times->sent.length});
    propose_take(into, &command, false);
}

/* ---- barriers ---- */

uint64_t lease_times_now_ms(const struct lease_times *times)
{
    return now_ms(times);
}

void lease_times_on_barrier(struct lease_times *times, uint64_t passed_ms)
{
    times->passed_ms = passed_ms;
}

static bool needs_barrier(const struct lease_times *times, const struct countdown *countdown)
{
    return (countdown->state == SAVED || countdown->state == BRIEF) &&
           countdown->due_ms > times->passed_ms;
}

uint64_t lease_times_barrier_ms(const struct lease_times *times)
{
    const struct countdown *first = countdowns_first(times->countdowns);
    if (!first || !needs_barrier(times, first))
        return UINT64_MAX;
    uint64_t due_ms = first->due_ms + times->stopped_ms;
    return due_ms <= times->stop_ms ? due_ms : UINT64_MAX;
}

/* ---- reports ---- */

void lease_times_on_poll(struct lease_times *times, bool may_save)
{
    uint64_t monotonic_ms = clock_monotonic_ms(), saved_index = times->clock.index;
    times->stopped_ms += until(times->stop_ms, monotonic_ms);
    times->stop_ms = monotonic_ms + POLL_LATE_MS;
    if (times->stopped_ms - times->logged_ms >= LOGGED_MS_MIN) {
        logger_info("leases_extended", "ms=%llu reason=\"the leader could not serve renewals\"",
                    (unsigned long long)(times->stopped_ms - times->logged_ms));
        times->logged_ms = times->stopped_ms;
    }
    may_save = may_save && !leases_clock(times->store, &times->clock);
    if (!times->may_save)
        times->offset_ms = times->clock.time_ms - now_ms(times);
    times->may_save = may_save;
    if (times->sent.length && times->clock.index == saved_index) {
        for (size_t at = 0; at < times->sent.length; at += LEASE_DEADLINE_BYTES)
            note_missing(times, wire_load_u64(times->sent.bytes + at));
        times->repair_ms = now_ms(times) + times->step_ms;
    }
    times->sent.length = 0;
}

/* Returns the number of keys that expire. */
static uint32_t add_due(struct lease_times *times, struct countdown due, uint64_t time_ms,
                        uint32_t key_budget, struct buffer *into)
{
    struct lease_info lease = {0};
    struct buffer command = {0};
    if (leases_find_any(times->store, due.id, &lease) < 0) {
        /* It cannot be renewed either (invariant 23). */
        set(times, due.id, due.state, time_ms + LEASE_TIMES_RETRY_MS, due.used_ms);
        return 0;
    }
    if (due.state == UNSAVED) {
        set(times, due.id, SAVED, deadline_of(&due, &lease), 0);
        save(times, due.id, deadline_of(&due, &lease));
        return 0;
    }
    set(times, due.id, EXPIRED, time_ms + REPORT_AGAIN_MS, 0);
    if (key_budget && lease.keys_count > key_budget)
        envelope_encode(&command, &(struct envelope){.key_budget = key_budget});
    lease_revoke_encode(&command, &(struct lease_revoke){.id = due.id, .is_expired = true});
    propose_take(into, &command, true);
    return lease.keys_count;
}

void lease_times_report(struct lease_times *times, uint32_t key_budget, struct buffer *into)
{
    uint64_t time_ms = now_ms(times), keys = 0;
    unsigned count = 0;
    for (; count < REPORT_LEASES_MAX && keys < REPORT_KEYS_SOFT; count++) {
        const struct countdown *first = countdowns_first(times->countdowns);
        if (!first || first->due_ms > time_ms || needs_barrier(times, first))
            break;
        keys += add_due(times, *first, time_ms, key_budget, into);
    }
    if (next_repair_ms(times) <= time_ms)
        repair(times, REPORT_LEASES_MAX - count);
    if (times->sent.length || next_tick_ms(times) <= time_ms)
        add_save(times, time_ms, into);
}

uint64_t lease_times_schedule(struct lease_times *times, uint64_t latest_ms)
{
    const struct countdown *first = countdowns_first(times->countdowns);
    if (first) {
        uint64_t time_ms = now_ms(times);
        uint64_t due_ms = needs_barrier(times, first) ? UINT64_MAX : first->due_ms;
        uint64_t poll_ms = MIN(until(time_ms, first->due_ms) / 4, LEASE_TIMES_STEP_MS);
        const uint64_t events_ms[] = {time_ms + MAX(poll_ms, POLL_MS_MIN), next_tick_ms(times),
                                      next_repair_ms(times)};
        for (size_t i = 0; i < sizeof(events_ms) / sizeof(*events_ms); i++)
            due_ms = MIN(due_ms, events_ms[i]);
        due_ms = MAX(due_ms, time_ms) + times->stopped_ms;
        latest_ms = MIN(latest_ms, due_ms);
    }
    times->stop_ms = latest_ms == UINT64_MAX ? UINT64_MAX : latest_ms + POLL_LATE_MS;
    return latest_ms;
}

/* ---- life ---- */

struct lease_times *lease_times_new(struct store *store, uint64_t step_ms)
{
    struct lease_times *times = memory_new_zeroed(1, sizeof(*times));
    times->store = store;
    times->step_ms = step_ms;
    lease_times_reset(times);
    return times;
}

/* raftd may still propose the last report. */
void lease_times_reset(struct lease_times *times)
{
    countdowns_free(times->countdowns);
    *times = (struct lease_times){.store = times->store,
                                  .step_ms = times->step_ms,
                                  .countdowns = countdowns_new(),
                                  .stop_ms = clock_monotonic_ms() + POLL_LATE_MS,
                                  .passed_ms = UINT64_MAX,
                                  .sent = times->sent};
}

void lease_times_free(struct lease_times *times)
{
    countdowns_free(times->countdowns);
    buffer_free(&times->sent);
    free(times);
}
