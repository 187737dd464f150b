/* Clients send one request at a time, and record the answers. */
#include "tests/search/sim/cluster_private.h"

void client_send_answer(struct cluster *cluster, uint32_t client, uint32_t operation,
                        enum operation_outcome outcome, uint64_t value)
{
    if (chance_is(&cluster->chance, cluster->loss))
        return;
    timeline_add(cluster, chance_between(&cluster->chance, 1, cluster->delay_ms_max),
                 (struct scheduled){.kind = CLIENT_ANSWER,
                                    .client = client,
                                    .operation = operation,
                                    .outcome = outcome,
                                    .value = value});
}

/* Schedules the next request of the client. An earlier schedule becomes void. */
void client_set_turn(struct cluster *cluster, uint32_t number, uint64_t in_ms)
{
    timeline_add(cluster, in_ms,
                 (struct scheduled){.kind = CLIENT_TURN,
                                    .client = number,
                                    .value = ++cluster->clients[number].turn});
}

static void client_ask(struct cluster *cluster, uint32_t number)
{
    struct client *client = &cluster->clients[number];
    enum operation_kind kind = chance_is(&cluster->chance, 500) ? OPERATION_PUT : OPERATION_GET;
    client->is_busy = true;
    client->operation = operations_call(
        &cluster->history, kind, (uint32_t)chance_below(&cluster->chance, MODEL_KEYS),
        kind == OPERATION_PUT ? ++cluster->values : 0, cluster->now_ms * 16);
    if (chance_is(&cluster->chance, cluster->loss))
        return;
    timeline_add(cluster, chance_between(&cluster->chance, 1, cluster->delay_ms_max),
                 (struct scheduled){.kind = CLIENT_REQUEST,
                                    .node = client->target,
                                    .client = number,
                                    .operation = client->operation});
}

void client_turn(struct cluster *cluster, const struct scheduled *scheduled)
{
    struct client *client = &cluster->clients[scheduled->client];
    if (scheduled->value != client->turn || cluster->is_healed)
        return;
    if (client->is_busy) /* there was no answer in time, so the outcome stays unknown */
        client->target = (uint32_t)chance_below(&cluster->chance, NODES);
    client_ask(cluster, scheduled->client);
    client_set_turn(cluster, scheduled->client, chance_between(&cluster->chance, 100, 800));
}

void client_answer(struct cluster *cluster, const struct scheduled *scheduled)
{
    struct client *client = &cluster->clients[scheduled->client];
    if (!client->is_busy || client->operation != scheduled->operation)
        return; /* the answer is too late */
    operations_answer(&cluster->history, scheduled->operation,
                      (enum operation_outcome)scheduled->outcome, scheduled->value,
                      cluster->now_ms * 16 + 8);
    client->is_busy = false;
    if (scheduled->outcome == OPERATION_REFUSED)
        client->target = (uint32_t)chance_below(&cluster->chance, NODES);
    client_set_turn(cluster, scheduled->client, chance_between(&cluster->chance, 1, 40));
}
