/* When each lease is due: a heap in the order of the times, and a hash table that finds a lease in
 * the heap by its id. It needs 24 to 48 bytes for each lease, and no time for those that are not
 * due. Owner: lease_times.c. */
#pragma once

#include <stdint.h>

#define COUNTDOWN_DUE_MS_MAX ((1ull << 46) - 1)

struct countdown {
    uint64_t id;
    uint64_t due_ms : 46;
    uint64_t state : 2; /* these two are for the owner */
    uint64_t used_ms : 16;
};

struct countdowns;

struct countdowns *countdowns_new(void);
void countdowns_free(struct countdowns *countdowns);
/* Adds the countdown, or replaces the one with the same id. */
void countdowns_set(struct countdowns *countdowns, struct countdown countdown);
void countdowns_remove(struct countdowns *countdowns, uint64_t id);
/* NULL: there is none. The pointers are valid until the next change. */
const struct countdown *countdowns_find(const struct countdowns *countdowns, uint64_t id);
/* The one that is due first. */
const struct countdown *countdowns_first(const struct countdowns *countdowns);
