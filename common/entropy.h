/* Random numbers from the kernel. raftd/core does not use them; its caller passes random
 * numbers. */
#pragma once

#include <stdint.h>

/* Returns 64 random bits, never 0, for boot epochs, hash keys and seeds. */
uint64_t entropy_number(void);
/* The same, but it also differs after a virtual machine was rolled back with its memory, when the
 * kernel may repeat its numbers. */
uint64_t entropy_unrepeatable_number(void);

/* The first value of a counter whose numbers other processes keep. The counter does not overflow, and a
 * number from an earlier process does not match. */
static inline uint64_t entropy_counter_start(void)
{
    return entropy_number() >> 1;
}
