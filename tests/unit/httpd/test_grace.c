/* The rule that sends clients away (invariant 28), alone, with a clock that the test moves. */
#include "tests/unit/unit.h"

#include "common/process/inherit.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/status/grace.h"
#include "httpd/http/share.h"

#define PATIENCE_MS 2500u

static const struct config config = {.election_timeout_ms = 1000};
static struct front front;
static uint32_t conditions;
static bool is_crash_loop;
static enum inherit_mark mark;
static uint64_t now_ms, due_ms;

/* ---- the rest of the process ---- */

__typeof__(loop_now_ms) __wrap_loop_now_ms;
uint64_t __wrap_loop_now_ms(const struct loop *loop)
{
    return now_ms;
}

__typeof__(loop_again_at) __wrap_loop_again_at;
void __wrap_loop_again_at(struct loop *loop, struct loop_timer *timer, uint64_t at_ms)
{
    ck_assert_uint_gt(at_ms, now_ms);
    due_ms = due_ms > now_ms && due_ms < at_ms ? due_ms : at_ms;
}

__typeof__(inherit_has_mark) __wrap_inherit_has_mark;
bool __wrap_inherit_has_mark(enum inherit_mark asked)
{
    return asked == mark;
}

__typeof__(share_is_crash_loop) __wrap_share_is_crash_loop;
bool __wrap_share_is_crash_loop(void)
{
    return is_crash_loop;
}

/* ---- helpers ---- */

static void begin(enum availability_others others)
{
    front = (struct front){.config = &config};
    front.availability.state.kind = AVAILABILITY_MEMBER;
    front.availability.others = (uint8_t)others;
    conditions = mark = 0;
    now_ms = 1000000;
    due_ms = 0;
}

/* Whether the node diverts after this time, in which only the rule's own timer causes turns. */
static bool diverts_after(uint64_t ms)
{
    uint64_t end_ms = now_ms + ms;
    grace_at_turn_end(&front, conditions);
    while (due_ms > now_ms && due_ms <= end_ms) {
        now_ms = due_ms;
        grace_at_turn_end(&front, conditions);
    }
    now_ms = end_ms;
    return drain_reason(&front);
}

static enum clients level_after(uint64_t ms)
{
    bool diverts = diverts_after(ms);
    ck_assert(diverts == (front.grace.level >= CLIENTS_READS_DRAINED));
    return front.grace.level;
}

/* ---- tests ---- */

START_TEST(test_each_condition_has_its_level_if_it_lasts_and_others_may_serve)
{
    uint32_t left = ~IS(not_member);
    for (const struct condition *each; (each = conditions_first(left)); left &= ~each->bit) {
        begin(OTHERS_NONE);
        conditions = each->bit;
        ck_assert_uint_eq(level_after(60000), CLIENTS_STAY);
        front.availability.others = OTHERS_UNABLE;
        if (!(conditions & WITHOUT_RAFTD))
            ck_assert_uint_eq(level_after(60000), CLIENTS_STAY);
        front.availability.others = OTHERS_MAY_SERVE;
        ck_assert_uint_eq(level_after(PATIENCE_MS - 1), CLIENTS_STAY);
        ck_assert_uint_eq(level_after(1), each->clients);
        ck_assert_str_eq(front.grace.reason.code, each->clients ? each->code : "");
        conditions = 0;
        if (each->effects & MAY_RECUR)
            ck_assert_uint_eq(level_after(TIMEOUTS_STABLE_MS - 1), each->clients);
        ck_assert_uint_eq(level_after(1), CLIENTS_STAY);
    }
}
END_TEST

START_TEST(test_slow_node_has_the_whole_patience_for_a_restart_or_an_election)
{
    begin(OTHERS_MAY_SERVE);
    conditions = IS(disk_slow) | IS(disk_full);
    ck_assert_uint_eq(level_after(60000), CLIENTS_STEERED);
    ck_assert_uint_eq(grace_read_ms(&front, 9000), 9000);
    conditions |= IS(raftd_down) | IS(no_leader);
    ck_assert_uint_eq(level_after(PATIENCE_MS - 1), CLIENTS_STEERED);
    ck_assert_uint_eq(level_after(1), CLIENTS_SHUT_OUT);
}
END_TEST

START_TEST(test_daemon_that_cannot_start_gets_no_patience)
{
    begin(OTHERS_MAY_SERVE);
    conditions = IS(storaged_down);
    mark = INHERIT_FAILURE_OF(INHERIT_RESTART_RAFTD);
    ck_assert_uint_eq(level_after(100), CLIENTS_STAY);
    conditions = IS(raftd_down);
    ck_assert_uint_eq(level_after(0), CLIENTS_SHUT_OUT);
    conditions = mark = 0;
    ck_assert_uint_eq(level_after(TIMEOUTS_STABLE_MS), CLIENTS_STAY);
    front.availability.others = OTHERS_NONE;
    conditions = IS(storaged_down);
    mark = INHERIT_FAILURE_OF(INHERIT_RESTART_STORAGED);
    ck_assert_uint_eq(level_after(60000), CLIENTS_STAY);
}
END_TEST

START_TEST(test_daemon_that_responds_slowly_keeps_its_clients)
{
    begin(OTHERS_MAY_SERVE);
    for (unsigned i = 0; i < 10; i++) {
        conditions = i % 2 ? IS(raftd_hangs) : IS(storaged_hangs);
        ck_assert(!diverts_after(PATIENCE_MS - 1));
        conditions = 0;
        ck_assert(!diverts_after(0));
    }
}
END_TEST

START_TEST(test_node_diverts_for_as_long_as_it_is_no_member)
{
    for (unsigned kind = 0; kind <= AVAILABILITY_KIND_MAX; kind++) {
        begin(OTHERS_NONE);
        front.availability.state.kind = (uint8_t)kind;
        conditions = condition_if(kind != AVAILABILITY_MEMBER, IS(not_member));
        ck_assert(diverts_after(0) ==
                  (kind != AVAILABILITY_MEMBER && kind != AVAILABILITY_UNKNOWN));
        (void)diverts_after(60000);
        front.availability.state.kind = AVAILABILITY_MEMBER;
        conditions = 0;
        ck_assert(!diverts_after(0));
    }
}
END_TEST

START_TEST(test_restarts_do_not_divert_but_a_crash_loop_does)
{
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++) {
        begin(OTHERS_MAY_SERVE);
        for (unsigned restart = 0; restart < 5; restart++) {
            conditions = peer == UPSTREAM_RAFTD ? IS(raftd_down) : IS(storaged_down);
            ck_assert(!diverts_after(PATIENCE_MS - 1));
            conditions = 0;
            ck_assert(!diverts_after(TIMEOUTS_STABLE_MS));
        }
        for (unsigned crash = 1; crash <= 20; crash++) {
            conditions = peer == UPSTREAM_RAFTD ? IS(raftd_down) : IS(storaged_down);
            ck_assert(diverts_after(PATIENCE_MS / 5) == (crash >= 5));
            conditions = 0;
            ck_assert(diverts_after(TIMEOUTS_STABLE_MS - 1) == (crash >= 5));
        }
        ck_assert(!diverts_after(1));
    }
}
END_TEST

START_TEST(test_node_without_raftd_diverts_unless_it_is_alone)
{
    for (unsigned others = OTHERS_NONE; others <= OTHERS_MAY_SERVE; others++) {
        begin((enum availability_others)others);
        conditions = IS(raftd_down);
        ck_assert(diverts_after(PATIENCE_MS) == (others != OTHERS_NONE));
    }
}
END_TEST

START_TEST(test_end_of_a_quorum_loss_needs_no_healing)
{
    begin(OTHERS_MAY_SERVE);
    conditions = IS(no_leader);
    ck_assert(diverts_after(60000));
    front.availability.others = OTHERS_UNABLE;
    ck_assert(!diverts_after(0));
}
END_TEST

START_TEST(test_sick_node_diverts_during_an_election_but_not_if_all_are_sick)
{
    begin(OTHERS_MAY_SERVE);
    conditions = IS(disk_stalled);
    ck_assert(diverts_after(PATIENCE_MS));
    conditions |= IS(no_leader);
    front.availability.others = OTHERS_UNABLE;
    ck_assert(diverts_after(TIMEOUTS_STABLE_MS - 1));
    ck_assert(!diverts_after(1));
}
END_TEST

START_TEST(test_reads_do_not_outwait_the_patience)
{
    begin(OTHERS_MAY_SERVE);
    ck_assert_uint_eq(grace_read_ms(&front, 9000), 9000);
    conditions = IS(lagging);
    ck_assert(!diverts_after(0));
    ck_assert_uint_eq(grace_read_ms(&front, 9000), PATIENCE_MS + 250);
    ck_assert_uint_eq(grace_read_ms(&front, 100), 100);
    ck_assert(diverts_after(PATIENCE_MS));
    ck_assert_uint_eq(grace_read_ms(&front, 9000), 250);
    front.availability.state.kind = AVAILABILITY_LEARNING;
    conditions = IS(not_member);
    ck_assert(diverts_after(0));
    ck_assert_uint_eq(grace_read_ms(&front, 9000), PATIENCE_MS + 250);
    ck_assert(diverts_after(PATIENCE_MS));
    ck_assert_uint_eq(grace_read_ms(&front, 9000), 250);
}
END_TEST

START_TEST(test_diversion_of_a_front_end_that_crashes_in_a_loop)
{
    is_crash_loop = true;
    begin(OTHERS_MAY_SERVE);
    ck_assert(diverts_after(0));
    ck_assert_str_eq(drain_reason(&front)->code, reason_front_end_fails);
    ck_assert(diverts_after(TIMEOUTS_STABLE_MS - 1));
    ck_assert_uint_lt(grace_read_ms(&front, 3000), 1000);
    ck_assert(!diverts_after(1));
    begin(OTHERS_NONE);
    ck_assert(!diverts_after(0));
    is_crash_loop = false;
}
END_TEST

UNIT_MAIN("grace", test_diversion_of_a_front_end_that_crashes_in_a_loop,
          test_reads_do_not_outwait_the_patience,
          test_each_condition_has_its_level_if_it_lasts_and_others_may_serve,
          test_slow_node_has_the_whole_patience_for_a_restart_or_an_election,
          test_daemon_that_cannot_start_gets_no_patience,
          test_daemon_that_responds_slowly_keeps_its_clients,
          test_node_diverts_for_as_long_as_it_is_no_member,
          test_restarts_do_not_divert_but_a_crash_loop_does,
          test_node_without_raftd_diverts_unless_it_is_alone,
          test_end_of_a_quorum_loss_needs_no_healing,
          test_sick_node_diverts_during_an_election_but_not_if_all_are_sick)
