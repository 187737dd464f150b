/* The two connections to another node: opening them, greeting, and checking them with PING.
 *
 * On `control`, an answer must arrive within `silence_ms`; otherwise both connections are closed,
 * because new ones work as soon as the network does. But a snapshot would have to begin again, so
 * `bulk` then stays open for PEERS_BULK_SILENCES times as long. An answer on `bulk` may wait for
 * megabytes of entries. So it has this longer time, and more while bytes are arriving. */
#include "raftd/peers/private.h"

#include "common/clock.h"
#include "common/limits.h"
#include "common/logger.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

bool peer_is_up(const struct peer *peer, int link)
{
    return peer && !peer->must_reconnect && !peer->is_forgotten && peer->links[link].client &&
           bus_client_is_up(peer->links[link].client);
}

/* ---- the greeting of this node ---- */

void peers_url(char into[LIMIT_URL_BYTES_MAX], const char *address)
{
    snprintf(into, LIMIT_URL_BYTES_MAX, "tcp://%s", address);
}

void peers_hello(const struct peers *peers, enum peer_channel channel, uint64_t expected_number,
                 uint64_t epoch, struct buffer *into)
{
    const struct peers_self *self = &peers->self;
    struct peer_hello hello = {.hello = hello_of(PROTO_ROLE_INVITER, epoch, self->node_id),
                               .channel = channel};
    hello.hello.version_max = self->version_max;
    if (channel != PEER_INVITATION) {
        hello.hello.role = PROTO_ROLE_MEMBER;
        hello.number = self->number;
        hello.expected_number = expected_number;
        hello.is_listed = peers_is_member(peers, expected_number);
        memcpy(hello.cluster_id, self->cluster_id, sizeof(hello.cluster_id));
        memcpy(hello.raft_address, self->raft_address, sizeof(hello.raft_address));
        memcpy(hello.http_url, self->http_url, sizeof(hello.http_url));
    }
    peer_hello_encode(into, &hello);
}

/* ---- the bus ---- */

static void on_refused(void *context, const char *text)
{
    struct peer *peer = ((struct peer_link *)context)->peer;
    char reason[ERROR_TEXT_BYTES + 8], shown[sizeof(peer->refusal)];
    snprintf(shown, sizeof(shown), "%s", text);
    if (!strcmp(shown, peer->refusal))
        return;
    memcpy(peer->refusal, shown, sizeof(shown));
    logger_warning("member_refuses", "node_id=%s address=%s reason=%s", peer->id, peer->address,
                   logger_quoted(reason, sizeof(reason), shown));
    if (reason_is(reason_known_copy, "", text))
        events_on_copy(peer->peers->options.raftd);
}

static int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    struct peer_link *link = context;
    const struct peers *peers = link->peer->peers;
    struct error error = {""};
    struct peer_hello callee;
    if (peer_hello_decode(body, &callee) || callee.number != link->peer->number ||
        memcmp(callee.cluster_id, peers->self.cluster_id, sizeof(callee.cluster_id))) {
        on_refused(link, "a different node answers at this address");
        return -EPROTO;
    }
    if (peers_check_version(peers, &callee.hello, &error)) {
        on_refused(link, error.text);
        return -EPROTO;
    }
    link->peer->version_max = callee.hello.version_max;
    *ret_epoch = callee.hello.boot_epoch;
    return 0;
}

static void on_up(void *context)
{
    struct peer_link *link = context;
    struct peer *peer = link->peer;
    peer->counters.connects++;
    peer->counters.is_down = false;
    link->delivered_bytes = 0;
    link->has_sent_port = false;
    if (link != &peer->links[CONTROL])
        return;
    peer->broken_ms = 0;
    peer->refusal[0] = '\0';
    logger_info("member_up", "node_id=%s address=%s", peer->id, peer->address);
    peer_ping(peer);
    peer_introduce(peer);
    events_on_connected(peer->peers->options.raftd, peer->number);
}

static void on_down(void *context)
{
    struct peer_link *link = context;
    struct peer *peer = link->peer;
    if (link == &peer->links[BULK]) {
        events_on_disconnected(peer->peers->options.raftd, peer->number);
    } else {
        peer->broken_ms = loop_now_ms(peer->peers->options.loop);
        peer->queued.length = 0;
        logger_info("member_down", "node_id=%s address=%s", peer->id, peer->address);
    }
    if (!peer_is_up(peer, CONTROL) && !peer_is_up(peer, BULK)) /* no call would be lost */
        peer_update_greeting(peer);
}

/* If there is no connection to or from the member, and its address refuses connections, its process
 * has ended. (A broken network does not refuse connections, and a running member listens.) */
static void on_dial_failed(void *context, int code)
{
    struct peer_link *link = context;
    struct peer *peer = link->peer;
    peer->counters.is_down = code == -ECONNREFUSED;
    if (link != &peer->links[CONTROL] || !peer->broken_ms || code != -ECONNREFUSED ||
        peers_is_calling(peer->peers, peer->number))
        return;
    peer->broken_ms = 0;
    events_on_process_ended(peer->peers->options.raftd, peer->number);
}

void peer_disconnect(struct peer *peer)
{
    for (int i = 0; i < LINKS; i++) {
        bus_client_retire(peer->links[i].client);
        peer->links[i] = (struct peer_link){0};
    }
}

void peer_connect(struct peer *peer)
{
    struct peers *peers = peer->peers;
    char url[LIMIT_URL_BYTES_MAX], reason[ERROR_TEXT_BYTES + 8];
    struct error error = {""};
    peers_url(url, peer->address);
    peer->is_greeted_as_member = peer->is_member;
    for (int i = 0; i < LINKS; i++) {
        struct peer_link *link = &peer->links[i];
        struct buffer hello = {0};
        peers_hello(peers, i == CONTROL ? PEER_CONTROL : PEER_BULK, peer->number, peers->boot_epoch,
                    &hello);
        struct bus_client_options options = {
            .loop = peers->options.loop,
            .url = url,
            .attempt_ms = peers->options.silence_ms,
            .hello = hello.bytes,
            .hello_bytes = hello.length,
            .tls = peers_tls(peers),
            .on_welcome = on_welcome,
            .on_refused = on_refused,
            .on_up = on_up,
            .on_down = on_down,
            .on_dial_failed = on_dial_failed,
            .context = link,
        };
        *link = (struct peer_link){.peer = peer};
        if (bus_client_new(&link->client, &options, &error))
            logger_error("member_not_dialled", "node_id=%s reason=%s", peer->id,
                         logger_quoted(reason, sizeof(reason), error.text));
        buffer_free(&hello);
    }
}

void peer_log_absence(struct peer *peer, uint64_t now_ms)
{
    const struct bus_client *client = peer->links[CONTROL].client;
    int code = client ? bus_client_dial_code(client) : 0;
    if (peer_is_up(peer, CONTROL))
        peer->up_ms = now_ms;
    if (!peer->up_ms || now_ms - peer->up_ms < PEERS_ABSENCE_MS || peer->refusal[0])
        return;
    peer->up_ms = 0;
    logger_warning("member_unreachable", "node_id=%s address=%s reason=\"%s\"", peer->id,
                   peer->address, code ? strerror(-code) : "no answer");
}

/* ---- pings ---- */

/* This process was stopped for a while, so the answer may have arrived without being read. */
static bool was_paused(const struct peer_link *link)
{
    return loop_now_ms(link->peer->peers->options.loop) > link->ping_due_ms + PEERS_PING_MS;
}

static void on_control_silent(struct peer *peer)
{
    logger_warning("member_silent", "node_id=%s address=%s", peer->id, peer->address);
    peer->counters.round_trip_us = 0;
    bus_client_reset(peer->links[CONTROL].client);
    if (peer->links[BULK].client && peer->number != peer->peers->snapshot_receiver)
        bus_client_reset(peer->links[BULK].client);
}

static uint64_t silence_ms_of(const struct peer_link *link)
{
    uint64_t silence_ms = link->peer->peers->options.silence_ms;
    return link == &link->peer->links[BULK] ? PEERS_BULK_SILENCES * silence_ms : silence_ms;
}

static void on_bulk_silent(struct peer *peer)
{
    struct peer_link *link = &peer->links[BULK];
    logger_warning("member_silent", "node_id=%s address=%s connection=bulk", peer->id,
                   peer->address);
    bus_client_reset(link->client);
}

static void note_round_trip(struct peer *peer, uint64_t us)
{
    peer->counters.round_trip_us = us;
    histogram_add(&peer->round_trips, us);
    peer->slow_pings = us > PEERS_NEAR_US_MAX ? MIN(peer->slow_pings + 1, PEERS_FAR_PINGS) : 0;
}

static void on_pong(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct peer_link *link = context;
    struct peer *peer = link->peer;
    uint64_t sent_us = link->ping_us;
    bool is_control = link == &peer->links[CONTROL];
    (void)body;
    link->ping_us = 0;
    if (end == BUS_REPLIED && type == PROTO_PONG)
        link->answered_us = sent_us;
    if (link->answered_us == sent_us && is_control)
        note_round_trip(peer, clock_monotonic_us() - sent_us);
    if (end != BUS_TIMED_OUT || was_paused(link))
        return;
    if (is_control)
        on_control_silent(peer);
    else if (bus_client_delivered_bytes(link->client) == link->ping_delivered_bytes)
        on_bulk_silent(peer);
}

static void link_ping(struct peer_link *link)
{
    if (link->ping_us)
        return;
    link->ping_us = clock_monotonic_us();
    link->ping_due_ms = loop_now_ms(link->peer->peers->options.loop) + silence_ms_of(link);
    link->ping_delivered_bytes = bus_client_delivered_bytes(link->client);
    if (bus_call(link->client, PROTO_PING, NULL, link->ping_due_ms, on_pong, link))
        link->ping_us = 0;
}

/* Reports that the bytes of a large entry are arriving. The kernel also takes them for a process that
 * hangs, so they do not keep `bulk` open without `control`. */
static void bulk_watch(struct peer *peer)
{
    struct peer_link *link = &peer->links[BULK];
    uint64_t now_ms = loop_now_ms(peer->peers->options.loop), before_bytes = link->delivered_bytes;
    uint64_t delivered_bytes = bus_client_delivered_bytes(link->client);
    if (delivered_bytes > before_bytes)
        link->delivered_bytes = delivered_bytes;
    if (delivered_bytes >= before_bytes + PEERS_ARRIVED_BYTES_MIN)
        events_on_bytes_arrived(peer->peers->options.raftd, peer->number);
    if (peer->number == peer->peers->snapshot_receiver && peer->broken_ms &&
        now_ms - peer->broken_ms > silence_ms_of(link))
        on_bulk_silent(peer);
}

/* The member learns the time before any other message, because it may soon lead (consensus/clock.c). */
static void send_clock(struct peer *peer)
{
    struct buffer body = {0};
    peer_clock_encode(&body, clock_wall_ms());
    (void)bus_cast(peer->links[CONTROL].client, PROTO_CLOCK, &body);
    buffer_free(&body);
}

static void send_etcd_port(struct peer *peer)
{
    struct peer_link *link = &peer->links[CONTROL];
    if (!link->has_sent_port)
        link->has_sent_port = !bus_cast(link->client, PROTO_ETCD_PORT,
                                        peer_etcd_port_message(peer->peers->self.etcd_port));
}

void peer_ping(struct peer *peer)
{
    if (peer_is_up(peer, CONTROL)) {
        send_clock(peer);
        send_etcd_port(peer);
        link_ping(&peer->links[CONTROL]);
    }
    if (peer_is_up(peer, BULK)) {
        link_ping(&peer->links[BULK]);
        bulk_watch(peer);
    }
}

bool peers_may_have_ended(struct peers *peers, uint64_t number, uint64_t since_us)
{
    struct peer *peer = peers_find(peers, number);
    if (!peer_is_up(peer, CONTROL))
        return peer && peer->broken_ms &&
               loop_now_ms(peers->options.loop) - peer->broken_ms <
                   PEERS_REFUSAL_MS_MAX + peer->counters.round_trip_us / 1000;
    struct peer_link *link = &peer->links[CONTROL];
    if (link->answered_us >= since_us)
        return false;
    link_ping(link);
    return true;
}

bool peers_is_far_and_punctual(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    if (!peer || peer->slow_pings < PEERS_FAR_PINGS || !peer_is_up(peer, CONTROL))
        return false;
    uint64_t sent_us = peer->links[CONTROL].ping_us;
    return !sent_us || clock_monotonic_us() - sent_us < 2 * peer->counters.round_trip_us;
}

void peers_set_snapshot_receiver(struct peers *peers, uint64_t number)
{
    peers->snapshot_receiver = number;
}
