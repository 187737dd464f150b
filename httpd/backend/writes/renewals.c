#include "httpd/backend/writes/renewals.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/drain.h"
#include "proto/message.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#define REPEAT_MS 20u /* the pause before renewals without an answer are sent again */

TAILQ_HEAD(renewal_list, renewal);

/* It is always in a queue or in a batch, and is freed there after its end. */
struct renewal {
    struct renewals *renewals;
    struct renewal_options options;
    uint64_t number, due_ms;
    bool is_sent, was_refused, has_ended;
    bool
        is_in_doubt; /* an attempt had no result, so a refusal must not say that nothing was done */
    TAILQ_ENTRY(renewal) place, by_age;
    uint8_t key[];
};

/* In the order in which they send. */
enum queue_kind { LEASES_SECOND, LEASES_FIRST, KEYS_SECOND, KEYS_FIRST, QUEUES_COUNT };

struct queue {
    const struct renew_messages *messages;
    struct renewal_list waiting;
    bool clears_deadlines;
    unsigned calls, calls_max;
    uint64_t pause_end_ms;
    struct loop_timer timer;
};

struct batch {
    struct queue *queue;
    struct renewal_list list;
    uint32_t count;
    LIST_ENTRY(batch) others;
};

struct renewals {
    struct front *front;
    struct queue queues[QUEUES_COUNT];
    LIST_HEAD(, batch) batches;
    struct renewal_list open; /* those that have not ended, the oldest first */
    uint64_t number;          /* of the newest one */
    unsigned open_count;
    struct loop_timer timeout;
    struct buffer message;

    struct barrier barrier;  /* the last one, with the answer of this process */
    uint64_t before_barrier; /* the number of the last renewal that it waits for */
    bool is_asked;
    bool is_new; /* the barrier has arrived in this turn */
};

/* ---- the end ---- */

void renewal_leave(struct renewal *renewal)
{
    if (!renewal || !renewal->options.on_end)
        return;
    *renewal->options.slot = NULL;
    renewal->options.on_end = NULL;
}

static void end(struct renewal *renewal, const struct renewed_record *result)
{
    struct renewal_options options = renewal->options;
    if (renewal->has_ended)
        return;
    assert(renewal->renewals->open_count > 0);
    renewal->has_ended = true;
    TAILQ_REMOVE(&renewal->renewals->open, renewal, by_age);
    renewal->renewals->open_count--;
    renewal_leave(renewal);
    bool is_unknown = renewal->is_in_doubt && (result->status == PROTO_STATUS_UNAVAILABLE ||
                                               result->status == PROTO_STATUS_BUSY);
    if (options.on_end)
        options.on_end(options.context,
                       is_unknown ? &(struct renewed_record){PROTO_STATUS_UNKNOWN} : result);
}

void renewal_expire(struct renewal *renewal)
{
    bool is_held = drain_action(renewal->renewals->front, KIND_RENEWAL) == DO_WAIT;
    uint16_t unsent =
        is_held || renewal->was_refused ? PROTO_STATUS_UNAVAILABLE : PROTO_STATUS_BUSY;
    end(renewal,
        &(struct renewed_record){.status = renewal->is_sent ? PROTO_STATUS_UNKNOWN : unsent});
}

static void on_timeout(void *context)
{
    struct renewals *renewals = context;
    struct loop *loop = renewals->front->loop;
    struct renewal *oldest;
    while ((oldest = TAILQ_FIRST(&renewals->open)) && oldest->due_ms <= loop_now_ms(loop))
        renewal_expire(oldest);
    if (oldest)
        loop_timer_set(loop, &renewals->timeout, oldest->due_ms, on_timeout, renewals);
}

/* ---- replies ---- */

static struct queue *queue_for(const struct renewal *renewal, bool clears_deadlines)
{
    struct queue *queues = renewal->renewals->queues;
    if (renewal->options.record.key_bytes)
        return &queues[clears_deadlines ? KEYS_SECOND : KEYS_FIRST];
    return &queues[clears_deadlines ? LEASES_SECOND : LEASES_FIRST];
}

static void enqueue(struct queue *queue, struct renewal *renewal, unsigned pause_ms)
{
    renewal->is_sent = false;
    TAILQ_INSERT_TAIL(&queue->waiting, renewal, place);
    if (pause_ms)
        queue->pause_end_ms = loop_now_ms(renewal->renewals->front->loop) + pause_ms;
}

static bool is_repeated(const struct renewal *renewal, unsigned status)
{
    const struct front *front = renewal->renewals->front;
    if (status != PROTO_STATUS_UNAVAILABLE && status != PROTO_STATUS_UNKNOWN)
        return false;
    enum drain_action action = drain_action(front, KIND_RENEWAL);
    return action == DO_WAIT || (renewal->options.is_repeated && action == DO_SERVE);
}

/* The renewal is in no list. */
static void take_result(const struct batch *batch, struct renewal *renewal,
                        const struct renewed_record *result)
{
    struct queue *queue = batch->queue;
    assert(renewal->is_sent);
    if (renewal->has_ended) {
        free(renewal);
    } else if (result->status == PROTO_STATUS_GAP) {
        enqueue(queue_for(renewal, true), renewal, queue->clears_deadlines ? REPEAT_MS : 0);
    } else if (result->status == PROTO_STATUS_BUSY) {
        enqueue(queue, renewal, HTTPD_LEASE_PAUSE_MS);
    } else if (is_repeated(renewal, result->status)) {
        renewal->was_refused = true;
        renewal->is_in_doubt |=
            result->status == PROTO_STATUS_UNKNOWN && !renewal->options.is_repeated;
        enqueue(queue, renewal, REPEAT_MS);
    } else {
        end(renewal, result);
        free(renewal);
    }
}

static void on_renewed(void *context, unsigned status, struct wire_reader *body)
{
    struct batch *batch = context;
    const struct format *format = batch->queue->messages->reply_format;
    struct renewed_head head = {(uint16_t)status};
    struct message_list results = {.left = 0};
    if (!status && (format_decode_list(body, format, &head, &results) ||
                    (!head.status && results.left != batch->count)))
        head.status = PROTO_STATUS_UNKNOWN;
    if (head.status)
        results.left = 0;
    assert(batch->queue->calls > 0);
    batch->queue->calls--;
    struct renewed_record result = {.status = head.status}; /* of all, if there are no records */
    for (struct renewal *renewal = TAILQ_FIRST(&batch->list), *next; renewal; renewal = next) {
        next = TAILQ_NEXT(renewal, place);
        TAILQ_REMOVE(&batch->list, renewal, place);
        (void)format_next(&results, format->record, &result);
        take_result(batch, renewal, &result);
    }
    LIST_REMOVE(batch, others);
    free(batch);
}

/* ---- sending ---- */

/* NULL: the queue is empty. */
static struct renewal *dequeue(struct queue *queue)
{
    struct renewal *renewal = TAILQ_FIRST(&queue->waiting), *next;
    for (; renewal; renewal = next) {
        next = TAILQ_NEXT(renewal, place);
        TAILQ_REMOVE(&queue->waiting, renewal, place);
        if (!renewal->has_ended)
            break;
        free(renewal);
    }
    return renewal;
}

static void send_batch(struct renewals *renewals, struct queue *queue, struct renewal *renewal)
{
    struct batch *batch = memory_new(sizeof(*batch));
    *batch = (struct batch){.queue = queue};
    TAILQ_INIT(&batch->list);
    LIST_INSERT_HEAD(&renewals->batches, batch, others);
    format_begin(&renewals->message, queue->messages->call_format,
                 &(struct renew_head){queue->clears_deadlines});
    do {
        assert(!renewal->is_sent && !renewal->has_ended);
        format_add(&renewals->message, queue->messages->call_format, &renewal->options.record);
        TAILQ_INSERT_TAIL(&batch->list, renewal, place);
        renewal->is_sent = true;
    } while (++batch->count < LIMIT_BATCH_RECORDS_MAX &&
             renewals->message.length < RENEW_BYTES_SOFT && (renewal = dequeue(queue)));
    queue->calls++;
    rpc_call(renewals->front, &(struct rpc_options){.type = queue->messages->call,
                                                    .body = &renewals->message,
                                                    .on_end = on_renewed,
                                                    .context = batch,
                                                    .ms_max = renewals->front->write_ms_max});
}

/* Without raftd, a call fails at once, and so do its renewals. */
static bool may_send(const struct front *front, const struct queue *queue)
{
    return queue->calls < queue->calls_max && (rpc_is_possible(front, queue->messages->call) ||
                                               drain_action(front, KIND_RENEWAL) == DO_REFUSE);
}

static void send_waiting(struct renewals *renewals, struct queue *queue)
{
    struct front *front = renewals->front;
    struct renewal *renewal;
    if (TAILQ_EMPTY(&queue->waiting))
        return;
    if (loop_now_ms(front->loop) < queue->pause_end_ms) {
        loop_again_at(front->loop, &queue->timer, queue->pause_end_ms);
        return;
    }
    while (may_send(front, queue) && (renewal = dequeue(queue)))
        send_batch(renewals, queue, renewal);
}

void renewals_add(struct front *front, const struct renewal_options *options)
{
    struct renewals *renewals = front->renewals;
    struct renewal *renewal = memory_new(sizeof(*renewal) + options->record.key_bytes);
    *renewal = (struct renewal){.renewals = renewals,
                                .options = *options,
                                .number = ++renewals->number,
                                .due_ms = loop_now_ms(front->loop) + front->write_ms_max};
    if (options->record.key_bytes)
        renewal->options.record.key =
            memcpy(renewal->key, options->record.key, options->record.key_bytes);
    *options->slot = renewal;
    TAILQ_INSERT_TAIL(&renewals->open, renewal, by_age);
    renewals->open_count++;
    enqueue(queue_for(renewal, false), renewal, 0);
    if (!loop_timer_is_set(&renewals->timeout))
        loop_timer_set(front->loop, &renewals->timeout, renewal->due_ms, on_timeout, renewals);
}

unsigned renewals_count(const struct renewals *renewals)
{
    return renewals->open_count;
}

/* ---- the barrier ---- */

void renewals_on_barrier(struct renewals *renewals, uint64_t number)
{
    if (number != renewals->barrier.number) {
        renewals->barrier = (struct barrier){number, BARRIER_ASKED};
        renewals->is_new = true;
    }
    renewals->is_asked = true;
}

/* Renewals that are read until the end of the turn after the barrier count as earlier, because a
 * connection is first read in the turn after the one that accepts it. */
static void answer_barrier(struct renewals *renewals)
{
    const struct renewal *oldest = TAILQ_FIRST(&renewals->open);
    if (renewals->barrier.state == BARRIER_ASKED)
        renewals->before_barrier = renewals->number;
    bool has_passed = !oldest || oldest->number > renewals->before_barrier;
    renewals->barrier.state = has_passed ? BARRIER_PASSED : BARRIER_WAITING;
    if (has_passed || renewals->is_asked)
        (void)bus_cast(renewals->front->upstreams[UPSTREAM_RAFTD].client, PROTO_BARRIER_PASSED,
                       barrier_message(&renewals->barrier));
    renewals->is_asked = false;
}

void renewals_at_turn_end(struct renewals *renewals)
{
    for (enum queue_kind kind = LEASES_SECOND; kind < QUEUES_COUNT; kind++)
        send_waiting(renewals, &renewals->queues[kind]);
    if (renewals->is_new)
        loop_again(renewals->front->loop);
    else if (renewals->is_asked || renewals->barrier.state == BARRIER_WAITING)
        answer_barrier(renewals);
    renewals->is_new = false;
}

/* ---- life ---- */

struct renewals *renewals_new(struct front *front)
{
    struct renewals *renewals = memory_new(sizeof(*renewals));
    *renewals = (struct renewals){.front = front};
    for (enum queue_kind kind = LEASES_SECOND; kind < QUEUES_COUNT; kind++) {
        struct queue *queue = &renewals->queues[kind];
        queue->messages = renew_messages_of(kind < KEYS_SECOND ? PROTO_RENEW : PROTO_RENEW_KEYS);
        queue->clears_deadlines = kind == LEASES_SECOND || kind == KEYS_SECOND;
        queue->calls_max = HTTPD_RENEW_CALLS_MAX / (queue->clears_deadlines ? 2 : 1);
        TAILQ_INIT(&queue->waiting);
    }
    TAILQ_INIT(&renewals->open);
    return renewals;
}

static void free_list(struct renewal_list *list)
{
    for (struct renewal *renewal = TAILQ_FIRST(list), *next; renewal; renewal = next) {
        next = TAILQ_NEXT(renewal, place);
        renewal_leave(renewal);
        free(renewal);
    }
}

void renewals_free(struct renewals *renewals)
{
    struct loop *loop = renewals->front->loop;
    for (struct batch *batch = LIST_FIRST(&renewals->batches), *next; batch; batch = next) {
        next = LIST_NEXT(batch, others);
        free_list(&batch->list);
        free(batch);
    }
    for (enum queue_kind kind = LEASES_SECOND; kind < QUEUES_COUNT; kind++) {
        free_list(&renewals->queues[kind].waiting);
        loop_timer_cancel(loop, &renewals->queues[kind].timer);
    }
    loop_timer_cancel(loop, &renewals->timeout);
    buffer_free(&renewals->message);
    free(renewals);
}
