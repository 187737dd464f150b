/* The leader refuses commands for their work, the most expensive ones first (backlog.h). */
#include "tests/unit/raftd/whole/world.h"

#include "proto/commands/envelope.h"
#include "raftd/replication/backlog.h"

#define EXPENSIVE (BACKLOG_CHEAP_STEPS + 1)
#define HEAVY (WORK_LIGHT_MAX + 1)

static uint16_t status_with(uint32_t steps)
{
    return status_of(call_propose_work(steps));
}

static void assert_all_are_accepted_again(void)
{
    storaged_resume();
    ck_assert_uint_eq(calls_with(PENDING), 0);
    ck_assert_uint_eq(status_with(WORK_MAX), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_with(WORK_MAX), PROTO_STATUS_OK);
    world_stop();
}

START_TEST(test_backlog_refuses_a_burst_by_its_steps)
{
    world_start(1);
    storaged.hangs = true;
    ck_assert_uint_eq(status_with(WORK_MAX), PENDING);
    uint64_t last = core()->terms.last_index;
    ck_assert_uint_eq(status_with(HEAVY), PROTO_STATUS_BUSY);
    ck_assert_uint_eq(core()->terms.last_index, last);
    for (unsigned i = 0; i < BACKLOG_EXPENSIVE_STEPS / WORK_LIGHT_MAX; i++)
        ck_assert_uint_eq(status_with(WORK_LIGHT_MAX), PENDING);
    ck_assert_uint_eq(status_with(EXPENSIVE), PROTO_STATUS_BUSY);
    for (unsigned steps = BACKLOG_EXPENSIVE_STEPS; steps < BACKLOG_STEPS_MAX;
         steps += LIMIT_BATCH_RECORDS_MAX * WORK_PLAIN)
        ck_assert_uint_eq(status_of(call_propose(LIMIT_BATCH_RECORDS_MAX, 1)), PENDING);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_BUSY);
    assert_all_are_accepted_again();
}
END_TEST

START_TEST(test_backlog_of_a_slow_storaged_is_bounded_in_time)
{
    world_start(1);
    storaged.hangs = true;
    ck_assert_uint_eq(status_with(EXPENSIVE), PENDING);
    world_advance(BACKLOG_LATE_MS);
    ck_assert_uint_eq(status_with(HEAVY), PROTO_STATUS_BUSY);
    ck_assert_uint_eq(status_with(EXPENSIVE), PROTO_STATUS_BUSY);
    ck_assert_uint_eq(status_with(BACKLOG_CHEAP_STEPS), PENDING);
    world_advance(BACKLOG_SLOW_MS - BACKLOG_LATE_MS + STEP_MS);
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PENDING);
    (void)status_of(call_propose(LIMIT_BATCH_RECORDS_MAX, 1));
    ck_assert_uint_eq(status_of(call_propose(1, 1)), PROTO_STATUS_BUSY);
    assert_all_are_accepted_again();
}
END_TEST

static bool admits(struct backlog *backlog, uint64_t link, uint64_t now_ms)
{
    struct buffer command = {0};
    envelope_encode(&command, &(struct envelope){.work_limit = WORK_MAX});
    struct backlog_batch batch = {.route = &(struct bus_route){.link = link}, .now_ms = now_ms};
    bool is_admitted =
        backlog_admit(backlog, &batch, (struct bytes){command.bytes, command.length});
    buffer_free(&command);
    return is_admitted;
}

START_TEST(test_backlog_lets_callers_take_turns_with_heavy_commands)
{
    struct backlog backlog = {0};
    ck_assert(admits(&backlog, 1, 0));
    ck_assert(!admits(&backlog, 2, 10));
    backlog_remove(&backlog, backlog.steps);
    ck_assert(!admits(&backlog, 1, 11));
    ck_assert(admits(&backlog, 2, 20));
    ck_assert(!admits(&backlog, 1, 21)); /* and it never returns */
    backlog_remove(&backlog, backlog.steps);
    ck_assert(admits(&backlog, 2, 21 + BACKLOG_YIELD_MS));
}
END_TEST

UNIT_MAIN("backlog", test_backlog_refuses_a_burst_by_its_steps,
          test_backlog_of_a_slow_storaged_is_bounded_in_time,
          test_backlog_lets_callers_take_turns_with_heavy_commands)
