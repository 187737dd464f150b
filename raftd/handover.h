/* Decides when a leader transfers its leadership by itself. Writes wait during each attempt and the
 * election, so the successor must be better off. Otherwise leadership would circle when all members have
 * the same problem. */
#pragma once

#include <stdint.h>

#define HANDOVER_PAUSE_MS 1000u /* between two attempts */
/* The same for a damaged node and a successor that is not healthy either, which may give it back. */
#define HANDOVER_DAMAGED_PAUSE_MS 60000u
/* Slowness may move with the leadership. So it must last twice as long after each attempt, up to so many
 * times, until there was none for HANDOVER_FORGET_MS. */
#define HANDOVER_DOUBLINGS_MAX 6u
#define HANDOVER_FORGET_MS 600000u

struct raftd;

/* It begins as zeros. */
struct handover {
    uint64_t next_ms, next_damaged_ms; /* no attempt before that */
    unsigned doublings;
    uint64_t forget_ms;
};

/* Call at turn end, after health_flush. */
void handover_flush(struct raftd *raftd);
