/* What raftd contributes to the times of a continuous backup (storaged/archive/timeline.h). */
#include "tests/unit/raftd/whole/world.h"

#include "common/clock.h"
#include "raftd/disk/log_private.h"

#include <string.h>

#define IDLE_MS (2ull * ELECTION_MS)
#define FAST_MS 20000u

static void start_with_backup(unsigned count)
{
    strcpy(config.backup_dir, "backups");
    world_start(count);
    world_advance(IDLE_MS);
}

static bool add_stamp(void *context, const struct record *record)
{
    uint64_t **next = context;
    ck_assert_int_eq(record->kind, ENTRY_CLOCK);
    *(*next)++ = wire_load_u64(record->data);
    return true;
}

static void note_time(uint64_t time_ms)
{
    uint8_t data[8];
    wire_store_u64(data, time_ms);
    log_note_entry(consensus_log(raftd.consensus), ENTRY_CLOCK, data, sizeof(data));
}

/* The log has seen a later time, as if the clocks had been set back since. With one member and
 * with three. */
static void check_idle_leader(unsigned count)
{
    uint64_t stamps[3], *next = stamps;
    start_with_backup(count);
    uint64_t last = core()->terms.last_index, fast_ms = clock_wall_ms() + FAST_MS;
    note_time(clock_wall_ms() + 500);
    world_advance(2 * IDLE_MS);
    ck_assert_uint_eq(core()->terms.last_index, last);
    fast_ms += 2 * IDLE_MS;
    for (unsigned i = 0; i < FAST_MS + 4 * IDLE_MS; i += STEP_MS) {
        note_time(fast_ms);
        world_advance(STEP_MS);
    }
    ck_assert_uint_eq(core()->commit_index, last + 3);
    ck_assert_int_eq(log_read(consensus_log(raftd.consensus), last + 1, last + 3, add_stamp, &next),
                     0);
    ck_assert_uint_eq(stamps[0], fast_ms);
    ck_assert_uint_eq(stamps[1], fast_ms);
    ck_assert(stamps[2] > fast_ms && stamps[2] <= fast_ms + 2 * IDLE_MS);
    world_stop();
}

START_TEST(test_idle_leader_records_that_the_clocks_were_set_back)
{
    check_idle_leader(3);
}
END_TEST

START_TEST(test_idle_single_node_records_that_its_clock_was_set_back)
{
    check_idle_leader(1);
}
END_TEST

static bool reports_idle(void)
{
    unsigned before = storaged.calls[PROTO_APPLY];
    world_advance(2 * IDLE_MS);
    return storaged.calls[PROTO_APPLY] > before;
}

START_TEST(test_node_with_a_fast_clock_does_not_report_its_state_as_the_latest)
{
    start_with_backup(3);
    ck_assert(reports_idle());
    consensus_on_clock(raftd.consensus, OTHER, clock_wall_ms() - FAST_MS);
    ck_assert(reports_idle());
    consensus_on_clock(raftd.consensus, OTHER + 1, clock_wall_ms() - FAST_MS);
    world_advance(IDLE_MS); /* the leader records that the time of the majority was set back */
    ck_assert(!reports_idle());
    world_stop();
}
END_TEST

static void hear_clocks(uint64_t time_ms)
{
    consensus_on_clock(raftd.consensus, OTHER, time_ms);
    consensus_on_clock(raftd.consensus, OTHER + 1, time_ms);
}

/* After a pause, the leader first reads the messages that have waited for it. */
START_TEST(test_late_messages_do_not_backdate_changes)
{
    start_with_backup(3);
    for (uint64_t pause_ms = IDLE_MS; pause_ms < 60000; pause_ms *= 4) {
        uint64_t began_ms = clock_wall_ms();
        hear_clocks(began_ms);
        world_advance(pause_ms);
        for (uint64_t sent_ms = began_ms; sent_ms < clock_wall_ms(); sent_ms += 250) {
            hear_clocks(sent_ms);
            ck_assert(!consensus_is_own_clock_fast(raftd.consensus));
        }
    }
    world_stop();
}
END_TEST

/* They were set back while the members were silent, so their times have never decreased. */
START_TEST(test_clocks_that_stay_behind_are_believed)
{
    start_with_backup(3);
    hear_clocks(clock_wall_ms());
    world_advance(2 * FAST_MS);
    for (unsigned ms = 0; ms < FAST_MS; ms += 250) {
        hear_clocks(clock_wall_ms() - FAST_MS);
        world_advance(250);
    }
    ck_assert(consensus_is_own_clock_fast(raftd.consensus));
    world_stop();
}
END_TEST

/* It has a leader and no entry to apply, as when it waits for a snapshot. */
START_TEST(test_follower_that_is_behind_does_not_report_its_state_as_the_latest)
{
    start_with_backup(3);
    uint64_t term = core()->hard_state.term + 1;
    members.are_silent = true;
    world_restart();
    world_settle();
    unsigned before = storaged.calls[PROTO_APPLY];
    for (unsigned i = 0; i < 3 * IDLE_MS; i += STEP_MS) {
        members_lead(term);
        world_advance(STEP_MS);
    }
    ck_assert_uint_eq(storaged.calls[PROTO_APPLY], before);
    world_stop();
}
END_TEST

UNIT_MAIN("backup_times", test_idle_leader_records_that_the_clocks_were_set_back,
          test_idle_single_node_records_that_its_clock_was_set_back,
          test_node_with_a_fast_clock_does_not_report_its_state_as_the_latest,
          test_late_messages_do_not_backdate_changes, test_clocks_that_stay_behind_are_believed,
          test_follower_that_is_behind_does_not_report_its_state_as_the_latest)
