/* Which samples a node keeps, and when it considers itself to be behind. */
#include "tests/unit/unit.h"

#include "raftd/core/raft.h"
#include "raftd/status/samples.h"

static struct samples *all;

static void add(uint64_t member, uint64_t time_ms, uint64_t arrived_ms)
{
    samples_add(all, member, &(struct node_sample){.time_ms = time_ms, .keys = member}, arrived_ms);
}

/* Checks the samples after a moment: how many, and the time of the first and of the last. */
static void expect(uint64_t member, uint64_t since_ms, unsigned count, uint64_t first_ms,
                   uint64_t last_ms)
{
    unsigned found;
    const struct node_sample *samples = samples_after(all, member, since_ms, &found);
    ck_assert_uint_eq(found, count);
    for (unsigned i = 0; i < found; i++)
        ck_assert_uint_eq(samples[i].keys, member);
    if (!count)
        return;
    ck_assert_uint_eq(samples[0].time_ms, first_ms);
    ck_assert_uint_eq(samples[count - 1].time_ms, last_ms);
}

START_TEST(test_samples_has_new_samples_and_the_one_before)
{
    all = samples_new();
    expect(7, 0, 0, 0, 0);
    add(7, 100, 1000);
    expect(7, UINT64_MAX, 1, 100, 100);
    for (uint64_t i = 2; i <= 5; i++)
        add(7, 100 * i, 1000 * i);
    expect(7, 0, 5, 100, 500);
    expect(7, 3000, 3, 300, 500);
    expect(7, 4999, 2, 400, 500);
    expect(7, 5000, 2, 400, 500); /* never without the newest */
    expect(8, 0, 0, 0, 0);
    samples_free(all);
}
END_TEST

START_TEST(test_samples_ignores_repeated_samples_and_fills_gaps)
{
    all = samples_new();
    for (uint64_t i = 1; i <= 3; i++)
        add(7, i, i);
    for (uint64_t i = 1; i <= 6; i++) /* all again after a new connection */
        add(7, i, 50);
    expect(7, 0, 6, 1, 6);
    expect(7, 10, 4, 3, 6); /* those that were missing */
    samples_free(all);
}
END_TEST

START_TEST(test_samples_follows_a_clock_that_is_set_back)
{
    all = samples_new();
    for (uint64_t i = 1; i <= 5; i++)
        add(7, 1000 * i, i);
    add(7, 2500, 6);
    expect(7, 0, 3, 1000, 2500);
    samples_free(all);
}
END_TEST

START_TEST(test_samples_is_limited)
{
    all = samples_new();
    for (uint64_t i = 1; i <= 2 * SAMPLES_MAX; i++)
        add(7, i, i);
    expect(7, 0, SAMPLES_MAX, SAMPLES_MAX + 1, 2 * SAMPLES_MAX);
    for (uint64_t member = 100; member < 100 + RAFT_MEMBERS_MAX; member++)
        add(member, 1, 1000 + member);
    expect(7, 0, 0, 0, 0); /* it was silent for longest */
    expect(100, 0, 1, 1, 1);
    samples_free(all);
}
END_TEST

static void expect_lag(uint64_t index, uint64_t now_ms, uint64_t entries, uint64_t lag_ms)
{
    struct node_sample sample = {.applied_index = index};
    samples_set_lag(all, &sample, now_ms);
    ck_assert_uint_eq(sample.lag_entries, entries);
    ck_assert_uint_eq(sample.lag_ms, lag_ms);
}

START_TEST(test_samples_lag_needs_entries_that_are_known_for_long)
{
    all = samples_new();
    expect_lag(5, 100000, 0, 0);
    samples_mark(all, 10, 100000);
    expect_lag(5, 100001, 0, 0); /* they may arrive any moment */
    expect_lag(5, 100000 + SAMPLES_SETTLE_MS, 5, SAMPLES_SETTLE_MS);
    samples_mark(all, 8, 105000); /* another member is behind, too */
    samples_mark(all, 30, 105000);
    samples_mark(all, 40, 105000 + SAMPLES_MARK_MS - 1);
    expect_lag(5, 106000, 35, 6000);
    expect_lag(10, 106000, 0, 0);
    expect_lag(10, 110000, 30, 5000);
    expect_lag(40, 200000, 0, 0);
    samples_free(all);
}
END_TEST

START_TEST(test_samples_lag_of_an_idle_cluster_is_zero)
{
    all = samples_new();
    samples_mark(all, 10, 1000);
    samples_mark(all, 11, 3600000); /* the first entry after an hour */
    expect_lag(10, 3600001, 0, 0);
    for (uint64_t i = 0; i < 2 * SAMPLES_MAX; i++)
        samples_mark(all, 12 + i, 3600000 + i * NODE_SAMPLE_MS);
    /* The marks before that are forgotten. */
    expect_lag(12, 3600000 + (2 * SAMPLES_MAX - 1) * NODE_SAMPLE_MS, 2 * SAMPLES_MAX - 1,
               SAMPLES_MS);
    samples_free(all);
}
END_TEST

UNIT_MAIN("samples", test_samples_has_new_samples_and_the_one_before,
          test_samples_ignores_repeated_samples_and_fills_gaps,
          test_samples_follows_a_clock_that_is_set_back, test_samples_is_limited,
          test_samples_lag_needs_entries_that_are_known_for_long,
          test_samples_lag_of_an_idle_cluster_is_zero)
