/* Replaces common/clock.c in the test program that includes it. The monotonic clock runs as usual,
 * until the test stops or advances it. */
#pragma once

#include "common/clock.h"
#include "tests/support/lib/timing.h"

static _Atomic uint64_t injected_offset_us; /* from the real clock, modulo 2^64 */
static _Atomic uint64_t injected_stop_us = UINT64_MAX;

uint64_t clock_monotonic_us(void)
{
    uint64_t now_us = timing_now_us(CLOCK_MONOTONIC) + injected_offset_us;
    uint64_t stop_us = injected_stop_us;
    return now_us < stop_us ? now_us : stop_us;
}

uint64_t clock_monotonic_ms(void)
{
    return clock_monotonic_us() / 1000;
}

uint64_t clock_boot_ms(void)
{
    return timing_now_us(CLOCK_BOOTTIME) / 1000;
}

uint64_t clock_wall_ms(void)
{
    return timing_now_us(CLOCK_REALTIME) / 1000;
}

/* No later timer fires, however long the test takes. The clock must be running. */
static inline void clock_stop_after_ms(uint64_t ms)
{
    injected_stop_us = clock_monotonic_us() + 1000 * ms;
}

static inline void clock_advance_us(uint64_t us)
{
    injected_offset_us += us;
    if (injected_stop_us != UINT64_MAX)
        injected_stop_us += us;
}

static inline void clock_resume(void)
{
    uint64_t real_us = timing_now_us(CLOCK_MONOTONIC);
    injected_offset_us = clock_monotonic_us() - real_us;
    injected_stop_us = UINT64_MAX;
}
