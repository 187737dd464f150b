/* Checks the connections to another node with PING, and finds those that are silent.
 *
 * A PING does not wait for the answer to the previous one. So answers keep arriving however long a
 * round trip takes, and only a gap between them is silence. A pause of this process hardly
 * counts, because answers may have arrived without being read.
 *
 * On `bulk`, an answer may wait for megabytes of entries, so bytes that arrive at the peer's machine
 * are a sign of life, too. The PINGs alone are not, because a proxy would accept them. */
#include "raftd/peers/private.h"

#include "common/clock.h"
#include "common/logger.h"

#include <sys/param.h>

static uint64_t silence_ms_max(const struct peer *peer)
{
    return PEERS_SILENCES_MAX * peer->peers->options.silence_ms;
}

static void end_quiet(struct peer_link *link)
{
    link->pings.quiet_ms = 0;
    link->pings.counted_ms = loop_now_ms(link->peer->peers->options.loop);
    peer_link_on_alive(link);
}

/* ---- pings ---- */

static void note_round_trip(struct peer *peer, uint64_t us)
{
    peer->counters.round_trip_us = us;
    peer_note_distance(peer, us);
    histogram_add(&peer->round_trips, us);
    peer->slow_pings = us > PEERS_NEAR_US_MAX ? MIN(peer->slow_pings + 1, PEERS_FAR_PINGS) : 0;
}

static void on_pong(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct peer_link *link = context;
    struct peer_pings *pings = &link->pings;
    uint64_t sent_us = pings->sent_us[pings->first];
    (void)body;
    pings->first = (pings->first + 1) % PEERS_PINGS_MAX;
    pings->count--;
    if (end != BUS_REPLIED || type != PROTO_PONG || link != link->peer->links[link->kind])
        return;
    pings->answered_us = sent_us;
    pings->is_suspect = false;
    if (link->kind == CONTROL)
        note_round_trip(link->peer, clock_monotonic_us() - sent_us);
    end_quiet(link);
}

static void link_ping(struct peer_link *link)
{
    struct peer_pings *pings = &link->pings;
    uint64_t now_ms = loop_now_ms(link->peer->peers->options.loop);
    if (pings->count == PEERS_PINGS_MAX ||
        bus_call(link->client, PROTO_PING, NULL, now_ms + silence_ms_max(link->peer), on_pong,
                 link))
        return;
    if (!pings->count)
        pings->counted_ms = now_ms;
    pings->sent_us[(pings->first + pings->count++) % PEERS_PINGS_MAX] = clock_monotonic_us();
}

/* The member learns the time before any other message, because it may soon lead (consensus/clock.c). */
static void send_clock(struct peer *peer)
{
    struct buffer body = {0};
    peer_clock_encode(&body, clock_wall_ms());
    (void)bus_cast(peer->links[CONTROL]->client, PROTO_CLOCK, &body);
    buffer_free(&body);
}

static void send_etcd_port(struct peer *peer)
{
    struct peer_link *link = peer->links[CONTROL];
    if (!link->has_sent_port)
        link->has_sent_port = !bus_cast(link->client, PROTO_ETCD_PORT,
                                        peer_etcd_port_message(peer->peers->self.etcd_port));
}

void peer_ping(struct peer *peer)
{
    if (peer_is_up(peer, CONTROL)) {
        send_clock(peer);
        send_etcd_port(peer);
    }
    for (int i = 0; i < LINKS; i++)
        if (peer_is_open(peer, i))
            link_ping(peer->links[i]);
}

/* ---- silence ---- */

/* An answer proves that the member has received all entries that were sent before its PING. */
static void watch_bytes(struct peer *peer)
{
    struct peer_link *link = peer->links[BULK];
    struct peer_pings *pings = &link->pings;
    uint64_t before_bytes = pings->delivered_bytes;
    pings->delivered_bytes = MAX(before_bytes, bus_client_delivered_bytes(link->client));
    if (pings->delivered_bytes >= pings->alive_bytes + PEERS_ARRIVED_BYTES_MIN) {
        pings->alive_bytes = pings->delivered_bytes;
        end_quiet(link);
    }
    if (pings->delivered_bytes >= before_bytes + PEERS_ARRIVED_BYTES_MIN)
        events_on_bytes_arrived(peer->peers->options.raftd, peer->number);
    peer_pace(peer, pings->delivered_bytes - before_bytes);
    if (pings->count && pings->answered_us < link->entries_us)
        events_on_entries_late(peer->peers->options.raftd, peer->number);
}

/* `bulk` falls silent only after `control` has, and not during a snapshot, which would have to
 * begin again. Its bytes also arrive for a process that hangs, so it does not outlive `control`. */
void peer_watch_silence(struct peer *peer)
{
    struct peer_link *control = peer->links[CONTROL], *bulk = peer->links[BULK];
    uint64_t silence_ms = peer->peers->options.silence_ms;
    uint64_t now_ms = loop_now_ms(peer->peers->options.loop);
    for (int i = 0; i < LINKS; i++) {
        struct peer_pings *pings = &peer->links[i]->pings;
        uint64_t passed_ms = MIN(now_ms - pings->counted_ms, PEERS_PING_MS);
        pings->quiet_ms = pings->count ? pings->quiet_ms + passed_ms : 0;
        pings->counted_ms = now_ms;
    }
    if (peer_is_open(peer, BULK))
        watch_bytes(peer);
    if (!control->is_silent && control->pings.quiet_ms >= silence_ms)
        peer_link_on_silent(control);
    bulk->pings.is_suspect = bulk->pings.is_suspect || control->is_silent;
    if (bulk->pings.is_suspect && !bulk->is_silent && bulk->pings.quiet_ms >= silence_ms &&
        peer->number != peer->peers->snapshot_receiver)
        peer_link_on_silent(bulk);
    if (control->pings.quiet_ms >= silence_ms_max(peer))
        bus_client_reset(control->client);
    if (peer_is_open(peer, BULK) &&
        MAX(control->pings.quiet_ms, bulk->pings.quiet_ms) >= silence_ms_max(peer)) {
        logger_warning("member_silent", "node_id=%s address=%s connection=bulk", peer->id,
                       peer->address);
        bus_client_reset(bulk->client);
    }
}

/* ---- what the answers show ---- */

bool peers_may_have_ended(struct peers *peers, uint64_t number, uint64_t since_us)
{
    struct peer *peer = peers_find(peers, number);
    if (!peer_is_up(peer, CONTROL))
        return peer && peer->broken_ms &&
               loop_now_ms(peers->options.loop) - peer->broken_ms <
                   PEERS_REFUSAL_MS_MAX + peer->counters.round_trip_us / 1000;
    struct peer_link *link = peer->links[CONTROL];
    if (link->pings.answered_us >= since_us)
        return false;
    if (!link->pings.count)
        link_ping(link);
    return true;
}

bool peers_is_far_and_punctual(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    if (!peer || peer->slow_pings < PEERS_FAR_PINGS || !peer_is_up(peer, CONTROL))
        return false;
    const struct peer_pings *pings = &peer->links[CONTROL]->pings;
    return !pings->count ||
           clock_monotonic_us() - pings->sent_us[pings->first] < 2 * peer->counters.round_trip_us;
}
