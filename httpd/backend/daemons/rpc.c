#include "httpd/backend/daemons/rpc.h"

#include "common/bus/bus.h"
#include "common/clock.h"
#include "common/cores.h"
#include "common/logger.h"
#include "httpd/backend/daemons/pulse.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/http/connection.h"
#include "httpd/http/share.h"
#include "proto/convert/convert.h"
#include "proto/message.h"
#include "proto/raft/peer.h"
#include "proto/raft/renewal.h"
#include "proto/reads/scan.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* ---- the table ---- */

/* All rows of a process together fit into the LIMIT_BUS_CALLS_MAX of its connection, whichever of
 * them a front end uses. Only calls for the leader leave this machine. Their times are those that clients
 * are promised (common/limits.h), or barrier_timeout. */
#define RAFTD(call, reply) PROTO_##call, PROTO_##reply, UPSTREAM_RAFTD, false
#define STORAGED(call, reply) PROTO_##call, PROTO_##reply, UPSTREAM_STORAGED, false
#define DATA(call, reply) PROTO_##call, PROTO_##reply, UPSTREAM_STORAGED, true
#define CHANGES true
#define READS false
#define WRITE_MS (LIMIT_WRITE_MS_MAX + HTTPD_CALL_SLACK_MS)
#define MEMBERS_MS (LIMIT_MEMBERS_MS_MAX + HTTPD_CALL_SLACK_MS)
#define GIVEN 0 /* by the caller */

/* clang-format off */
static const struct rpc_row rows[] = {
    /* call and reply, in flight, time, what it does */
    {RAFTD(PROPOSE, RESULT),                            HTTPD_PROPOSE_CALLS_MAX,    WRITE_MS,                 CHANGES},
    {RAFTD(PROPOSE_SINCE, RESULT),                      HTTPD_PROPOSE_CALLS_MAX,    WRITE_MS,                 CHANGES, .counts_as = PROTO_PROPOSE},
    {RAFTD(READ_INDEX, READ_INDEX_OK),                  HTTPD_READ_INDEX_CALLS_MAX, GIVEN,                    READS, .is_idempotent = true},
    {RAFTD(RAFT_STATUS, RAFT_STATUS_OK),                1,                          HTTPD_NODE_STATUS_MS_MAX, READS, .is_status = true},
    {RAFTD(JOIN, MEMBERS_OK),                           HTTPD_MEMBERS_CALLS_MAX,    MEMBERS_MS,               CHANGES},
    {RAFTD(REMOVE, MEMBERS_OK),                         HTTPD_MEMBERS_CALLS_MAX,    MEMBERS_MS,               CHANGES},
    {RAFTD(TRANSFER, MEMBERS_OK),                       HTTPD_MEMBERS_CALLS_MAX,    MEMBERS_MS,               CHANGES},
    {RAFTD(MEMBER_EDIT, MEMBERS_OK),                    1,                          MEMBERS_MS,               CHANGES},
    {RAFTD(RESET_CLOCK, MEMBERS_OK),                    1,                          MEMBERS_MS,               CHANGES},
    {RAFTD(AVAILABILITY, AVAILABILITY_OK),              2,                          HTTPD_AVAILABILITY_MS,    READS, .is_poll = true, .is_status = true},
    {RAFTD(LEASE, LEASE_OK),                            HTTPD_LEASE_CALLS_MAX,      LIMIT_WRITE_MS_MAX,       CHANGES, .busy_ms = HTTPD_LEASE_PAUSE_MS, .is_idempotent = true, .needs_store = true},
    {RAFTD(RENEW, RENEWED),                             HTTPD_RENEW_CALLS_MAX,      GIVEN,                    CHANGES, .needs_store = true},
    {RAFTD(RENEW_KEYS, KEYS_RENEWED),                   HTTPD_RENEW_CALLS_MAX,      GIVEN,                    CHANGES, .needs_store = true},
    {RAFTD(LEASE_LIST, LEASE_LISTED),                   HTTPD_LEASE_LISTS_MAX,      LIMIT_WRITE_MS_MAX,       READS, .busy_ms = HTTPD_LEASE_PAUSE_MS, .is_idempotent = true, .needs_store = true},
    {RAFTD(TOKEN_TIMES, LEASE_LISTED),                  HTTPD_LEASE_LISTS_MAX,      HTTPD_TOKEN_TIMES_MS_MAX, READS, .busy_ms = HTTPD_LEASE_PAUSE_MS, .is_idempotent = true, .needs_store = true},
    {RAFTD(NODES, NODES_OK),                            1,                          HTTPD_NODE_STATUS_MS_MAX, READS, .is_status = true},
    {RAFTD(LOADS, LOADS_OK),                            1,                          HTTPD_NODE_STATUS_MS_MAX, READS, .is_status = true},
    {RAFTD(SCRUB, SCRUB_OK),                            1,                          HTTPD_NODE_STATUS_MS_MAX, READS, .is_status = true},
    {DATA(READ, READ_OK),                               2 * HTTPD_READ_CALLS_MAX,   GIVEN,                    READS},
    {DATA(EVALUATE, EVALUATED),                         2,                          GIVEN,                    READS},
    {DATA(EVALUATE, EVALUATED),                         1,                          GIVEN,                    READS, .class = RPC_LONG},
    {STORAGED(STORE_STATUS, STORE_STATUS_OK),           1,                          HTTPD_NODE_STATUS_MS_MAX, READS},
    {STORAGED(SCAN_CLOSE, SCAN_CLOSED),                 1,                          HTTPD_SCAN_CHUNK_MS_MAX,  READS},
    {DATA(SCAN_NEXT, SCAN_CHUNK),                       2,                          HTTPD_SCAN_CHUNK_MS_MAX,  READS, .pace_ms = HTTPD_SCAN_PACE_MS},
    {DATA(SCAN_NEXT, SCAN_CHUNK),                       2,                          HTTPD_SCAN_CHUNK_MS_MAX,  READS, .class = RPC_LINEAGE, .pace_ms = ETCD_RANGE_PACE_MS, .unpaced_cores = ETCD_RANGE_UNPACED_CORES_MIN},
    {DATA(SCAN_OPEN, SCAN_CHUNK),                       HTTPD_SCAN_CALLS_MAX,       GIVEN,                    READS},
    {DATA(SCAN_OPEN, SCAN_CHUNK),                       HTTPD_SCAN_CALLS_MAX,       GIVEN,                    READS, .class = RPC_LINEAGE},
    {DATA(SCAN_OPEN, SCAN_CHUNK),                       2,                          GIVEN,                    READS, .class = RPC_TIME},
    {DATA(SCAN_OPEN, SCAN_CHUNK),                       HTTPD_LIST_CALLS_MAX,       GIVEN,                    READS, .class = RPC_LIST},
    {DATA(SCAN_OPEN, SCAN_CHUNK),                       1,                          GIVEN,                    READS, .class = RPC_LEASE},
    {DATA(SCAN_OPEN, SCAN_CHUNK),                       2,                          GIVEN,                    READS, .class = RPC_PIN},
    {STORAGED(WATCH, WATCH_OK),                         HTTPD_WATCH_CALLS_MAX,      HTTPD_WATCH_CALL_MS_MAX,  READS, .is_poll = true},
    {STORAGED(WATCH, WATCH_OK),                         ETCD_WATCH_CALLS_MAX,       HTTPD_WATCH_CALL_MS_MAX,  READS, .class = RPC_LINEAGE, .is_poll = true},
    {STORAGED(WATCH, WATCH_OK),                         ETCD_WATCH_CALLS_MAX,       GIVEN,                    READS, .class = RPC_FOLLOW, .is_poll = true},
    {STORAGED(LOCK_WAIT, LOCK_WAIT_OK),                 HTTPD_LOCK_WAIT_CALLS_MAX,  HTTPD_AVAILABILITY_MS,    READS, .is_poll = true},
    {STORAGED(TOKENS, TOKENS_OK),                       1,                          HTTPD_AVAILABILITY_MS,    READS, .is_poll = true},
    {DATA(BACKUP, BACKUP_PART),                         1,                          HTTPD_BACKUP_PART_MS_MAX, READS, .pace_ms = HTTPD_BACKUP_PACE_MS, .pace_factor = HTTPD_BACKUP_PACE_FACTOR},
    {STORAGED(BACKUP_CLOSE, BACKUP_CLOSED),             1,                          HTTPD_BACKUP_PART_MS_MAX, READS},
    {DATA(EXPORT, EXPORT_PART),                         1,                          HTTPD_BACKUP_PART_MS_MAX, READS, .pace_ms = HTTPD_BACKUP_PACE_MS, .pace_factor = HTTPD_BACKUP_PACE_FACTOR},
    {STORAGED(EXPORT_CLOSE, EXPORT_CLOSED),             1,                          HTTPD_BACKUP_PART_MS_MAX, READS},
};
/* clang-format on */
#define ROWS_COUNT (sizeof(rows) / sizeof(*rows))
_Static_assert(ROWS_COUNT <= SHARE_CALLS_MAX, "each row has a counter");

/* The calls of one row, and of the rows that count as it. */
struct queue {
    TAILQ_HEAD(rpc_list, rpc) waiting; /* by rank */
    uint64_t rank;                     /* of the last one that was sent after it had waited */
    unsigned in_flight;
    uint64_t sent_us; /* with pace_factor: when the last one was sent */
    uint64_t pace_end_ms;
    uint64_t pause_end_ms; /* the other process was busy */
};

struct rpcs {
    struct queue queues[ROWS_COUNT];
    unsigned waiting_count;  /* in all of them; usually 0 */
    struct loop_timer timer; /* a turn of the event loop, in which a pause ends */
};

struct rpc {
    struct front *front;
    struct rpc_options options; /* without the body */
    const struct rpc_row *row;
    uint64_t deadline_ms;
    struct buffer body; /* if it has to wait */
    bool is_waiting;
    uint64_t rank;
    TAILQ_ENTRY(rpc) link;
    struct loop_timer timer;
};

const struct rpc_row *rpc_row_at(unsigned index)
{
    return index < ROWS_COUNT ? &rows[index] : NULL;
}

enum rpc_class rpc_class_of_scan(const struct scan_open *open)
{
    return open->pins                                    ? RPC_PIN
           : open->lease                                 ? RPC_LEASE
           : open->with_lineage                          ? RPC_LINEAGE
           : open->delimiter_bytes || open->search_bytes ? RPC_LIST
           : open->is_time                               ? RPC_TIME
                                                         : RPC_PLAIN;
}

static const struct rpc_row *row_of(uint16_t type, enum rpc_class class)
{
    for (unsigned i = 0; i < ROWS_COUNT; i++)
        if (rows[i].call == type && rows[i].class == class)
            return &rows[i];
    assert(false); /* the table has every message that is sent */
    return NULL;
}

static struct queue *queue_of(const struct front *front, const struct rpc_row *row)
{
    return &front->rpcs->queues[(row->counts_as ? row_of(row->counts_as, RPC_PLAIN) : row) - rows];
}

/* ---- the end ---- */

/* `on_end` may make another call, so this one is freed first. */
static void end(struct rpc *rpc, unsigned status, struct wire_reader *body)
{
    struct rpc_options options = rpc->options;
    assert(!rpc->is_waiting && (!options.slot || *options.slot == rpc));
    assert((status == PROTO_STATUS_OK) == (body != NULL));
    buffer_free(&rpc->body);
    free(rpc);
    if (options.slot)
        *options.slot = NULL;
    if (options.on_end)
        options.on_end(options.context, status, body);
}

static void stop_waiting(struct rpc *rpc)
{
    assert(rpc->is_waiting && rpc->front->rpcs->waiting_count > 0);
    TAILQ_REMOVE(&queue_of(rpc->front, rpc->row)->waiting, rpc, link);
    loop_timer_cancel(rpc->front->loop, &rpc->timer);
    rpc->is_waiting = false;
    rpc->front->rpcs->waiting_count--;
    if (rpc->options.connection)
        rpc->options.connection->rpcs_count--;
}

void rpc_cancel(struct rpc *rpc)
{
    assert(!rpc->options.slot || *rpc->options.slot == rpc);
    if (rpc->options.slot)
        *rpc->options.slot = NULL;
    rpc->options.slot = NULL;
    rpc->options.on_end = NULL;
    if (!rpc->is_waiting)
        return; /* it ends with its reply */
    stop_waiting(rpc);
    end(rpc, PROTO_STATUS_BUSY, NULL);
}

/* Of a call that was sent and has no reply. */
static unsigned lost_status(const struct rpc *rpc, bool is_late)
{
    return rpc->row->changes ? PROTO_STATUS_UNKNOWN
           : is_late         ? PROTO_STATUS_TIMEOUT
                             : PROTO_STATUS_UNAVAILABLE;
}

void rpc_expire(struct rpc *rpc)
{
    struct rpc_options options = rpc->options;
    unsigned status = rpc->is_waiting ? PROTO_STATUS_BUSY : lost_status(rpc, true);
    rpc_cancel(rpc);
    options.on_end(options.context, status, NULL);
}

/* Whether raftd should answer soon. It answers AVAILABILITY only when there is news. */
static bool needs_pulse(const struct rpc_row *row)
{
    return row->peer == UPSTREAM_RAFTD && row->call != PROTO_AVAILABILITY;
}

static bool is_up(const struct front *front, const struct rpc_row *row)
{
    if (row->needs_store && drain_action(front, KIND_WRITE) == DO_REFUSE)
        return false;
    return needs_pulse(row) ? upstream_is_up(front, row->peer)
                            : upstream_is_connected(front, row->peer);
}

static bool is_held(const struct front *front, const struct rpc_row *row)
{
    return row->peer == UPSTREAM_RAFTD && !row->is_status &&
           drain_action(front, renew_messages_of(row->call) ? KIND_RENEWAL : KIND_WRITE) == DO_WAIT;
}

/* The next AVAILABILITY lets a raftd that is stopping exit, so all other replies must have arrived. */
static bool delays_exit(const struct front *front, const struct rpc_row *row)
{
    return row->call == PROTO_AVAILABILITY && front->pulse.calls_in_flight &&
           (front->availability.conditions & IS(raftd_stopped)) &&
           front->drain.daemons[UPSTREAM_RAFTD] == UPSTREAM_EXPECTED;
}

static void on_timer(void *context)
{
    struct rpc *rpc = context;
    bool is_up_now = is_up(rpc->front, rpc->row), is_held_now = is_held(rpc->front, rpc->row);
    struct loop *loop = rpc->front->loop;
    if ((is_up_now || is_held_now) && loop_now_ms(loop) < rpc->deadline_ms) { /* since a moment */
        loop_timer_set(loop, &rpc->timer, rpc->deadline_ms, on_timer, rpc);
        return;
    }
    stop_waiting(rpc);
    end(rpc, is_up_now && !is_held_now ? PROTO_STATUS_BUSY : PROTO_STATUS_UNAVAILABLE, NULL);
}

/* Connections take turns, so that a burst of one does not make the calls of others time out. */
static void wait(struct rpc *rpc)
{
    struct queue *queue = queue_of(rpc->front, rpc->row);
    struct connection *connection = rpc->options.connection;
    struct rpc *before = TAILQ_LAST(&queue->waiting, rpc_list);
    assert(!rpc->is_waiting);
    rpc->rank = queue->rank + 1 + (connection ? connection->rpcs_count++ : 0);
    while (before && before->rank > rpc->rank)
        before = TAILQ_PREV(before, rpc_list, link);
    if (before)
        TAILQ_INSERT_AFTER(&queue->waiting, before, rpc, link);
    else
        TAILQ_INSERT_HEAD(&queue->waiting, rpc, link);
    loop_timer_set(rpc->front->loop, &rpc->timer, rpc->deadline_ms, on_timer, rpc);
    rpc->is_waiting = true;
    rpc->front->rpcs->waiting_count++;
}

static bool begins_with(const struct wire_reader *reply, unsigned status)
{
    return reply->left >= 2 && wire_load_u16(reply->at) == status;
}

/* Whether the call is sent again, because the other process is busy. Such messages are short, so
 * the call still has its body. */
static bool is_repeated(const struct rpc *rpc, const struct wire_reader *reply)
{
    return rpc->row->busy_ms && rpc->options.on_end && begins_with(reply, PROTO_STATUS_BUSY);
}

static bool has_failed_for_restart(const struct rpc *rpc, enum bus_end bus_end,
                                   const struct wire_reader *reply)
{
    return rpc->row->is_idempotent && rpc->options.on_end &&
           (bus_is_disconnect(bus_end) ||
            (reply && begins_with(reply, PROTO_STATUS_UNAVAILABLE))) &&
           is_held(rpc->front, rpc->row);
}

/* raftd has done nothing. Its reply may arrive before the news that it is stopping. */
static void on_returned(struct rpc *rpc, struct wire_reader *body)
{
    struct peer_forward call;
    rpc->front->availability.conditions |= IS(raftd_stopped);
    drain_decide(rpc->front);
    if (!rpc->options.on_end || peer_forward_decode(body, &call) ||
        !is_held(rpc->front, rpc->row)) {
        end(rpc, PROTO_STATUS_UNAVAILABLE, NULL);
        return;
    }
    rpc->body.length = 0;
    buffer_append(&rpc->body, call.body, call.body_bytes);
    wait(rpc);
}

/* The duration includes the wait for storaged, so the pace also follows its load. */
static void shorten_pace(struct queue *queue, const struct rpc_row *row)
{
    uint64_t end_us = queue->sent_us + row->pace_factor * (clock_monotonic_us() - queue->sent_us);
    queue->pace_end_ms = MIN(queue->pace_end_ms, howmany(end_us, 1000));
}

static void on_reply(void *context, enum bus_end bus_end, uint16_t type, struct wire_reader *body)
{
    struct rpc *rpc = context;
    const struct rpc_row *row = rpc->row;
    struct front *front = rpc->front;
    const struct bus_converter *converter = front->upstreams[row->peer].converter;
    struct buffer space = {0};
    if (converter && bus_end == BUS_REPLIED)
        type = converter->received(type, body, &space);
    if (bus_is_disconnect(bus_end))
        drain_decide(front); /* the bus ends its calls before it reports the disconnection */
    assert(!rpc->is_waiting && queue_of(front, row)->in_flight > 0);
    assert(!needs_pulse(row) || front->pulse.calls_in_flight > 0);
    queue_of(front, row)->in_flight--;
    if (row->pace_factor)
        shorten_pace(queue_of(front, row), row);
    if (needs_pulse(row))
        front->pulse.calls_in_flight--;
    if (bus_end == BUS_REPLIED && type != row->reply && row->is_poll)
        queue_of(front, row)->pause_end_ms = loop_now_ms(front->loop) + HTTPD_POLL_PAUSE_MS;
    if (bus_end == BUS_REPLIED && type == PROTO_RETURNED && row->peer == UPSTREAM_RAFTD) {
        on_returned(rpc, body);
    } else if (has_failed_for_restart(rpc, bus_end, body)) {
        wait(rpc);
    } else if (bus_end == BUS_REPLIED && type == PROTO_REFUSED) {
        uint16_t status = wire_get_u16(body);
        logger_warning("call_refused", "message=%s peer=%s status=%s",
                       proto_entry_of(row->call)->name, upstream_name(row->peer),
                       proto_status_name(status));
        end(rpc, PROTO_STATUS_UNAVAILABLE, NULL);
    } else if (bus_end == BUS_NOT_SENT) {
        end(rpc, PROTO_STATUS_UNAVAILABLE, NULL);
    } else if (bus_end != BUS_REPLIED || type != row->reply) {
        end(rpc, lost_status(rpc, bus_end == BUS_TIMED_OUT), NULL);
    } else if (row->has_data && conditions_with(front->availability.conditions, NO_DATA)) {
        end(rpc, PROTO_STATUS_UNAVAILABLE, NULL);
    } else if (is_repeated(rpc, body)) {
        queue_of(front, row)->pause_end_ms = loop_now_ms(front->loop) + row->busy_ms;
        wait(rpc);
    } else {
        end(rpc, PROTO_STATUS_OK, body);
    }
    free(space.bytes);
}

/* ---- sending ---- */

/* Until when no call of the row may be sent. */
static uint64_t pause_end_ms(const struct front *front, const struct rpc_row *row)
{
    const struct queue *queue = queue_of(front, row);
    bool is_paced = row->pace_ms && queue_of(front, row_of(PROTO_PROPOSE, RPC_PLAIN))->in_flight;
    return MAX(is_paced ? queue->pace_end_ms : 0, queue->pause_end_ms);
}

static bool is_possible(const struct front *front, const struct rpc_row *row)
{
    if (front->is_forwarding_untold && front->forwards && needs_pulse(row))
        return false;
    if (is_held(front, row) || delays_exit(front, row))
        return false;
    return queue_of(front, row)->in_flight < row->calls_max && is_up(front, row) &&
           loop_now_ms(front->loop) >= pause_end_ms(front, row);
}

/* `body` is that of the call, or was not copied yet. false: not possible now. */
static bool send_now(struct rpc *rpc, struct buffer *body)
{
    struct front *front = rpc->front;
    const struct rpc_row *row = rpc->row;
    struct queue *queue = queue_of(front, row);
    const struct upstream *upstream = &front->upstreams[row->peer];
    if (!is_possible(front, row) ||
        convert_and_call(upstream->converter, upstream->client, row->call, body, rpc->deadline_ms,
                         on_reply, rpc))
        return false;
    queue->in_flight++;
    const struct rpc_row *plain = row;
    while (plain->class != RPC_PLAIN)
        plain--;
    share_own()->figures.backend_calls[plain - rows]++;
    if (!row->unpaced_cores || cores_count() < row->unpaced_cores)
        queue->pace_end_ms = loop_now_ms(front->loop) + row->pace_ms;
    if (row->pace_factor)
        queue->sent_us = clock_monotonic_us();
    if (needs_pulse(row))
        pulse_on_call(front);
    return true;
}

/* Calls with a pace are sent at the end of the turn, because writes of this turn come first. */
void rpc_call(struct front *front, const struct rpc_options *options)
{
    const struct rpc_row *row = row_of(options->type, options->class);
    struct queue *queue = queue_of(front, row);
    struct rpc *rpc = memory_new_zeroed(1, sizeof(*rpc));
    assert(!row->is_idempotent || row->busy_ms || !options->body); /* it may be sent again */
    rpc->front = front;
    rpc->options = *options;
    rpc->row = row;
    rpc->deadline_ms = loop_now_ms(front->loop) + (options->ms_max ? options->ms_max : row->ms_max);
    if (options->slot && *options->slot)
        rpc_cancel(*options->slot);
    if (options->slot)
        *options->slot = rpc;
    bool is_first = !row->pace_ms && TAILQ_EMPTY(&queue->waiting);
    if (is_first && !row->busy_ms && send_now(rpc, options->body))
        return;
    if (options->body)
        buffer_append(&rpc->body, options->body->bytes, options->body->length);
    if (!is_first || !send_now(rpc, &rpc->body))
        wait(rpc);
}

void rpc_call_for(struct request *request, struct rpc_options options)
{
    request_stop_waiting(request); /* the call has a time limit of its own */
    options.context = request;
    options.slot = &request->rpc;
    options.connection = request->connection;
    rpc_call(request->front, &options);
}

static void send_waiting(struct front *front, const struct rpc_row *row)
{
    struct queue *queue = queue_of(front, row);
    struct loop_timer *timer = &front->rpcs->timer;
    uint64_t now_ms = loop_now_ms(front->loop), until_ms = pause_end_ms(front, row);
    struct rpc *rpc;
    while ((rpc = TAILQ_FIRST(&queue->waiting)) && send_now(rpc, &rpc->body)) {
        queue->rank = rpc->rank;
        stop_waiting(rpc);
    }
    if (rpc && until_ms > now_ms && (!loop_timer_is_set(timer) || until_ms < timer->due_ms))
        loop_again_at(front->loop, timer, until_ms);
    if (is_up(front, row) || is_held(front, row))
        return;
    TAILQ_FOREACH(rpc, &queue->waiting, link)
    {
        loop_timer_set(front->loop, &rpc->timer, now_ms, on_timer, rpc);
    }
}

void rpcs_at_turn_end(struct front *front)
{
    for (unsigned i = 0; front->rpcs->waiting_count && i < ROWS_COUNT; i++)
        if (!TAILQ_EMPTY(&front->rpcs->queues[i].waiting))
            send_waiting(front, &rows[i]);
}

bool rpc_is_possible(const struct front *front, uint16_t type)
{
    return is_possible(front, row_of(type, RPC_PLAIN));
}

/* ---- life ---- */

struct rpcs *rpcs_new(void)
{
    struct rpcs *rpcs = memory_new_zeroed(1, sizeof(*rpcs));
    for (unsigned i = 0; i < ROWS_COUNT; i++)
        TAILQ_INIT(&rpcs->queues[i].waiting);
    return rpcs;
}

void rpcs_free(struct front *front)
{
    struct rpc *rpc, *next;
    for (unsigned i = 0; i < ROWS_COUNT; i++)
        for (rpc = TAILQ_FIRST(&front->rpcs->queues[i].waiting); rpc; rpc = next) {
            next = TAILQ_NEXT(rpc, link);
            rpc_cancel(rpc);
        }
    loop_timer_cancel(front->loop, &front->rpcs->timer);
    free(front->rpcs);
}
