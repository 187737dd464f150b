/* Clocks for the event loops. raftd/core does not use them; its caller passes the time. */
#pragma once

#include <stdint.h>

uint64_t clock_monotonic_ms(void);
uint64_t clock_monotonic_us(void);
uint64_t clock_boot_ms(void); /* monotonic, and also counts while the machine is suspended */
uint64_t clock_wall_ms(void); /* since 1970; only information, because it may jump */

/* A wall clock that shows less (2026-01-01, before this release) was never set. */
#define CLOCK_WALL_MS_MIN 1767225600000u
/* The wall clocks of two machines may differ by so much before one of them counts as wrong. */
#define CLOCK_SKEW_MS_MAX 5000u
