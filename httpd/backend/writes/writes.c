/* At most HTTPD_PROPOSE_CALLS_MAX messages are in flight. Until one of them is answered, requests
 * accumulate and are then sent together: the busier raftd is, the larger the batches. There is a queue
 * for each kind of write that others should not wait for. */
#include "httpd/backend/writes/writes.h"

#include "common/log_queue.h"
#include "common/logger.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/reads/gather.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/status/slow.h"
#include "httpd/backend/writes/audit_writes.h"
#include "httpd/http/share.h"
#include "proto/commands/once.h"
#include "proto/commands/work.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

/* The open-ended writes of a message share FIRST_STEPS in their first attempt, which is enough to delete
 * 4,000 keys. Each further attempt has FACTOR times the limit. */
#define FIRST_STEPS (1u << 14)
#define FACTOR 16u
#define LARGE_STEPS 256u  /* a transaction with more operations counts as a large write */
#define BUSY_PAUSE_MS 10u /* after the leader has refused a write for its work */

enum queue_kind { SMALL, LARGE, REPEATED, HEAVY, QUEUES_COUNT };

/* All but the first together leave one call free. */
static const struct {
    unsigned calls_max;
    uint32_t steps_soft; /* of a message, which ends with the command that reaches it */
} queue_limits[QUEUES_COUNT] = {
    [SMALL] = {HTTPD_PROPOSE_CALLS_MAX, WORK_LIGHT_MAX},
    [LARGE] = {HTTPD_LARGE_CALLS_MAX, WORK_LIGHT_MAX},
    [REPEATED] = {1, WORK_LIGHT_MAX},
    [HEAVY] = {1, 8 * WORK_LIGHT_MAX},
};

struct queue {
    struct request_list unsent;
    unsigned in_flight; /* messages */
    uint64_t pause_end_ms;
    uint64_t took_ms; /* from the last message to its result */
};

struct writes {
    struct front *front;
    struct queue queues[QUEUES_COUNT];
    struct request_list held; /* until the cluster requires the release that they need */
    struct loop_timer timer;  /* a turn of the event loop, in which a pause ends */
    unsigned added_count;     /* in this turn, since something was sent */
    struct buffer message;
    struct audit_writes audited;       /* of `message` */
    TAILQ_HEAD(, write_batch) batches; /* the oldest first */
};

/* A PROPOSE in flight. The slot of a request that was answered in the meantime is NULL. */
struct write_batch {
    struct writes *writes;
    struct queue *queue;
    uint64_t cluster; /* of the node when it was sent */
    uint64_t sent_ms;
    struct audit_writes audited;
    TAILQ_ENTRY(write_batch) link;
    unsigned count;
    struct request *slots[];
};

/* ---- answers ---- */

static void fail(struct request *request, unsigned status, const struct leader_hint *hint)
{
    request->write->is_in_doubt &= status == PROTO_STATUS_UNKNOWN;
    if (request->write->kind->fail)
        request->write->kind->fail(request, status);
    else
        request->front->answer_status(request, status, hint);
}

static struct queue *send_again(struct request *request)
{
    struct queue *queue =
        &request->front->writes
             ->queues[request->write->work_limit > WORK_LIGHT_MAX ? HEAVY : REPEATED];
    assert(request->write->work_limit); /* any other write has dropped its body */
    request_move(request, &queue->unsent);
    return queue;
}

/* A last attempt just before the timeout would turn a refusal into an unknown outcome. */
static void send_after_pause(struct request *request)
{
    uint64_t pause_end_ms = loop_now_ms(request->front->loop) + BUSY_PAUSE_MS;
    if (request->timeout.due_ms < pause_end_ms + HTTPD_ATTEMPT_MS_MIN)
        fail(request, PROTO_STATUS_BUSY, nullptr);
    else
        send_again(request)->pause_end_ms = pause_end_ms;
}

static void send_with_higher_limit(struct request *request)
{
    struct write *write = request->write;
    if (write->work_limit == WORK_MAX) {
        fail(request, PROTO_STATUS_TOO_LARGE, NULL);
        return;
    }
    write->work_limit = MIN(write->work_limit * FACTOR, WORK_MAX);
    (void)send_again(request);
}

/* Every result begins with a status. */
static unsigned status_in(const struct result_record *record)
{
    return record->result_bytes < 2 ? PROTO_STATUS_OK : wire_load_u16(record->result);
}

static void answer_result(struct request *request, const struct result_record *record)
{
    unsigned status = status_in(record);
    request->write->is_in_doubt = false;
    request->waiting_since_ms = 0;      /* a lock may be written again after hours */
    request_trace(request, TRACE_READ); /* if the response needs more than the result */
    if (access_is_refusal(status))
        fail(request, status, NULL);
    else
        request->write->kind->answer(request, record);
}

static void answer_once(struct request *request, const struct result_record *record)
{
    struct once_result once;
    if (once_result_decode(record->result, record->result_bytes, &once))
        once.status = PROTO_STATUS_UNKNOWN;
    request->write->is_repeated = once.index != record->index;
    if (once.status != PROTO_STATUS_OK)
        fail(request, once.status, NULL);
    else
        answer_result(request, &(struct result_record){.index = once.index,
                                                       .result = once.result,
                                                       .result_bytes = once.result_bytes});
}

static void write_answer(struct request *request, const struct result_record *record,
                         const struct leader_hint *hint)
{
    bool has_limit = request->write->work_limit > 0;
    if (record->status == PROTO_STATUS_BUSY && has_limit)
        send_after_pause(request);
    else if (record->status == PROTO_STATUS_BAD_REQUEST && request->write->head.is_optional &&
             !write_is_too_new(request, record->status))
        fail(request, PROTO_STATUS_UNAVAILABLE, hint); /* the leader has an older configuration */
    else if (record->status != PROTO_STATUS_OK)
        fail(request, result_refusal(record), hint);
    else if (has_limit && status_in(record) == PROTO_STATUS_AGAIN)
        send_with_higher_limit(request);
    else if (request->head.idempotency_key)
        answer_once(request, record);
    else
        answer_result(request, record);
}

static void on_timeout(struct request *request)
{
    bool is_held = request->list == &request->front->writes->held ||
                   server_is_stopping(request->server) ||
                   (request->front->availability.conditions & IS(no_leader)) ||
                   drain_action(request->front, KIND_WRITE) == DO_WAIT;
    if (request->slot && request->connection && !server_is_stopping(request->server))
        request_overrun(request, OVERRUN_WRITE_TIME);
    fail(request,
         request->slot ? PROTO_STATUS_UNKNOWN
         : is_held     ? PROTO_STATUS_UNAVAILABLE
                       : PROTO_STATUS_BUSY,
         NULL);
}

/* Returns how many requests of the batch have a result. */
static unsigned batch_answer(struct write_batch *batch, struct wire_reader *body)
{
    static struct result_head head;
    struct message_list list;
    struct result_record record;
    unsigned answered = 0;
    if (result_decode(body, &head, &list) || list.left > batch->count) {
        logger_error("message_damaged", "type=RESULT");
        return 0;
    }
    for (; answered < batch->count && result_next(&list, &record); answered++) {
        if (batch->audited.each.length)
            audit_writes_take(&batch->audited, &record);
        if (!batch->slots[answered])
            continue;
        assert(batch->slots[answered]->slot == &batch->slots[answered]);
        if (record.status == PROTO_STATUS_OK &&
            batch->cluster == batch->writes->front->node_state.cluster)
            share_raise_mark(SHARE_ACKNOWLEDGED, batch->cluster, record.index);
        write_answer(batch->slots[answered], &record, &head.leader);
    }
    return answered;
}

/* A request without a result in the reply has an unknown outcome. */
static void on_result(void *context, unsigned status, struct wire_reader *body)
{
    struct write_batch *batch = context;
    for (unsigned i = body ? batch_answer(batch, body) : 0; i < batch->count; i++)
        if (batch->slots[i])
            fail(batch->slots[i], status ? status : PROTO_STATUS_UNKNOWN, NULL);
    audit_writes_end(&batch->audited, status ? status : PROTO_STATUS_UNKNOWN);
    TAILQ_REMOVE(&batch->writes->batches, batch, link);
    assert(batch->queue->in_flight > 0);
    batch->queue->in_flight--;
    batch->queue->took_ms = loop_now_ms(batch->writes->front->loop) - batch->sent_ms;
    free(batch);
}

/* ---- sending ---- */

static const struct format *format_of(const struct write *write)
{
    return write->head.since ? &propose_since_format : &propose_format;
}

/* Returns where the command begins in the message. */
static size_t add_command(const struct request *request, const struct format *format,
                          struct buffer *message)
{
    format_add(message, format,
               &(struct propose_record){.may_use_reserve = request->write->may_use_reserve});
    size_t start = message->length;
    write_encode(request, message);
    wire_end_blob(message, start);
    return start;
}

void writes_place_body(struct request *request)
{
    struct write *write = request->write;
    write_declare(request);
    format_begin(&request->body, format_of(write), &write->head);
    write->command_start = add_command(request, format_of(write), &request->body);
    request->body_start = request->body.length;
}

/* The message that writes_place_body has begun lacks only the length of the body. */
static void use_placed_body(struct writes *writes, struct request *request)
{
    struct buffer message = request->body;
    wire_end_blob(&message, request->body_start);
    wire_end_blob(&message, request->write->command_start);
    request->body = writes->message;
    writes->message = message;
}

/* Writes that need different heads are sent in different messages, unless none can be refused. */
static bool fits_head(const struct writes *writes, const struct write *write,
                      struct propose_head head)
{
    struct propose_head own = write->head;
    if (head.since <= writes->front->node_state.version_min)
        return own.since <= head.since;
    return own.since == head.since && own.is_optional == head.is_optional;
}

/* The steps that each open-ended write gets in its first attempt. */
static uint32_t first_share(const struct request *first)
{
    uint32_t count = 0, seen = 0;
    for (const struct request *request = first;
         request && seen < FIRST_STEPS / WRITE_FIRST_STEPS_MIN;
         request = TAILQ_NEXT(request, link), seen++)
        count += request->write->is_open_ended;
    return FIRST_STEPS / MAX(count, 1);
}

/* Encodes the oldest unsent requests into one message. Their results must fit into one message,
 * too. Returns their number; they remain in the queue. */
static unsigned writes_encode(struct writes *writes, enum queue_kind kind)
{
    struct request *request = TAILQ_FIRST(&writes->queues[kind].unsent);
    struct propose_head head = request->write->head;
    unsigned count = 0;
    size_t results_bytes = 0;
    uint32_t steps = 0, share = 0;
    bool is_audited = writes->front->config->audits_writes;
    const struct format *format = format_of(request->write);
    format_begin(&writes->message, format, &head);
    TAILQ_FOREACH(request, &writes->queues[kind].unsent, link)
    {
        struct write *write = request->write;
        results_bytes +=
            (write->result_bytes_max ? write->result_bytes_max : COMMAND_RESULT_BYTES) +
            ONCE_RESULT_HEAD_BYTES;
        if (!fits_head(writes, write, head) || count == LIMIT_BATCH_RECORDS_MAX ||
            writes->message.length >= LIMIT_BATCH_BYTES_SOFT ||
            steps >= queue_limits[kind].steps_soft ||
            (count > 0 && results_bytes > HTTPD_RESULTS_BYTES_MAX))
            break;
        if (write->work_limit && write->is_open_ended && kind < REPEATED) {
            share = share ? share : first_share(request);
            write->work_limit = write->steps + share;
        }
        if (is_audited)
            audit_writes_add(&writes->audited, request);
        if (count == 0 && request->body_start)
            use_placed_body(writes, request);
        else
            (void)add_command(request, format, &writes->message);
        steps += write->work_limit;
        count++;
    }
    return count;
}

static void take_sent(struct request *request, struct request **slot)
{
    const struct write_kind *kind = request->write->kind;
    request_take_slot(request, slot);
    request->write->is_in_doubt = true;
    if (request->write->work_limit)
        return; /* it may be sent again */
    if (kind->on_sent)
        kind->on_sent(request);
    request_drop_body(request);
}

/* Of the message with the first write. */
static uint16_t next_type(const struct queue *queue)
{
    return TAILQ_FIRST(&queue->unsent)->write->head.since ? PROTO_PROPOSE_SINCE : PROTO_PROPOSE;
}

/* Connections take turns, so that one client cannot fill a queue for all. */
static void move_to_end(struct queue *queue, const struct connection *connection)
{
    struct request_list moved = TAILQ_HEAD_INITIALIZER(moved);
    struct request *next = NULL;
    for (struct request *request = TAILQ_FIRST(&queue->unsent); request; request = next) {
        next = TAILQ_NEXT(request, link);
        if (request->connection != connection)
            continue;
        TAILQ_REMOVE(&queue->unsent, request, link);
        TAILQ_INSERT_TAIL(&moved, request, link);
    }
    TAILQ_CONCAT(&queue->unsent, &moved, link);
}

static void writes_send(struct writes *writes, enum queue_kind kind)
{
    struct queue *queue = &writes->queues[kind];
    const struct connection *connection = TAILQ_FIRST(&queue->unsent)->connection;
    uint16_t type = next_type(queue);
    unsigned count = writes_encode(writes, kind);
    struct write_batch *batch = memory_new(sizeof(*batch) + count * sizeof(*batch->slots));
    assert(count > 0 && queue->in_flight < queue_limits[kind].calls_max);
    batch->writes = writes;
    batch->queue = queue;
    batch->cluster = writes->front->node_state.cluster;
    batch->sent_ms = loop_now_ms(writes->front->loop);
    batch->count = count;
    batch->audited = writes->audited;
    writes->audited = (struct audit_writes){0};
    TAILQ_INSERT_TAIL(&writes->batches, batch, link);
    slow_on_writes(writes->front->slow);
    queue->in_flight++;
    rpc_call(writes->front,
             &(struct rpc_options){.type = type,
                                   .body = &writes->message,
                                   .on_end = on_result,
                                   .context = batch,
                                   .ms_max = writes->front->write_ms_max + HTTPD_CALL_SLACK_MS});
    for (unsigned i = 0; i < count; i++)
        take_sent(TAILQ_FIRST(&queue->unsent), &batch->slots[i]);
    move_to_end(queue, connection);
}

static bool can_send(struct writes *writes, enum queue_kind kind)
{
    const struct queue *queues = writes->queues, *queue = &queues[kind];
    struct loop *loop = writes->front->loop;
    if (TAILQ_EMPTY(&queue->unsent) || queue->in_flight == queue_limits[kind].calls_max)
        return false;
    if (writes->front->config->audits_writes && log_queue_is_behind())
        return false;
    if (loop_now_ms(loop) < queue->pause_end_ms) {
        loop_again_at(loop, &writes->timer, queue->pause_end_ms);
        return false;
    }
    unsigned others =
        queues[LARGE].in_flight + queues[REPEATED].in_flight + queues[HEAVY].in_flight;
    return (kind == SMALL || others < HTTPD_LARGE_CALLS_MAX) &&
           rpc_is_possible(writes->front, next_type(queue));
}

/* Of the queues that can send, the first with the fewest messages in flight, or QUEUES_COUNT. */
static enum queue_kind next_queue(struct writes *writes)
{
    enum queue_kind best = QUEUES_COUNT;
    for (enum queue_kind kind = SMALL; kind < QUEUES_COUNT; kind++)
        if (can_send(writes, kind) && (best == QUEUES_COUNT || writes->queues[kind].in_flight <
                                                                   writes->queues[best].in_flight))
            best = kind;
    return best;
}

void writes_flush(struct writes *writes)
{
    enum queue_kind kind;
    writes->added_count = 0;
    while ((kind = next_queue(writes)) != QUEUES_COUNT)
        writes_send(writes, kind);
}

/* The oldest write of a long queue would be sent just before its timeout. It would then cost its work,
 * and its client would not learn the outcome. */
static void refuse_late(struct writes *writes, struct queue *queue)
{
    uint64_t needed_ms = MIN(2 * queue->took_ms, LIMIT_WRITE_MS_MAX / 2);
    uint64_t end_ms = loop_now_ms(writes->front->loop) + needed_ms;
    struct request *next = NULL;
    for (struct request *request = TAILQ_FIRST(&queue->unsent); request; request = next) {
        next = TAILQ_NEXT(request, link);
        if (request->timeout.due_ms < end_ms)
            fail(request, PROTO_STATUS_BUSY, NULL);
    }
}

void writes_refuse_unsent(struct writes *writes)
{
    while (!TAILQ_EMPTY(&writes->held))
        fail(TAILQ_FIRST(&writes->held), PROTO_STATUS_UNAVAILABLE, NULL);
    for (const struct queue *queue = writes->queues; queue < writes->queues + QUEUES_COUNT; queue++)
        while (!TAILQ_EMPTY(&queue->unsent))
            fail(TAILQ_FIRST(&queue->unsent), PROTO_STATUS_UNAVAILABLE, NULL);
}

/* ---- requests ---- */

uint64_t writes_acknowledged(const struct front *front)
{
    const struct node_state *node_state = &front->node_state;
    if (!node_state->cluster || node_state->is_full)
        return 0;
    uint64_t index = share_mark(SHARE_ACKNOWLEDGED, node_state->cluster);
    return index > node_state->acknowledged_index ? index : node_state->acknowledged_index;
}

bool writes_are_pending(const struct writes *writes)
{
    for (const struct queue *queue = writes->queues; queue < writes->queues + QUEUES_COUNT; queue++)
        if (queue->in_flight || !TAILQ_EMPTY(&queue->unsent))
            return true;
    return !TAILQ_EMPTY(&writes->held);
}

uint64_t writes_oldest_sent_ms(const struct writes *writes)
{
    return TAILQ_EMPTY(&writes->batches) ? 0 : TAILQ_FIRST(&writes->batches)->sent_ms;
}

static void enqueue(struct writes *writes, struct request *request)
{
    if (!request->body_start)
        write_declare(request);
    bool is_large =
        request->body.length > HTTPD_LARGE_WRITE_BYTES || request->write->steps > LARGE_STEPS;
    request_move(request, &writes->queues[is_large ? LARGE : SMALL].unsent);
}

/* The wrappers of write_declare may need any release before the previous one. Only a new cluster
 * and old data lack it, until the leader has committed its first entries. */
static bool must_hold(const struct request *request)
{
    const struct front *front = request->front;
    if (request->write->upgrades_to == MESSAGES_VERSION_MIN)
        return false;
    if (front->node_state.version_min < MESSAGES_VERSION_MIN - 1)
        return availability_may_be_member(front);
    return availability_needs_upgrade(front) &&
           write_needs(request).since > front->node_state.version_min;
}

void writes_add(struct writes *writes, struct request *request)
{
    struct problem problem;
    request->is_write = true;
    request->busy.load.writes |= !request->busy.has_key; /* of a lease, for example */
    if (!write_has_valid_key(request)) {
        problem_set(&problem, HTTP_BAD_REQUEST, "Idempotency-Key must have 1 to %u bytes",
                    ONCE_KEY_BYTES_MAX);
        request_answer_problem(request, &problem);
        return;
    }
    if (drain_action(writes->front, KIND_WRITE) == DO_REFUSE) {
        fail(request, PROTO_STATUS_UNAVAILABLE, NULL);
        return;
    }
    request_trace(request, TRACE_WRITE);
    gather_stop_expecting(writes->front->gather, request);
    request_set_timeout(request, request_time_left_ms(request, writes->front->write_ms_max),
                        on_timeout);
    if (must_hold(request))
        request_move(request, &writes->held);
    else
        enqueue(writes, request);
    if (++writes->added_count == HTTPD_PROPOSE_EARLY_COUNT) {
        writes_flush(writes);
        upstream_flush(writes->front, UPSTREAM_RAFTD);
    }
}

void writes_at_turn_end(struct writes *writes)
{
    while (!TAILQ_EMPTY(&writes->held) && !must_hold(TAILQ_FIRST(&writes->held)))
        enqueue(writes, TAILQ_FIRST(&writes->held));
    if (!writes_are_pending(writes))
        return;
    if (drain_action(writes->front, KIND_WRITE) == DO_REFUSE)
        writes_refuse_unsent(writes);
    for (enum queue_kind kind = REPEATED; kind <= HEAVY; kind++)
        if (can_send(writes, kind))
            refuse_late(writes, &writes->queues[kind]);
    writes_flush(writes);
    buffer_clear(&writes->message, 2 * LIMIT_BATCH_BYTES_SOFT);
}

struct writes *writes_new(struct front *front)
{
    struct writes *writes = memory_new_zeroed(1, sizeof(*writes));
    writes->front = front;
    TAILQ_INIT(&writes->held);
    TAILQ_INIT(&writes->batches);
    for (unsigned i = 0; i < QUEUES_COUNT; i++)
        TAILQ_INIT(&writes->queues[i].unsent);
    return writes;
}

void writes_free(struct writes *writes)
{
    loop_timer_cancel(writes->front->loop, &writes->timer);
    buffer_free(&writes->message);
    free(writes);
}
