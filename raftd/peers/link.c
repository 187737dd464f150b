/* The two connections to another node: opening them, greeting, and replacing them.
 *
 * Silence (ping.c) has two kinds of causes. If the network or the peer is only late, the connection
 * still delivers its calls and their replies, and a new one would take longer. After an outage, TCP
 * waits ever longer before it retransmits, or a firewall has forgotten the connection; then a new one
 * works at once. So a silent link stays in use while a spare connects, and the first that answers wins:
 *
 *   working --silence--> silent, with a spare --the link answers--> working; the spare is closed
 *                                             --the spare is up---> the two change places
 *
 * A link that was replaced stays open as the spare until its calls have ended, or it is forgotten. */
#include "raftd/peers/private.h"

#include "common/bus/frame.h"
#include "common/limits.h"
#include "common/logger.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static bool link_is_open(const struct peer_link *link)
{
    return link->client && bus_client_is_up(link->client);
}

bool peer_is_open(const struct peer *peer, int link)
{
    return peer && !peer->must_reconnect && !peer->is_forgotten && link_is_open(peer->links[link]);
}

/* A snapshot goes on while `control` is silent, because it may be the cause. */
bool peer_is_up(const struct peer *peer, int link)
{
    return peer_is_open(peer, link) && !peer->links[link]->is_silent &&
           (!peer->links[CONTROL]->is_silent || peer->number == peer->peers->snapshot_receiver);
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

static void control_on_up(struct peer *peer)
{
    peer->counters.is_down = false;
    peer->broken_ms = 0;
    peer->refusal[0] = '\0';
    logger_info("member_up", "node_id=%s address=%s", peer->id, peer->address);
    peer_ping(peer);
    peer_introduce(peer);
    events_on_connected(peer->peers->options.raftd, peer->number);
}

static void control_on_down(struct peer *peer)
{
    peer->broken_ms = loop_now_ms(peer->peers->options.loop);
    logger_info("member_down", "node_id=%s address=%s", peer->id, peer->address);
}

static void replace(struct peer_link *link)
{
    struct peer *peer = link->peer;
    peer->links[link->kind] = peer->spares[link->kind];
    peer->spares[link->kind] = link;
    peers_apply_changes_soon(peer->peers);
    if (link->kind == BULK)
        events_on_disconnected(peer->peers->options.raftd, peer->number);
}

static void on_up(void *context)
{
    struct peer_link *link = context;
    struct peer *peer = link->peer;
    struct peer_link *used = peer->links[link->kind];
    if (used->is_silent)
        replace(used);
    if (link != peer->links[link->kind])
        return; /* the link in use has answered first */
    peer->counters.connects++;
    peer->counters.is_down = false;
    link->up_ms = loop_now_ms(peer->peers->options.loop);
    link->pings = (struct peer_pings){0};
    link->pace = (struct peer_pace){0};
    link->has_sent_port = false;
    if (link->kind == CONTROL)
        control_on_up(peer);
}

static void on_down(void *context)
{
    struct peer_link *link = context;
    struct peer *peer = link->peer;
    if (link != peer->links[link->kind]) {
        peers_apply_changes_soon(peer->peers); /* before it connects again */
        return;
    }
    if (link->is_silent)
        replace(link);
    else if (link->kind == BULK)
        events_on_disconnected(peer->peers->options.raftd, peer->number);
    else
        control_on_down(peer);
    if (link->kind == CONTROL)
        peer->queued.length = 0;
    if (!peer_is_open(peer, CONTROL) && !peer_is_open(peer, BULK)) /* no call would be lost */
        peer_update_greeting(peer);
}

/* If there is no connection to or from the member, and its address refuses connections, its process
 * has ended. (A broken network does not refuse connections, and a running member listens.) */
static void on_dial_failed(void *context, int code)
{
    struct peer_link *link = context;
    struct peer *peer = link->peer;
    peer->counters.is_down = code == -ECONNREFUSED;
    if (link->kind != CONTROL || !peer->broken_ms || code != -ECONNREFUSED ||
        peers_is_calling(peer->peers, peer->number))
        return;
    peer->broken_ms = 0;
    events_on_process_ended(peer->peers->options.raftd, peer->number);
}

/* ---- opening and closing ---- */

static void link_open(struct peer_link *link, struct peer *peer, int kind)
{
    struct peers *peers = peer->peers;
    char url[LIMIT_URL_BYTES_MAX], reason[ERROR_TEXT_BYTES + 8];
    struct error error = {""};
    struct buffer hello = {0};
    peers_url(url, peer->address);
    peers_hello(peers, kind == CONTROL ? PEER_CONTROL : PEER_BULK, peer->number, peers->boot_epoch,
                &hello);
    struct bus_client_options options = {
        .loop = peers->options.loop,
        .url = url,
        .predecessor = peer->links[kind]->client, /* of a spare */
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
    bool is_retry = link->has_failed;
    *link = (struct peer_link){.peer = peer, .kind = kind};
    link->has_failed = bus_client_new(&link->client, &options, &error) != 0;
    if (link->has_failed && !is_retry)
        logger_error("member_not_dialled", "node_id=%s reason=%s", peer->id,
                     logger_quoted(reason, sizeof(reason), error.text));
    buffer_free(&hello);
}

/* What the kernel still has for a silent link would only compete with its successor. */
static void link_close(struct peer_link *link)
{
    if (link->is_silent)
        bus_client_reset(link->client);
    bus_client_retire(link->client);
    *link = (struct peer_link){0};
}

void peer_connect(struct peer *peer)
{
    peer->is_greeted_as_member = peer->is_member;
    for (int i = 0; i < LINKS; i++)
        link_open(peer->links[i], peer, i);
}

void peer_retry_connect(struct peer *peer)
{
    for (int i = 0; i < LINKS; i++)
        if (peer->links[i]->has_failed)
            link_open(peer->links[i], peer, i);
}

void peer_disconnect(struct peer *peer)
{
    for (int i = 0; i < LINKS; i++) {
        link_close(peer->spares[i]);
        link_close(peer->links[i]);
    }
}

/* TCP has retransmitted on a replaced link while its successor worked, and nothing was acknowledged. Its
 * calls are then lost, not late. Front ends have only a few in flight, and must not wait for them. */
static bool is_forgotten_by_network(const struct peer_link *replaced)
{
    const struct peer *peer = replaced->peer;
    uint64_t ago_ms = bus_client_retransmitted_ms(replaced->client);
    return peer_is_up(peer, replaced->kind) &&
           ago_ms > 2 * peer->counters.round_trip_us / 1000 + PEERS_ACKNOWLEDGEMENT_MS_MAX &&
           ago_ms < loop_now_ms(peer->peers->options.loop) - peer->links[replaced->kind]->up_ms;
}

void peer_close_unused(struct peer *peer)
{
    for (int i = 0; i < LINKS; i++) {
        struct peer_link *spare = peer->spares[i];
        if (!spare->client || peer->links[i]->is_silent)
            continue;
        if (!link_is_open(spare) || bus_client_calls_count(spare->client) == spare->pings.count)
            link_close(spare);
        else if (is_forgotten_by_network(spare))
            bus_client_reset(spare->client);
    }
}

/* ---- silence ---- */

void peer_link_on_silent(struct peer_link *link)
{
    struct peer *peer = link->peer;
    link_close(peer->spares[link->kind]);
    link_open(peer->spares[link->kind], peer, link->kind);
    if (!peer->spares[link->kind]->client) {
        bus_client_reset(link->client);
        return;
    }
    link->is_silent = true;
    if (link->kind != CONTROL)
        return;
    logger_warning("member_silent", "node_id=%s address=%s", peer->id, peer->address);
    peer->counters.round_trip_us = 0;
    control_on_down(peer);
    events_on_silent(peer->peers->options.raftd, peer->number);
}

void peer_link_on_alive(struct peer_link *link)
{
    if (!link->is_silent)
        return;
    link->is_silent = false;
    peers_apply_changes_soon(link->peer->peers);
    if (link->kind == CONTROL)
        control_on_up(link->peer);
}

void peers_abandon(struct peers *peers, uint64_t number)
{
    struct peer *peer = peers_find(peers, number);
    for (int i = 0; peer && i < LINKS; i++) {
        if (peer_is_open(peer, i) && !peer_is_up(peer, i))
            bus_client_reset(peer->links[i]->client);
        if (peer->spares[i]->is_silent)
            bus_client_reset(peer->spares[i]->client);
    }
}

void peers_set_snapshot_receiver(struct peers *peers, uint64_t number)
{
    peers->snapshot_receiver = number;
}

int peer_dial_code(const struct peer *peer)
{
    const struct peer_link *link = peer->links[CONTROL];
    const struct bus_client *client = (link->is_silent ? peer->spares[CONTROL] : link)->client;
    return client ? bus_client_dial_code(client) : 0;
}

void peer_log_absence(struct peer *peer, uint64_t now_ms)
{
    int code = peer_dial_code(peer);
    if (peer_is_up(peer, CONTROL))
        peer->up_ms = now_ms;
    /* A machine gets another crypto policy while it is down, so that is worth a second line. */
    bool is_due = peer->up_ms ? now_ms - peer->up_ms >= PEERS_ABSENCE_MS
                              : code == -EPROTO && peer->absence_code != code;
    if (!is_due || peer->refusal[0])
        return;
    peer->up_ms = 0;
    peer->absence_code = code;
    const char *reason = code == -EPROTO ? frame_outcome_text(FRAME_NOT_NEGOTIATED)
                         : code          ? strerror(-code)
                                         : "no answer";
    logger_warning("member_unreachable", "node_id=%s address=%s reason=\"%s\"", peer->id,
                   peer->address, reason);
}
