/* Counts work instead of time. The compiler calls this module in each basic block of storaged and
 * proto/, and the linker in each copy, comparison and checksum. So the count needs no help from the code
 * that it measures, and is the same on a busy machine. A block takes one or two nanoseconds. */
#pragma once

#include <stdint.h>

struct meter {
    uint64_t blocks;
    uint64_t silent_blocks; /* the most between two reports of progress */
};

/* `on_exceeded` is called after `blocks_max` blocks, and must not return. */
void meter_start(uint64_t blocks_max, void (*on_exceeded)(void));
/* For store_on_progress. */
void meter_on_progress(void *context);
struct meter meter_stop(void);
