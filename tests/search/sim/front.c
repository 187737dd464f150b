/* The front end as part of daemons.h: httpd/backend/writes/renewals.c, and functions that replace its
 * connection to raftd. Sometimes that takes no call for a while, so renewals wait in the queue. */
#include "tests/search/sim/daemons.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/writes/renewals.h"

#include <stdlib.h>

#define BUSY_MS_MAX 700u
#define HELD_MS_MAX 400u  /* some calls wait in raftd */
#define CALL_MS_MAX 1000u /* then the outcome of a call is unknown */

struct front_call {
    uint32_t number; /* 0: free */
    struct rpc_options options;
    struct buffer body; /* of the call, and then of its reply */
    uint64_t end_ms;
    bool has_reply;
};

struct client_renewal {
    struct daemons *daemons;
    uint32_t operation;
    struct renewal *renewal;
    LIST_ENTRY(client_renewal) others;
};

struct front_daemon {
    struct front front; /* first */
    struct daemons *daemons;
    struct front_call calls[HTTPD_RENEW_CALLS_MAX];
    LIST_HEAD(, client_renewal) clients;
    uint64_t busy_until_ms;
};

/* `number` 0: a free one. */
static struct front_call *find(const struct daemons *daemons, uint32_t number)
{
    for (unsigned i = 0; daemons && i < HTTPD_RENEW_CALLS_MAX; i++)
        if (daemons->front->calls[i].number == number)
            return &daemons->front->calls[i];
    return NULL;
}

/* ---- what renewals.c needs ---- */

bool upstream_is_up(const struct front *front, enum upstream_peer peer)
{
    (void)front, (void)peer;
    return true;
}

bool rpc_is_possible(const struct front *front, uint16_t type)
{
    const struct front_daemon *own = (const struct front_daemon *)front;
    (void)type;
    return own->daemons->cluster->now_ms >= own->busy_until_ms && find(own->daemons, 0);
}

void rpc_call(struct front *front, const struct rpc_options *options)
{
    struct daemons *daemons = ((struct front_daemon *)front)->daemons;
    struct cluster *cluster = daemons->cluster;
    struct front_call *call = find(daemons, 0);
    uint32_t place = (uint32_t)(daemons->node - cluster->nodes);
    call->number = (uint32_t)++cluster->names;
    call->options = *options;
    call->end_ms = cluster->now_ms + CALL_MS_MAX;
    call->has_reply = false;
    call->body.length = 0;
    buffer_append(&call->body, options->body->bytes, options->body->length);
    timeline_add(cluster,
                 chance_below(&cluster->chance, chance_is(&cluster->chance, 200) ? HELD_MS_MAX : 5),
                 (struct scheduled){
                     .kind = FRONT_CALL, .node = place, .peer = place, .operation = call->number});
}

int bus_cast(struct bus_client *client, uint16_t type, struct buffer *body)
{
    struct daemons *daemons = (void *)client;
    daemons_post(daemons, &daemons->to_raftd, type, 0, body);
    return 0;
}

/* ---- calls ---- */

void node_on_front_call(struct cluster *cluster, struct node *node,
                        const struct scheduled *scheduled)
{
    const struct front_call *call =
        find(cluster->nodes[scheduled->peer].daemons, scheduled->operation);
    if (call && !node_forward(cluster, node, scheduled))
        raftd_receive(node->daemons, PROTO_RENEW, &call->body,
                      CORRELATION_OF_FRONT | (uint64_t)scheduled->peer << 32 | call->number,
                      scheduled->value, scheduled->index);
}

void front_on_reply(struct cluster *cluster, uint64_t correlation, const struct buffer *body)
{
    uint32_t place = (uint32_t)(correlation >> 32);
    struct front_call *call = find(cluster->nodes[place].daemons, (uint32_t)correlation);
    uint64_t delay_ms = chance_between(&cluster->chance, 1, cluster->delay_ms_max);
    if (!call)
        return;
    call->has_reply = true;
    call->end_ms = cluster->now_ms + delay_ms;
    call->body.length = 0;
    buffer_append(&call->body, body->bytes, body->length);
    timeline_add(cluster, delay_ms, (struct scheduled){.kind = RAFTD_TURN, .node = place});
}

void front_turn(struct daemons *daemons)
{
    for (unsigned i = 0; i < HTTPD_RENEW_CALLS_MAX; i++) {
        struct front_call *call = &daemons->front->calls[i];
        struct wire_reader body = wire_reader_of(call->body.bytes, call->body.length);
        if (!call->number || daemons->cluster->now_ms < call->end_ms)
            continue;
        call->number = 0;
        call->options.on_end(call->options.context, call->has_reply ? 0 : PROTO_STATUS_UNKNOWN,
                             call->has_reply ? &body : NULL);
    }
    renewals_at_turn_end(daemons->front->front.renewals);
}

void front_on_barrier(struct daemons *daemons, uint64_t number)
{
    renewals_on_barrier(daemons->front->front.renewals, number);
}

/* ---- clients ---- */

static void on_renewed(void *context, const struct renewed_record *result)
{
    struct client_renewal *client = context;
    struct daemons *daemons = client->daemons;
    uint32_t operation = client->operation;
    LIST_REMOVE(client, others);
    free(client);
    promises_on_status(daemons->cluster, operation, result->status);
}

void front_renew(struct node *node, uint32_t operation, uint64_t id)
{
    struct front_daemon *front = node->daemons->front;
    struct cluster *cluster = node->daemons->cluster;
    struct client_renewal *client = memory_new(sizeof(*client));
    *client = (struct client_renewal){.daemons = node->daemons, .operation = operation};
    LIST_INSERT_HEAD(&front->clients, client, others);
    if (cluster->now_ms >= front->busy_until_ms && chance_is(&cluster->chance, 100))
        front->busy_until_ms = cluster->now_ms + chance_below(&cluster->chance, BUSY_MS_MAX);
    raftd_update_time(node->daemons);
    renewals_add(&front->front, &(struct renewal_options){.record = {.id = id},
                                                          .on_end = on_renewed,
                                                          .context = client,
                                                          .slot = &client->renewal});
}

/* ---- life ---- */

void front_start(struct daemons *daemons, struct loop *loop)
{
    struct front_daemon *front = memory_new_zeroed(1, sizeof(*front));
    daemons->front = front;
    front->daemons = daemons;
    front->front.loop = loop;
    front->front.upstreams[UPSTREAM_RAFTD] = (struct upstream){.client = (void *)daemons};
    front->front.renewals = renewals_new(&front->front);
}

void front_end(struct daemons *daemons)
{
    struct front_daemon *front = daemons->front;
    renewals_free(front->front.renewals);
    for (struct client_renewal *client = LIST_FIRST(&front->clients), *next; client;
         client = next) {
        next = LIST_NEXT(client, others);
        free(client);
    }
    for (unsigned i = 0; i < HTTPD_RENEW_CALLS_MAX; i++)
        buffer_free(&front->calls[i].body);
    free(front);
}
