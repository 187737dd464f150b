/* Incoming connections: checking greetings, and handling messages.
 *
 * Callers need not be in this node's membership, because this node may be behind and not know its
 * leader yet. But they must belong to the same cluster, and address this node by its member
 * number. */
#include "raftd/peers/private.h"

#include "common/limits.h"
#include "common/logger.h"
#include "proto/message.h"
#include "proto/status/nodes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#define REFUSAL_LOG_MS 60000u /* until the same reason is logged again */
#define REFUSALS_LOG_MS 1000u /* until another reason is logged */
#define SUSPECT_MS_MAX 5000u  /* then another suspected copy of the same member is examined */

/* The limit for connections of members that this node does not know. Together with all known
 * members, they never use all slots of the bus. Only strangers can use the rest, and the bus closes
 * their connections when it needs a slot. So a member can always connect. */
#define UNKNOWN_CALLERS_MAX (LINKS * PEERS_UNLISTED_MAX)
_Static_assert(UNKNOWN_CALLERS_MAX + LINKS * RAFT_MEMBERS_MAX < LIMIT_BUS_PEERS_MAX,
               "connections of members never use all slots");

/* ---- greeting ---- */

bool peers_is_member(const struct peers *peers, uint64_t number)
{
    const struct peer *peer = peers_find(peers, number);
    return peer && peer->is_member;
}

int peers_check_version(const struct peers *peers, const struct hello *hello, struct error *error)
{
    struct hello own = hello_of(PROTO_ROLE_MEMBER, peers->boot_epoch, peers->self.node_id);
    if (hello->version_max < peers->version_min)
        return error_set(error, -EPROTO, sentence_release_ruled_out, hello->node_id);
    return hello_check_version(&own, hello, error);
}

static int check_caller(const struct peers *peers, const struct peer_hello *caller,
                        struct error *error)
{
    const struct peers_self *self = &peers->self;
    struct hello own = hello_of(PROTO_ROLE_MEMBER, peers->boot_epoch, self->node_id);
    bool is_inviter = caller->channel == PEER_INVITATION;
    /* This node may leave its own new cluster for one of an earlier release. */
    int code = is_inviter ? hello_check_version(&own, &caller->hello, error)
                          : peers_check_version(peers, &caller->hello, error);
    if (code)
        return code;
    if (is_inviter ? caller->hello.boot_epoch == peers->listen_epoch
                   : self->number && caller->number == self->number)
        return error_set(error, -EPROTO, "this is %s itself", self->node_id);
    if (!strcmp(caller->hello.node_id, self->node_id))
        return error_set(error, -EPROTO, "%s is the name of this node too", self->node_id);
    if (is_inviter)
        return 0;
    if (!self->number && caller->number && caller->is_listed)
        events_on_claimed(peers->options.raftd, caller);
    if (!self->number || !caller->number)
        return error_set(error, -EPROTO, sentence_peer_without_cluster,
                         self->number ? caller->hello.node_id : self->node_id);
    if (memcmp(self->cluster_id, caller->cluster_id, sizeof(self->cluster_id))) {
        if (caller->is_listed)
            events_on_claimed(peers->options.raftd, caller);
        return error_set(error, -EPROTO, "%s belongs to another cluster", self->node_id);
    }
    if (caller->expected_number != self->number)
        return error_set(error, -EPROTO,
                         "%s is not the expected member: its disk was replaced or wiped",
                         self->node_id);
    return 0;
}

/* Returns NULL if too many unknown members are connected. */
static struct caller *caller_slot(struct peers *peers, const struct peer_hello *hello)
{
    struct caller *free_slot = NULL;
    uint32_t unknown = 0;
    for (uint32_t i = 0; i < LIMIT_BUS_PEERS_MAX; i++) {
        struct caller *caller = &peers->callers[i];
        if (!caller->links_count)
            free_slot = caller;
        else if (caller->number == hello->number && caller->channel == hello->channel)
            return caller;
        else
            unknown += !peers_is_member(peers, caller->number);
    }
    if (!free_slot || (unknown >= UNKNOWN_CALLERS_MAX && !peers_is_member(peers, hello->number)))
        return NULL;
    *free_slot = (struct caller){.number = hello->number, .channel = hello->channel};
    return free_slot;
}

/* Of several connections of a caller, the bus closes the oldest first, which was replaced. */
static bool is_stranger(void *context, uint32_t slot)
{
    const struct peers *peers = context;
    return peers->callers[slot].channel == PEER_INVITATION || peers->callers[slot].links_count > 1;
}

/* Two processes run at the same time if the connected one has sent something well after the first
 * greeting of the other. The one at the address in the membership is never declared the copy: the
 * other one may only have connected first. */
static void examine_suspect(struct peer *peer, const struct peer_hello *hello, uint64_t received_ms)
{
    uint64_t now_ms = loop_now_ms(peer->peers->options.loop), epoch = hello->hello.boot_epoch;
    if (!peer->is_member || !strcmp(hello->raft_address, peer->configured) ||
        epoch == peer->copy_epoch)
        return;
    if (epoch == peer->suspect_epoch && received_ms > peer->suspect_ms + PEERS_PING_MS) {
        peer->copy_epoch = epoch;
        peer->suspect_epoch = 0;
    } else if (!peer->suspect_epoch || now_ms - peer->suspect_ms > SUSPECT_MS_MAX) {
        peer->suspect_epoch = epoch;
        peer->suspect_ms = now_ms;
    }
}

/* Refuses a second process with the member number of a connected one. A restarted member has a new
 * epoch too, but its old connections have ended, and it usually has the same address. */
static int check_copy(const struct peers *peers, const struct caller *caller,
                      const struct peer_hello *hello, struct error *error)
{
    uint64_t received_ms =
        caller->links_count
            ? bus_server_received_ms(peers->server, (uint32_t)(caller - peers->callers))
            : 0;
    struct peer *peer = peers_find(peers, hello->number);
    bool is_second = received_ms &&
                     loop_now_ms(peers->options.loop) - received_ms <= peers->options.silence_ms &&
                     hello->hello.boot_epoch != caller->boot_epoch &&
                     strcmp(hello->raft_address, caller->raft_address) != 0;
    if (peer && is_second)
        examine_suspect(peer, hello, received_ms);
    if (peer && peer->copy_epoch && peer->copy_epoch == hello->hello.boot_epoch)
        return error_set(error, -EPROTO, sentence_known_copy, peer->id, peer->address,
                         hello->raft_address);
    if (!is_second)
        return 0;
    return error_set(error, -EPROTO,
                     "%s runs at %s already: stop the one at %s, its disk is a copy",
                     hello->hello.node_id, caller->raft_address, hello->raft_address);
}

static int on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                    struct buffer *welcome, struct error *error)
{
    struct peers *peers = context;
    struct peer_hello hello;
    if (peer_hello_decode(body, &hello))
        return error_set(error, -EPROTO, "not a HELLO of a member");
    int code = check_caller(peers, &hello, error);
    if (code)
        return code;
    bool is_member = hello.channel != PEER_INVITATION;
    if (!is_member)
        hello.number = 0; /* all nodes that send invitations share a slot */
    struct caller *caller = caller_slot(peers, &hello);
    if (!caller)
        return error_set(error, -EBUSY, "too many callers");
    uint32_t slot = (uint32_t)(caller - peers->callers);
    code = is_member ? check_copy(peers, caller, &hello, error) : 0;
    if (code)
        return code;
    /* The same process may still expect replies on an older connection, and closes it itself. */
    if (is_member && caller->boot_epoch != hello.hello.boot_epoch)
        bus_server_drop(peers->server, slot);
    caller->links_count++;
    caller->boot_epoch = hello.hello.boot_epoch;
    memcpy(caller->raft_address, hello.raft_address, sizeof(caller->raft_address));
    *ret_peer = slot;
    peers_hello(peers, hello.channel, hello.number, peers->listen_epoch, welcome);
    if (!is_member)
        return 0;
    peers_on_greeting(peers, &hello);
    events_on_addresses(peers->options.raftd, hello.number, hello.raft_address, hello.http_url);
    return 0;
}

static void on_disconnected(void *context, uint32_t slot, uint64_t link)
{
    (void)link;
    struct peers *peers = context;
    peers->callers[slot].links_count--;
}

static void on_refused(void *context, const char *text)
{
    struct peers *peers = context;
    char shown[sizeof(peers->refusal)], reason[sizeof(peers->refusal) * 4 + 8];
    uint64_t since_ms = loop_now_ms(peers->options.loop) - peers->refusal_ms;
    snprintf(shown, sizeof(shown), "%s", text);
    if (since_ms < (strcmp(shown, peers->refusal) ? REFUSALS_LOG_MS : REFUSAL_LOG_MS))
        return;
    memcpy(peers->refusal, shown, sizeof(shown));
    peers->refusal_ms = loop_now_ms(peers->options.loop);
    logger_warning("caller_refused", "reason=%s", logger_quoted(reason, sizeof(reason), shown));
}

bool peers_is_calling(const struct peers *peers, uint64_t number)
{
    uint64_t now_ms = loop_now_ms(peers->options.loop);
    for (uint32_t i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (peers->callers[i].links_count && peers->callers[i].number == number &&
            peers->callers[i].channel != PEER_INVITATION &&
            now_ms - bus_server_received_ms(peers->server, i) <= peers->options.silence_ms)
            return true;
    return false;
}

void peers_drop_callers(struct peers *peers)
{
    for (uint32_t i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (peers->callers[i].links_count && peers->callers[i].channel != PEER_INVITATION)
            bus_server_drop(peers->server, i);
}

/* ---- messages ---- */

typedef int peers_handler(struct peers *peers, uint64_t from, struct bus_request *request);

static int on_raft(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct message_list list;
    struct raft_message message;
    int code = peer_raft_decode(&request->body, &list);
    while (!code && peer_raft_next(&list, &message))
        if (message.from == from && message.to == peers->self.number)
            events_on_message(peers->options.raftd, &message);
    return code;
}

static int on_entries(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct message_list list;
    struct raft_message message;
    int code = peer_entries_decode(&request->body, &message, &list);
    if (code || message.from != from || message.to != peers->self.number)
        return -EPROTO;
    events_on_entries(peers->options.raftd, &message, list);
    return 0;
}

static int on_invite(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct invite invite;
    struct invited invited = {0};
    struct buffer body = {0};
    (void)from;
    int code = invite_decode(&request->body, &invite);
    if (code)
        return code;
    events_on_invite(peers->options.raftd, &invite, &invited);
    invited_encode(&body, &invited);
    bus_reply(&request->route, PROTO_INVITED, &body);
    buffer_free(&body);
    return 0;
}

static int on_ping(struct peers *peers, uint64_t from, struct bus_request *request)
{
    (void)peers;
    (void)from;
    bus_reply(&request->route, PROTO_PONG, NULL);
    return 0;
}

static int on_state(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct peer_state state = {0};
    int code = peer_report_decode(&request->body, &state);
    if (!code && peers_is_member(peers, from))
        events_on_state(peers->options.raftd, from, &state);
    return code;
}

static int on_clock(struct peers *peers, uint64_t from, struct bus_request *request)
{
    uint64_t time_ms;
    int code = peer_clock_decode(&request->body, &time_ms);
    if (!code && peers_is_member(peers, from))
        events_on_clock(peers->options.raftd, from, time_ms);
    else if (!code)
        events_on_unlisted(peers->options.raftd, from);
    return code;
}

static int on_etcd_port(struct peers *peers, uint64_t from, struct bus_request *request)
{
    uint64_t port;
    int code = peer_etcd_port_decode(&request->body, &port);
    if (!code)
        events_on_etcd_port(peers->options.raftd, from, (uint16_t)port);
    return code;
}

static int on_diverged(struct peers *peers, uint64_t from, struct bus_request *request)
{
    uint64_t index;
    int code = peer_diverged_decode(&request->body, &index);
    if (!code && peers_is_member(peers, from))
        events_on_diverged(peers->options.raftd, from, index);
    return code;
}

static int on_removed(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct peer_removed removed;
    (void)from;
    int code = peer_removed_decode(&request->body, &removed);
    if (!code)
        events_on_removed(peers->options.raftd, &removed);
    return code;
}

static int on_moved(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct peer_moved moved;
    int code = peer_moved_decode(&request->body, &moved);
    if (!code && peers_is_member(peers, from))
        peers_try_address(peers, moved.node_id, moved.raft_address);
    return code;
}

static int on_samples(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct message_list samples;
    int code = node_samples_decode(&request->body, &samples);
    if (!code && peers_is_member(peers, from))
        events_on_samples(peers->options.raftd, from, samples);
    return code;
}

static int on_barrier(struct peers *peers, uint64_t from, struct bus_request *request)
{
    struct barrier message;
    int code = barrier_decode(&request->body, &message);
    if (!code && peers_is_member(peers, from))
        events_on_barrier(peers->options.raftd, from, &message);
    return code;
}

static int on_call(struct peers *peers, uint64_t from, struct bus_request *request)
{
    return events_on_call(peers->options.raftd, from, request);
}

/* A node that was removed from the cluster does not serve its clients any more. They get the error of
 * a node without a leader, after which they try another one. */
static int on_member_call(struct peers *peers, uint64_t from, struct bus_request *request)
{
    if (peers_is_member(peers, from))
        return on_call(peers, from, request);
    bus_refuse(&request->route, PROTO_STATUS_NOT_LEADER, "the caller is not a member");
    return 0;
}

static peers_handler *const handlers[PROTO_NUMBERS_END] = {
    [PROTO_RAFT] = on_raft,
    [PROTO_ENTRIES] = on_entries,
    [PROTO_PING] = on_ping,
    [PROTO_REPORT] = on_state,
    [PROTO_DIVERGED] = on_diverged,
    [PROTO_REMOVED] = on_removed,
    [PROTO_MOVED] = on_moved,
    [PROTO_CLOCK] = on_clock,
    [PROTO_ETCD_PORT] = on_etcd_port,
    [PROTO_SAMPLES] = on_samples,
    [PROTO_INVITE] = on_invite,
    [PROTO_SNAPSHOT_BEGIN_TO] = on_call,
    [PROTO_SNAPSHOT_CHUNK_TO] = on_call,
    [PROTO_SNAPSHOT_END_TO] = on_call,
    [PROTO_SNAPSHOT_PROGRESS] = on_call, /* a new node does not know the members yet */
    [PROTO_SNAPSHOT_WANTED] = on_member_call,
    [PROTO_FORWARD] = on_member_call,
    [PROTO_MEMBER_LIST] = on_call,
    [PROTO_MEMBER_LOAD] = on_member_call,
    [PROTO_MEMBER_BARRIER] = on_barrier,
};

bool peers_handles(uint16_t type)
{
    return handlers[type] != NULL;
}

static void on_request(void *context, struct bus_request *request)
{
    struct peers *peers = context;
    const struct caller *caller = &peers->callers[request->peer];
    enum proto_role role =
        caller->channel == PEER_INVITATION ? PROTO_ROLE_INVITER : PROTO_ROLE_MEMBER;
    struct peer *peer = peers_find(peers, caller->number);
    if (peer)
        peer->counters.bytes_received += request->body.left;
    int code = -EPROTO;
    if (proto_call_allowed(request->type, role, PROTO_ROLE_MEMBER, request->body.left) &&
        handlers[request->type])
        code = handlers[request->type](peers, caller->number, request);
    if (!code)
        return;
    char text[64];
    snprintf(text, sizeof(text), "invalid or unexpected message %u", (unsigned)request->type);
    on_refused(peers, text);
    bus_refuse(&request->route, PROTO_STATUS_BAD_REQUEST, text);
}

/* ---- listening ---- */

int peers_listen(struct peers *peers, struct error *error)
{
    char address[LIMIT_ADDRESS_BYTES_MAX], url[LIMIT_URL_BYTES_MAX];
    struct config_address listen = *peers->options.listen;
    struct bus_server_options server = {
        .loop = peers->options.loop,
        .url = url,
        .epoch = peers->listen_epoch,
        .tls = peers_tls(peers),
        .on_hello = on_hello,
        .on_request = on_request,
        .on_disconnected = on_disconnected,
        .is_stranger = is_stranger,
        .on_refused = on_refused,
        .silence_ms_max = PEERS_SILENCES_MAX * peers->options.silence_ms,
        .context = peers,
    };
    bool is_any = !listen.host[0];
    if (is_any)
        memcpy(listen.host, "::", sizeof("::")); /* this accepts IPv4 too */
    config_address_format(&listen, address, sizeof(address));
    peers_url(url, address);
    int code = bus_server_new(&peers->server, &server, error);
    if (!is_any || (code != -EAFNOSUPPORT && code != -EADDRNOTAVAIL))
        return code;
    memcpy(listen.host, "0.0.0.0", sizeof("0.0.0.0")); /* a machine without IPv6 */
    config_address_format(&listen, address, sizeof(address));
    peers_url(url, address);
    return bus_server_new(&peers->server, &server, error);
}
