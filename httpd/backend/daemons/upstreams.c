#include "httpd/backend/daemons/upstreams.h"

#include "common/datadir.h"
#include "common/logger.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/drain.h"
#include "proto/convert/convert.h"
#include "proto/message.h"
#include "proto/raft/apply.h"
#include "proto/raft/renewal.h"

static const struct {
    const char *url;
    enum proto_role role;
    const char *slots_path;
} peers[UPSTREAMS_COUNT] = {
    [UPSTREAM_RAFTD] = {DATADIR_RAFTD_URL, PROTO_ROLE_RAFTD},
    [UPSTREAM_STORAGED] = {DATADIR_STORAGED_URL, PROTO_ROLE_STORAGED, DATADIR_SLOTS_PATH},
};

const char *upstream_name(enum upstream_peer peer)
{
    return proto_role_name(peers[peer].role);
}

bool upstream_is_up(const struct front *front, enum upstream_peer peer)
{
    return upstream_is_connected(front, peer) && (peer != UPSTREAM_RAFTD || !front->pulse.is_lost);
}

uint64_t upstream_connections(const struct front *front, enum upstream_peer peer)
{
    return front->upstreams[peer].connections;
}

void upstream_flush(struct front *front, enum upstream_peer peer)
{
    bus_client_flush(front->upstreams[peer].client);
}

/* An unknown message may be one of the next release. */
void upstream_on_damaged(struct front *front, enum upstream_peer peer, uint16_t type)
{
    logger_error("message_damaged", "type=%u from=%s", type, upstream_name(peer));
    if (proto_entry_of(type) && upstream_is_connected(front, peer))
        bus_client_reset(front->upstreams[peer].client);
}

static int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    struct upstream *upstream = context;
    struct hello peer;
    struct error error = {""};
    int code = hello_decode(body, &peer);
    if (code)
        code = error_set(&error, code, "invalid WELCOME message");
    else
        code = hello_check(&upstream->front->hello, &peer, peers[upstream->peer].role, &error);
    if (code) {
        char reason[ERROR_TEXT_BYTES + 8];
        logger_warning("peer_rejected", "peer=%s reason=%s", upstream_name(upstream->peer),
                       logger_quoted(reason, sizeof(reason), error.text));
        return code;
    }
    *ret_epoch = peer.boot_epoch;
    upstream->converter = converter_for(&upstream->front->hello, &peer);
    return 0;
}

static void on_up(void *context)
{
    struct upstream *upstream = context;
    upstream->connections++;
    logger_info("peer_connected", "peer=%s", upstream_name(upstream->peer));
    if (upstream->peer == UPSTREAM_RAFTD)
        upstream->front->pulse.is_lost = false;
    upstream->front->on_upstream_up(upstream->front, upstream->peer);
}

static void on_down(void *context)
{
    struct upstream *upstream = context;
    drain_decide(upstream->front);
    if (!server_is_stopping(&upstream->front->server)) /* at the end, this is expected */
        logger_warning("peer_disconnected", "peer=%s", upstream_name(upstream->peer));
}

/* storaged sends the results of PROPOSE itself (proto/raft/apply.h). */
static void take_cast(const struct upstream *upstream, uint16_t type, struct wire_reader *body)
{
    struct call_result call;
    struct node_state node_state;
    struct barrier barrier;
    if (upstream->peer == UPSTREAM_RAFTD && type == PROTO_BARRIER &&
        !barrier_decode(body, &barrier)) {
        upstream->front->on_barrier(upstream->front->renewals, barrier.number);
        return;
    }
    if (upstream->peer == UPSTREAM_RAFTD && type == PROTO_NODE_STATE &&
        !node_state_decode(body, &node_state)) {
        upstream->front->node_state = node_state;
        return;
    }
    if (upstream->peer == UPSTREAM_STORAGED && type == PROTO_TOKENS_CHANGED) {
        access_on_tokens(upstream->front->access, body);
        return;
    }
    if (upstream->peer == UPSTREAM_STORAGED && type == PROTO_NEWER_TOKENS &&
        !access_on_newer_tokens(upstream->front->access, *body))
        return;
    if (upstream->peer == UPSTREAM_STORAGED && type == PROTO_USERS &&
        !access_on_users(upstream->front->access, body))
        return;
    if (upstream->peer != UPSTREAM_STORAGED || type != PROTO_CALL_RESULT ||
        call_result_decode(body, &call)) {
        upstream_on_damaged(upstream->front, upstream->peer, type);
        return;
    }
    struct wire_reader result = wire_reader_of(call.result, call.result_bytes);
    bus_client_take_reply(upstream->front->upstreams[UPSTREAM_RAFTD].client, call.correlation,
                          PROTO_RESULT, &result);
}

static void on_cast(void *context, uint16_t type, struct wire_reader *body)
{
    const struct upstream *upstream = context;
    struct buffer space = {0};
    take_cast(upstream,
              upstream->converter ? upstream->converter->received(type, body, &space) : type, body);
    buffer_free(&space);
}

int upstreams_open(struct front *front, struct error *error)
{
    struct buffer hello = {0};
    hello_encode(&hello, &front->hello);
    int code = 0;
    for (unsigned peer = 0; !code && peer < UPSTREAMS_COUNT; peer++) {
        struct upstream *upstream = &front->upstreams[peer];
        upstream->front = front;
        upstream->peer = (enum upstream_peer)peer;
        struct bus_client_options options = {
            .loop = front->loop,
            .url = peers[peer].url,
            .slots_path = peers[peer].slots_path,
            .hello = hello.bytes,
            .hello_bytes = hello.length,
            .on_welcome = on_welcome,
            .on_up = on_up,
            .on_down = on_down,
            .on_cast = on_cast,
            .context = upstream,
        };
        code = bus_client_new(&upstream->client, &options, error);
    }
    buffer_free(&hello);
    drain_decide(front);
    return code;
}

void upstreams_close(struct front *front)
{
    for (unsigned peer = 0; peer < UPSTREAMS_COUNT; peer++) {
        struct bus_client *client = front->upstreams[peer].client;
        front->upstreams[peer].client = NULL; /* so the calls that end now do not wait (grace.h) */
        bus_client_retire(client);
    }
}
