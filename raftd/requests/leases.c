#include "raftd/requests/leases.h"

#include "common/buffer.h"
#include "common/limits.h"
#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/token.h"
#include "proto/message.h"
#include "proto/raft/renewal.h"
#include "proto/reads/lease_list.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

_Static_assert(LEASES_PENDING_MAX + FEED_CALLS_MAX < LIMIT_BUS_CALLS_MAX,
               "APPLY is always possible");

/* Reads of this module have this bit in their number; those of reads.c do not. */
#define READ_FLAG (1ull << 63)
#define READ_CONFIRMED READ_FLAG /* storaged is handling the request */

struct pending_lease {
    struct leases *leases;
    uint64_t read;          /* 0: free */
    struct bus_route route; /* zeros: the next leader responds */
    uint16_t type;          /* LEASE, LEASE_LIST, TOKEN_TIMES, RENEW or RENEW_KEYS */
    const struct renew_messages *renewals; /* for the last two */
    uint64_t forwarder;
    union {
        struct lease_request request;
        struct lease_list list;
        struct renew_head renew;
    };
    struct buffer body; /* as it has arrived */
};

/* The ids that commands have named are a Bloom filter. A false match delays an expiry by up to a
 * second. */
#define NAMED_BITS_LOG 18u

/* Polls that have not ended: one for this leadership, the others for earlier ones. */
#define POLLS_MAX 4u

struct poll_call {
    struct leases *leases;
    uint64_t poll; /* 0: free */
};

struct leases {
    struct poll_call polls[POLLS_MAX];
    struct leases_options options;
    uint32_t key_budget, short_key_budget;
    uint64_t read_last;
    struct pending_lease pending[LEASES_PENDING_MAX];
    unsigned uses;     /* calls of LEASE_USE and LEASE_LIST_USE in flight */
    uint64_t probe_ms; /* one of them should end by then */
    uint64_t poll;   /* the one under way, and the read that confirms the leader for it; 0: none */
    uint64_t ask_ms; /* no poll begins before */
    uint64_t poll_index;   /* the end of the log when the last poll began */
    uint64_t report_index; /* of the last command that storaged has asked for */
    uint64_t report_epoch; /* of that storaged */

    uint8_t named[(1u << NAMED_BITS_LOG) / 8]; /* after poll_index */
    bool has_named;
    uint64_t doubted_id;          /* storaged is asked again whether it has expired; 0: none */
    struct buffer doubted_revoke; /* a PROPOSE */
};

static const struct bus_route nobody;

/* The leader's own commands never make a downgrade impossible: it refuses them instead. */
static struct propose_head head_of(struct message_list commands)
{
    struct propose_head head = {.is_optional = true};
    struct propose_record record;
    while (propose_next(&commands, &record)) {
        struct envelope envelope;
        struct bytes command =
            envelope_decode((struct bytes){record.command, record.command_bytes}, &envelope);
        uint16_t since = envelope_needs(&envelope, command_operation_of(command)).since;
        head.since = MAX(head.since, since);
    }
    return head;
}

/* Returns whether the commands of this PROPOSE were appended to the log. */
static bool propose(struct leases *leases, const struct buffer *message)
{
    const struct raft *raft = consensus_raft(leases->options.consensus);
    uint64_t last_index = raft->terms.last_index;
    struct wire_reader body = wire_reader_of(message->bytes, message->length);
    struct message_list commands;
    if (propose_decode(&body, &commands) || !commands.left || !leases_admit(leases, commands))
        return false;
    struct propose_head head = head_of(commands);
    writes_propose(leases->options.writes, &nobody, &head, commands, message->length, NULL);
    return raft->terms.last_index > last_index;
}

/* ---- renewing and showing ---- */

static bool is_list(uint16_t type)
{
    return type == PROTO_LEASE_LIST || type == PROTO_TOKEN_TIMES;
}

static uint16_t reply_type(uint16_t type)
{
    return renew_messages_of(type)    ? renew_messages_of(type)->reply
           : is_list(type) ? PROTO_LEASE_LISTED
                                      : PROTO_LEASE_OK;
}

static void refuse(const struct bus_route *route, uint16_t type, uint16_t status)
{
    struct buffer body = {0};
    if (renew_messages_of(type))
        format_begin(&body, renew_messages_of(type)->reply_format, &(struct renewed_head){status});
    else if (is_list(type))
        lease_listed_begin(&body, &(struct lease_listed_head){.status = status});
    else
        lease_ok_begin(&body, &(struct lease_reply){.status = status});
    bus_reply(route, reply_type(type), &body);
    buffer_free(&body);
}

void leases_refuse(const struct request *request, uint16_t status)
{
    refuse(&request->route, request->type, status);
}

static int decode(const struct request *request, struct pending_lease *ret_pending)
{
    struct wire_reader body = request->body;
    struct message_list renewals;
    ret_pending->route = request->route;
    ret_pending->type = request->type;
    ret_pending->forwarder = request->forwarder;
    ret_pending->renewals = renew_messages_of(request->type);
    if (ret_pending->renewals)
        return format_decode_list(&body, ret_pending->renewals->call_format, &ret_pending->renew,
                                  &renewals);
    if (request->type == PROTO_TOKEN_TIMES)
        return 0;
    return request->type == PROTO_LEASE_LIST ? lease_list_decode(&body, &ret_pending->list)
                                             : lease_decode(&body, &ret_pending->request);
}

static struct pending_lease *find(struct leases *leases, uint64_t read)
{
    for (unsigned i = 0; i < LEASES_PENDING_MAX; i++)
        if (leases->pending[i].read == read)
            return &leases->pending[i];
    return NULL;
}

int leases_on_request(struct leases *leases, const struct request *request)
{
    struct pending_lease *pending = find(leases, 0);
    enum raft_outcome outcome = RAFT_BUSY;
    struct pending_lease asked = {.leases = leases};
    int code = decode(request, &asked);
    if (code)
        return code;
    if (!availability_may_serve(leases->options.availability)) {
        leases_refuse(request, PROTO_STATUS_UNAVAILABLE);
        return 0;
    }
    if (pending) {
        asked.read = ++leases->read_last | READ_FLAG;
        asked.body = pending->body;
        asked.body.length = 0;
        buffer_append(&asked.body, request->body.at, request->body.left);
        *pending = asked;
        /* The index may come before this returns. */
        outcome = consensus_read(leases->options.consensus, pending->read, request->forwarder,
                                 request->term);
        if (outcome != RAFT_DONE)
            pending->read = 0;
    }
    if (outcome != RAFT_DONE)
        leases_refuse(request, outcome == RAFT_BUSY ? PROTO_STATUS_BUSY : PROTO_STATUS_UNAVAILABLE);
    return 0;
}

/* The request is repeated, by this leader or the next one. */
static void give_back(struct pending_lease *pending)
{
    struct request request = {.route = pending->route,
                              .type = pending->type,
                              .body = wire_reader_of(pending->body.bytes, pending->body.length),
                              .forwarder = pending->forwarder};
    pending->route = nobody;
    if (request.route.server)
        request_return(pending->leases->options.returned, request);
}

/* storaged may be restarting. The request waits for it, or for the transfer of leadership that
 * follows FEED_DISCONNECTED_MS_MAX. */
static void end_unsent(struct pending_lease *pending)
{
    const struct feed *feed = pending->leases->options.feed;
    if (!feed_is_up(feed) && feed_outage_ms(feed) < 2 * FEED_DISCONNECTED_MS_MAX)
        give_back(pending);
    else
        refuse(&pending->route, pending->type, PROTO_STATUS_UNAVAILABLE);
}

static void add_clear(struct buffer *into, uint64_t id)
{
    struct buffer command = {0};
    clear_deadline_encode(&command, &(struct clear_deadline){id});
    propose_take(into, &command, true);
}

/* Adds a command to a PROPOSE for each saved deadline that the reply must wait for. */
static void add_clears(struct buffer *into, const struct pending_lease *pending,
                       struct wire_reader reply)
{
    struct wire_reader body = wire_reader_of(pending->body.bytes, pending->body.length);
    const struct renew_messages *messages = pending->renewals;
    struct message_list renewals, results;
    struct renew_record renewal;
    struct renewed_record result;
    if (pending->type == PROTO_LEASE && wire_get_u16(&reply) == PROTO_STATUS_GAP)
        add_clear(into, pending->request.id);
    if (!messages || !pending->renew.clears_deadlines ||
        format_decode_list(&body, messages->call_format, &(struct renew_head){0}, &renewals) ||
        format_decode_list(&reply, messages->reply_format, &(struct renewed_head){0}, &results))
        return;
    while (format_next(&renewals, messages->call_format->record, &renewal) &&
           format_next(&results, messages->reply_format->record, &result))
        if (result.status == PROTO_STATUS_GAP)
            add_clear(into, renewal.key_bytes ? result.lease : renewal.id);
}

static void use(struct pending_lease *pending, uint64_t index_min);

static void on_used(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct pending_lease *pending = context;
    struct leases *leases = pending->leases;
    struct buffer clears = {0};
    assert(pending->read == READ_CONFIRMED && leases->uses);
    leases->uses--;
    leases->probe_ms = loop_now_ms(leases->options.loop) + LEASES_PROBE_MS;
    pending->read = 0;
    if (bus_is_disconnect(end)) {
        give_back(pending);
        return;
    }
    if (end != BUS_REPLIED || (type != PROTO_LEASE_USED && type != PROTO_LEASE_LIST_USED &&
                               type != reply_type(pending->type))) {
        refuse(&pending->route, pending->type, PROTO_STATUS_UNAVAILABLE);
        return;
    }
    struct buffer reply = {.bytes = (uint8_t *)(uintptr_t)body->at, .length = body->left};
    propose_begin(&clears);
    add_clears(&clears, pending, *body);
    if (!format_count(&clears, &propose_format))
        bus_reply(&pending->route, reply_type(pending->type), &reply);
    else if (pending->route.server && propose(leases, &clears))
        use(pending, consensus_raft(leases->options.consensus)->terms.last_index);
    else
        give_back(pending);
    buffer_free(&clears);
}

/* storaged remembers which expiries and deadlines it has reported. After a restart it does not, so a
 * renewal must wait until they are applied. A lease is ended only after the whole log, which may
 * give it a lock. */
static uint64_t index_for(const struct pending_lease *pending, uint64_t commit_index)
{
    const struct leases *leases = pending->leases;
    enum lease_action action = pending->renewals              ? LEASE_RENEW
                               : pending->type == PROTO_LEASE ? pending->request.action
                                                              : LEASE_SHOW;
    bool has_restarted =
        feed_storaged_hello(leases->options.feed)->boot_epoch != leases->report_epoch;
    if (action == LEASE_END || action == LEASE_LEAVE)
        return consensus_raft(leases->options.consensus)->terms.last_index;
    return action == LEASE_RENEW && has_restarted ? MAX(commit_index, leases->report_index)
                                                  : commit_index;
}

/* Returns the type of the message. */
static uint16_t encode_use(struct buffer *into, const struct pending_lease *pending,
                           uint64_t leadership, uint64_t index_min)
{
    if (pending->renewals) {
        format_encode(
            into, pending->renewals->use_format,
            &(struct renew_use){leadership, index_min, pending->body.bytes, pending->body.length});
        return pending->renewals->use;
    }
    if (pending->type == PROTO_LEASE_LIST) {
        lease_list_use_encode(into, &(struct lease_list_use){leadership, index_min, pending->list});
        return PROTO_LEASE_LIST_USE;
    }
    if (pending->type == PROTO_TOKEN_TIMES) {
        token_times_use_encode(into, &(struct lease_list_use){leadership, index_min});
        return PROTO_TOKEN_TIMES_USE;
    }
    lease_use_encode(into, &(struct lease_use){leadership, index_min, pending->request});
    return PROTO_LEASE_USE;
}

static void use(struct pending_lease *pending, uint64_t index_min)
{
    struct leases *leases = pending->leases;
    uint64_t now_ms = loop_now_ms(leases->options.loop);
    struct buffer body = {0};
    uint16_t type = encode_use(
        &body, pending, consensus_raft(leases->options.consensus)->hard_state.term, index_min);
    assert(pending->read != READ_CONFIRMED); /* one call at a time */
    pending->read = READ_CONFIRMED;
    if (bus_call(feed_storaged(leases->options.feed), type, &body, now_ms + LIMIT_WRITE_MS_MAX,
                 on_used, pending)) {
        end_unsent(pending);
        pending->read = 0;
    } else if (!leases->uses++) {
        leases->probe_ms = now_ms + LEASES_PROBE_MS;
    }
    buffer_free(&body);
}

/* ---- ids that storaged may not have seen ---- */

static uint32_t bit_of(uint64_t id)
{
    return (uint32_t)(id * 0x9e3779b97f4a7c15u >> (64 - NAMED_BITS_LOG));
}

static bool was_named(const struct leases *leases, uint64_t id)
{
    return leases->named[bit_of(id) / 8] >> bit_of(id) % 8 & 1;
}

bool leases_admit(struct leases *leases, struct message_list commands)
{
    struct propose_record record;
    while (propose_next(&commands, &record)) {
        uint64_t id = lease_named_by((struct bytes){record.command, record.command_bytes});
        if (!id)
            continue;
        if (id == leases->doubted_id)
            return false;
        leases->named[bit_of(id) / 8] |= (uint8_t)(1u << bit_of(id) % 8);
        leases->has_named = true;
    }
    return true;
}

/* ---- polling ---- */

static void poll_later(struct leases *leases)
{
    leases->poll = leases->doubted_id = 0;
    leases->ask_ms = loop_now_ms(leases->options.loop) + LEASES_RETRY_MS;
}

/* Returns false if the reply is useless. A call of an earlier leadership may end after this node has
 * become the leader again. Meanwhile, clients may have renewed these leases through another leader. */
static bool end_call(struct poll_call *call, enum bus_end end, uint16_t type, uint16_t wanted)
{
    struct leases *leases = call->leases;
    bool is_current = call->poll == leases->poll;
    call->poll = 0;
    if (!is_current)
        return false;
    leases->poll = leases->doubted_id = 0;
    if (end != BUS_REPLIED || type != wanted)
        poll_later(leases);
    return end == BUS_REPLIED && type == wanted;
}

static void begin_call(struct leases *leases, uint16_t type, struct buffer *body, bus_reply_fn *fn)
{
    struct poll_call *call = leases->polls;
    assert(leases->poll);
    while (call->poll && ++call < leases->polls + POLLS_MAX)
        ;
    if (call < leases->polls + POLLS_MAX &&
        !bus_call(feed_storaged(leases->options.feed), type, body,
                  loop_now_ms(leases->options.loop) + LEASES_POLL_MS_MAX, fn, call))
        *call = (struct poll_call){leases, leases->poll};
    else
        poll_later(leases);
}

static void propose_report(struct leases *leases, const struct buffer *report)
{
    if (!propose(leases, report))
        return;
    leases->report_index = consensus_raft(leases->options.consensus)->terms.last_index;
    leases->report_epoch = feed_storaged_hello(leases->options.feed)->boot_epoch;
}

/* storaged does not find a lease that it has reported, but finds a new one with that id. */
static void on_shown(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct poll_call *call = context;
    if (end_call(call, end, type, PROTO_LEASE_USED) && wire_get_u16(body) == PROTO_STATUS_NOT_FOUND)
        propose_report(call->leases, &call->leases->doubted_revoke);
}

static void ask_again(struct leases *leases, uint64_t id)
{
    const struct raft *raft = consensus_raft(leases->options.consensus);
    struct lease_use show = {.leadership = raft->hard_state.term,
                             .index_min = raft->terms.last_index,
                             .request = {.action = LEASE_SHOW, .id = id, .token = TOKEN_ADMIN}};
    assert(!leases->poll); /* no other call uses `doubted_revoke` */
    leases->poll = ++leases->read_last | READ_FLAG;
    leases->doubted_id = id;
    begin_call(leases, PROTO_LEASE_USE, lease_use_message(&show), on_shown);
}

/* LEASE_POLL is frozen, so storaged knows only the lower key budget. */
static void add_reported(const struct leases *leases, struct buffer *into,
                         const struct propose_record *record)
{
    struct buffer entry = {0};
    struct envelope envelope;
    struct bytes command =
        envelope_decode((struct bytes){record->command, record->command_bytes}, &envelope);
    envelope.short_key_budget = envelope.key_budget ? leases->short_key_budget : 0;
    envelope_encode(&entry, &envelope);
    buffer_append(&entry, command.bytes, command.length);
    propose_take(into, &entry, record->may_use_reserve);
}

/* One doubt is resolved at a time. storaged reports the other leases again. */
static void on_polled(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct leases *leases = ((struct poll_call *)context)->leases;
    struct message_list commands;
    struct propose_record record;
    struct buffer certain = {0};
    uint64_t doubted_id = 0;
    if (!end_call(context, end, type, PROTO_LEASE_POLLED) || propose_decode(body, &commands))
        return;
    propose_begin(&certain);
    while (propose_next(&commands, &record)) {
        uint64_t id = lease_named_by((struct bytes){record.command, record.command_bytes});
        if (!id || !was_named(leases, id)) {
            add_reported(leases, &certain, &record);
        } else if (!doubted_id) {
            doubted_id = id;
            propose_begin(&leases->doubted_revoke);
            add_reported(leases, &leases->doubted_revoke, &record);
        }
    }
    propose_report(leases, &certain);
    buffer_free(&certain);
    if (doubted_id)
        ask_again(leases, doubted_id);
}

static void send_poll(struct leases *leases)
{
    const struct raft *raft = consensus_raft(leases->options.consensus);
    struct lease_poll poll = {.leadership = raft->hard_state.term,
                              .index_min = leases->poll_index,
                              .may_save = true,
                              .key_budget = leases->key_budget};
    begin_call(leases, PROTO_LEASE_POLL, lease_poll_message(&poll), on_polled);
}

void leases_flush(struct leases *leases, uint32_t key_budget, uint32_t short_key_budget,
                  bool may_age)
{
    const struct raft *raft = consensus_raft(leases->options.consensus);
    uint64_t now_ms = loop_now_ms(leases->options.loop);
    leases->key_budget = key_budget;
    leases->short_key_budget = short_key_budget;
    if (leases->uses && now_ms >= leases->probe_ms) {
        leases->probe_ms = now_ms + LEASES_PROBE_MS;
        feed_probe(leases->options.feed);
    }
    if (!may_age || leases->poll || now_ms < leases->ask_ms ||
        !consensus_is_leader(leases->options.consensus) || !raft_has_committed_own_term(raft) ||
        !feed_is_up(leases->options.feed))
        return;
    leases->poll_index = raft->terms.last_index;
    if (leases->has_named)
        memset(leases->named, 0, sizeof(leases->named));
    leases->has_named = false;
    leases->poll = ++leases->read_last | READ_FLAG;
    if (consensus_read(leases->options.consensus, leases->poll, 0, 0) != RAFT_DONE)
        poll_later(leases);
}

/* ---- events of the consensus ---- */

bool leases_on_index(struct leases *leases, uint64_t read, uint64_t index)
{
    if (!(read & READ_FLAG))
        return false;
    struct pending_lease *pending = find(leases, read);
    if (pending)
        use(pending, index_for(pending, index));
    else if (read == leases->poll)
        send_poll(leases);
    return true;
}

/* Requests do not go on waiting for storaged, which may hang. */
void leases_on_leadership_lost(struct leases *leases)
{
    leases->report_index = 0; /* the entry may be truncated */
    leases->poll = leases->doubted_id = 0;
    for (unsigned i = 0; i < LEASES_PENDING_MAX; i++) {
        struct pending_lease *pending = &leases->pending[i];
        if (pending->read)
            give_back(pending);
        if (pending->read != READ_CONFIRMED)
            pending->read = 0;
    }
}

/* ---- life ---- */

struct leases *leases_new(const struct leases_options *options)
{
    struct leases *leases = memory_new_zeroed(1, sizeof(*leases));
    leases->options = *options;
    return leases;
}

void leases_free(struct leases *leases)
{
    if (!leases)
        return;
    for (unsigned i = 0; i < LEASES_PENDING_MAX; i++)
        buffer_free(&leases->pending[i].body);
    buffer_free(&leases->doubted_revoke);
    free(leases);
}
