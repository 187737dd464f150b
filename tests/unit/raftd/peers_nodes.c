#include "tests/unit/raftd/peers_nodes.h"

#include "proto/status/nodes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct loop *loop;
uint64_t nodes_silence_ms = 1000;
struct node nodes[NODES_MAX];

void turn_for(uint64_t ms)
{
    uint64_t until_ms = clock_monotonic_ms() + ms;
    while (clock_monotonic_ms() < until_ms)
        loop_turn(loop, 10);
}

/* ---- a node, and what its peers report to it ---- */

static struct node *node_of(struct raftd *raftd)
{
    return (struct node *)raftd;
}

void events_on_message(struct raftd *raftd, const struct raft_message *message)
{
    struct node *node = node_of(raftd);
    node->messages++;
    node->order_errors += message->round <= node->last.round && node->last.round;
    node->last = *message;
    if (message->type != RAFT_HEARTBEAT)
        return;
    uint64_t latency_us = clock_monotonic_us() - message->term;
    if (latency_us > node->latency_us_max)
        node->latency_us_max = latency_us;
}

void events_on_entries(struct raftd *raftd, const struct raft_message *message,
                       struct message_list list)
{
    struct node *node = node_of(raftd);
    struct apply_entry entry;
    uint32_t count = 0;
    while (peer_entries_next(&list, &entry)) {
        count++;
        node->entry_bytes += entry.data_bytes;
        ck_assert(entry.data_bytes < 2 || entry.data[entry.data_bytes - 1] == 'e');
    }
    ck_assert_uint_eq(count, message->count);
    node->entries += count;
    node->last = *message;
}

int events_on_call(struct raftd *raftd, uint64_t from, struct bus_request *request)
{
    struct node *node = node_of(raftd);
    ck_assert_uint_ge(from, FIRST_NUMBER);
    node->calls++;
    node->route = request->route;
    return request->body.left ? 0 : -EPROTO;
}

void events_on_invite(struct raftd *raftd, const struct invite *invite, struct invited *ret_invited)
{
    struct node *node = node_of(raftd);
    ck_assert_str_eq(invite->node_id, node->self.node_id);
    node->invites++;
    *ret_invited = node->answer;
}

void events_on_addresses(struct raftd *raftd, uint64_t number, const char *raft_address,
                         const char *http_url)
{
    struct node *node = node_of(raftd);
    (void)http_url;
    node->seen = number;
    snprintf(node->seen_address, sizeof(node->seen_address), "%s", raft_address);
}

/* Changes the addresses of all members, so that their connections are closed. */
static void move_members(struct node *node)
{
    static unsigned moves;
    struct membership members = node->members;
    moves++;
    for (uint32_t i = 0; i < members.count; i++)
        snprintf(members.servers[i].raft_address, LIMIT_ADDRESS_BYTES_MAX, "127.0.0.%u:%u",
                 moves % 2 ? 2u : 1u, nodes[i].advertised);
    peers_set_members(node->peers, &members);
}

void events_on_connected(struct raftd *raftd, uint64_t number)
{
    (void)raftd;
    (void)number;
}

void events_on_disconnected(struct raftd *raftd, uint64_t number)
{
    struct node *node = node_of(raftd);
    ck_assert_uint_ge(number, FIRST_NUMBER);
    node->lost++;
    if (node->moves_members_in_callbacks)
        move_members(node);
}

void events_on_process_ended(struct raftd *raftd, uint64_t number)
{
    struct node *node = node_of(raftd);
    node->gone = number;
}

void events_on_bytes_arrived(struct raftd *raftd, uint64_t number)
{
    struct node *node = node_of(raftd);
    ck_assert_uint_ge(number, FIRST_NUMBER);
    node->movements++;
}

void events_on_entries_late(struct raftd *raftd, uint64_t number)
{
    ck_assert_uint_ge(number, FIRST_NUMBER);
    node_of(raftd)->late_entries++;
}

void events_on_silent(struct raftd *raftd, uint64_t number)
{
    ck_assert_uint_ge(number, FIRST_NUMBER);
    node_of(raftd)->silences++;
}

void events_on_state(struct raftd *raftd, uint64_t from, const struct peer_state *state)
{
    struct node *node = node_of(raftd);
    ck_assert_uint_eq(state->applied_index, from + 1);
    node->states++;
}

void events_on_diverged(struct raftd *raftd, uint64_t from, uint64_t index)
{
    struct node *node = node_of(raftd);
    ck_assert_uint_eq(index, from + 2);
    node->diverged++;
}

void events_on_clock(struct raftd *raftd, uint64_t from, uint64_t time_ms)
{
    (void)from;
    ck_assert_ptr_nonnull(raftd);
    ck_assert_uint_le(time_ms, clock_wall_ms());
}

void events_on_etcd_port(struct raftd *raftd, uint64_t number, uint16_t port)
{
    (void)raftd, (void)number, (void)port;
}

void events_on_unlisted(struct raftd *raftd, uint64_t number)
{
    (void)raftd, (void)number;
}

void events_on_barrier(struct raftd *raftd, uint64_t from, const struct barrier *message)
{
    (void)raftd, (void)from, (void)message;
}

void events_on_samples(struct raftd *raftd, uint64_t from, struct message_list samples)
{
    struct node_sample sample;
    while (node_samples_next(&samples, &sample))
        node_of(raftd)->samples += sample.time_ms == from;
}

void events_on_removed(struct raftd *raftd, const struct peer_removed *removed)
{
    struct node *node = node_of(raftd);
    node->removed_index = removed->configuration_index;
}

void events_on_copy(struct raftd *raftd)
{
    node_of(raftd)->copy_reports++;
}

void events_on_claimed(struct raftd *raftd, const struct peer_hello *claimant)
{
    struct node *node = node_of(raftd);
    ck_assert_uint_ge(claimant->number, FIRST_NUMBER);
    node->claims++;
}

static void at_turn_end(void *context)
{
    (void)context;
    for (unsigned i = 0; i < NODES_MAX; i++)
        if (nodes[i].peers)
            peers_flush(nodes[i].peers);
}

void node_open(struct node *node)
{
    struct error error = {""};
    node->listen.port = node->port;
    struct peers_options options = {.loop = loop,
                                    .listen = &node->listen,
                                    .silence_ms = nodes_silence_ms,
                                    .raftd = (struct raftd *)node};
    snprintf(node->self.raft_address, sizeof(node->self.raft_address), "127.0.0.1:%u",
             node->advertised);
    ck_assert_msg(peers_new(&node->peers, &options, &error) == 0, "%s", error.text);
    peers_set_self(node->peers, &node->self);
    peers_set_members(node->peers, &node->members);
}

void node_close(struct node *node)
{
    peers_free(node->peers);
    node->peers = NULL;
}

void node_set_members(struct node *node, uint32_t count)
{
    node->members = (struct membership){.index = 1, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        struct raft_server *server = &node->members.servers[i];
        node->members.numbers[i] = nodes[i].self.number;
        memcpy(server->id, nodes[i].self.node_id, sizeof(server->id));
        snprintf(server->raft_address, sizeof(server->raft_address), "127.0.0.1:%u",
                 nodes[i].advertised);
    }
}

void nodes_prepare(uint32_t count)
{
    ck_assert_int_eq(loop_new(&loop), 0);
    loop_at_turn_end(loop, at_turn_end, NULL);
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        struct node *node = &nodes[i];
        snprintf(node->listen.host, sizeof(node->listen.host), "127.0.0.1");
        node->port = node->advertised = proxy_free_port();
        node->self = (struct peers_self){
            .cluster_id = {1, 2, 3}, .number = FIRST_NUMBER + i, .version_max = MESSAGES_VERSION};
        snprintf(node->self.node_id, sizeof(node->self.node_id), "n%u", i + 1);
    }
    for (uint32_t i = 0; i < count; i++)
        node_set_members(&nodes[i], count);
}

bool node_is_connected(unsigned from, unsigned to)
{
    return nodes[from].peers &&
           peers_counters(nodes[from].peers, nodes[to].self.number).is_connected;
}

bool nodes_are_connected(unsigned one, unsigned other)
{
    return node_is_connected(one, other) && node_is_connected(other, one);
}

void nodes_start(uint32_t count)
{
    nodes_prepare(count);
    for (uint32_t i = 0; i < count; i++)
        node_open(&nodes[i]);
    for (uint32_t i = 0; i < count; i++)
        for (uint32_t other = 0; other < i; other++)
            WAIT_FOR(nodes_are_connected(i, other));
}

void nodes_start_with_proxy(struct proxy *proxy)
{
    nodes_prepare(2);
    proxy_open(proxy, loop, nodes[1].port);
    nodes[1].advertised = proxy->port;
    node_set_members(&nodes[0], 2);
    node_open(&nodes[0]);
    node_open(&nodes[1]);
    WAIT_FOR(nodes_are_connected(0, 1));
}

void nodes_stop(void)
{
    for (unsigned i = 0; i < NODES_MAX; i++)
        if (nodes[i].peers)
            node_close(&nodes[i]);
    loop_free(loop);
}

void send_message(unsigned from, unsigned to, uint64_t round)
{
    struct raft_message message = {.type = RAFT_HEARTBEAT,
                                   .from = nodes[from].self.number,
                                   .to = nodes[to].self.number,
                                   .term = clock_monotonic_us(),
                                   .round = round};
    peers_send(nodes[from].peers, &message);
}

bool send_entries(unsigned from, unsigned to, uint32_t count, size_t bytes)
{
    struct raft_message message = {.type = RAFT_APPEND,
                                   .from = nodes[from].self.number,
                                   .to = nodes[to].self.number,
                                   .term = 1,
                                   .index = 7};
    struct buffer entries = {0};
    uint8_t *data = memory_new(bytes);
    memset(data, 'e', bytes);
    peer_entries_begin(&entries, &message);
    for (uint32_t i = 0; i < count; i++) {
        struct apply_entry entry = {
            .term = 1, .kind = ENTRY_COMMAND, .data = data, .data_bytes = bytes};
        peer_entries_add(&entries, &entry);
    }
    bool is_sent = peers_send_entries(nodes[from].peers, message.to, &entries);
    free(data);
    buffer_free(&entries);
    return is_sent;
}

/* ---- calls ---- */

struct call_ends call_ends;

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct node *node = context;
    (void)body;
    if (node->moves_members_in_callbacks)
        move_members(node);
    call_ends.replied += end == BUS_REPLIED && type == PROTO_SNAPSHOT_TAKEN;
    call_ends.refused += end == BUS_REPLIED && type == PROTO_REFUSED;
    call_ends.timed_out += end == BUS_TIMED_OUT;
    call_ends.gone += end == BUS_PEER_GONE;
    call_ends.not_sent += end == BUS_NOT_SENT;
}

int call_member(unsigned from, unsigned to, const char *text, uint64_t wait_ms)
{
    struct buffer body = {0};
    buffer_append(&body, text, strlen(text));
    int code = peers_call(nodes[from].peers, nodes[to].self.number, PROTO_SNAPSHOT_CHUNK_TO, &body,
                          clock_monotonic_ms() + wait_ms, on_reply, &nodes[from]);
    buffer_free(&body);
    return code;
}
