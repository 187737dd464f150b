/* When a member counts as slower than the others (raftd/health/pace.h). */
#include "tests/unit/unit.h"

#include "proto/status/conditions.h"
#include "raftd/health/pace.h"

#define STEP_MS 100u

static struct pace pace;
static struct pace_facts facts;
static uint32_t ever, always; /* the conditions during the last call of `run` */

static void begin(uint64_t quorum_sync_ms)
{
    pace = (struct pace){0};
    facts = (struct pace_facts){
        .now_ms = 1000000, .late_ms = 1000, .read_ms = 3000, .quorum_sync_ms = quorum_sync_ms};
    ck_assert_uint_eq(pace_update(&pace, &facts), 0);
}

static uint32_t after(uint64_t ms)
{
    for (; ms > STEP_MS; ms -= STEP_MS) {
        facts.now_ms += STEP_MS;
        (void)pace_update(&pace, &facts);
    }
    facts.now_ms += ms;
    return pace_update(&pace, &facts);
}

/* The others apply an entry in each step. A sync stores those that have arrived before it. */
static void run(unsigned syncs, uint64_t sync_ms)
{
    ever = 0;
    always = UINT32_MAX;
    while (syncs--) {
        uint64_t last_index = ++facts.newest_index;
        for (facts.sync_ms = 0; facts.sync_ms <= sync_ms; facts.sync_ms += STEP_MS) {
            uint32_t found = after(facts.sync_ms ? STEP_MS : 0);
            ever |= found;
            always &= found;
            facts.newest_index++;
        }
        facts.sync_ms = 0;
        facts.persisted_index = facts.applied_index = last_index;
    }
}

START_TEST(test_lasting_slowness_has_a_steady_verdict)
{
    static const struct {
        uint64_t own_ms, quorum_ms;
        uint32_t conditions;
    } rows[] = {
        {700, 0, 0},
        {1200, 700, 0},
        {1200, 301, 0},
        {1200, 300, IS(disk_slow)},
        {2000, 0, IS(disk_slow)},
        {2900, 0, IS(disk_slow)},
        {3100, 0, IS(disk_slow) | IS(disk_stalled)},
        {60000, 5000, IS(disk_slow) | IS(disk_stalled)},
        {5000, 5000, 0},
        {5000, UINT64_MAX, 0},
    };
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        begin(rows[i].quorum_ms);
        run(3, rows[i].own_ms);
        run(20, rows[i].own_ms);
        ck_assert_msg(ever == rows[i].conditions && always == ever, "row %u: %x, %x", i, ever,
                      always);
        run(1, 0);
        run(1, 0);
        ck_assert_uint_eq(ever, 0);
    }
}
END_TEST

START_TEST(test_separate_stalls_do_not_add_up)
{
    begin(0);
    for (unsigned i = 0; i < 10; i++) {
        run(1, 2900);
        ck_assert_uint_eq(ever, 0);
        run(1, 0);
    }
}
END_TEST

START_TEST(test_long_election_timeout_only_delays_the_verdict)
{
    static const uint64_t syncs_ms[] = {1000, 2500, 6000, 15000};
    for (unsigned i = 0; i < sizeof(syncs_ms) / sizeof(*syncs_ms); i++) {
        begin(0);
        facts.late_ms = 10000;
        facts.read_ms = PACE_LASTING * facts.late_ms;
        run((unsigned)(facts.read_ms / syncs_ms[i]) - 1, syncs_ms[i]);
        ck_assert_uint_eq(ever, 0);
        run(1, syncs_ms[i]);
        run(10, syncs_ms[i]);
        ck_assert_uint_eq(always, IS(disk_slow));
    }
}
END_TEST

START_TEST(test_idle_disk_is_not_slow)
{
    begin(0);
    run(3, 2000);
    facts.newest_index = facts.applied_index;
    ck_assert_uint_eq(after(0), IS(disk_slow));
    ck_assert_uint_eq(after(PACE_LASTING * facts.late_ms), 0);
}
END_TEST

START_TEST(test_lag_has_three_causes)
{
    begin(0);
    facts.newest_index = 1;
    ck_assert_uint_eq(after(0), 0);
    ck_assert_uint_eq(after(facts.read_ms + facts.late_ms - 1), 0);
    ck_assert_uint_eq(after(1), IS(lagging));
    facts.persisted_index = 1;
    ck_assert_uint_eq(after(0), IS(store_stalled));
    facts.is_disk_full = true;
    ck_assert_uint_eq(after(0), IS(disk_stalled));
    facts.newest_index = 0; /* the reports pause */
    ck_assert_uint_eq(after(0), 0);
    facts.newest_index = 1;
    ck_assert_uint_eq(after(0), IS(disk_stalled));
}
END_TEST

START_TEST(test_node_gets_time_to_catch_up_after_a_slow_vote)
{
    begin(0);
    facts.now_ms += 10000;
    facts.newest_index = 1;
    ck_assert_uint_eq(after(facts.read_ms), 0);
}
END_TEST

START_TEST(test_syncs_that_are_barely_in_time_do_not_hide_late_ones)
{
    begin(0);
    for (unsigned i = 0; i < 10; i++) {
        run(10, 900);
        run(1, 2000);
        ck_assert_uint_eq(ever, 0);
    }
    run(1, 900);
    run(1, 2000);
    ck_assert_uint_eq(ever, IS(disk_slow));
}
END_TEST

UNIT_MAIN("pace", test_syncs_that_are_barely_in_time_do_not_hide_late_ones,
          test_node_gets_time_to_catch_up_after_a_slow_vote,
          test_lasting_slowness_has_a_steady_verdict, test_separate_stalls_do_not_add_up,
          test_long_election_timeout_only_delays_the_verdict, test_idle_disk_is_not_slow,
          test_lag_has_three_causes)
