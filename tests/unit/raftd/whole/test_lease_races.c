/* The leader's part in renewals and expiries (invariant 23), in races that are too rare for the simulator. */
#include "tests/unit/raftd/whole/world.h"

#define ID 1u /* of the lease in call_renew */

/* Later entries are not committed. */
static void stop_commits(void)
{
    members.stored_max = core()->terms.last_index;
}

/* Replies to a LEASE_POLL. Returns whether raftd has appended the expiry. */
static bool report_expiry(struct bus_route route)
{
    uint64_t last = core()->terms.last_index;
    struct buffer report = {0}, command = {0};
    propose_begin(&report);
    lease_revoke_encode(&command, &(struct lease_revoke){ID, .is_expired = true});
    propose_take(&report, &command, true);
    bus_reply(&route, PROTO_LEASE_POLLED, &report);
    buffer_free(&report);
    world_settle();
    return core()->terms.last_index > last;
}

static struct call *grant(void)
{
    struct buffer command = {0};
    lease_grant_as_encode(&command, &(struct lease_grant_as){1000, ID});
    return call_command(&command);
}

START_TEST(test_renewal_waits_only_for_committed_entries)
{
    world_start(3);
    stop_commits();
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    ck_assert_uint_eq(status_of(call_renew()), PROTO_STATUS_OK);
    ck_assert_uint_eq(storaged.use.index_min, core()->commit_index);
    world_stop();
}
END_TEST

/* The new process does not know what the old one has reported. */
START_TEST(test_renewal_waits_for_an_expiry_after_a_restart_of_storaged)
{
    world_start(3);
    stop_commits();
    ck_assert(report_expiry(storaged.poll_route));
    storaged_stop();
    storaged.restarts++;
    storaged_start();
    for (unsigned polls = storaged.calls[PROTO_LEASE_POLL];
         storaged.calls[PROTO_LEASE_POLL] == polls;) {
        world_advance(1);
        loop_turn(raftd.loop, 1);
    }
    ck_assert_uint_eq(status_of(call_renew()), PROTO_STATUS_OK);
    ck_assert_uint_eq(storaged.use.index_min, core()->commit_index + 1);
    world_stop();
}
END_TEST

START_TEST(test_renewal_alone_replaces_a_leader_whose_storaged_hangs)
{
    world_start(2);
    storaged.hangs = true;
    call_renew();
    for (unsigned ms = 0; !core()->transfer_to; ms += STEP_MS, world_advance(STEP_MS)) {
        ck_assert_uint_le(ms, ELECTION_MS);
        events_on_state(&raftd, OTHER, &(struct peer_state){.health = PROTO_STATUS_OK});
    }
    storaged_resume();
    world_stop();
}
END_TEST

/* Otherwise storaged would repeat expiries that are on their way, and load deadlines that are being cleared. */
START_TEST(test_poll_waits_for_the_whole_log)
{
    world_start(3);
    stop_commits();
    ck_assert(report_expiry(storaged.poll_route));
    ck_assert_uint_eq(storaged.poll.index_min, core()->commit_index + 1);
    world_stop();
}
END_TEST

/* The leader in between may have renewed the lease. */
START_TEST(test_report_for_an_earlier_leadership_is_ignored)
{
    world_start(3);
    struct bus_route earlier = storaged.poll_route;
    members_lead(core()->hard_state.term + 1);
    world_advance(2 * ELECTION_MS + 2 * STEP_MS);
    ck_assert(consensus_is_leader(raftd.consensus));
    ck_assert(!report_expiry(earlier));
    ck_assert(report_expiry(storaged.poll_route));
    world_stop();
}
END_TEST

/* A grant that storaged had not seen may have succeeded, or have failed because the lease existed. */
START_TEST(test_expiry_ends_no_later_lease_with_the_same_id)
{
    world_start(1);
    ck_assert_uint_eq(status_of(grant()), PROTO_STATUS_OK);
    ck_assert(!report_expiry(storaged.poll_route));
    ck_assert_uint_eq(storaged.use.index_min, core()->terms.last_index);

    ck_assert_uint_eq(status_of(grant()), PROTO_STATUS_OK);
    storaged.hangs = true;
    ck_assert(!report_expiry(storaged.poll_route));
    uint64_t last = core()->terms.last_index;
    struct call *held = grant();
    ck_assert_uint_eq(status_of(held), PENDING);
    ck_assert_uint_eq(core()->terms.last_index, last);
    storaged.lease_status = PROTO_STATUS_NOT_FOUND;
    storaged_resume();
    ck_assert_uint_eq(core()->terms.last_index, last + 1); /* the expiry */
    world_advance(STEP_MS);
    ck_assert_uint_eq(held->status, PROTO_STATUS_OK);
    world_stop();
}
END_TEST

/* In this world, no member and no front end answers a barrier. */
START_TEST(test_hung_processes_delay_an_expiry_by_a_second)
{
    world_start(3);
    bus_reply(&storaged.due_route, PROTO_LEASE_DUE_OK, lease_due_message(7));
    world_advance(ELECTION_MS - STEP_MS);
    ck_assert_uint_eq(storaged.passed_ms, 0);
    world_advance(STEP_MS);
    ck_assert_uint_eq(storaged.passed_ms, 7);
    storaged_stop();
    storaged_start_again();
    ck_assert_uint_eq(storaged.passed_ms, 0); /* the barrier was for the earlier process */
    world_stop();
}
END_TEST

/* The members' replies are late, and so may be renewals that have reached the members in time. */
START_TEST(test_pause_of_the_leader_keeps_renewals_and_holds_the_barrier)
{
    world_start(3);
    uint64_t term = core()->hard_state.term;
    members.are_silent = true;
    struct call *renewal = call_renew();
    world_advance(ELECTION_MS - STEP_MS);
    bus_reply(&storaged.due_route, PROTO_LEASE_DUE_OK, lease_due_message(7));
    world_settle();
    world_advance(3 * STEP_MS);
    ck_assert(!consensus_has_leader(raftd.consensus));
    members.are_silent = false;
    events_on_message(&raftd, &(struct raft_message){.type = RAFT_HEARTBEAT_REPLY,
                                                     .from = OTHER,
                                                     .to = core()->self,
                                                     .term = term,
                                                     .index = core()->terms.last_index,
                                                     .round = core()->round,
                                                     .ok = true});
    ck_assert_uint_eq(status_of(renewal), PROTO_STATUS_OK);
    world_advance(ELECTION_MS - STEP_MS);
    ck_assert_uint_eq(storaged.passed_ms, 0);
    world_advance(ELECTION_MS + STEP_MS);
    ck_assert_uint_eq(storaged.passed_ms, 7);
    ck_assert_uint_eq(core()->hard_state.term, term);
    world_stop();
}
END_TEST

/* The new process would let leases expire without a barrier until it gets LEASE_DUE. */
START_TEST(test_restart_of_storaged_cancels_the_barrier)
{
    world_start(3);
    bus_reply(&storaged.due_route, PROTO_LEASE_DUE_OK, lease_due_message(7));
    world_settle();
    unsigned calls = storaged.calls[PROTO_LEASE_DUE];
    storaged_stop();
    storaged_start_again();
    ck_assert_uint_eq(storaged.calls[PROTO_LEASE_DUE], calls + 1);
    world_stop();
}
END_TEST

UNIT_MAIN("lease_races", test_restart_of_storaged_cancels_the_barrier,
          test_renewal_waits_only_for_committed_entries,
          test_renewal_waits_for_an_expiry_after_a_restart_of_storaged,
          test_renewal_alone_replaces_a_leader_whose_storaged_hangs,
          test_poll_waits_for_the_whole_log, test_report_for_an_earlier_leadership_is_ignored,
          test_expiry_ends_no_later_lease_with_the_same_id,
          test_pause_of_the_leader_keeps_renewals_and_holds_the_barrier,
          test_hung_processes_delay_an_expiry_by_a_second)
