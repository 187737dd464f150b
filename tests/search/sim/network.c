/* The network: packets are lost, duplicated, delayed and reordered, and connections break. */
#include "tests/search/sim/cluster_private.h"

#include <assert.h>
#include <stdlib.h>

struct packet *packet_new(const struct raft_message *message)
{
    struct packet *packet = calloc(1, sizeof(*packet));
    assert(packet);
    packet->message = *message;
    return packet;
}

static bool is_large(const struct packet *packet)
{
    return packet->message.count || packet->message.type == RAFT_SNAPSHOT;
}

/* Sends a large message over a slow connection. The sender notices that bytes are arriving. */
static uint64_t schedule_slow_transfer(struct cluster *cluster, const struct node *from,
                                       uint64_t to)
{
    for (uint64_t at_ms = BYTES_ARRIVED_MS; at_ms < SLOW_MS; at_ms += BYTES_ARRIVED_MS)
        timeline_add(cluster, at_ms,
                     (struct scheduled){.kind = BYTES_ARRIVED,
                                        .node = (uint32_t)(from - cluster->nodes),
                                        .incarnation = from->incarnation,
                                        .value = to});
    return SLOW_MS;
}

void network_send(struct cluster *cluster, const struct node *from, struct packet *packet)
{
    struct node *to = cluster_node(cluster, packet->message.to);
    if (!to) { /* the member was replaced, or has not started yet */
        free(packet);
        return;
    }
    uint32_t from_slot = (uint32_t)(from - cluster->nodes);
    uint32_t to_slot = (uint32_t)(to - cluster->nodes);
    cluster_trace(cluster, (uint64_t)packet->message.type << 56 ^ packet->message.term << 32 ^
                               packet->message.index << 8 ^ from_slot << 4 ^ to_slot);
    unsigned copies = chance_is(&cluster->chance, cluster->loss) ? 0 : 1;
    copies += chance_is(&cluster->chance, cluster->duplication);
    if (cluster->is_partitioned[from_slot][to_slot] ||
        (from->loses_large_messages && is_large(packet)))
        copies = 0;
    for (unsigned i = 0; i < copies; i++) {
        struct packet *copy = malloc(sizeof(*copy));
        assert(copy);
        *copy = *packet;
        uint64_t delay_ms = chance_is(&cluster->chance, 20)
                                ? chance_between(&cluster->chance, 1, cluster->delay_ms_max * 10)
                                : chance_between(&cluster->chance, 1, cluster->delay_ms_max);
        if (cluster->is_slow && is_large(packet))
            delay_ms += schedule_slow_transfer(cluster, from, packet->message.to);
        timeline_add(cluster, delay_ms,
                     (struct scheduled){.kind = DELIVERY, .node = to_slot, .packet = copy});
    }
    free(packet);
}

void network_drop(struct cluster *cluster, const struct node *node)
{
    for (uint32_t i = 0; i < cluster->heap_count; i++) {
        struct scheduled *scheduled = &cluster->heap[i];
        if (scheduled->kind == DELIVERY && scheduled->packet->message.to == node->number)
            scheduled->incarnation = UINT64_MAX; /* no node has it */
    }
}
