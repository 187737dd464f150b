/* The limits of writes, reads and leases at the leader, and of its calls to storaged. */
#include "tests/unit/raftd/whole/world.h"

#define MIB (1u << 20)

START_TEST(test_uncommitted_bytes)
{
    const unsigned count = LIMIT_UNCOMMITTED_BYTES_MAX / (4 * MIB);
    world_start(1);
    storaged.hangs = true;
    for (unsigned i = 0; i < count; i++)
        call_propose(1, 4 * MIB - 64);
    ck_assert_uint_eq(calls_with(PENDING), count);
    uint64_t last = core()->terms.last_index;
    ck_assert_uint_eq(status_of(call_propose(1, 4096)), PROTO_STATUS_BUSY);
    ck_assert_uint_eq(core()->terms.last_index, last);
    storaged_resume();
    ck_assert_uint_eq(calls_with(PROTO_STATUS_OK), count);
    ck_assert_uint_eq(status_of(call_propose(1, 4096)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_uncommitted_bytes_on_a_tight_disk)
{
    const size_t bytes = LIMIT_DISK_TIGHT_UNCOMMITTED_BYTES;
    world_start(1);
    disk_free_bytes = LIMIT_DISK_TIGHT_BYTES;
    storaged.hangs = true;
    ck_assert_uint_eq(status_of(call_propose(1, bytes - 4096)), PENDING);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    ck_assert_uint_eq(status_of(call_propose(1, 4096)), PROTO_STATUS_BUSY);
    storaged_resume();
    /* A larger batch is accepted alone, unless it needs the reserve. */
    disk_free_bytes = LIMIT_DISK_RESERVE_BYTES + 3 * bytes;
    ck_assert_uint_eq(status_of(call_propose(1, bytes)), PROTO_STATUS_NO_SPACE);
    disk_free_bytes += 4096;
    ck_assert_uint_eq(status_of(call_propose(1, bytes)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_results_that_exceed_a_frame_are_unknown)
{
    world_start(1);
    storaged.result_bytes = LIMIT_VALUE_BYTES_CAP;
    ck_assert_uint_eq(status_of(call_propose(3, 1)), PROTO_STATUS_UNKNOWN);
    ck_assert_uint_eq(status_of(call_propose(2, 1)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_results_of_an_apply_that_timed_out_are_unknown)
{
    world_start(1);
    storaged.hangs = true;
    struct call *first = call_propose(1, 1);
    world_advance(2 * STEP_MS);
    struct call *second = call_propose(1, 1);
    world_advance(FEED_APPLY_MS_MAX - STEP_MS);
    storaged_resume();
    ck_assert_uint_eq(first->status, PROTO_STATUS_UNKNOWN);
    ck_assert_uint_eq(second->status, PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_window_and_batches_of_entries)
{
    const size_t bytes = 100000;
    world_start(2);
    members.are_silent = true;
    members.appends = 0;
    for (unsigned i = 0; i <= PROGRESS_WINDOW; i++)
        ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    call_propose(LIMIT_BATCH_RECORDS_MAX, 1);
    call_propose(30, bytes);
    world_settle();
    ck_assert_uint_eq(members.appends, PROGRESS_WINDOW);
    members.are_silent = false;
    world_advance(2 * STEP_MS);
    ck_assert_uint_eq(calls_with(PROTO_STATUS_OK), PROGRESS_WINDOW + 3);
    ck_assert_uint_eq(members.batch_records_max, LIMIT_BATCH_RECORDS_MAX);
    ck_assert_uint_eq(storaged.batch_records_max, LIMIT_BATCH_RECORDS_MAX);
    ck_assert_uint_lt(members.batch_bytes_max - LIMIT_BATCH_BYTES_SOFT, bytes);
    ck_assert_uint_lt(storaged.batch_bytes_max - LIMIT_BATCH_BYTES_SOFT, bytes);
    world_stop();
}
END_TEST

static void expect_waiting_max(struct call *(*call)(void), unsigned count)
{
    world_start(3);
    members.are_silent = true;
    for (unsigned i = 0; i < count; i++)
        call();
    ck_assert_uint_eq(calls_with(PENDING), count);
    ck_assert_uint_eq(status_of(call()), PROTO_STATUS_BUSY);
    members.are_silent = false;
    world_advance(2 * STEP_MS);
    ck_assert_uint_eq(calls_with(PROTO_STATUS_OK), count);
    ck_assert_uint_eq(status_of(call()), PROTO_STATUS_OK);
}

START_TEST(test_waiting_reads)
{
    expect_waiting_max(call_read, RAFT_READS_MAX);
    world_stop();
}
END_TEST

START_TEST(test_waiting_leases)
{
    expect_waiting_max(call_lease, LEASES_PENDING_MAX);
    world_stop();
}
END_TEST

START_TEST(test_calls_to_a_hung_storaged)
{
    world_start(1);
    storaged.hangs = true;
    storaged.calls[PROTO_APPLY] = 0;
    for (unsigned i = 0; i < LEASES_PENDING_MAX; i++)
        call_lease();
    for (unsigned i = 0; i <= FEED_CALLS_MAX; i++)
        ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    ck_assert_uint_eq(storaged.calls[PROTO_APPLY], FEED_CALLS_MAX);
    world_advance(LIMIT_WRITE_MS_MAX);
    ck_assert_uint_eq(calls_with(PROTO_STATUS_UNAVAILABLE), LEASES_PENDING_MAX);
    storaged_resume();
    ck_assert_uint_eq(calls_with(PROTO_STATUS_OK), FEED_CALLS_MAX + 1);
    ck_assert_uint_eq(status_of(call_lease()), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_silence_of_storaged)
{
    world_start(1);
    storaged.hangs = true;
    struct call *first = call_propose(1, 1);
    world_advance(FEED_SILENCE_MS_MAX - 1);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    world_advance(1);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_UNAVAILABLE);
    world_advance(FEED_APPLY_MS_MAX + 2000); /* the calls for its status time out, too */
    storaged_resume();
    ck_assert_uint_eq(status_of(first), PROTO_STATUS_UNKNOWN);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_absence_of_storaged)
{
    world_start(1);
    storaged_stop();
    world_advance(FEED_DISCONNECTED_MS_MAX - 1);
    struct call *accepted = call_propose(1, 1);
    world_advance(1);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_UNAVAILABLE);
    storaged_start();
    while (status_of(accepted) == PENDING) {
        world_advance(1);
        loop_turn(raftd.loop, 1);
    }
    ck_assert_uint_eq(accepted->status, PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

/* Each leadership adds a call that storaged does not answer. */
START_TEST(test_calls_for_expired_leases)
{
    const unsigned calls_max = 4;
    world_start(3);
    for (unsigned i = 0; i < calls_max; i++) {
        members_lead(core()->hard_state.term + 1);
        world_advance(2 * ELECTION_MS + 2 * STEP_MS);
        ck_assert(consensus_is_leader(raftd.consensus));
    }
    ck_assert_uint_eq(storaged.calls[PROTO_LEASE_POLL], calls_max);
    world_advance(LEASES_POLL_MS_MAX);
    ck_assert_uint_eq(storaged.calls[PROTO_LEASE_POLL], calls_max + 1);
    world_advance(LEASES_POLL_MS_MAX);
    ck_assert_uint_eq(storaged.calls[PROTO_LEASE_POLL], calls_max + 2);
    world_stop();
}
END_TEST

START_TEST(test_time_of_a_drain)
{
    world_start(1);
    storaged.hangs = true;
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    raftd_begin_drain(&raftd);
    uint64_t last_index = core()->terms.last_index;
    ck_assert_uint_eq(status_of(call_propose(1, 1)), HANDED_BACK);
    ck_assert_uint_eq(core()->terms.last_index, last_index);
    ck_assert_uint_eq(status_of(call_read()), PROTO_STATUS_OK);
    world_advance(RAFTD_DRAIN_MS_MAX - 1);
    ck_assert(!has_stopped);
    world_advance(1);
    ck_assert(has_stopped);
    world_stop();
}
END_TEST

START_TEST(test_drain_ends_when_the_front_end_knows_of_it)
{
    world_start(1);
    const struct call *poll = call_availability(status_of(call_availability(0)));
    ck_assert_uint_eq(status_of(poll), PENDING);
    raftd_begin_drain(&raftd);
    uint16_t version = status_of(poll);
    ck_assert_uint_ne(version, PENDING);
    ck_assert(!has_stopped);
    ck_assert_uint_eq(status_of(call_availability(version)), PENDING);
    ck_assert(has_stopped);
    world_stop();
}
END_TEST

START_TEST(test_leader_stops_when_its_successor_leads)
{
    world_start(3);
    uint64_t term = core()->hard_state.term + 1;
    raftd_begin_drain(&raftd);
    struct raft_message vote = {
        .type = RAFT_VOTE, .from = OTHER, .to = core()->self, .term = term, .transfer = true};
    events_on_message(&raftd, &vote);
    world_settle();
    ck_assert_uint_eq(core()->role, RAFT_FOLLOWER);
    ck_assert(!has_stopped);
    members_lead(term);
    world_settle();
    ck_assert(has_stopped);
    world_stop();
}
END_TEST

/* Heartbeats can only be sent between two turns. */
START_TEST(test_large_entry_is_copied_once_in_a_turn)
{
    world_start(5);
    uint64_t last = core()->terms.last_index;
    unsigned appends = members.appends;
    struct call *call = call_propose(1, LIMIT_VALUE_BYTES_CAP);
    while (core()->terms.last_index == last)
        loop_turn(raftd.loop, 1);
    for (unsigned followers = 0; followers <= 4; followers++) {
        ck_assert_uint_eq(members.appends, appends + followers);
        loop_turn(raftd.loop, 0);
    }
    ck_assert_uint_eq(status_of(call), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_storaged_has_more_time_for_a_large_entry)
{
    world_start(1);
    storaged.hangs = true;
    unsigned applies = storaged.calls[PROTO_APPLY];
    call_propose(1, LIMIT_VALUE_BYTES_CAP);
    while (storaged.calls[PROTO_APPLY] == applies)
        loop_turn(raftd.loop, 1);
    world_advance(LIMIT_VALUE_BYTES_CAP / FEED_LARGE_BYTES_PER_MS);
    ck_assert_uint_eq(feed_silence_ms(raftd.feed), 0);
    world_advance(ELECTION_MS);
    ck_assert_uint_eq(feed_silence_ms(raftd.feed), ELECTION_MS);
    world_stop();
}
END_TEST

UNIT_MAIN("request_limits", test_large_entry_is_copied_once_in_a_turn,
          test_storaged_has_more_time_for_a_large_entry, test_time_of_a_drain,
          test_drain_ends_when_the_front_end_knows_of_it,
          test_leader_stops_when_its_successor_leads, test_uncommitted_bytes,
          test_uncommitted_bytes_on_a_tight_disk, test_results_that_exceed_a_frame_are_unknown,
          test_window_and_batches_of_entries, test_waiting_reads, test_waiting_leases,
          test_calls_to_a_hung_storaged, test_silence_of_storaged, test_absence_of_storaged,
          test_calls_for_expired_leases, test_results_of_an_apply_that_timed_out_are_unknown)
