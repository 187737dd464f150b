/* A function that gets a `struct request` without `const` takes it over: it queues or frees it. */
#include "raftd/requests/router.h"

#include "common/clock.h"
#include "common/logger.h"
#include "proto/contracts/applied_file.h"
#include "proto/message.h"
#include "proto/raft/renewal.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* Batches of renewals in flight to the leader. Further ones are held, so that reads and PING, which use the same
 * connection, always find a free call. */
#define RENEWS_MAX (LIMIT_BUS_CALLS_MAX / 2)

struct router {
    struct router_options options;
    const struct raft *raft;
    struct request_queue held, forwarded;
    unsigned held_count;
    struct loop_timer timer; /* starts a turn, which ends with router_flush */
    uint64_t leader;         /* 0: it is not known */
    uint64_t lost_ms;        /* when the last leader was lost, or this process has started */
    uint64_t silent_ms;      /* when a member has last fallen silent */
};

static const struct router_rule *rule_of(const struct router *router, const struct request *request)
{
    return &router->options.rules[request->type];
}

/* Whether the request is forwarded if another node leads. */
static bool is_forwardable(const struct router *router, const struct request *request)
{
    return rule_of(router, request)->forward == ALWAYS || config_forwards(router->options.config) ||
           availability_must_forward(router->options.availability, request->route.link);
}

static void refuse(struct router *router, struct request *request, uint16_t status)
{
    rule_of(router, request)->refuse(request, status);
    request_free(request);
}

/* ---- held ---- */

/* After a leader has disappeared, the others wait for once to twice the election timeout before
 * they elect the next one. */
static uint64_t election_ms_max(const struct router *router)
{
    return 2 * router->options.config->election_timeout_ms;
}

/* A node that is being repaired or added loses its leader whenever the snapshot fills its link. Its clients
 * are better off elsewhere, so they wait only briefly. After a short outage, a follower hears its leader
 * again before TCP has retransmitted what it sent itself, so they wait longer. A short election timeout
 * does not make TCP retransmit sooner. */
static uint64_t hold_ms_max(const struct router *router)
{
    uint64_t election_ms = router->options.config->election_timeout_ms;
    if (consensus_is_removed(router->options.consensus))
        return 0;
    if (availability_state(router->options.availability)->kind == AVAILABILITY_LEARNING)
        return election_ms / 4;
    uint64_t ms = 2 * timeouts_silence_ms(election_ms);
    bool is_recovering = router->raft->leader && router->silent_ms &&
                         loop_now_ms(router->options.loop) - router->silent_ms < ms;
    return is_recovering ? 2 * ms : ms;
}

static bool may_hold_for(const struct router *router, const struct request *request, uint64_t ms)
{
    uint64_t waited_ms = (clock_monotonic_us() - request->arrived_us) / 1000;
    return router->held_count < ROUTER_HELD_MAX && waited_ms <= MIN(ms, ROUTER_HELD_MS_MAX);
}

static bool may_hold(const struct router *router, const struct request *request)
{
    return may_hold_for(router, request, hold_ms_max(router));
}

/* Whether the leader's process may have ended, so that a request that is sent now could not be retried.
 * A near leader must answer a PING first. For a far one, that would cost each write a third round trip,
 * so the regular PINGs have to do. */
static bool doubts_leader(const struct router *router, const struct request *request)
{
    struct peers *peers = router->options.peers;
    return !peers_is_far_and_punctual(peers, router->raft->leader) &&
           peers_may_have_ended(peers, router->raft->leader, request->arrived_us);
}

/* Whether a request must wait: either this node is transferring leadership, so it accepts no commands
 * now; or the leader was lost or this process was started a moment ago, so a leader will be known
 * soon; or the leader cannot be reached, or its process may have ended. */
static bool must_hold(const struct router *router, const struct request *request)
{
    const struct router_options *options = &router->options;
    const struct raft *raft = router->raft;
    bool is_running = consensus_is_running(options->consensus);
    bool leads = is_running && raft->leader == raft->self;
    if (availability_is_undecided(options->availability))
        return may_hold(router, request);
    if ((leads && !raft->transfer_to) || options->writes->is_draining || !may_hold(router, request))
        return false;
    if (leads)
        return propose_is(request->type);
    if (!is_running || !raft->leader)
        return (is_running || consensus_is_starting(options->consensus)) &&
               loop_now_ms(options->loop) - router->lost_ms < election_ms_max(router);
    bool is_forwarded = is_forwardable(router, request);
    bool survives_leader = is_forwarded && rule_of(router, request)->retry == IF_LOST;
    return (!survives_leader && doubts_leader(router, request)) ||
           (is_forwarded && !peers_counters(options->peers, raft->leader).is_connected);
}

static void hold(struct router *router, struct request *request)
{
    struct loop *loop = router->options.loop;
    assert(!request->forwarder && rule_of(router, request)->server == LEADER);
    if (!request->message.length)
        request = request_keep(request, 0);
    TAILQ_INSERT_TAIL(&router->held, request, link);
    router->held_count++;
    loop_again_at(loop, &router->timer, loop_now_ms(loop) + ROUTER_POLL_MS);
}

/* Holds the request for a moment, or refuses it with `status` if it may not wait any longer. */
static void retry(struct router *router, struct request *request, uint16_t status)
{
    request->retry_ms = loop_now_ms(router->options.loop) + ROUTER_POLL_MS;
    if (may_hold(router, request))
        hold(router, request);
    else
        refuse(router, request, status);
}

/* ---- local ---- */

/* This node has done nothing. A request is never forwarded twice, so the node that has received it
 * from its front end retries it. The time for which it may be held begins again. */
static void take_back(struct router *router, struct request *request)
{
    if (request->forwarder) {
        bus_refuse(&request->route, PROTO_STATUS_NOT_LEADER, "this node is not the leader");
        request_free(request);
    } else {
        request->arrived_us = clock_monotonic_us();
        retry(router, request, PROTO_STATUS_UNAVAILABLE);
    }
}

static void refuse_message(const struct bus_route *route, uint16_t type, enum proto_role sender)
{
    logger_warning("message_refused", "type=%u from=%s", type, proto_role_name(sender));
    bus_refuse(route, PROTO_STATUS_BAD_REQUEST, "raftd does not accept this message");
}

static void serve(struct router *router, struct request *request)
{
    const struct wire_reader body = request->body;
    int code = rule_of(router, request)->serve(router->options.raftd, request);
    if (code == REQUEST_RETRY) {
        request->body = body;
        take_back(router, request);
        return;
    }
    if (code)
        refuse_message(&request->route, request->type, PROTO_ROLE_HTTPD);
    request_free(request);
}

/* ---- forwarded ---- */

static bool is_refused_by_non_leader(uint16_t type, struct wire_reader body)
{
    return type == PROTO_REFUSED && wire_get_u16(&body) == PROTO_STATUS_NOT_LEADER;
}

/* The attempt in this queue whose reply the front end at `route` is waiting for, or nullptr. */
static struct request *find_attempt(struct request_queue *queue, const struct bus_route *route)
{
    for (struct request *each = TAILQ_FIRST(queue); each; each = TAILQ_NEXT(each, link))
        if (!each->is_superseded && each->route.link == route->link &&
            each->route.correlation == route->correlation)
            return each;
    return nullptr;
}

/* Ends the retry of a superseded request. Returns false if the front end has its reply already. */
static bool cancel_retry(struct router *router, const struct request *request)
{
    struct request *sent = find_attempt(&router->forwarded, &request->route);
    struct request *held = find_attempt(&router->held, &request->route);
    bool has_retry = sent || held;
    if (sent)
        sent->is_superseded = true;
    if (held) {
        TAILQ_REMOVE(&router->held, held, link);
        router->held_count--;
        request_free(held);
    }
    return has_retry;
}

/* The replies to reads and lease calls begin with their status. */
static bool is_success(enum bus_end end, uint16_t type, const struct wire_reader *body)
{
    if (end != BUS_REPLIED || type == PROTO_REFUSED)
        return false;
    struct wire_reader reply = *body;
    return wire_get_u16(&reply) == PROTO_STATUS_OK;
}

/* Without a reply, a write that has left this node may or may not have been applied. It is never sent
 * again (invariant 8). */
static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct request *request = context;
    struct router *router = request->router;
    assert(!request->is_superseded || rule_of(router, request)->retry == IF_LOST);
    TAILQ_REMOVE(&router->forwarded, request, link);
    if (request->is_superseded && !(is_success(end, type, body) && cancel_retry(router, request))) {
        request_free(request);
    } else if (end != BUS_REPLIED && end != BUS_NOT_SENT &&
               rule_of(router, request)->retry != IF_LOST) {
        refuse(router, request, PROTO_STATUS_UNKNOWN);
    } else if (end != BUS_REPLIED || is_refused_by_non_leader(type, *body)) {
        retry(router, request, PROTO_STATUS_UNAVAILABLE);
    } else {
        if (type == PROTO_RESULT)
            writes_learn_commit(router->options.writes, request->entry_term, *body);
        bus_reply(&request->route, type,
                  &(struct buffer){.bytes = (uint8_t *)body->at, .length = body->left});
        request_free(request);
    }
}

static unsigned count_forwarded(const struct router *router, bool only_renewals)
{
    unsigned count = 0;
    for (const struct request *each = TAILQ_FIRST(&router->forwarded); each;
         each = TAILQ_NEXT(each, link))
        count += !each->is_superseded && (!only_renewals || renew_messages_of(each->type));
    return count;
}

static void forward(struct router *router, struct request *request)
{
    const struct router_rule *rule = rule_of(router, request);
    struct peers *peers = router->options.peers;
    uint64_t leader = router->raft->leader, term = router->raft->hard_state.term;
    assert(!request->forwarder && !request->is_superseded);
    if (renew_messages_of(request->type) && count_forwarded(router, true) >= RENEWS_MAX) {
        retry(router, request, PROTO_STATUS_BUSY);
        return;
    }
    /* In the queue of a full socket, a write would get an unknown outcome, and be sent nevertheless. */
    if (rule->size == LARGE && rule->retry == IF_REFUSED && peers_is_blocked(peers, leader)) {
        if (may_hold_for(router, request, ROUTER_HELD_MS_MAX))
            hold(router, request);
        else
            refuse(router, request, PROTO_STATUS_BUSY);
        return;
    }
    request = request_keep(request, term);
    request->router = router;
    request->leader = leader;
    request->entry_term = term;
    int outcome = BUS_DOWN;
    uint64_t ms_max =
        timeouts_with_stall_ms(router->options.config->election_timeout_ms, rule->ms_max);
    if (rule->retry == IF_LOST || !doubts_leader(router, request))
        outcome = (rule->size == LARGE ? peers_call : peers_call_small)(
            peers, leader, PROTO_FORWARD, &request->message,
            loop_now_ms(router->options.loop) + ms_max, on_reply, request);
    if (!outcome)
        TAILQ_INSERT_HEAD(&router->forwarded, request, link);
    else if (outcome == BUS_FULL && rule->retry == IF_REFUSED)
        retry(router, request, PROTO_STATUS_BUSY);
    else
        retry(router, request, PROTO_STATUS_UNAVAILABLE);
}

/* ---- routing ---- */

/* A raftd that is stopping begins no change, and waits for no election. */
static bool must_hand_back(const struct router *router, const struct request *request)
{
    return router->options.writes->is_draining &&
           (rule_of(router, request)->retry == IF_REFUSED || !router->raft->leader);
}

/* The front end keeps no copy of a write, so it gets the whole call, for the next raftd. */
static void hand_back(struct request *request)
{
    request = request_keep(request, 0);
    bus_reply(&request->route, PROTO_RETURNED,
              &(struct buffer){.bytes = request->message.bytes, .length = request->message.length});
    request_free(request);
}

static void route(struct router *router, struct request *request)
{
    const struct raft *raft = router->raft;
    bool is_for_leader = rule_of(router, request)->server == LEADER;
    if (is_for_leader && must_hand_back(router, request))
        hand_back(request);
    else if (is_for_leader && must_hold(router, request))
        hold(router, request);
    else if (is_for_leader && raft->leader && raft->leader != raft->self &&
             is_forwardable(router, request) &&
             availability_may_serve(router->options.availability))
        forward(router, request);
    else
        serve(router, request);
}

static bool is_allowed(const struct router *router, uint16_t type, enum proto_role sender,
                       size_t body_bytes)
{
    return proto_call_allowed(type, sender, PROTO_ROLE_RAFTD, body_bytes) &&
           router->options.rules[type].serve;
}

void router_on_request(struct router *router, const struct bus_request *call)
{
    if (is_allowed(router, call->type, (enum proto_role)call->peer, call->body.left))
        route(router, &(struct request){.route = call->route,
                                        .type = call->type,
                                        .body = call->body,
                                        .arrived_us = clock_monotonic_us()});
    else
        refuse_message(&call->route, call->type, (enum proto_role)call->peer);
}

/* A leader that is stopping, transfers leadership, or has lost its storaged accepts no commands.
 * There will be another leader soon. A forwarder relies on the term of its entries. */
static bool accepts_commands(const struct router *router, const struct request *request)
{
    return writes_are_accepted(router->options.writes) && !router->raft->transfer_to &&
           (!request->forwarder || request->term == router->raft->hard_state.term);
}

static void serve_as_leader(struct router *router, struct request *request)
{
    if (consensus_is_leader(router->options.consensus) &&
        (!propose_is(request->type) || accepts_commands(router, request)))
        serve(router, request);
    else
        take_back(router, request);
}

void router_on_checked(void *router, struct request request)
{
    if (request.verdicts)
        serve_as_leader(router, &request);
    else
        take_back(router, &request);
}

int router_on_forward(struct router *router, uint64_t from, struct bus_request *call)
{
    struct peer_forward message;
    if (peer_forward_decode(&call->body, &message) ||
        !is_allowed(router, message.type, PROTO_ROLE_HTTPD, message.body_bytes) ||
        router->options.rules[message.type].server != LEADER)
        return -EPROTO;
    struct request request = {.route = call->route,
                              .type = message.type,
                              .body = wire_reader_of(message.body, message.body_bytes),
                              .forwarder = from,
                              .term = message.term};
    serve_as_leader(router, &request);
    return 0;
}

static struct request *pop(struct request_queue *queue)
{
    struct request *request = TAILQ_FIRST(queue);
    if (request)
        TAILQ_REMOVE(queue, request, link);
    return request;
}

static void take_back_returned(struct router *router)
{
    while (!TAILQ_EMPTY(router->options.returned))
        take_back(router, pop(router->options.returned));
}

/* The reply to this request may never come, so it is retried if that is safe. Any other one waits for
 * its reply, unless its leader is both replaced and silent: front ends have only a few writes in
 * flight, and would send none to the next leader meanwhile. */
static void doubt_reply(struct router *router, struct request *sent)
{
    if (rule_of(router, sent)->retry != IF_LOST) {
        if (router->raft->leader && router->raft->leader != sent->leader)
            peers_abandon(router->options.peers, sent->leader);
    } else if (!sent->is_superseded) {
        sent->is_superseded = true;
        struct request copy = {.route = sent->route,
                               .type = sent->type,
                               .body = sent->body,
                               .arrived_us = sent->arrived_us};
        retry(router, &copy, PROTO_STATUS_UNAVAILABLE);
    }
}

/* The old leader may hang. */
void router_on_role(struct router *router)
{
    if (!router->raft->leader && router->leader)
        router->lost_ms = loop_now_ms(router->options.loop);
    router->leader = router->raft->leader;
    for (struct request *sent = TAILQ_FIRST(&router->forwarded); sent;
         sent = TAILQ_NEXT(sent, link))
        if (rule_of(router, sent)->retry != IF_LOST || may_hold(router, sent))
            doubt_reply(router, sent);
    take_back_returned(router);
}

void router_on_silent(struct router *router, uint64_t member)
{
    router->silent_ms = loop_now_ms(router->options.loop);
    for (struct request *sent = TAILQ_FIRST(&router->forwarded); sent;
         sent = TAILQ_NEXT(sent, link))
        if (sent->leader == member)
            doubt_reply(router, sent);
}

/* A request frees its slot before it is routed, because it may be held again. */
void router_flush(struct router *router)
{
    assert(!router->held_count == TAILQ_EMPTY(&router->held));
    take_back_returned(router);
    for (unsigned left = router->held_count; left > 0; left--) {
        struct request *request = pop(&router->held);
        router->held_count--;
        if (loop_now_ms(router->options.loop) < request->retry_ms)
            hold(router, request);
        else
            route(router, request);
    }
}

bool router_is_idle(const struct router *router)
{
    return !router->held_count && !count_forwarded(router, false);
}

/* ---- life ---- */

struct router *router_new(const struct router_options *options)
{
    struct router *router = memory_new_zeroed(1, sizeof(*router));
    router->options = *options;
    router->raft = consensus_raft(options->consensus);
    router->lost_ms = loop_now_ms(options->loop);
    TAILQ_INIT(&router->held);
    TAILQ_INIT(&router->forwarded);
    TAILQ_INIT(options->returned);
    int code = applied_file_map(); /* for writes_learn_commit */
    if (code)
        logger_warning("acknowledged_index_not_kept", "reason=\"run/applied: %s\"",
                       strerror(-code));
    return router;
}

void router_free(struct router *router)
{
    if (!router)
        return;
    loop_timer_cancel(router->options.loop, &router->timer);
    TAILQ_CONCAT(&router->held, &router->forwarded, link);
    TAILQ_CONCAT(&router->held, router->options.returned, link);
    while (!TAILQ_EMPTY(&router->held))
        request_free(pop(&router->held));
    applied_file_unmap();
    free(router);
}
