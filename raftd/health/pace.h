/* Finds out whether this member is lastingly slower than the others. No I/O.
 *
 * Slowness that a quorum shares is no condition of any member, because neither its clients nor its
 * leadership have a better place. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* A write can wait for two syncs, and its time limit does not grow with the election timeout. */
#define PACE_LATE_SYNC_MS 1000u
#define PACE_LASTING 3u /* a disk is slow after late syncs of so many times `late_ms` in a row */
#define PACE_FASTER 4u  /* and only if the syncs of a quorum are so many times faster */

struct pace_facts {
    uint64_t now_ms;
    uint64_t late_ms; /* a delay that is tolerated; it grows with the election timeout */
    uint64_t read_ms; /* a read that waits so long fails */
    uint64_t persisted_index, applied_index;
    uint64_t sync_ms; /* the age of the sync in progress, or 0 */
    bool is_disk_full;
    uint64_t
        quorum_sync_ms; /* a quorum of other members needs no longer; UINT64_MAX: there is none */
    uint64_t newest_index; /* that another member has applied; 0: all are silent */
};

/* It begins as zeros. */
struct pace {
    uint64_t updated_ms, persisted_index;
    uint64_t sync_ms, last_sync_ms;   /* of the sync in progress, and of the one before */
    uint64_t late_syncs_ms;           /* the sum of the late ones since one was fast */
    uint64_t late_until_ms;           /* without further syncs, they count until then */
    uint64_t target_index, target_ms; /* another member had applied this entry at this time */
    uint64_t punctual_ms;             /* when a target was last reached within `read_ms` */
};

/* Call at turn end. Returns the conditions disk_slow, disk_stalled, store_stalled and lagging. */
uint32_t pace_update(struct pace *pace, const struct pace_facts *facts);
/* What a sync takes at present. */
uint64_t pace_sync_ms(const struct pace *pace);
