/* The time that the leader writes to the log (ENTRY_CLOCK). People restore the state of a time, so it
 * must be right although the clock of one machine is wrong, and although the leader changes.
 *
 * Each member sends its time to all others, several times a second. If the clock of the leader differs
 * from that of the majority, the leader uses the median of all clocks. With two members, there is no
 * majority, so the leader uses its own clock.
 *
 * The time in the log never decreases by itself, because the leader cannot tell whether the clocks
 * were fast then or are slow now. So after a time that was wrong for a majority, too, the following
 * entries have the same time until it is over, or until an operator declares the clocks right
 * (consensus_reset_clock). An idle leader, too, writes an entry at the beginning and the end of
 * this, from which a restore learns of it (storaged/archive/timeline.h). */
#include "raftd/consensus/private.h"

#include "common/clock.h"
#include "common/logger.h"
#include "common/text.h"
#include "common/wire.h"
#include "proto/message.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

/* The clocks of machines that are synchronized differ less, even if a message was on its way for a
 * while. So the leader usually writes its own time, which is exact. */
#define CLOCK_DIFFERENCE_MS_MAX 1000u
/* If all messages of a member seem late for so long, its clock is behind. */
constexpr uint64_t CLOCK_LATE_US_MAX = 10'000'000;

static struct member_clock *clock_slot(struct consensus *consensus, uint64_t member)
{
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (consensus->clocks[i].member == member)
            return &consensus->clocks[i];
    return NULL;
}

/* Frees the slots of members that were removed. */
static struct member_clock *clock_new_slot(struct consensus *consensus)
{
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (!membership_server(&consensus->membership, consensus->clocks[i].member))
            return &consensus->clocks[i];
    return NULL;
}

/* A message that has waited, for example while this process was paused, makes the sender's clock
 * seem slow. Only a time before that of an earlier message proves that the clock was set back. */
static bool seems_late(const struct member_clock *clock, uint64_t time_ms, uint64_t now_us)
{
    return time_ms >= clock->time_ms &&
           time_ms + CONSENSUS_CLOCK_MS < (now_us + clock->ahead_us) / 1000;
}

void consensus_on_clock(struct consensus *consensus, uint64_t member, uint64_t time_ms)
{
    uint64_t now_us = clock_monotonic_us();
    struct member_clock *clock = clock_slot(consensus, member);
    if (clock && seems_late(clock, time_ms, now_us)) {
        if (!clock->late_since_us)
            clock->late_since_us = now_us;
        if (now_us < clock->late_since_us + CLOCK_LATE_US_MAX)
            return;
    }
    if (!clock)
        clock = clock_new_slot(consensus);
    if (clock)
        *clock = (struct member_clock){member, time_ms, time_ms * 1000 - now_us};
}

void consensus_on_store_clock(struct consensus *consensus, uint64_t time_ms)
{
    consensus->store_clock_ms = time_ms;
}

/* Returns the time of this node, or the nearest one that does not contradict most members. */
static uint64_t time_of_majority(const struct consensus *consensus, uint64_t own_ms)
{
    uint64_t times[RAFT_MEMBERS_MAX + 1] = {own_ms}, now_us = clock_monotonic_us();
    unsigned count = 1;
    for (unsigned i = 0; i < RAFT_MEMBERS_MAX; i++)
        if (membership_server(&consensus->membership, consensus->clocks[i].member))
            times[count++] = (now_us + consensus->clocks[i].ahead_us) / 1000;
    qsort(times, count, sizeof(*times), wire_compare_u64);
    uint64_t low_ms = times[(count - 1) / 2], high_ms = times[count / 2];
    if (own_ms + CLOCK_DIFFERENCE_MS_MAX < low_ms)
        return low_ms;
    return own_ms > high_ms + CLOCK_DIFFERENCE_MS_MAX ? high_ms : own_ms;
}

/* The store's time counts only while the log has none, because it may be from before a reset. */
static uint64_t time_of_log(const struct consensus *consensus)
{
    uint64_t time_ms = consensus->log ? log_clock_ms(consensus->log) : 0;
    return time_ms ? time_ms : consensus->store_clock_ms;
}

uint64_t consensus_time_ms(const struct consensus *consensus)
{
    uint64_t time_ms = time_of_majority(consensus, clock_wall_ms());
    return MAX(time_ms, time_of_log(consensus));
}

bool consensus_is_time_behind(const struct consensus *consensus)
{
    uint64_t tolerance_ms = consensus->repeats_clock ? 0 : CLOCK_DIFFERENCE_MS_MAX;
    return time_of_majority(consensus, clock_wall_ms()) + tolerance_ms <= time_of_log(consensus);
}

bool consensus_is_own_clock_fast(const struct consensus *consensus)
{
    uint64_t own_ms = clock_wall_ms();
    return time_of_majority(consensus, own_ms) < own_ms;
}

uint16_t consensus_reset_clock(struct consensus *consensus, struct error *error)
{
    uint64_t time_ms = time_of_majority(consensus, clock_wall_ms());
    char now[32];
    text_format_time(time_ms, now);
    bool is_set = time_ms >= CLOCK_WALL_MS_MIN;
    if (!is_set || time_of_log(consensus) <= time_ms + CLOCK_DIFFERENCE_MS_MAX) {
        (void)error_set(error, -EINVAL, "the nodes' clocks show %s, so %s; nothing was changed",
                        now, is_set ? "the log is not ahead of them" : "they are not set");
        return PROTO_STATUS_REFUSED;
    }
    if (log_is_disk_full(consensus->log))
        return PROTO_STATUS_NO_SPACE;
    if (!consensus_propose_clock(consensus, time_ms))
        return PROTO_STATUS_UNAVAILABLE;
    logger_warning("clock_reset", "to=%s", now);
    return PROTO_STATUS_OK;
}
