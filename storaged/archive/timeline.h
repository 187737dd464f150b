/* Which entries of a continuous backup had been written at a given time. Owner: storaged.
 *
 * The entries are dated by the ENTRY_CLOCK before them, which has the time of most members. A time
 * that contradicts another one proves nothing, because either may be the wrong one: if it is below
 * an earlier time, its clock may have been slow, and if it is above a later one, fast. So the state
 * lies between the last entry that was certainly written by then and the first that certainly was
 * not. If a command is between them, only a person can choose.
 *
 * Since 0.2, the time in the log decreases only by RESET_CLOCK. After the clocks were set back, leaders repeat
 * the last time until it is over. The clock of the node that wrote the backup then gives an upper
 * limit for the time of the entries. Otherwise it is not used, because it may be the only wrong one.
 *
 * A clock that was fast for longer than it was ahead contradicts only its last times. Nothing in
 * the log tells when that began, so `set_back_ms` reports it for a warning. */
#pragma once

#include "storaged/archive/log.h"

/* Synchronized clocks differ less. */
#define TIMELINE_TOLERANCE_MS 1000u

/* Begins with zeros, except for `wanted_ms`. */
struct timeline {
    uint64_t wanted_ms;
    /* The results are indexes of the last entry of a state. */
    bool has_earliest;
    uint64_t earliest, latest; /* the state at the wanted time is in this range */
    uint64_t likely;           /* if the last clock that was read is right; 0: none */
    uint64_t set_back_ms;      /* the largest step; a lower limit */

    uint64_t index, change_index; /* of the last entry, and of the last one that is not a time */
    uint64_t latest_change;       /* change_index at `latest` */
    uint64_t stamp_ms;            /* the last ENTRY_CLOCK; 0: unknown */
    uint64_t greatest_ms;         /* of all of them */
    uint64_t later_ms;            /* the time after `latest`; 0: none is certainly later yet */
    uint64_t before_ms;           /* greatest_ms at `latest` */
    bool is_earlier, is_certain;  /* of the entries that follow, compared with the wanted time */
};

/* A range of consecutive entries begins with a state of this time. */
void timeline_begin_range(struct timeline *timeline, uint64_t index, uint64_t time_ms);
/* Entries that were added before are skipped. */
void timeline_add_block(struct timeline *timeline, struct archive_block block);
/* Whether `latest` is the only state that can be meant. */
bool timeline_is_exact(const struct timeline *timeline);

/* The time in the entry, or 0 if it is not an ENTRY_CLOCK. */
uint64_t timeline_stamp_of(const struct apply_entry *entry);
