#include "httpd/backend/edges.h"

#include "common/datadir.h"
#include "common/logger.h"
#include "httpd/backend/access.h"
#include "proto/message.h"
#include "proto/raft/apply.h"
#include "proto/raft/renewal.h"

static const struct {
    const char *url;
    enum proto_role role;
} peers[EDGES_COUNT] = {
    [EDGE_RAFTD] = {DATADIR_RAFTD_URL, PROTO_ROLE_RAFTD},
    [EDGE_STORAGED] = {DATADIR_STORAGED_URL, PROTO_ROLE_STORAGED},
};

const char *edge_name(enum edge_peer peer)
{
    return proto_role_name(peers[peer].role);
}

bool edge_is_connected(const struct front *front, enum edge_peer peer)
{
    const struct bus_client *client = front->edges[peer].client;
    return client && bus_client_is_up(client);
}

bool edge_is_up(const struct front *front, enum edge_peer peer)
{
    return edge_is_connected(front, peer) && (peer != EDGE_RAFTD || !front->pulse.is_lost);
}

uint64_t edge_connections(const struct front *front, enum edge_peer peer)
{
    return front->edges[peer].connections;
}

void edge_flush(struct front *front, enum edge_peer peer)
{
    bus_client_flush(front->edges[peer].client);
}

static int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    struct edge *edge = context;
    struct hello peer;
    struct error error = {""};
    int code = hello_decode(body, &peer);
    if (code)
        code = error_set(&error, code, "invalid WELCOME message");
    else
        code = hello_check(&edge->front->hello, &peer, peers[edge->peer].role, &error);
    if (code) {
        char reason[ERROR_TEXT_BYTES + 8];
        logger_warning("peer_rejected", "peer=%s reason=%s", edge_name(edge->peer),
                       logger_quoted(reason, sizeof(reason), error.text));
        return code;
    }
    *ret_epoch = peer.boot_epoch;
    edge->version_max = peer.version_max;
    if (edge->peer == EDGE_RAFTD && peer.version_max < STANDING_SINCE)
        edge->front->standing = (struct standing){0};
    return 0;
}

static void on_up(void *context)
{
    struct edge *edge = context;
    edge->connections++;
    logger_info("peer_connected", "peer=%s", edge_name(edge->peer));
    if (edge->peer == EDGE_RAFTD)
        edge->front->pulse.is_lost = false;
    edge->front->on_edge_up(edge->front, edge->peer);
}

static void on_down(void *context)
{
    struct edge *edge = context;
    if (!edge->front->server.is_draining) /* at the end, this is expected */
        logger_warning("peer_disconnected", "peer=%s", edge_name(edge->peer));
}

/* storaged sends the results of PROPOSE itself (proto/raft/apply.h). */
static void on_cast(void *context, uint16_t type, struct wire_reader *body)
{
    const struct edge *edge = context;
    struct call_result call;
    struct standing standing;
    struct barrier barrier;
    if (edge->peer == EDGE_RAFTD && type == PROTO_BARRIER && !barrier_decode(body, &barrier)) {
        edge->front->on_barrier(edge->front->renewals, barrier.number);
        return;
    }
    if (edge->peer == EDGE_RAFTD && type == PROTO_STANDING && !standing_decode(body, &standing)) {
        edge->front->standing = standing;
        return;
    }
    if (edge->peer == EDGE_STORAGED && type == PROTO_TOKENS_CHANGED) {
        access_on_tokens(edge->front->access, body);
        return;
    }
    if (edge->peer == EDGE_STORAGED && type == PROTO_USERS &&
        !access_on_users(edge->front->access, body))
        return;
    if (edge->peer != EDGE_STORAGED || type != PROTO_CALL_RESULT ||
        call_result_decode(body, &call)) {
        logger_error("message_damaged", "type=%u from=%s", type, edge_name(edge->peer));
        return;
    }
    struct wire_reader result = wire_reader_of(call.result, call.result_bytes);
    bus_client_take_reply(edge->front->edges[EDGE_RAFTD].client, call.correlation, PROTO_RESULT,
                          &result);
}

bool edges_are_up(const struct front *front)
{
    return edge_is_up(front, EDGE_RAFTD) && edge_is_up(front, EDGE_STORAGED);
}

int edges_open(struct front *front, struct error *error)
{
    struct buffer hello = {0};
    hello_encode(&hello, &front->hello);
    int code = 0;
    for (unsigned peer = 0; !code && peer < EDGES_COUNT; peer++) {
        struct edge *edge = &front->edges[peer];
        edge->front = front;
        edge->peer = (enum edge_peer)peer;
        struct bus_client_options options = {
            .loop = front->loop,
            .url = peers[peer].url,
            .hello = hello.bytes,
            .hello_bytes = hello.length,
            .on_welcome = on_welcome,
            .on_up = on_up,
            .on_down = on_down,
            .on_cast = on_cast,
            .context = edge,
        };
        code = bus_client_new(&edge->client, &options, error);
    }
    buffer_free(&hello);
    return code;
}

void edges_close(struct front *front)
{
    for (unsigned peer = 0; peer < EDGES_COUNT; peer++) {
        bus_client_retire(front->edges[peer].client);
        front->edges[peer].client = NULL;
    }
}
