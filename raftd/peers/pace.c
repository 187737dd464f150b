/* Keeps `bulk` from filling the queue of a thin link.
 *
 * TCP sends until packets are lost. If a router buffers seconds of them, the heartbeats and replies to
 * a follower that catches up wait so long, too. So once `control` is that late, `bulk` drops to half of
 * the measured speed whenever `control` is delayed, and speeds up in between. This ends when
 * nothing waits any more.
 *
 * A delay is what exceeds the member's distance, which is its shortest round trip. That estimate rises
 * slowly, so a delay that pacing does not remove counts as distance in the end.
 *
 * If all members are late, the cause is probably another one, and pacing would delay commits. */
#include "raftd/peers/private.h"

#include <sys/param.h>

#define BYTES_PER_S_MIN (32u << 10) /* twice what counts as arriving */
#define GROWTH_DIVISOR 16u          /* in each tick */
#define GROWTH_MAX 4u               /* then the link has become faster, and pacing ends */
#define DELAY_DIVISOR 4u            /* a delay begins at this part of silence_ms */
#define DISTANCE_RISE_DIVISOR 200u  /* the same for the rise of the distance with each PING */

void peer_note_distance(struct peer *peer, uint64_t round_trip_us)
{
    uint64_t rise_us = peer->peers->options.silence_ms * 1000 / DISTANCE_RISE_DIVISOR;
    peer->distance_us = MIN(round_trip_us, peer->distance_us + rise_us);
}

static bool is_delayed(const struct peer *peer)
{
    return peer->counters.round_trip_us >
           peer->distance_us + peer->peers->options.silence_ms * 1000 / DELAY_DIVISOR;
}

static bool has_punctual_member(const struct peers *peers)
{
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        const struct peer *peer = peers->list[i];
        if (peer_is_up(peer, CONTROL) && peer->is_member && !is_delayed(peer))
            return true;
    }
    return false;
}

static bool fills_queue(const struct peer *peer)
{
    return peer->counters.round_trip_us / 1000 > peer->peers->options.silence_ms &&
           is_delayed(peer) && bus_client_is_blocked(peer->links[BULK]->client) &&
           has_punctual_member(peer->peers);
}

void peer_pace(struct peer *peer, uint64_t arrived_bytes)
{
    struct peer_link *link = peer->links[BULK];
    struct peer_pace *pace = &link->pace;
    uint64_t before = pace->limit;
    pace->measured = (3 * pace->measured + arrived_bytes * 1000 / PEERS_PING_MS) / 4;
    if (!before && fills_queue(peer))
        pace->limit = pace->lowest = MAX(pace->measured / 2, BYTES_PER_S_MIN);
    else if (!link->pings.count || before > GROWTH_MAX * pace->lowest)
        pace->limit = 0;
    else if (before)
        pace->limit = is_delayed(peer) ? pace->lowest : before + before / GROWTH_DIVISOR;
    if (pace->limit != before)
        bus_client_pace(link->client, pace->limit);
}
