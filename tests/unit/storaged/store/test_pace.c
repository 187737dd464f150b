/* The pauses of the warm-up, on simulated disks. */
#include "tests/unit/unit.h"

#include "storaged/store/pace.h"

#include <sys/param.h>

#define PERIOD_US INT64_C(100000)

static struct pace pace;

struct outcome {
    int64_t loads, longest_us;
};

/* One second on a disk that grants so many loads in each period. */
static struct outcome run(int64_t granted, int64_t load_us)
{
    static int64_t now_us, period, used;
    struct outcome outcome = {0};
    for (int64_t end = period + 10; period < end; outcome.loads++) {
        int64_t began_us = now_us + pace.pause_us;
        now_us = used < granted ? began_us : MAX(began_us, (period + 1) * PERIOD_US);
        used = now_us / PERIOD_US == period ? used + 1 : 1;
        period = now_us / PERIOD_US;
        now_us += load_us;
        outcome.longest_us = MAX(outcome.longest_us, now_us - began_us);
        pace_note(&pace, now_us - began_us);
    }
    return outcome;
}

START_TEST(test_pace_shortens_stalls_and_uses_all_that_is_granted)
{
    static const int64_t granted[] = {6, 4, 50, 3, 12};
    for (size_t i = 0; i < sizeof(granted) / sizeof(*granted); i++) {
        (void)run(granted[i], 1000);
        struct outcome outcome = run(granted[i], 1000);
        ck_assert_int_le(outcome.longest_us, 26000);
        ck_assert_int_eq(outcome.loads, 10 * granted[i]);
    }
}
END_TEST

START_TEST(test_pace_has_no_pauses_on_an_even_disk)
{
    for (int64_t load_us = 100; load_us < 10 * PERIOD_US; load_us += load_us / 4) {
        pace = (struct pace){0};
        for (int64_t i = 0; i < 2000; i++) {
            pace_note(&pace, load_us + load_us * (i % 7) / 10);
            ck_assert_int_eq(pace.pause_us, 0);
        }
    }
}
END_TEST

START_TEST(test_pace_ends_its_pauses_with_the_throttling)
{
    (void)run(3, 1000);
    ck_assert_int_gt(pace.pause_us, 0);
    (void)run(INT64_MAX, 1000);
    ck_assert_int_eq(pace.pause_us, 0);
}
END_TEST

UNIT_MAIN("pace", test_pace_shortens_stalls_and_uses_all_that_is_granted,
          test_pace_has_no_pauses_on_an_even_disk, test_pace_ends_its_pauses_with_the_throttling)
