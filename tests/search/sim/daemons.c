/* The clock and the bus of daemons.h. */
#include "tests/search/sim/daemons.h"

#include "common/clock.h"

#include <stdlib.h>

#define STUCK_MS_MAX 1500u /* a report may arrive after several changes of the leader */

void daemons_must(const struct daemons *daemons, int code)
{
    if (code)
        cluster_violate(daemons->cluster, "node %llu: error %d in the code for leases",
                        (unsigned long long)daemons->node->number, code);
}

/* ---- the clock ---- */

static const struct cluster *clock_cluster;

uint64_t clock_monotonic_ms(void)
{
    return clock_cluster->now_ms;
}

uint64_t clock_monotonic_us(void)
{
    return clock_cluster->now_ms * 1000;
}

uint64_t clock_wall_ms(void)
{
    return clock_cluster->now_ms;
}

/* ---- the bus ---- */

void daemons_post(struct daemons *daemons, struct letters *to, uint16_t type, uint64_t call,
                  const struct buffer *body)
{
    struct letter *letter = memory_new_zeroed(1, sizeof(*letter));
    letter->type = type;
    letter->call = call;
    buffer_append(&letter->body, body->bytes, body->length);
    TAILQ_INSERT_TAIL(to, letter, others);
    struct cluster *cluster = daemons->cluster;
    uint64_t delay_ms = chance_below(&cluster->chance, 5);
    if (type == PROTO_LEASE_POLLED && !cluster->is_healed && promises_on_report(cluster, body)) {
        daemons->is_about_to_crash = chance_is(&cluster->chance, 300);
        if (!daemons->is_about_to_crash && chance_is(&cluster->chance, 500))
            delay_ms = chance_below(&cluster->chance, STUCK_MS_MAX);
        daemons->stuck_until_ms = cluster->now_ms + delay_ms;
        if (!daemons->is_about_to_crash && chance_is(&cluster->chance, 300))
            promises_reuse_id(cluster, daemons->node, delay_ms);
    }
    timeline_add(cluster, delay_ms,
                 (struct scheduled){.kind = to == &daemons->to_raftd ? RAFTD_TURN : STORAGED_TURN,
                                    .node = (uint32_t)(daemons->node - daemons->cluster->nodes)});
}

bool daemons_are_stuck(const struct cluster *cluster)
{
    for (uint32_t i = 0; i < NODES; i++)
        if (cluster->nodes[i].daemons &&
            cluster->now_ms < cluster->nodes[i].daemons->stuck_until_ms)
            return true;
    return false;
}

void letters_remove_first(struct letters *letters)
{
    struct letter *letter = TAILQ_FIRST(letters);
    TAILQ_REMOVE(letters, letter, others);
    buffer_free(&letter->body);
    free(letter);
}

struct bus_route daemons_route(struct daemons *daemons, uint64_t correlation)
{
    return (struct bus_route){
        .server = (void *)daemons, .link = daemons->connection, .correlation = correlation};
}

/* A reply of storaged to raftd, or of raftd to a client. */
void bus_reply(const struct bus_route *route, uint16_t type, struct buffer *body)
{
    struct daemons *daemons = (void *)route->server;
    if (!daemons || route->link != daemons->connection)
        return;
    if (type == PROTO_RENEWED && route->correlation & CORRELATION_OF_FRONT)
        front_on_reply(daemons->cluster, route->correlation & ~CORRELATION_OF_FRONT, body);
    else if (type == PROTO_LEASE_OK)
        promises_on_reply(daemons->cluster, (uint32_t)route->correlation, body);
    else
        daemons_post(daemons, &daemons->to_raftd, type, route->correlation, body);
}

/* ---- the life of a node ---- */

void daemons_start(struct cluster *cluster, struct node *node)
{
    if (!cluster->promises)
        return;
    struct daemons *daemons = memory_new_zeroed(1, sizeof(*daemons));
    clock_cluster = cluster;
    node->daemons = daemons;
    daemons->cluster = cluster;
    daemons->node = node;
    TAILQ_INIT(&daemons->to_raftd);
    TAILQ_INIT(&daemons->to_storaged);
    raftd_start(daemons);
    storaged_start(daemons);
    daemons->is_connected = true;
}

void daemons_end(struct node *node)
{
    struct daemons *daemons = node->daemons;
    if (!daemons)
        return;
    daemons->connection++; /* nobody receives the last replies */
    raftd_end(daemons);
    storaged_end(daemons);
    free(daemons);
    node->daemons = NULL;
}
