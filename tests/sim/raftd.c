/* raftd as part of daemons.h: raftd/leases.c, and functions that replace the other modules. */
#include "tests/sim/daemons.h"

#include "raftd/raftd.h"

#include <stdlib.h>

#define CALLS_MAX 64u
#define UPGRADE_MS 1500u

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
};

/* ---- calls of storaged ---- */

int bus_call(struct bus_client *client, uint16_t type, struct buffer *body, uint64_t deadline_ms,
             bus_reply_fn *fn, void *context)
{
    struct daemons *daemons = (void *)client;
    struct raftd_daemon *raftd = daemons->raftd;
    unsigned slot = 0;
    (void)deadline_ms; /* no run is that long */
    if (!daemons->is_connected)
        return BUS_DOWN;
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
    if (letter->type == PROTO_HELLO) {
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
    if (cluster->now_ms < daemons->stuck_until_ms)
        return;
    for (; !TAILQ_EMPTY(&daemons->to_raftd); letters_remove_first(&daemons->to_raftd))
        receive(daemons, TAILQ_FIRST(&daemons->to_raftd));
}

/* ---- what raftd/leases.c needs; the pointers to the other modules are those to the daemons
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
    static const struct hello hello = {.version_max = MESSAGES_VERSION};
    (void)feed;
    return &hello;
}

/* Each run begins during an upgrade. */
const struct membership *consensus_membership(const struct consensus *consensus)
{
    static const struct membership before, after = {.version_min = MESSAGES_VERSION};
    return ((const struct daemons *)(const void *)consensus)->cluster->now_ms < UPGRADE_MS ? &before
                                                                                           : &after;
}

uint64_t feed_applied_index(const struct feed *feed)
{
    return ((const struct daemons *)(const void *)feed)->applied_index;
}

void forward_return(struct forward *forward, const struct bus_request *request)
{
    struct daemons *daemons = (void *)forward;
    promises_on_refusal(daemons->cluster, (uint32_t)request->route.correlation);
}

/* Commands of storaged. */
void raftd_handle(struct raftd *raftd, struct bus_request *request)
{
    struct daemons *daemons = (void *)raftd->consensus;
    struct message_list commands;
    struct propose_record record;
    daemons_must(daemons, propose_decode(&request->body, &commands));
    if (!daemons->cluster->is_healed && chance_is(&daemons->cluster->chance, 50))
        return; /* refused, as on a full disk */
    while (propose_next(&commands, &record)) {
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

void daemons_on_lease(struct node *node, uint32_t operation, uint64_t forwarder, uint64_t term)
{
    struct daemons *daemons = node->daemons;
    struct buffer *body = &daemons->raftd->request;
    body->length = 0;
    promises_lease(daemons->cluster, operation, body);
    struct bus_request request = {.route = daemons_route(daemons, operation),
                                  .type = PROTO_LEASE,
                                  .body = wire_reader_of(body->bytes, body->length)};
    daemons_must(daemons,
                 leases_on_request(daemons->raftd->raftd.leases, &request, forwarder, term));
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

void daemons_flush(struct node *node)
{
    if (!node->daemons || node->raft.role != RAFT_LEADER)
        return;
    loop_turn(node->daemons->raftd->raftd.loop, 0);
    leases_flush(node->daemons->raftd->raftd.leases);
}

/* ---- life ---- */

void raftd_start(struct daemons *daemons)
{
    struct raftd_daemon *raftd = memory_new_zeroed(1, sizeof(*raftd));
    daemons->raftd = raftd;
    raftd->raftd.consensus = (void *)daemons;
    raftd->raftd.feed = (void *)daemons;
    raftd->raftd.forward = (void *)daemons;
    raftd->raftd.leases = leases_new(&raftd->raftd);
    daemons_must(daemons, loop_new(&raftd->raftd.loop));
}

void raftd_end(struct daemons *daemons)
{
    struct raftd_daemon *raftd = daemons->raftd;
    end_calls(raftd, 0, BUS_PEER_GONE, 0, NULL);
    while (!TAILQ_EMPTY(&daemons->to_raftd))
        letters_remove_first(&daemons->to_raftd);
    leases_free(raftd->raftd.leases);
    loop_free(raftd->raftd.loop);
    buffer_free(&raftd->request);
    free(raftd);
}
