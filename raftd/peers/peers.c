/* Members and unlisted nodes, and sending messages to them.
 *
 * A function that changes the peers may be called from a callback of a connection that must be
 * closed. So changes are only marked (must_reconnect, is_forgotten), and a timer that is due at
 * once carries them out. Until then, nothing is sent over these connections. */
#include "raftd/peers/private.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/entropy.h"
#include "common/limits.h"
#include "common/sizing.h"
#include "proto/message.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct peer *peers_find(const struct peers *peers, uint64_t number)
{
    for (uint32_t i = 0; i < PEERS_MAX; i++)
        if (peers->list[i] && peers->list[i]->number == number)
            return peers->list[i];
    return NULL;
}

/* ---- connecting and disconnecting ---- */

static void peer_free(struct peer *peer)
{
    peer_disconnect(peer);
    buffer_free(&peer->queued);
    free(peer);
}

static void peer_apply_change(struct peers *peers, uint32_t slot)
{
    struct peer *peer = peers->list[slot];
    if (peer->is_forgotten) {
        peers->list[slot] = NULL;
        peer_free(peer);
        return;
    }
    peer_close_unused(peer);
    if (!peer->must_reconnect)
        return;
    peer_disconnect(peer);
    peer->must_reconnect = false;
    peer->address_ms = loop_now_ms(peers->options.loop);
    if (peers->self.number)
        peer_connect(peer);
}

static void apply_changes(void *context)
{
    struct peers *peers = context;
    for (uint32_t i = 0; i < PEERS_MAX; i++)
        if (peers->list[i])
            peer_apply_change(peers, i);
    if (peers->lacks_slot)
        peers_set_members(peers, &peers->members);
}

void peers_apply_changes_soon(struct peers *peers)
{
    loop_timer_set(peers->options.loop, &peers->change_timer, loop_now_ms(peers->options.loop),
                   apply_changes, peers);
}

void peer_reconnect(struct peer *peer)
{
    peer->must_reconnect = true;
    peers_apply_changes_soon(peer->peers);
}

void peer_update_greeting(struct peer *peer)
{
    if (peer->is_member != peer->is_greeted_as_member)
        peer_reconnect(peer);
}

static void peer_change_address(struct peer *peer, const char *address)
{
    if (address != peer->address)
        snprintf(peer->address, sizeof(peer->address), "%s", address);
    peer_reconnect(peer);
}

/* ---- addresses ---- */

/* An attempt that has not failed yet gets time to connect and to greet. */
static uint64_t address_ms_max(const struct peer *peer)
{
    bool has_failed = !peer->links[CONTROL]->client || peer_dial_code(peer) || peer->refusal[0];
    return has_failed ? PEERS_ADDRESS_MS
                      : PEERS_GREETING_SILENCES * peer->peers->options.silence_ms;
}

/* The address in the membership may be old, and the address that a member advertises may be wrong.
 * So while a member cannot be reached, both are tried in turn. */
static void peer_watch_address(struct peer *peer, uint64_t now_ms)
{
    const char *other =
        strcmp(peer->address, peer->advertised) ? peer->advertised : peer->configured;
    if (!peer->must_reconnect && !peer_is_up(peer, CONTROL) && other[0] &&
        strcmp(other, peer->address) && now_ms - peer->address_ms >= address_ms_max(peer))
        peer_change_address(peer, other);
}

static void peer_try_address(struct peer *peer, const char *address)
{
    if (!address[0] || !strcmp(peer->advertised, address))
        return;
    snprintf(peer->advertised, sizeof(peer->advertised), "%s", address);
    if (strcmp(peer->address, peer->advertised) && !peer_is_up(peer, CONTROL))
        peer_change_address(peer, peer->advertised);
}

void peers_try_address(struct peers *peers, const char *node_id, const char *raft_address)
{
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = peers->list[i];
        if (peer && peer->is_member && !strcmp(peer->id, node_id) && !peer_is_up(peer, CONTROL))
            peer_try_address(peer, raft_address);
    }
}

static void tick(void *context)
{
    struct peers *peers = context;
    uint64_t now_ms = loop_now_ms(peers->options.loop);
    bool has_any = false;
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = peers->list[i];
        if (!peer)
            continue;
        has_any = true;
        peer_close_unused(peer);
        peer_retry_connect(peer);
        peer_watch_silence(peer);
        peer_ping(peer);
        peer_watch_address(peer, now_ms);
        peer_log_absence(peer, now_ms);
        if (peer_is_up(peer, CONTROL))
            peer->counters.reached_ms = now_ms;
        if (peers_is_calling(peers, peer->number))
            peer->called_ms = now_ms;
        if (!peer->is_member && now_ms - peer->called_ms > PEERS_UNLISTED_MS_MAX) {
            peer->is_forgotten = true;
            peers_apply_changes_soon(peers);
        }
    }
    if (has_any) /* without peers, no timer is needed */
        loop_timer_set(peers->options.loop, &peers->tick_timer, now_ms + PEERS_PING_MS, tick,
                       peers);
}

/* The new peer is unlisted at first. Returns NULL if the list is full, which members alone cannot
 * cause. */
static struct peer *peer_new(struct peers *peers, uint64_t number)
{
    uint32_t slot = 0;
    while (slot < PEERS_MAX && peers->list[slot])
        slot++;
    if (slot == PEERS_MAX)
        return NULL;
    struct peer *peer = peers->list[slot] = memory_new_zeroed(1, sizeof(*peer));
    uint64_t now_ms = loop_now_ms(peers->options.loop);
    peer->peers = peers;
    peer->number = number;
    peer->called_ms = peer->up_ms = now_ms;
    for (int i = 0; i < LINKS; i++) {
        peer->links[i] = &peer->slots[i];
        peer->spares[i] = &peer->slots[LINKS + i];
    }
    if (!loop_timer_is_set(&peers->tick_timer))
        loop_timer_set(peers->options.loop, &peers->tick_timer, now_ms + PEERS_PING_MS, tick,
                       peers);
    return peer;
}

static uint32_t unlisted_count(const struct peers *peers)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < PEERS_MAX; i++)
        count += peers->list[i] && !peers->list[i]->is_member;
    return count;
}

void peers_on_greeting(struct peers *peers, const struct peer_hello *caller)
{
    struct peer *peer = peers_find(peers, caller->number);
    if (!peer && unlisted_count(peers) < PEERS_UNLISTED_MAX)
        peer = peer_new(peers, caller->number);
    if (!peer)
        return;
    if (!peer->is_member) {
        peer->is_forgotten = false;
        snprintf(peer->id, sizeof(peer->id), "%s", caller->hello.node_id);
    }
    peer->version_max = caller->hello.version_max;
    peer_try_address(peer, caller->raft_address);
}

/* Evicts the unlisted node that has been silent longest. This may run in one of its callbacks, so
 * apply_changes frees the slot and gives it to the member. */
static void request_slot(struct peers *peers)
{
    struct peer *oldest = NULL;
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = peers->list[i];
        if (!peer->is_member && (!oldest || peer->called_ms < oldest->called_ms))
            oldest = peer;
    }
    if (oldest)
        oldest->is_forgotten = true;
    peers->lacks_slot = true;
    peers_apply_changes_soon(peers);
}

static void peer_set_member(struct peers *peers, uint64_t number, const struct raft_server *server,
                            const char *former_address)
{
    struct peer *peer = peers_find(peers, number);
    if (!peer)
        peer = peer_new(peers, number);
    if (!peer) {
        request_slot(peers);
        return;
    }
    peer->is_member = true;
    peer->is_forgotten = false;
    snprintf(peer->id, sizeof(peer->id), "%s", server->id);
    if (!peer_is_up(peer, CONTROL))
        peer_update_greeting(peer);
    if (!strcmp(peer->configured, server->raft_address))
        return;
    snprintf(peer->configured, sizeof(peer->configured), "%s", server->raft_address);
    /* Any other advertised address is older than the membership. */
    snprintf(peer->advertised, sizeof(peer->advertised), "%s", former_address);
    bool has_not_moved = peer_is_up(peer, CONTROL) && !strcmp(peer->address, former_address);
    if (!has_not_moved && strcmp(peer->address, peer->configured))
        peer_change_address(peer, peer->configured);
}

/* A removed member becomes unlisted, because a removed leader needs the answers to its last
 * entries. */
static void peer_set_unlisted(struct peer *peer)
{
    peer->is_member = false;
    peer->configured[0] = '\0';
    peer->called_ms = loop_now_ms(peer->peers->options.loop);
    if (!peer_is_up(peer, CONTROL))
        peer_update_greeting(peer);
}

static bool self_is_equal(const struct peers_self *one, const struct peers_self *other)
{
    return one->number == other->number &&
           !memcmp(one->cluster_id, other->cluster_id, sizeof(one->cluster_id)) &&
           !strcmp(one->node_id, other->node_id) &&
           !strcmp(one->raft_address, other->raft_address) &&
           !strcmp(one->http_url, other->http_url) && one->version_max == other->version_max;
}

void peers_set_self(struct peers *peers, const struct peers_self *self)
{
    if (self_is_equal(&peers->self, self))
        return;
    bool is_same_member =
        peers->self.number == self->number &&
        !memcmp(peers->self.cluster_id, self->cluster_id, sizeof(self->cluster_id));
    peers->self = *self;
    if (!is_same_member)
        peers_drop_callers(peers);
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = peers->list[i];
        if (!peer)
            continue;
        peer->is_forgotten = peer->is_forgotten || (!is_same_member && !peer->is_member);
        peer_change_address(peer, peer->address);
    }
}

void peers_set_members(struct peers *peers, const struct membership *membership)
{
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = peers->list[i];
        if (peer && peer->is_member && !membership_server(membership, peer->number))
            peer_set_unlisted(peer);
        if (peer && peer->number == peers->self.number) {
            peer->is_forgotten = true;
            peers_apply_changes_soon(peers);
        }
    }
    peers->members = *membership;
    peers->lacks_slot = false;
    peers->version_min = membership->version_min;
    for (uint32_t i = 0; i < membership->count; i++)
        if (membership->numbers[i] != peers->self.number)
            peer_set_member(peers, membership->numbers[i], &membership->servers[i],
                            membership->former_addresses[i]);
}

/* ---- sending ---- */

void peers_send(struct peers *peers, const struct raft_message *message)
{
    struct peer *peer = peers_find(peers, message->to);
    if (!peer)
        return; /* not a member any more */
    bool has_space = peer_is_open(peer, CONTROL) &&
                     bus_client_unsent_bytes(peer->links[CONTROL]->client) + peer->queued.length <
                         LIMIT_PEER_CONTROL_BYTES_MAX;
    peer->counters.messages_sent += has_space;
    peer->counters.messages_dropped += !has_space;
    if (!has_space)
        return;
    if (!peer->queued.length)
        peer_raft_begin(&peer->queued);
    peer_raft_add(&peer->queued, message);
    peers->has_queued = true;
}

static int cast_on(struct peer *peer, int link, uint16_t type, struct buffer *body)
{
    size_t length = body->length;
    int code = bus_cast(peer->links[link]->client, type, body);
    peer->counters.bytes_sent += code ? 0 : length;
    return code;
}

void peers_flush(struct peers *peers)
{
    if (!peers->has_queued)
        return;
    peers->has_queued = false;
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = peers->list[i];
        if (!peer || !peer->queued.length)
            continue;
        if (peer_is_open(peer, CONTROL))
            (void)cast_on(peer, CONTROL, PROTO_RAFT, &peer->queued);
        buffer_clear(&peer->queued, LIMIT_PEER_CONTROL_BYTES_MAX);
    }
}

uint16_t peers_version(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    if (number == peers->self.number)
        return peers->self.version_max;
    return peer_is_up(peer, CONTROL) ? peer->version_max : 0;
}

bool peers_is_connected_at(const struct peers *peers, uint64_t number, const char *raft_address)
{
    const struct peer *peer = peers_find(peers, number);
    return peer_is_up(peer, CONTROL) && peer_is_up(peer, BULK) &&
           !strcmp(peer->address, raft_address);
}

bool peers_may_send(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    return peer_is_up(peer, BULK) &&
           bus_client_unsent_bytes(peer->links[BULK]->client) < LIMIT_PEER_UNSENT_BYTES_MAX;
}

bool peers_is_blocked(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    return peer_is_up(peer, BULK) && bus_client_is_blocked(peer->links[BULK]->client);
}

bool peers_send_entries(struct peers *peers, uint64_t number, struct buffer *entries)
{
    struct peer *peer = peers_find(peers, number);
    uint32_t count = peer_entries_count(entries);
    if (!peers_may_send(peers, number) || cast_on(peer, BULK, PROTO_ENTRIES, entries))
        return false;
    peer->counters.entries_sent += count;
    peer->links[BULK]->entries_us = clock_monotonic_us();
    return true;
}

bool peers_send_samples(struct peers *peers, uint64_t number, struct buffer *samples)
{
    return peers_may_send(peers, number) &&
           !cast_on(peers_find(peers, number), BULK, PROTO_SAMPLES, samples);
}

static int call_on(struct peers *peers, uint64_t number, int link, uint16_t type,
                   const struct buffer *body, uint64_t deadline_ms, bus_reply_fn *fn, void *context)
{
    struct peer *peer = peers_find(peers, number);
    /* The caller may need the body again. */
    struct buffer copied = {.bytes = body->bytes, .length = body->length};
    int code = peer_is_up(peer, link)
                   ? bus_call(peer->links[link]->client, type, &copied, deadline_ms, fn, context)
                   : BUS_DOWN;
    if (!code)
        peer->counters.bytes_sent += body->length;
    return code;
}

int peers_call(struct peers *peers, uint64_t number, uint16_t type, const struct buffer *body,
               uint64_t deadline_ms, bus_reply_fn *fn, void *context)
{
    const struct peer *peer = peers_find(peers, number);
    if (peer_is_up(peer, BULK) &&
        body->length + bus_client_unsent_bytes(peer->links[BULK]->client) >
            sizing_of(SIZING_UNCOMMITTED_BYTES))
        return BUS_FULL;
    return call_on(peers, number, BULK, type, body, deadline_ms, fn, context);
}

int peers_call_small(struct peers *peers, uint64_t number, uint16_t type, const struct buffer *body,
                     uint64_t deadline_ms, bus_reply_fn *fn, void *context)
{
    return call_on(peers, number, CONTROL, type, body, deadline_ms, fn, context);
}

static void cast_control(struct peers *peers, uint64_t number, uint16_t type, struct buffer *body)
{
    struct peer *peer = peers_find(peers, number);
    if (peer_is_open(peer, CONTROL) &&
        bus_client_unsent_bytes(peer->links[CONTROL]->client) < LIMIT_PEER_CONTROL_BYTES_MAX)
        (void)cast_on(peer, CONTROL, type, body);
    buffer_free(body);
}

void peers_send_state(struct peers *peers, uint64_t number, const struct peer_state *state)
{
    struct buffer body = {0};
    peer_report_encode(&body, state);
    cast_control(peers, number, PROTO_REPORT, &body);
}

void peers_send_barrier(struct peers *peers, uint64_t number, const struct barrier *message)
{
    struct buffer body = {0};
    barrier_encode(&body, message);
    cast_control(peers, number, PROTO_MEMBER_BARRIER, &body);
}

void peers_send_progress(struct peers *peers, uint64_t number,
                         const struct snapshot_progress *progress)
{
    struct buffer body = {0};
    snapshot_progress_encode(&body, progress);
    cast_control(peers, number, PROTO_SNAPSHOT_PROGRESS, &body);
}

void peers_send_diverged(struct peers *peers, uint64_t number, uint64_t index)
{
    struct buffer body = {0};
    peer_diverged_encode(&body, index);
    cast_control(peers, number, PROTO_DIVERGED, &body);
}

void peers_send_removed(struct peers *peers, uint64_t number, const struct peer_removed *removed)
{
    struct buffer body = {0};
    peer_removed_encode(&body, removed);
    cast_control(peers, number, PROTO_REMOVED, &body);
}

static void report_address(const struct peer *peer, uint64_t to)
{
    struct peer_moved moved;
    struct buffer body = {0};
    if (!peer->is_member || !strcmp(peer->address, peer->configured))
        return;
    memcpy(moved.node_id, peer->id, sizeof(moved.node_id));
    memcpy(moved.raft_address, peer->address, sizeof(moved.raft_address));
    peer_moved_encode(&body, &moved);
    cast_control(peer->peers, to, PROTO_MOVED, &body);
}

void peer_introduce(const struct peer *peer)
{
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        const struct peer *other = peer->peers->list[i];
        if (other == peer || !peer_is_up(other, CONTROL))
            continue;
        report_address(other, peer->number);
        report_address(peer, other->number);
    }
}

struct peers_counters peers_counters(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    struct peers_counters counters = {0};
    if (!peer)
        return counters;
    counters = peer->counters;
    counters.is_connected = peer_is_up(peer, CONTROL) && peer_is_up(peer, BULK);
    counters.is_encrypted = counters.is_connected &&
                            bus_client_is_encrypted(peer->links[CONTROL]->client) &&
                            bus_client_is_encrypted(peer->links[BULK]->client);
    counters.is_refused = peer->refusal[0] && !peer_is_up(peer, CONTROL);
    counters.is_empty =
        counters.is_refused && reason_is(reason_peer_without_cluster, "", peer->refusal);
    counters.is_incompatible = counters.is_refused && !peer_dial_code(peer) &&
                               (reason_is(reason_versions_differ, "", peer->refusal) ||
                                reason_is(reason_release_ruled_out, "", peer->refusal));
    for (int i = 0; i < LINKS; i++)
        if (peer->links[i]->client)
            counters.bytes_unsent += bus_client_unsent_bytes(peer->links[i]->client);
    return counters;
}

struct histogram peers_round_trips(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    return peer ? peer->round_trips : (struct histogram){0};
}

/* ---- opening and closing ---- */

int peers_new(struct peers **ret_peers, const struct peers_options *options, struct error *error)
{
    assert(options->silence_ms > 0);
    struct peers *peers = memory_new_zeroed(1, sizeof(*peers));
    peers->options = *options;
    peers->boot_epoch = entropy_number();
    peers->listen_epoch = entropy_number();
    int code = options->keys ? tls_open(&peers->tls, options->keys, error) : 0;
    if (!code)
        code = peers_listen(peers, error);
    if (code) {
        free(peers);
        return code;
    }
    peers_watch_keys(peers);
    *ret_peers = peers;
    return 0;
}

void peers_free(struct peers *peers)
{
    if (!peers)
        return;
    loop_timer_cancel(peers->options.loop, &peers->tick_timer);
    loop_timer_cancel(peers->options.loop, &peers->change_timer);
    loop_timer_cancel(peers->options.loop, &peers->keys_timer);
    peers_invite_free(peers);
    for (uint32_t i = 0; i < PEERS_MAX; i++) {
        struct peer *peer = peers->list[i];
        for (int link = 0; peer && link < 2 * LINKS; link++)
            bus_client_free(peer->slots[link].client);
        if (peer)
            buffer_free(&peer->queued);
        free(peer);
    }
    bus_server_free(peers->server);
    free(peers);
}
