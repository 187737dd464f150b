#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/config/moment.h"

#include <stdlib.h>
#include <time.h>

/* 2026-12-01 14:03:20 in UTC */
#define EXAMPLE_MS 1796133800000ull
#define HOUR_MS 3600000ull

static const struct {
    const char *text;
    enum moment_kind kind;
    uint64_t value;
} valid[] = {
    {"0", MOMENT_REVISION, 0},
    {"184467", MOMENT_REVISION, 184467},
    {"2026-12-01 14:03:20Z", MOMENT_TIME, EXAMPLE_MS},
    {"2026-12-01T14:03:20Z", MOMENT_TIME, EXAMPLE_MS},
    {"2026-12-01 14:03:20.5 UTC", MOMENT_TIME, EXAMPLE_MS + 500},
    {"2026-12-01T14:03:20.123456Z", MOMENT_TIME, EXAMPLE_MS + 123},
    {"2026-12-01 14:03:20+01:00", MOMENT_TIME, EXAMPLE_MS - HOUR_MS},
    {"2026-12-01 14:03:20 -0130", MOMENT_TIME, EXAMPLE_MS + HOUR_MS * 3 / 2},
    {"2026-12-01 14:03:20.5+01", MOMENT_TIME, EXAMPLE_MS + 500 - HOUR_MS}, /* from PostgreSQL */
    {"2026-12-01T14:03:20 01:00", MOMENT_TIME, EXAMPLE_MS - HOUR_MS},      /* '+' in a URL */
    {"2026-12-01 14:03Z", MOMENT_TIME, EXAMPLE_MS - 20000},
    {"2026-12-01 14:03", MOMENT_TIME, EXAMPLE_MS - 20000 - HOUR_MS},
    {"2026-12-01 14:03:20", MOMENT_TIME, EXAMPLE_MS - HOUR_MS}, /* in Berlin, in winter */
    {"2026-07-01 14:03:20", MOMENT_TIME, EXAMPLE_MS - 153 * 24 * HOUR_MS - 2 * HOUR_MS},
};

static const char *const invalid[] = {
    "",
    "yesterday",
    "-5",
    "5 ",
    "99999999999999999999999",
    "2026-12-01",
    "14:03:20",
    "2026-12-01 14",
    "2026-12-01 14:03:",
    "2026-12-01 14:0320",
    "2026-02-30 14:03:20",
    "2026-12-01 25:03:20",
    "2026-12-01 14:03:20 CET",
    "2026-12-01 14:03:20+1",
    "2026-12-01 14:03:20+1x",
    "2026-12-01 14:03 05",
    "2026-12-01 14:03:20+15:00",
    "2026-12-01 14:03:2001:00",
    "2026-12-01 14:03:20 +-1:00",
    "2026-12-01 14:03:20Z and more",
};

START_TEST(test_moment_accepts_revisions_and_times)
{
    setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
    tzset();
    for (unsigned i = 0; i < sizeof(valid) / sizeof(*valid); i++) {
        struct moment target;
        ck_assert_msg(moment_parse(valid[i].text, &target), "%s", valid[i].text);
        ck_assert_int_eq(target.kind, valid[i].kind);
        ck_assert_msg(target.value == valid[i].value, "%s: %llu", valid[i].text,
                      (unsigned long long)target.value);
    }
}
END_TEST

START_TEST(test_moment_refuses_everything_else)
{
    for (unsigned i = 0; i < sizeof(invalid) / sizeof(*invalid); i++) {
        struct moment target;
        ck_assert_msg(!moment_parse(invalid[i], &target), "%s", invalid[i]);
    }
}
END_TEST

START_TEST(test_moment_counts_a_duration_back)
{
    struct moment target;
    uint64_t before_ms = clock_wall_ms();
    ck_assert(moment_parse("1h30m", &target));
    ck_assert_int_eq(target.kind, MOMENT_TIME);
    ck_assert_uint_ge(target.value + 5400000, before_ms);
    ck_assert_uint_le(target.value + 5400000, clock_wall_ms());
    ck_assert(!moment_parse("99999d", &target)); /* before 1970 */
}
END_TEST

START_TEST(test_moment_prints_what_it_accepts)
{
    char text[MOMENT_BYTES];
    struct moment target;
    moment_format(EXAMPLE_MS + 999, text);
    ck_assert(moment_parse(text, &target));
    ck_assert_uint_eq(target.value, EXAMPLE_MS);
}
END_TEST

UNIT_MAIN("moment", test_moment_accepts_revisions_and_times, test_moment_refuses_everything_else,
          test_moment_counts_a_duration_back, test_moment_prints_what_it_accepts)
