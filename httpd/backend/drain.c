#include "httpd/backend/drain.h"

#include "httpd/backend/status/grace.h"

#include <assert.h>
#include <string.h>
#include <sys/param.h>

/* ---- the policy ---- */

/* clang-format off */
/* On both ports, a request waits for a daemon during the grace period. A hang seldom ends soon, so the
 * client of a renewal keeps the time to try another member. */
static const struct {
    bool needs_raftd, reads_store;
    enum drain_action actions[UPSTREAM_STATES];
} by_daemon[KINDS_COUNT] = {
    /*           the daemon is:         up        expected hung       down */
    [KIND_STALE_READ] = {false, true,  {DO_SERVE, DO_WAIT, DO_WAIT,   DO_REFUSE}},
    [KIND_WATCH]      = {false, true,  {DO_SERVE, DO_WAIT, DO_WAIT,   DO_REFUSE}},
    [KIND_READ]       = {true,  true,  {DO_SERVE, DO_WAIT, DO_WAIT,   DO_REFUSE}},
    [KIND_WRITE]      = {true,  false, {DO_SERVE, DO_WAIT, DO_WAIT,   DO_REFUSE}},
    [KIND_RENEWAL]    = {true,  false, {DO_SERVE, DO_WAIT, DO_REFUSE, DO_REFUSE}},
};

/* gRPC retries a refused call at another endpoint. If only reads are drained, every call begins, because a
 * refusal ends the connection: it would also hit the writes behind the read, which gRPC retries only once. */
static const enum drain_action by_mode[KINDS_COUNT][MODES_COUNT] = {
    /*     the node is:  serving   unable    reads_drained drained */
    [KIND_STATUS]     = {DO_SERVE, DO_SERVE, DO_SERVE,     DO_SERVE},
    [KIND_STALE_READ] = {DO_SERVE, DO_SERVE, DO_TRY,       DO_TRY},
    [KIND_WATCH]      = {DO_SERVE, DO_SERVE, DO_SERVE,     DO_REFUSE},
    [KIND_READ]       = {DO_SERVE, DO_SERVE, DO_HURRY,     DO_REFUSE},
    [KIND_WRITE]      = {DO_SERVE, DO_SERVE, DO_SERVE,     DO_REFUSE},
    [KIND_RENEWAL]    = {DO_SERVE, DO_SERVE, DO_SERVE,     DO_REFUSE},
};
/* clang-format on */

/* nginx retries no request that is refused, and avoids the node for 10 s. If a partition has affected all
 * nodes, that would prolong the outage, so a proxy's requests wait for the leader. No gRPC channel reaches
 * a new node, so its other clients may as well learn the reason. */
static enum drain_mode mode_of(const struct front *front, const struct drain *node, bool is_proxy)
{
    if (node->works && (!drain_reason(front) || (is_proxy && node->lacks_leader)))
        return MODE_SERVING;
    if (!drain_reason(front) || node->is_new)
        return MODE_UNABLE;
    return front->grace.level == CLIENTS_READS_DRAINED ? MODE_READS_DRAINED : MODE_DRAINED;
}

/* A restarted node that is only behind will serve soon. Meanwhile, a new client is better off elsewhere. */
static bool is_only_behind(const struct front *front, uint32_t conditions)
{
    return front->availability.others == OTHERS_MAY_SERVE && front->grace.level < CLIENTS_DRAINED &&
           (conditions & ~(IS(no_leader) | IS(lagging) | IS(diverting))) == IS(catching_up);
}

/* The etcd port attracts no clients before it can serve them, and is closed whenever etcd would have exited.
 * Until raftd has reported the state of the node, a closed port stays closed. */
static enum port_state port_of(const struct front *front, uint32_t conditions)
{
    bool is_shut_out = front->grace.level == CLIENTS_SHUT_OUT;
    bool would_etcd_exit = (is_shut_out && grace_has_failed_start(conditions)) ||
                           front->availability.state.kind == AVAILABILITY_REMOVED;
    if (!front->server.http2)
        return drain_reason(front) ? PORT_DRAINED : PORT_OPEN;
    if (front->availability.version ? would_etcd_exit : front->server.port.state == PORT_CLOSED)
        return PORT_CLOSED;
    if (is_shut_out)
        return PORT_SHUT_OUT;
    if (front->drain.is_new || is_only_behind(front, conditions))
        return drain_reason(front) ? PORT_JOINING : PORT_STARTING;
    return drain_reason(front) ? PORT_DRAINED : PORT_OPEN;
}

/* ---- deciding ---- */

/* In a cluster, another leader can do without this storaged. So a write waits for it only if raftd
 * would refuse the write. */
static enum drain_action action_of(const struct front *front, const struct drain *node,
                                   enum request_kind kind)
{
    const struct availability_reply *known = &front->availability;
    enum upstream_state raftd = node->daemons[UPSTREAM_RAFTD];
    enum upstream_state storaged = node->daemons[UPSTREAM_STORAGED];
    bool needs_storaged = by_daemon[kind].reads_store || known->others == OTHERS_NONE ||
                          (known->state.reason.code[0] && storaged == UPSTREAM_EXPECTED);
    return MAX(by_daemon[kind].actions[by_daemon[kind].needs_raftd ? raftd : UPSTREAM_UP],
               by_daemon[kind].actions[needs_storaged ? storaged : UPSTREAM_UP]);
}

void drain_decide(struct front *front)
{
    struct drain node = front->drain;
    for (enum upstream_peer peer = 0; peer < UPSTREAMS_COUNT; peer++)
        node.daemons[peer] = grace_state_of(front, peer);
    for (enum request_kind kind = 0; kind < KINDS_COUNT; kind++)
        node.actions[kind] = action_of(front, &node, kind);
    node.lacks_leader = front->availability.conditions & IS(no_leader);
    node.works = availability_allows_local_reads(front) && node.actions[KIND_READ] == DO_SERVE &&
                 !server_is_stopping(&front->server);
    node.mode = mode_of(front, &node, false);
    node.proxy_mode = mode_of(front, &node, true);
    front->has_drain_changed |= memcmp(&node, &front->drain, sizeof(node)) != 0;
    front->drain = node;
}

/* The node drains, although it lacks nothing but a leader. */
static bool is_cut_off(const struct front *front)
{
    return front->grace.level == CLIENTS_DRAINED && front->drain.lacks_leader && front->drain.works;
}

/* A gRPC client that was sent away from a node without a leader may have no other endpoint. Its calls wait for the
 * new connection, so that is not completed until the leader is back, or they would have timed out in etcd. */
static uint64_t greeting_ms_of(const struct front *front)
{
    return is_cut_off(front)
               ? front->grace.changed_ms + front->write_ms_max - grace_period_ms(front)
               : 0;
}

/* A node under repair has served before, and its status is of interest, so it is not new. */
void drain_at_turn_end(struct front *front, uint32_t conditions, bool knows_tokens)
{
    front->drain.is_new = !knows_tokens || (availability_may_be_joining(front) &&
                                            !(front->availability.conditions & IS(repairing)));
    front->drain.has_stale_reads =
        availability_allows_local_reads(front) &&
        !(conditions & (IS(storaged_down) | IS(storaged_hangs) | IS(data_lost)));
    grace_at_turn_end(front, conditions);
    drain_decide(front);
    if (!server_is_stopping(&front->server))
        server_set_port(&front->server,
                        (struct port){port_of(front, conditions), greeting_ms_of(front)});
}

/* ---- looking up ---- */

enum drain_action drain_action(const struct front *front, enum request_kind kind)
{
    for (enum upstream_peer peer = 0; peer < UPSTREAMS_COUNT; peer++) /* drain_decide was called */
        assert(front->drain.daemons[peer] != UPSTREAM_UP || upstream_is_connected(front, peer));
    return front->drain.actions[kind];
}

static enum drain_mode mode_for(const struct request *request)
{
    return request->is_one_shot ? request->front->drain.proxy_mode : request->front->drain.mode;
}

enum drain_action drain_grpc_action(const struct request *request, enum request_kind kind)
{
    if (kind == KIND_STALE_READ && !request->front->drain.has_stale_reads)
        kind = KIND_READ;
    return by_mode[kind][mode_for(request)];
}

/* Without a leader, etcd lets a call wait unless it has the metadata `hasleader`. raftd holds it only for an election. */
bool drain_awaits_leader(const struct request *request)
{
    const struct drain *node = &request->front->drain;
    return node->works && mode_for(request) != MODE_DRAINED &&
           !(node->lacks_leader && request->head.has_leader);
}

/* Some JSON clients stay with a node that responds, whatever it says, but try the next one if the connection ends. */
bool drain_closes_json(const struct request *request)
{
    return mode_for(request) != MODE_SERVING && !drain_reports_partition(request);
}

bool drain_reports_partition(const struct request *request)
{
    return request->head.has_leader && is_cut_off(request->front);
}

/* A node that is not a member drains at once. */
const struct reason *drain_reason(const struct front *front)
{
    if (!availability_may_be_member(front))
        return &front->availability.state.reason;
    return front->grace.level >= CLIENTS_READS_DRAINED ? &front->grace.reason : nullptr;
}

const char *drain_ends_waits(const struct front *front)
{
    if (server_is_stopping(&front->server))
        return "the node is shutting down";
    return drain_reason(front) ? drain_reason(front)->text : nullptr;
}

/* If only reads are drained, a watch that comes back has no other node, and late events are better than none.
 * But without storaged, it would get none. */
bool drain_ends_watches(const struct front *front, uint32_t conditions)
{
    if (front->grace.level == CLIENTS_READS_DRAINED &&
        !(conditions & (IS(storaged_down) | IS(storaged_hangs))))
        return loop_now_ms(front->loop) < front->grace.changed_ms + HTTPD_GREETING_DELAY_MS;
    return drain_reason(front);
}
