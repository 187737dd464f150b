#include "common/process/heap.h"

#include "common/process/daemon.h"
#include "common/sizing.h"

#include <malloc.h>
#include <sys/param.h>
#include <time.h>

/* With little memory, what one daemon frees must be available to the others at once. So larger blocks are
 * mappings of their own. The chunks of ranges and watches are smaller, and cost no page faults. */
static constexpr int TIGHT_BLOCK_BYTES_MAX = 512 << 10;

static struct {
    struct loop_timer timer;
    unsigned long cpu_time, busiest; /* in the units of clock(), which may wrap around */
    unsigned quiet_periods;
} heap;

static void end_period(void *loop)
{
    unsigned long spent = (unsigned long)clock() - heap.cpu_time;
    heap.cpu_time += spent;
    heap.busiest = MAX(heap.busiest, spent);
    heap.quiet_periods = spent < heap.busiest / 2 ? heap.quiet_periods + 1 : 0;
    if (heap.quiet_periods == HEAP_QUIET_PERIODS) {
        (void)malloc_trim(0);
        heap.busiest = 0;
    }
    heap_trim_after_bursts(loop);
}

void heap_trim_after_bursts(struct loop *loop)
{
    loop_timer_set(loop, &heap.timer, loop_now_ms(loop) + HEAP_PERIOD_MS, end_period, loop);
}

/* Freeing a mapped block raises M_MMAP_THRESHOLD to its size, and M_TRIM_THRESHOLD to twice that. After
 * mallopt(3), they would no longer grow for larger blocks. */
void heap_keep_spare(void)
{
    if (sizing_is_tight(daemon_count())) {
        (void)mallopt(M_MMAP_THRESHOLD, TIGHT_BLOCK_BYTES_MAX);
        (void)mallopt(M_TRIM_THRESHOLD, HEAP_SPARE_BYTES / 2);
        return;
    }
    void *volatile block = malloc(HEAP_SPARE_BYTES / 2);
    free(block);
}
