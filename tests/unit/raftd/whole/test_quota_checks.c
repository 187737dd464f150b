/* At the quota, the leader proposes only what its storaged allows (quota_checks.h). */
#include "tests/unit/raftd/whole/world.h"

static uint64_t start_at_quota(unsigned voters)
{
    storaged.needs_checks = true;
    world_start(voters);
    return core()->terms.last_index;
}

START_TEST(test_no_check_below_the_quota)
{
    world_start(1);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    ck_assert_uint_eq(storaged.calls[PROTO_QUOTA_CHECK], 0);
    world_stop();
}
END_TEST

START_TEST(test_refused_commands_do_not_enter_the_log)
{
    uint64_t last = start_at_quota(1);
    storaged.verdict = PROTO_STATUS_OVER_QUOTA;
    ck_assert_uint_eq(status_of(call_propose(LIMIT_BATCH_RECORDS_MAX, 1)), PROTO_STATUS_OVER_QUOTA);
    ck_assert_uint_eq(core()->terms.last_index, last);
    ck_assert_uint_eq(storaged.check.index_min, last);
    storaged.verdict = PROTO_STATUS_OK;
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_OK);
    world_stop();
}
END_TEST

START_TEST(test_a_full_queue_still_takes_small_batches)
{
    enum { BATCHES = 8, BYTES = LIMIT_UNCOMMITTED_BYTES_MAX / BATCHES - 100 };
    (void)start_at_quota(1);
    storaged.hangs = true;
    storaged.verdict = PROTO_STATUS_OVER_QUOTA;
    for (unsigned i = 0; i < BATCHES; i++)
        ck_assert_uint_eq(status_of(call_propose(1, BYTES)), PENDING);
    ck_assert_uint_eq(status_of(call_propose(1, QUOTA_CHECKS_SMALL_BYTES)), PROTO_STATUS_BUSY);
    ck_assert_uint_eq(status_of(call_propose(1, QUOTA_CHECKS_SMALL_BYTES / 2)), PENDING);
    storaged_resume();
    for (unsigned i = 0; i < BATCHES; i++)
        world_settle();
    ck_assert_uint_eq(calls_with(PROTO_STATUS_OVER_QUOTA), BATCHES + 1);
    world_stop();
}
END_TEST

START_TEST(test_a_late_verdict_proposes_nothing)
{
    uint64_t last = start_at_quota(1);
    storaged.hangs = true;
    (void)call_propose(1, 1);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    world_advance(QUOTA_CHECK_WAIT_MS + STEP_MS);
    ck_assert_uint_eq(calls_with(PROTO_STATUS_BUSY), 2);
    storaged_resume();
    ck_assert_uint_eq(core()->terms.last_index, last);
    world_stop();
}
END_TEST

START_TEST(test_waiting_batches_go_to_the_next_leader)
{
    config.follower_mode = FOLLOWER_FORWARD;
    uint64_t last = start_at_quota(3);
    storaged.hangs = true;
    (void)call_propose(1, 1);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    members_lead(core()->hard_state.term + 1);
    storaged_resume();
    world_advance(STEP_MS);
    ck_assert_uint_eq(members.forwards, 2);
    ck_assert_uint_eq(core()->terms.last_index, last);
    world_stop();
}
END_TEST

UNIT_MAIN("quota_checks", test_no_check_below_the_quota, test_refused_commands_do_not_enter_the_log,
          test_a_full_queue_still_takes_small_batches, test_a_late_verdict_proposes_nothing,
          test_waiting_batches_go_to_the_next_leader)
