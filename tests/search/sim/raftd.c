/* raftd as part of daemons.h: its two files for leases, and functions that replace the other
 * modules. */
#include "tests/search/sim/daemons.h"

#include "proto/commands/command.h"
#include "proto/commands/lease.h"
#include "raftd/raftd.h"

#include <assert.h>
#include <stdlib.h>

#define CALLS_MAX 64u
#define UPGRADE_MS 1500u
#define FRONT_NAME 1u

struct call {
    uint64_t number; /* 0: free */
    bus_reply_fn *fn;
    void *context;
};

struct raftd_daemon {
    struct raftd raftd;
    struct call calls[CALLS_MAX];
    uint64_t calls_count;
    struct buffer request;
    struct hello storaged;
};

/* ---- calls of storaged ---- */

/* The only uncommitted entries that a renewal may wait for are those that storaged has asked for. */
static void check_wait(const struct daemons *daemons, const struct buffer *message)
{
    struct wire_reader body = wire_reader_of(message->bytes, message->length);
    struct renew_use use;
    struct renew_head head;
    struct lease_revoke revoke = {0};
    daemons_must(daemons, renew_use_decode(&body, &use));
    body = wire_reader_of(use.renew, use.renew_bytes);
    daemons_must(daemons, renew_decode(&body, &head, &(struct message_list){.left = 0}));
    if (head.clears_deadlines || use.index_min <= daemons->node->raft.commit_index)
        return;
    const struct model_command *last = model_log_at(&daemons->node->log, use.index_min)->command;
    if (last && !lease_revoke_decode(last->bytes, last->length, &revoke) && revoke.is_expired)
        return;
    if (!last || last->bytes[0] != COMMAND_SAVE_DEADLINES)
        cluster_violate(daemons->cluster, "renewals wait for the unrelated entry %llu",
                        (unsigned long long)use.index_min);
}

int bus_call(struct bus_client *client, uint16_t type, struct buffer *body, uint64_t deadline_ms,
             bus_reply_fn *fn, void *context)
{
    struct daemons *daemons = (void *)client;
    struct raftd_daemon *raftd = daemons->raftd;
    unsigned slot = 0;
    (void)deadline_ms; /* no run is that long */
    if (!daemons->is_connected)
        return BUS_DOWN;
    if (type == PROTO_RENEW_USE)
        check_wait(daemons, body);
    while (slot < CALLS_MAX && raftd->calls[slot].number)
        slot++;
    if (slot == CALLS_MAX)
        return BUS_FULL;
    raftd->calls[slot] = (struct call){++raftd->calls_count, fn, context};
    daemons_post(daemons, &daemons->to_storaged, type, raftd->calls_count, body);
    return 0;
}

/* `number` 0: all calls. */
static void end_calls(struct raftd_daemon *raftd, uint64_t number, enum bus_end end, uint16_t type,
                      struct wire_reader *body)
{
    for (unsigned i = 0; i < CALLS_MAX; i++) {
        struct call call = raftd->calls[i];
        if (!call.number || (number && call.number != number))
            continue;
        raftd->calls[i].number = 0;
        call.fn(call.context, end, type, body);
    }
}

static void tell_index(struct daemons *daemons, uint16_t type, uint64_t index)
{
    uint8_t bytes[8];
    if (!daemons->is_connected)
        return;
    wire_store_u64(bytes, index);
    daemons_post(daemons, &daemons->to_storaged, type, 0,
                 &(struct buffer){.bytes = bytes, .length = sizeof(bytes)});
}

void daemons_feed(struct node *node)
{
    if (node->daemons)
        tell_index(node->daemons, PROTO_APPLY, node->store.applied_index);
}

void daemons_install(struct node *node)
{
    if (node->daemons)
        tell_index(node->daemons, PROTO_INSTALL_END, node->store.applied_index);
}

/* HELLO: storaged has restarted. */
static void receive(struct daemons *daemons, const struct letter *letter)
{
    struct wire_reader body = wire_reader_of(letter->body.bytes, letter->body.length);
    struct barrier answer;
    if (letter->type == PROTO_BARRIER_PASSED) {
        daemons_must(daemons, barrier_decode(&body, &answer));
        lease_barrier_on_front(daemons->raftd->raftd.lease_barrier, FRONT_NAME, &answer);
    } else if (letter->type == PROTO_HELLO) {
        daemons->raftd->storaged.boot_epoch++;
        end_calls(daemons->raftd, 0, BUS_PEER_GONE, 0, NULL);
        daemons->is_connected = true;
        daemons_feed(daemons->node);
    } else {
        end_calls(daemons->raftd, letter->call, BUS_REPLIED, letter->type, &body);
    }
}

void node_on_raftd_turn(struct cluster *cluster, struct node *node,
                        const struct scheduled *scheduled)
{
    struct daemons *daemons = node->daemons;
    (void)scheduled;
    raftd_update_time(daemons);
    if (cluster->now_ms < daemons->stuck_until_ms)
        return;
    for (; !TAILQ_EMPTY(&daemons->to_raftd); letters_remove_first(&daemons->to_raftd))
        receive(daemons, TAILQ_FIRST(&daemons->to_raftd));
}

/* ---- what raftd/requests/leases.c needs; the pointers to the other modules are those to the daemons
 * ---- */

bool availability_may_serve(const struct availability *availability)
{
    (void)availability;
    return true;
}

const struct raft *consensus_raft(const struct consensus *consensus)
{
    return &((const struct daemons *)(const void *)consensus)->node->raft;
}

bool consensus_is_leader(const struct consensus *consensus)
{
    return consensus_raft(consensus)->role == RAFT_LEADER;
}

enum raft_outcome consensus_read(struct consensus *consensus, uint64_t read, uint64_t forwarder,
                                 uint64_t term)
{
    struct daemons *daemons = (void *)consensus;
    node_step(
        daemons->cluster, daemons->node,
        (struct raft_event){.type = RAFT_ON_READ, .read = read, .member = forwarder, .term = term},
        NULL);
    return daemons->cluster->update.outcome;
}

struct bus_client *feed_storaged(struct feed *feed)
{
    return (void *)feed;
}

bool feed_is_up(const struct feed *feed)
{
    return ((const struct daemons *)(const void *)feed)->is_connected;
}

void feed_probe(struct feed *feed)
{
    (void)feed;
}

const struct hello *feed_storaged_hello(const struct feed *feed)
{
    return &((const struct daemons *)(const void *)feed)->raftd->storaged;
}

uint16_t peers_version(const struct peers *peers, uint64_t number)
{
    (void)peers, (void)number;
    return MESSAGES_VERSION;
}

/* Like forwarded requests, these messages are not lost. */
void peers_send_barrier(struct peers *peers, uint64_t number, const struct barrier *message)
{
    struct daemons *daemons = (void *)peers;
    struct cluster *cluster = daemons->cluster;
    const struct node *to = cluster_node(cluster, number);
    if (to)
        timeline_add(cluster, chance_between(&cluster->chance, 1, cluster->delay_ms_max),
                     (struct scheduled){.kind = MEMBER_BARRIER,
                                        .node = (uint32_t)(to - cluster->nodes),
                                        .value = daemons->node->number,
                                        .index = message->number,
                                        .outcome = message->state});
}

void node_on_barrier(struct cluster *cluster, struct node *node, const struct scheduled *scheduled)
{
    (void)cluster;
    raftd_update_time(node->daemons);
    lease_barrier_on_member(
        node->daemons->raftd->raftd.lease_barrier, scheduled->value,
        &(struct barrier){scheduled->index, (enum barrier_state)scheduled->outcome});
}

bool bus_server_has_client(const struct bus_server *server, uint64_t name)
{
    (void)server;
    return name == FRONT_NAME;
}

bool bus_server_cast(struct bus_server *server, uint64_t name, uint16_t type, struct buffer *body)
{
    struct daemons *daemons = (void *)server;
    struct wire_reader reader = wire_reader_of(body->bytes, body->length);
    struct barrier question;
    (void)name, (void)type;
    daemons_must(daemons, barrier_decode(&reader, &question));
    front_on_barrier(daemons, question.number);
    return true;
}

/* Each run begins during an upgrade. */
const struct membership *consensus_membership(const struct consensus *consensus)
{
    static const struct membership before, after = {.version_min = MESSAGES_VERSION};
    return ((const struct daemons *)(const void *)consensus)->cluster->now_ms < UPGRADE_MS ? &before
                                                                                           : &after;
}

void request_return(struct request_queue *returned, struct request request)
{
    struct daemons *daemons = (void *)returned;
    if (request.type == PROTO_RENEW)
        leases_refuse(&request, PROTO_STATUS_UNAVAILABLE);
    else
        promises_on_refusal(daemons->cluster, (uint32_t)request.route.correlation);
}

/* Commands of storaged. */
void writes_propose(const struct writes *writes, const struct bus_route *route,
                    const struct propose_head *head, struct message_list commands,
                    size_t body_bytes)
{
    struct daemons *daemons = (void *)writes->consensus;
    struct propose_record record;
    (void)route, (void)body_bytes;
    if (!daemons->cluster->is_healed && chance_is(&daemons->cluster->chance, 50))
        return; /* refused, as on a full disk */
    while (propose_next(&commands, &record)) {
        /* The leader must refuse its own commands while a member could not apply them. */
        assert(head->is_optional);
        assert(record.command[0] != COMMAND_SAVE_DEADLINES ||
               head->since >= COMMAND_SAVE_DEADLINES_SINCE);
        struct model_entry entry =
            promises_entry(daemons->cluster, record.command, record.command_bytes);
        node_step_with(daemons->cluster, daemons->node,
                       (struct raft_event){.type = RAFT_ON_PROPOSE, .count = 1}, NULL, &entry);
        if (daemons->cluster->update.outcome == RAFT_DONE)
            promises_on_proposed(daemons->cluster, entry.command,
                                 daemons->node->raft.hard_state.term);
    }
}

/* ---- what the simulated node reports ---- */

void raftd_receive(struct daemons *daemons, uint16_t type, const struct buffer *body,
                   uint64_t correlation, uint64_t forwarder, uint64_t term)
{
    struct request request = {.route = daemons_route(daemons, correlation),
                              .type = type,
                              .body = wire_reader_of(body->bytes, body->length),
                              .forwarder = forwarder,
                              .term = term};
    daemons_must(daemons, leases_on_request(daemons->raftd->raftd.leases, &request));
}

void daemons_on_lease(struct node *node, uint32_t operation, uint64_t forwarder, uint64_t term)
{
    struct buffer *body = &node->daemons->raftd->request;
    body->length = 0;
    promises_lease(node->daemons->cluster, operation, body);
    raftd_receive(node->daemons, PROTO_LEASE, body, operation, forwarder, term);
}

bool daemons_admit(struct node *node, const struct model_command *command)
{
    struct buffer *body = &node->daemons->raftd->request;
    struct message_list commands;
    propose_begin(body);
    propose_add(body, &(struct propose_record){false, command->bytes, command->length});
    struct wire_reader reader = wire_reader_of(body->bytes, body->length);
    daemons_must(node->daemons, propose_decode(&reader, &commands));
    return leases_admit(node->daemons->raftd->raftd.leases, commands);
}

void daemons_on_read(struct node *node, uint64_t read, uint64_t index)
{
    if (node->daemons)
        (void)leases_on_index(node->daemons->raftd->raftd.leases, read, index);
}

void daemons_on_leadership_lost(struct node *node)
{
    if (node->daemons)
        leases_on_leadership_lost(node->daemons->raftd->raftd.leases);
}

void raftd_update_time(struct daemons *daemons)
{
    daemons->has_work = true;
    loop_turn(daemons->raftd->raftd.loop, 0);
}

/* A barrier need not wait for these nodes. */
static void note_unreachable(struct cluster *cluster, const struct node *leader)
{
    for (struct node *node = cluster->nodes; node < cluster->nodes + NODES; node++) {
        const struct progress *progress = raft_progress(&leader->raft, node->number);
        if (node != leader &&
            (!progress || progress->silence_ms >= (uint64_t)2 * BARRIER_ASK_MS ||
             !node->is_running || node->is_paused || node->raft.role == RAFT_LEADER))
            node->unreachable_ms = cluster->now_ms;
    }
    if (leader->daemons->stuck_until_ms > cluster->now_ms + BARRIER_ASK_MS)
        cluster->nodes[leader - cluster->nodes].unreachable_ms = leader->daemons->stuck_until_ms;
}

void daemons_flush(struct node *node)
{
    struct daemons *daemons = node->daemons;
    if (!daemons || (node->raft.role != RAFT_LEADER && !daemons->has_work))
        return;
    raftd_update_time(daemons);
    daemons->has_work = false;
    if (node->raft.role == RAFT_LEADER)
        note_unreachable(daemons->cluster, node);
    lease_barrier_flush(daemons->raftd->raftd.lease_barrier);
    leases_flush(daemons->raftd->raftd.leases, 0, true);
    front_turn(daemons);
}

/* ---- life ---- */

void raftd_start(struct daemons *daemons)
{
    struct raftd_daemon *raftd = memory_new_zeroed(1, sizeof(*raftd));
    daemons->raftd = raftd;
    raftd->raftd.writes.consensus = (void *)daemons;
    raftd->raftd.server = (void *)daemons;
    raftd->storaged = hello_of(PROTO_ROLE_STORAGED, 1, "");
    daemons_must(daemons, loop_new(&raftd->raftd.loop));
    raftd->raftd.leases = leases_new(&(struct leases_options){.loop = raftd->raftd.loop,
                                                              .consensus = (void *)daemons,
                                                              .feed = (void *)daemons,
                                                              .writes = &raftd->raftd.writes,
                                                              .returned = (void *)daemons});
    raftd->raftd.lease_barrier = lease_barrier_new(
        &(struct lease_barrier_options){.loop = raftd->raftd.loop,
                                        .consensus = (void *)daemons,
                                        .feed = (void *)daemons,
                                        .peers = (void *)daemons,
                                        .server = &raftd->raftd.server,
                                        .first_number = chance_next(&daemons->cluster->chance)});
    struct hello front = hello_of(PROTO_ROLE_HTTPD, FRONT_NAME, "");
    lease_barrier_on_hello(raftd->raftd.lease_barrier, &front);
    front_start(daemons, raftd->raftd.loop);
}

void raftd_end(struct daemons *daemons)
{
    struct raftd_daemon *raftd = daemons->raftd;
    end_calls(raftd, 0, BUS_PEER_GONE, 0, NULL);
    while (!TAILQ_EMPTY(&daemons->to_raftd))
        letters_remove_first(&daemons->to_raftd);
    front_end(daemons);
    lease_barrier_free(raftd->raftd.lease_barrier);
    leases_free(raftd->raftd.leases);
    loop_free(raftd->raftd.loop);
    buffer_free(&raftd->request);
    free(raftd);
}
