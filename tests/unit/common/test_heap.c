/* When a daemon trims its heap. The test controls the time and the CPU time. */
#include "tests/unit/unit.h"

#include "common/process/daemon.h"
#include "common/process/heap.h"

#include <time.h>

static uint64_t now_ms;
static clock_t cpu_time;
static unsigned trims;

uint64_t read_time(void) __asm__("__wrap_clock_monotonic_ms");
uint64_t read_time(void)
{
    return now_ms;
}

clock_t read_cpu_time(void) __asm__("__wrap_clock");
clock_t read_cpu_time(void)
{
    return cpu_time;
}

int count_trim(size_t pad) __asm__("__wrap_malloc_trim");
int count_trim(size_t pad)
{
    (void)pad;
    trims++;
    return 1;
}

static unsigned trims_in(struct loop *loop, unsigned periods, clock_t load)
{
    for (trims = 0; periods > 0; periods--) {
        now_ms += HEAP_PERIOD_MS;
        cpu_time += load;
        loop_turn(loop, 0);
    }
    return trims;
}

START_TEST(test_heap_is_trimmed_once_after_each_burst)
{
    struct loop *loop;
    ck_assert_int_eq(loop_new(&loop), 0);
    daemon_ready(loop);
    for (clock_t burst = 9000; burst >= 1000; burst /= 3) {
        for (unsigned i = 0; i < 5; i++) {
            ck_assert_uint_eq(trims_in(loop, 10, burst), 0);
            ck_assert_uint_eq(trims_in(loop, HEAP_QUIET_PERIODS - 1, 300), 0);
        }
        ck_assert_uint_eq(trims_in(loop, 1, 300), 1);
        ck_assert_uint_eq(trims_in(loop, 20, 300), 0);
    }
    loop_free(loop);
}
END_TEST

UNIT_MAIN("heap", test_heap_is_trimmed_once_after_each_burst)
