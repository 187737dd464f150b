#include "raftd/leases.h"

#include "common/buffer.h"
#include "common/limits.h"
#include "proto/command.h"
#include "proto/lease.h"
#include "proto/lease_list.h"
#include "proto/message.h"
#include "raftd/raftd.h"

#include <stdlib.h>

_Static_assert(LEASES_PENDING_MAX + FEED_CALLS_MAX < LIMIT_BUS_CALLS_MAX,
               "APPLY is always possible");

/* Reads of this module have this bit in their number; those of reads.c do not. */
#define READ_FLAG (1ull << 63)
#define READ_CONFIRMED READ_FLAG /* storaged is handling the request */

struct pending_lease {
    struct leases *leases;
    uint64_t read;          /* 0: free */
    struct bus_route route; /* zeros: the next leader responds */
    uint16_t type;          /* PROTO_LEASE or PROTO_LEASE_LIST */
    union {
        struct lease_request request;
        struct lease_list list;
    };
};

/* Polls that have not ended: one for this leadership, the others for earlier ones. */
#define POLLS_MAX 4u

struct poll_call {
    struct leases *leases;
    uint64_t term; /* 0: free */
};

struct leases {
    struct poll_call polls[POLLS_MAX];
    struct raftd *raftd;
    uint64_t read_last;
    struct pending_lease pending[LEASES_PENDING_MAX];
    unsigned uses;       /* calls of LEASE_USE and LEASE_LIST_USE in flight */
    uint64_t probe_ms;   /* one of them should end by then */
    uint64_t poll_read;  /* confirms the leader for the next poll; 0: none */
    uint64_t asked_term; /* of the poll that is under way; 0: there is none */
    uint64_t ask_ms;     /* no poll begins before */
    uint64_t ask_index;  /* nor before storaged has applied this entry */
};

static const struct bus_route nobody;

/* Returns whether the commands of this PROPOSE were appended to the log. */
static bool propose(struct raftd *raftd, struct wire_reader body)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    uint64_t last_index = raft->terms.last_index;
    raftd_handle(
        raftd, &(struct bus_request){
                   .route = nobody, .type = PROTO_PROPOSE, .peer = PROTO_ROLE_HTTPD, .body = body});
    return raft->terms.last_index > last_index;
}

static bool may_save(const struct raftd *raftd)
{
    return consensus_membership(raftd->consensus)->version_min >= COMMAND_DEADLINES_SINCE;
}

/* ---- renewing and showing ---- */

static uint16_t reply_type(uint16_t type)
{
    return type == PROTO_LEASE_LIST ? PROTO_LEASE_LISTED : PROTO_LEASE_OK;
}

void leases_refuse(const struct bus_route *route, uint16_t type, uint16_t status)
{
    struct buffer body = {0};
    if (type == PROTO_LEASE_LIST)
        lease_listed_begin(&body, &(struct lease_listed_head){.status = status});
    else
        lease_ok_begin(&body, &(struct lease_reply){.status = status});
    bus_reply(route, reply_type(type), &body);
    buffer_free(&body);
}

static int decode(struct bus_request *request, struct pending_lease *ret_pending)
{
    ret_pending->route = request->route;
    ret_pending->type = request->type;
    return request->type == PROTO_LEASE_LIST ? lease_list_decode(&request->body, &ret_pending->list)
                                             : lease_decode(&request->body, &ret_pending->request);
}

static struct pending_lease *find(struct leases *leases, uint64_t read)
{
    for (unsigned i = 0; i < LEASES_PENDING_MAX; i++)
        if (leases->pending[i].read == read)
            return &leases->pending[i];
    return NULL;
}

int leases_on_request(struct leases *leases, struct bus_request *request, uint64_t forwarder,
                      uint64_t term)
{
    struct pending_lease *pending = find(leases, 0);
    enum raft_outcome outcome = RAFT_BUSY;
    struct pending_lease asked = {.leases = leases};
    int code = decode(request, &asked);
    if (code)
        return code;
    if (!availability_may_serve(leases->raftd->availability)) {
        leases_refuse(&request->route, request->type, PROTO_STATUS_UNAVAILABLE);
        return 0;
    }
    if (pending) {
        asked.read = ++leases->read_last | READ_FLAG;
        *pending = asked;
        /* The index may come before this returns. */
        outcome = consensus_read(leases->raftd->consensus, pending->read, forwarder, term);
        if (outcome != RAFT_DONE)
            pending->read = 0;
    }
    if (outcome != RAFT_DONE)
        leases_refuse(&request->route, request->type,
                      outcome == RAFT_BUSY ? PROTO_STATUS_BUSY : PROTO_STATUS_UNAVAILABLE);
    return 0;
}

/* The request is repeated, by this leader or the next one. */
static void give_back(struct pending_lease *pending)
{
    struct buffer body = {0};
    if (pending->type == PROTO_LEASE_LIST)
        lease_list_encode(&body, &pending->list);
    else
        lease_encode(&body, &pending->request);
    struct bus_request request = {.route = pending->route,
                                  .type = pending->type,
                                  .body = wire_reader_of(body.bytes, body.length)};
    pending->route = nobody;
    if (request.route.server)
        forward_return(pending->leases->raftd->forward, &request);
    buffer_free(&body);
}

static bool propose_clear(struct raftd *raftd, uint64_t id)
{
    struct buffer command = {0}, body = {0};
    clear_deadline_encode(&command, &(struct clear_deadline){id});
    propose_begin(&body);
    propose_take(&body, &command, true);
    bool is_proposed = may_save(raftd) && propose(raftd, wire_reader_of(body.bytes, body.length));
    buffer_free(&body);
    return is_proposed;
}

static void use(struct pending_lease *pending, uint64_t commit_index);

static void on_used(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct pending_lease *pending = context;
    struct raftd *raftd = pending->leases->raftd;
    pending->leases->uses--;
    pending->leases->probe_ms = loop_now_ms(raftd->loop) + LEASES_PROBE_MS;
    pending->read = 0;
    if (end != BUS_REPLIED || (type != PROTO_LEASE_USED && type != PROTO_LEASE_LIST_USED)) {
        leases_refuse(&pending->route, pending->type, PROTO_STATUS_UNAVAILABLE);
        return;
    }
    struct buffer reply = {.bytes = (uint8_t *)(uintptr_t)body->at, .length = body->left};
    if (pending->type != PROTO_LEASE || wire_get_u16(body) != PROTO_STATUS_GAP)
        bus_reply(&pending->route, reply_type(pending->type), &reply);
    else if (pending->route.server && propose_clear(raftd, pending->request.id))
        use(pending, consensus_raft(raftd->consensus)->commit_index);
    else
        give_back(pending);
}

/* All actions except LEASE_SHOW wait for the entries that this node has proposed: one of them may
 * delete the lease, although storaged has been restarted since it reported the lease as expired. */
static uint64_t index_for(const struct raft *raft, const struct pending_lease *pending,
                          uint64_t commit_index)
{
    return pending->type == PROTO_LEASE_LIST || pending->request.action == LEASE_SHOW
               ? commit_index
               : raft->terms.last_index;
}

/* Returns the type of the message. */
static uint16_t encode_use(struct buffer *into, const struct pending_lease *pending,
                           uint64_t leadership, uint64_t index_min)
{
    if (pending->type == PROTO_LEASE_LIST) {
        lease_list_use_encode(into, &(struct lease_list_use){leadership, index_min, pending->list});
        return PROTO_LEASE_LIST_USE;
    }
    lease_use_encode(into, &(struct lease_use){leadership, index_min, pending->request});
    return PROTO_LEASE_USE;
}

static void use(struct pending_lease *pending, uint64_t commit_index)
{
    struct leases *leases = pending->leases;
    const struct raft *raft = consensus_raft(leases->raftd->consensus);
    uint64_t now_ms = loop_now_ms(leases->raftd->loop);
    struct buffer body = {0};
    uint16_t type =
        encode_use(&body, pending, raft->hard_state.term, index_for(raft, pending, commit_index));
    pending->read = READ_CONFIRMED;
    if (bus_call(feed_storaged(leases->raftd->feed), type, &body, now_ms + LIMIT_WRITE_MS_MAX,
                 on_used, pending)) {
        leases_refuse(&pending->route, pending->type, PROTO_STATUS_UNAVAILABLE);
        pending->read = 0;
    } else if (!leases->uses++) {
        leases->probe_ms = now_ms + LEASES_PROBE_MS;
    }
    buffer_free(&body);
}

/* ---- polling ---- */

static void poll_later(struct leases *leases)
{
    leases->asked_term = 0;
    leases->ask_ms = loop_now_ms(leases->raftd->loop) + LEASES_RETRY_MS;
}

/* A call of an earlier leadership may end after this node has become the leader again. Meanwhile,
 * clients may have renewed these leases through another leader. */
static void on_polled(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct poll_call *slot = context, call = *slot;
    struct raftd *raftd = call.leases->raftd;
    struct message_list commands;
    slot->term = 0;
    if (call.term != call.leases->asked_term)
        return;
    if (end != BUS_REPLIED || (type != PROTO_LEASE_POLLED && type != PROTO_EXPIRED_OK)) {
        poll_later(call.leases);
        return;
    }
    struct wire_reader report = *body;
    call.leases->asked_term = 0;
    if (!propose_decode(body, &commands) && commands.left && propose(raftd, report))
        call.leases->ask_index = consensus_raft(raftd->consensus)->terms.last_index;
}

/* Returns the type of the message. */
static uint16_t encode_poll(const struct raftd *raftd, struct buffer *into)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    if (feed_storaged_hello(raftd->feed)->version_max < LEASE_POLL_SINCE) {
        expired_encode(into, raft->hard_state.term);
        return PROTO_EXPIRED;
    }
    lease_poll_encode(into, &(struct lease_poll){.leadership = raft->hard_state.term,
                                                 .index_min = raft->terms.last_index,
                                                 .may_save = may_save(raftd),
                                                 .key_budget = raftd->key_budget});
    return PROTO_LEASE_POLL;
}

static void send_poll(struct leases *leases)
{
    struct raftd *raftd = leases->raftd;
    struct poll_call *call = leases->polls;
    struct buffer body = {0};
    uint16_t type = encode_poll(raftd, &body);
    while (call->term && ++call < leases->polls + POLLS_MAX)
        ;
    if (call < leases->polls + POLLS_MAX &&
        !bus_call(feed_storaged(raftd->feed), type, &body,
                  loop_now_ms(raftd->loop) + LEASES_POLL_MS_MAX, on_polled, call))
        *call = (struct poll_call){leases, leases->asked_term};
    else
        poll_later(leases);
    buffer_free(&body);
}

void leases_flush(struct leases *leases)
{
    struct raftd *raftd = leases->raftd;
    const struct raft *raft = consensus_raft(raftd->consensus);
    uint64_t now_ms = loop_now_ms(raftd->loop);
    if (leases->uses && now_ms >= leases->probe_ms) {
        leases->probe_ms = now_ms + LEASES_PROBE_MS;
        feed_probe(raftd->feed);
    }
    if (leases->asked_term || now_ms < leases->ask_ms ||
        feed_applied_index(raftd->feed) < leases->ask_index ||
        !consensus_is_leader(raftd->consensus) || !raft_has_committed_own_term(raft) ||
        !feed_is_up(raftd->feed))
        return;
    leases->asked_term = raft->hard_state.term;
    leases->poll_read = ++leases->read_last | READ_FLAG;
    if (consensus_read(raftd->consensus, leases->poll_read, 0, 0) != RAFT_DONE)
        poll_later(leases);
}

/* ---- events of the consensus ---- */

bool leases_on_index(struct leases *leases, uint64_t read, uint64_t index)
{
    if (!(read & READ_FLAG))
        return false;
    struct pending_lease *pending = find(leases, read);
    if (pending)
        use(pending, index);
    else if (read == leases->poll_read)
        send_poll(leases);
    return true;
}

/* Requests do not go on waiting for storaged, which may hang. */
void leases_on_leadership_lost(struct leases *leases)
{
    leases->ask_index = 0; /* the entry may be truncated */
    leases->asked_term = leases->poll_read = 0;
    for (unsigned i = 0; i < LEASES_PENDING_MAX; i++) {
        struct pending_lease *pending = &leases->pending[i];
        if (pending->read)
            give_back(pending);
        if (pending->read != READ_CONFIRMED)
            pending->read = 0;
    }
}

/* ---- life ---- */

struct leases *leases_new(struct raftd *raftd)
{
    struct leases *leases = memory_new_zeroed(1, sizeof(*leases));
    leases->raftd = raftd;
    return leases;
}

void leases_free(struct leases *leases)
{
    free(leases);
}
