/* Returns the free memory of malloc's heap to the system after a burst of work.
 *
 * By itself, malloc only returns the end of the heap, so one small block that lives long keeps all
 * the memory of a burst. malloc_trim returns the rest, but a steady load would pay for each call
 * with page faults. So it is called once after the load has fallen: when HEAP_QUIET_PERIODS in a
 * row have each needed less than half the CPU time of the busiest one since the last call. */
#pragma once

#include "common/loop.h"

#define HEAP_PERIOD_MS 10000u
#define HEAP_QUIET_PERIODS 3u
/* Enough for the batches in flight, or for the pieces of two pages of a list. */
#define HEAP_SPARE_BYTES (8u << 20)

void heap_trim_after_bursts(struct loop *loop);
/* Between trims, lets malloc keep HEAP_SPARE_BYTES of free memory. Pages that it returns and needs again
 * cost several times as much as copying a value into them. */
void heap_keep_spare(void);
