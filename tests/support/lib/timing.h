/* Keeps the result of a test independent of the machine's speed: time bounds are enforced only with
 * CONURE_BENCH=1. List each case that has one in tests/bench/bounds/meson.build. */
#pragma once

#include <check.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* The deadline of every wait. Only a hang exceeds it. */
#define TIMING_PATIENCE_MS 120000u

static inline bool timing_is_enforced(void)
{
    const char *text = getenv("CONURE_BENCH");
    return text && !strcmp(text, "1");
}

/* For example: TIMING_BOUND(took_ms, <, 200). */
#define TIMING_BOUND(measured, relation, bound)                                                    \
    do {                                                                                           \
        double measured_ = (double)(measured), bound_ = (double)(bound);                           \
        ck_assert_msg(!timing_is_enforced() || measured_ relation bound_, "%s is %g, want %s %g",  \
                      #measured, measured_, #relation, bound_);                                    \
    } while (0)

/* How long to wait for something that takes at most `bound_ms` on an idle machine. */
static inline uint64_t timing_wait_ms(uint64_t bound_ms)
{
    return timing_is_enforced() || bound_ms > TIMING_PATIENCE_MS ? bound_ms : TIMING_PATIENCE_MS;
}

/* The real time, even if the test injects a clock. */
static inline uint64_t timing_now_us(clockid_t id)
{
    struct timespec now;
    (void)clock_gettime(id, &now);
    return (uint64_t)now.tv_sec * 1000000u + (uint64_t)now.tv_nsec / 1000u;
}

/* Repeats `step` until the condition holds, and does not evaluate it again after that. `fail` must
 * not return. */
#define WAIT_OR_FAIL(condition, step, bound_ms, fail)                                              \
    do {                                                                                           \
        uint64_t until_us_ = timing_now_us(CLOCK_MONOTONIC) + 1000 * timing_wait_ms(bound_ms);     \
        while (!(condition)) {                                                                     \
            if (timing_now_us(CLOCK_MONOTONIC) >= until_us_)                                       \
                (fail);                                                                            \
            (step);                                                                                \
        }                                                                                          \
    } while (0)

#define WAIT_UNTIL(condition, step)                                                                \
    WAIT_OR_FAIL(condition, step, TIMING_PATIENCE_MS, ck_abort_msg("timed out: %s", #condition))
