#include "raftd/forward.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/limits.h"
#include "common/logger.h"
#include "proto/contracts/applied_file.h"
#include "proto/message.h"
#include "proto/raft/members.h"
#include "proto/raft/peer.h"
#include "raftd/raftd.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

/* From this MESSAGES_VERSION on, a leader appends forwarded commands only in the term of FORWARD. */
#define SAME_TERM_SINCE 7u

/* RENEW in flight to the leader. Further ones are held, so that reads and PING, which use the same
 * connection, always find a free call. */
#define RENEWS_MAX (LIMIT_BUS_CALLS_MAX / 2)

/* A request that was sent to the leader. Its body is kept for another attempt. */
struct forwarded {
    struct forward *forward;
    LIST_ENTRY(forwarded) others;
    const struct forwardable *kind;
    struct bus_request request;
    struct buffer message;
    uint64_t arrived_us;
    uint64_t term;    /* of the entries that it creates; 0: unknown */
    bool is_repeated; /* its reply does not matter any more */
};

struct forward {
    struct raftd *raftd;
    LIST_HEAD(, forwarded) pending;
};

/* ---- answers when there is no reply of the leader ---- */

static void answer_propose(const struct bus_request *request, uint16_t status)
{
    static const struct leader_hint no_leader;
    struct wire_reader body = request->body;
    struct propose_head head;
    struct message_list list;
    if (!propose_decode_any(request->type, &body, &head, &list))
        proposals_refuse(&request->route, list.left, status, &no_leader);
}

static void answer_read_index(const struct bus_request *request, uint16_t status)
{
    (void)status;
    reads_refuse(&request->route);
}

static void answer_lease(const struct bus_request *request, uint16_t status)
{
    (void)status;
    leases_refuse(&request->route, request->type, PROTO_STATUS_UNAVAILABLE);
}

static void answer_members(const struct bus_request *request, uint16_t status)
{
    struct members_reply reply = {.status = status};
    struct buffer body = {0};
    members_ok_encode(&body, &reply);
    bus_reply(&request->route, PROTO_MEMBERS_OK, &body);
    buffer_free(&body);
}

typedef int call_fn(struct peers *peers, uint64_t number, uint16_t type, const struct buffer *body,
                    uint64_t deadline_ms, bus_reply_fn *fn, void *context);

static const struct forwardable {
    uint16_t type;
    call_fn *call;
    uint32_t ms_max;          /* the leader has answered by then */
    bool changes_nothing;     /* may be sent again when its outcome is unknown */
    bool is_always_forwarded; /* with every follower_mode */
    void (*answer)(const struct bus_request *request, uint16_t status);
} forwardables[] = {
    {PROTO_PROPOSE, peers_call, LIMIT_WRITE_MS_MAX, false, false, answer_propose},
    {PROTO_PROPOSE_SINCE, peers_call, LIMIT_WRITE_MS_MAX, false, false, answer_propose},
    {PROTO_READ_INDEX, peers_call_small, LIMIT_WRITE_MS_MAX, true, false, answer_read_index},
    {PROTO_LEASE, peers_call, LIMIT_WRITE_MS_MAX, true, true, answer_lease},
    {PROTO_RENEW, peers_call_small, LIMIT_WRITE_MS_MAX, true, true, answer_lease},
    {PROTO_LEASE_LIST, peers_call, LIMIT_WRITE_MS_MAX, true, true, answer_lease},
    {PROTO_JOIN, peers_call_small, LIMIT_MEMBERS_MS_MAX, false, false, answer_members},
    {PROTO_REMOVE, peers_call_small, LIMIT_MEMBERS_MS_MAX, false, false, answer_members},
    {PROTO_MEMBER_EDIT, peers_call_small, LIMIT_MEMBERS_MS_MAX, false, false, answer_members},
    {PROTO_TRANSFER, peers_call_small, LIMIT_MEMBERS_MS_MAX, false, false, answer_members},
};

static const struct forwardable *forwardable_of(uint16_t type)
{
    for (unsigned i = 0; i < sizeof(forwardables) / sizeof(*forwardables); i++)
        if (forwardables[i].type == type)
            return &forwardables[i];
    return NULL;
}

bool forward_is_for_leader(uint16_t type)
{
    return forwardable_of(type) != NULL;
}

bool forward_is_wanted(const struct forward *forward, const struct bus_request *request)
{
    const struct raftd *raftd = forward->raftd;
    const struct forwardable *kind = forwardable_of(request->type);
    return kind && (kind->is_always_forwarded || raftd->config->follower_mode == FOLLOWER_FORWARD ||
                    availability_must_forward(raftd->availability, request->route.link));
}

bool forward_may_repeat(const struct forward *forward, const struct bus_request *request)
{
    return forward_is_wanted(forward, request) && forwardable_of(request->type)->changes_nothing;
}

/* ---- at the follower ---- */

static bool is_refused_by_non_leader(uint16_t type, struct wire_reader body)
{
    return type == PROTO_REFUSED && wire_get_u16(&body) == PROTO_STATUS_NOT_LEADER;
}

static void forwarded_free(struct forwarded *forwarded)
{
    LIST_REMOVE(forwarded, others);
    buffer_free(&forwarded->message);
    free(forwarded);
}

/* Local reads wait for these entries (invariant 21), and the leader may fail before it announces that they
 * are committed. On a full disk, they do not wait, and a write to the file may take long to fail. */
static void learn_commit(const struct forwarded *forwarded, struct wire_reader body)
{
    static struct result_head head;
    struct message_list list;
    struct result_record record;
    struct raftd *raftd = forwarded->forward->raftd;
    struct applied_entry last = {.term = forwarded->term};
    if (result_decode(&body, &head, &list))
        return;
    while (result_next(&list, &record))
        if (record.status == PROTO_STATUS_OK && record.index > last.index)
            last.index = record.index;
    if (raftd_health(raftd) != PROTO_STATUS_NO_SPACE)
        (void)applied_file_write_acknowledged(consensus_cluster_number(raftd->consensus), &last);
    consensus_on_committed(raftd->consensus, last.index, last.term);
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct forwarded *forwarded = context;
    const struct bus_request *request = &forwarded->request;
    struct held *held = forwarded->forward->raftd->held;
    bool may_repeat = end == BUS_REPLIED ? is_refused_by_non_leader(type, *body)
                                         : forwarded->kind->changes_nothing;
    if (forwarded->is_repeated) {
        forwarded_free(forwarded);
        return;
    }
    if (end == BUS_REPLIED && type == PROTO_RESULT)
        learn_commit(forwarded, *body);
    if (end == BUS_REPLIED && !may_repeat) {
        struct buffer reply = {.bytes = (uint8_t *)body->at, .length = body->left};
        bus_reply(&request->route, type, &reply);
    } else if (!may_repeat || !held_repeat(held, request, forwarded->arrived_us)) {
        forwarded->kind->answer(request,
                                may_repeat ? PROTO_STATUS_UNAVAILABLE : PROTO_STATUS_UNKNOWN);
    }
    forwarded_free(forwarded);
}

static struct forwarded *forwarded_new(struct forward *forward, const struct bus_request *request)
{
    struct forwarded *forwarded = memory_new_zeroed(1, sizeof(*forwarded));
    struct peer_forward message = {
        .type = request->type,
        .term = consensus_raft(forward->raftd->consensus)->hard_state.term,
        .body = request->body.at,
        .body_bytes = request->body.left,
    };
    forwarded->forward = forward;
    forwarded->request = *request;
    peer_forward_encode(&forwarded->message, &message);
    struct wire_reader encoded =
        wire_reader_of(forwarded->message.bytes, forwarded->message.length);
    (void)peer_forward_decode(&encoded, &message);
    forwarded->request.body = wire_reader_of(message.body, message.body_bytes);
    LIST_INSERT_HEAD(&forward->pending, forwarded, others);
    return forwarded;
}

bool forward_is_needed(const struct forward *forward, const struct bus_request *request)
{
    const struct raftd *raftd = forward->raftd;
    const struct raft *raft = consensus_raft(raftd->consensus);
    return raft->leader && raft->leader != raft->self && forward_is_wanted(forward, request) &&
           availability_may_serve(raftd->availability);
}

/* Returns false if the RENEW was refused or is held. */
static bool admit_renew(struct forward *forward, const struct bus_request *request,
                        uint64_t arrived_us)
{
    struct raftd *raftd = forward->raftd;
    uint16_t version = peers_version(raftd->peers, consensus_raft(raftd->consensus)->leader);
    const struct forwarded *other;
    unsigned count = 0;
    if (version && version < RENEW_SINCE) {
        leases_refuse(&request->route, request->type, PROTO_STATUS_BAD_REQUEST);
        return false;
    }
    LIST_FOREACH(other, &forward->pending, others)
    {
        count += other->request.type == PROTO_RENEW && !other->is_repeated;
    }
    if (count >= RENEWS_MAX && !held_repeat(raftd->held, request, arrived_us))
        leases_refuse(&request->route, request->type, PROTO_STATUS_BUSY);
    return count < RENEWS_MAX;
}

void forward_send(struct forward *forward, const struct bus_request *request, uint64_t arrived_us)
{
    struct raftd *raftd = forward->raftd;
    const struct raft *raft = consensus_raft(raftd->consensus);
    const struct forwardable *kind = forwardable_of(request->type);
    if (request->type == PROTO_RENEW && !admit_renew(forward, request, arrived_us))
        return;
    struct forwarded *forwarded = forwarded_new(forward, request);
    forwarded->kind = kind;
    forwarded->arrived_us = arrived_us;
    if (peers_version(raftd->peers, raft->leader) >= SAME_TERM_SINCE)
        forwarded->term = raft->hard_state.term;
    int outcome = BUS_DOWN;
    if (kind->changes_nothing || !peers_may_have_ended(raftd->peers, raft->leader, arrived_us))
        outcome = kind->call(raftd->peers, raft->leader, PROTO_FORWARD, &forwarded->message,
                             loop_now_ms(raftd->loop) + kind->ms_max, on_reply, forwarded);
    if (!outcome)
        return;
    forwarded_free(forwarded);
    if (!held_repeat(raftd->held, request, arrived_us))
        kind->answer(request, outcome == BUS_FULL ? PROTO_STATUS_BUSY : PROTO_STATUS_UNAVAILABLE);
}

void forward_on_role(struct forward *forward)
{
    struct forwarded *forwarded;
    LIST_FOREACH(forwarded, &forward->pending, others)
    {
        if (forwarded->kind->changes_nothing && !forwarded->is_repeated)
            forwarded->is_repeated =
                held_repeat(forward->raftd->held, &forwarded->request, forwarded->arrived_us);
    }
}

/* ---- at the leader ---- */

/* A leader that is stopping, transfers leadership, or has lost its storaged accepts no commands.
 * There will be another leader soon. */
static bool accepts(const struct raftd *raftd, uint16_t type)
{
    return consensus_is_leader(raftd->consensus) &&
           (!propose_is(type) ||
            (raftd_accepts_proposals(raftd) && !consensus_raft(raftd->consensus)->transfer_to));
}

int forward_receive(struct forward *forward, uint64_t from, struct bus_request *request)
{
    struct raftd *raftd = forward->raftd;
    struct peer_forward message;
    int code = peer_forward_decode(&request->body, &message);
    if (code || !forwardable_of(message.type))
        return -EPROTO;
    request->type = message.type;
    request->body = wire_reader_of(message.body, message.body_bytes);
    request->peer = PROTO_ROLE_HTTPD;
    bool is_same_term = message.term == consensus_raft(raftd->consensus)->hard_state.term;
    if (!accepts(raftd, message.type) || (propose_is(message.type) && !is_same_term))
        forward_return(forward, request);
    else if (message.type == PROTO_READ_INDEX)
        raftd_read_index(raftd, &request->route, from, message.term);
    else if (forwardable_of(message.type)->answer == answer_lease)
        return leases_on_request(raftd->leases, request, from, message.term);
    else
        raftd_handle(raftd, request);
    return 0;
}

void forward_return(struct forward *forward, const struct bus_request *request)
{
    struct raftd *raftd = forward->raftd;
    if (request->route.server != raftd->server)
        bus_refuse(&request->route, PROTO_STATUS_NOT_LEADER, "this node is not the leader");
    else if (!held_repeat(raftd->held, request, clock_monotonic_us()))
        forwardable_of(request->type)->answer(request, PROTO_STATUS_UNAVAILABLE);
}

/* ---- life ---- */

struct forward *forward_new(struct raftd *raftd)
{
    struct forward *forward = memory_new_zeroed(1, sizeof(*forward));
    forward->raftd = raftd;
    int code = applied_file_map();
    if (code)
        logger_warning("acknowledged_index_not_kept", "reason=\"run/applied: %s\"",
                       strerror(-code));
    return forward;
}

void forward_free(struct forward *forward)
{
    while (forward && !LIST_EMPTY(&forward->pending))
        forwarded_free(LIST_FIRST(&forward->pending));
    applied_file_unmap();
    free(forward);
}

bool forward_is_idle(const struct forward *forward)
{
    const struct forwarded *forwarded;
    LIST_FOREACH(forwarded, &forward->pending, others)
    {
        if (!forwarded->is_repeated)
            return false;
    }
    return true;
}
