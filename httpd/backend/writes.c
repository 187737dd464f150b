/* At most HTTPD_PROPOSE_CALLS_MAX messages are in flight. Until one of them is answered, requests
 * accumulate and are then sent together: the busier raftd is, the larger the batches. Large values have
 * a queue of their own (HTTPD_LARGE_WRITE_BYTES). */
#include "httpd/backend/writes.h"

#include "common/logger.h"
#include "httpd/backend/access.h"
#include "httpd/backend/edges.h"
#include "httpd/backend/gather.h"
#include "httpd/backend/question.h"
#include "httpd/http/share.h"
#include "proto/key_budget.h"
#include "proto/message.h"
#include "proto/once.h"

#include <stdlib.h>
#include <string.h>

struct queue {
    struct request_list unsent;
    unsigned in_flight; /* messages */
};

struct writes {
    struct front *front;
    struct queue small, large;
    unsigned added_count; /* in this turn, since something was sent */
    struct buffer message;
};

/* A PROPOSE in flight. The slot of a request that was answered in the meantime is NULL. */
struct write_batch {
    struct writes *writes;
    struct queue *queue;
    uint64_t cluster; /* of the node when it was sent */
    unsigned count;
    struct request *slots[];
};

/* A key budget is never the reason why a downgrade becomes impossible. */
static struct propose_head head_of(const struct write *write)
{
    if (write->key_budget && write->since < COMMAND_WITH_KEY_BUDGET_SINCE)
        return (struct propose_head){.since = COMMAND_WITH_KEY_BUDGET_SINCE, .is_optional = true};
    return (struct propose_head){.since = write->since,
                                 .is_optional = write->since && write->kind->encode_addition};
}

/* ---- answers ---- */

struct command_result write_result(const struct result_record *record)
{
    struct command_result result;
    if (command_result_decode(record->result, record->result_bytes, &result))
        result.status = PROTO_STATUS_UNKNOWN;
    return result;
}

bool write_is_too_new(const struct request *request, unsigned status)
{
    return status == PROTO_STATUS_BAD_REQUEST && request->write && head_of(request->write).since;
}

/* A full disk has space for deletes, but not for their results. So the command of a delete is sent
 * again without storing its result. false: this is not possible. */
static bool send_unstored(struct request *request)
{
    struct write *write = request->write;
    if (!request->head.idempotency_key || !write->may_use_reserve || write->is_unstored ||
        write->kind->on_sent) /* the command cannot be encoded again */
        return false;
    write->is_unstored = true;
    request_move(request, &request->front->writes->small.unsent);
    return true;
}

/* Nothing was done, because the members need not know the addition yet. */
static bool send_without_addition(struct request *request)
{
    struct write *write = request->write;
    if (!write->kind->encode_addition || !write->since)
        return false;
    write->since = 0;
    request_move(request, &request->front->writes->small.unsent);
    return true;
}

/* Every result begins with a status. */
static void answer_result(struct request *request, const struct result_record *record)
{
    unsigned status = record->result_bytes < 2 ? PROTO_STATUS_OK : wire_load_u16(record->result);
    if (access_is_refusal(status))
        request->front->answer_status(request, status, NULL);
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
        request->front->answer_status(request, once.status, NULL);
    else
        answer_result(request, &(struct result_record){.index = once.index,
                                                       .result = once.result,
                                                       .result_bytes = once.result_bytes});
}

static void write_answer(struct request *request, const struct result_record *record,
                         const struct leader_hint *hint)
{
    bool is_refused =
        record->status == PROTO_STATUS_BAD_REQUEST ||
        (record->status == PROTO_STATUS_BUSY && !request->write->kind->addition_is_check);
    if ((record->status == PROTO_STATUS_NO_SPACE && send_unstored(request)) ||
        (is_refused && send_without_addition(request)))
        return;
    if (record->status != PROTO_STATUS_OK)
        request->front->answer_status(request, record->status, hint);
    else if (request->head.idempotency_key)
        answer_once(request, record);
    else
        answer_result(request, record);
}

static void on_timeout(struct request *request)
{
    if (request->slot && !request->server->is_draining)
        request_overrun(request, OVERRUN_WRITE_TIME);
    request->front->answer_status(request, request->slot ? PROTO_STATUS_UNKNOWN : PROTO_STATUS_BUSY,
                                  NULL);
}

/* Returns how many requests of the batch have a result. */
static unsigned batch_answer(struct write_batch *batch, struct wire_reader *body)
{
    static struct result_head head;
    struct message_list list;
    struct result_record record;
    unsigned answered = 0;
    if (result_decode(body, &head, &list)) {
        logger_error("message_damaged", "type=RESULT");
        return 0;
    }
    for (; answered < batch->count && result_next(&list, &record); answered++) {
        if (!batch->slots[answered])
            continue;
        if (record.status == PROTO_STATUS_OK &&
            batch->cluster == batch->writes->front->standing.cluster)
            share_raise_mark(SHARE_ACKNOWLEDGED, batch->cluster, record.index);
        write_answer(batch->slots[answered], &record, &head.leader);
    }
    return answered;
}

/* A request without a result in the reply has an unknown outcome. A leader of an earlier release
 * refuses the message of a write with an addition. */
static void on_result(void *context, unsigned status, struct wire_reader *body)
{
    struct write_batch *batch = context;
    struct request *request;
    for (unsigned i = body ? batch_answer(batch, body) : 0; i < batch->count; i++)
        if ((request = batch->slots[i]) &&
            (status != PROTO_STATUS_BAD_REQUEST || !send_without_addition(request)))
            request->front->answer_status(request, status ? status : PROTO_STATUS_UNKNOWN, NULL);
    batch->queue->in_flight--;
    free(batch);
}

/* ---- sending ---- */

static struct once once_of(const struct request *request)
{
    const char *key = request->head.idempotency_key;
    size_t length = strlen(key);
    while (length > 0 && (key[length - 1] == ' ' || key[length - 1] == '\t'))
        length--;
    return (struct once){.is_stored = !request->write->is_unstored,
                         .key = (const uint8_t *)key,
                         .key_bytes = length};
}

static void encode_command(const struct request *request, struct buffer *into)
{
    /* Each of them contains the command, which follows. */
    if (request->write->key_budget)
        with_key_budget_encode(into,
                               &(struct with_key_budget){.budget = request->write->key_budget});
    if (request->token)
        with_token_encode(into, &(struct with_token){.number = request->token});
    if (request->write->since && request->write->kind->encode_addition)
        request->write->kind->encode_addition(request, into);
    if (request->head.idempotency_key) {
        struct once once = once_of(request);
        once_encode(into, &once);
    }
    request->write->kind->encode_command(request, into);
}

/* Deletes may use the reserve of a full disk, but not to store their results. */
static bool may_use_reserve(const struct request *request)
{
    const struct write *write = request->write;
    return write->may_use_reserve && (!request->head.idempotency_key || write->is_unstored);
}

static const struct format *format_of(const struct request *request)
{
    return head_of(request->write).since ? &propose_since_format : &propose_format;
}

/* Returns where the command begins in the message. */
static size_t add_command(const struct request *request, const struct format *format,
                          struct buffer *message)
{
    format_add(message, format,
               &(struct propose_record){.may_use_reserve = may_use_reserve(request)});
    size_t start = message->length;
    encode_command(request, message);
    wire_end_blob(message, start);
    return start;
}

void writes_place_body(struct request *request)
{
    propose_begin(&request->body);
    request->write->command_start = add_command(request, &propose_format, &request->body);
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
    struct propose_head own = head_of(write);
    if (head.since <= writes->front->standing.version_min)
        return own.since <= head.since;
    return own.since == head.since && own.is_optional == head.is_optional;
}

/* Encodes the oldest unsent requests into one message. Their results must fit into one message,
 * too. Returns their number; they remain in the queue. */
static unsigned writes_encode(struct writes *writes, const struct queue *queue)
{
    struct request *request = TAILQ_FIRST(&queue->unsent);
    struct propose_head head = head_of(request->write);
    unsigned count = 0;
    size_t results_bytes = 0;
    const struct format *format = format_of(request);
    format_begin(&writes->message, format, &head);
    TAILQ_FOREACH(request, &queue->unsent, link)
    {
        const struct write *write = request->write;
        results_bytes +=
            (write->result_bytes_max ? write->result_bytes_max : COMMAND_RESULT_BYTES) +
            ONCE_RESULT_HEAD_BYTES;
        if (!fits_head(writes, write, head) || count == LIMIT_BATCH_RECORDS_MAX ||
            writes->message.length >= LIMIT_BATCH_BYTES_SOFT ||
            (count > 0 && results_bytes > HTTPD_RESULTS_BYTES_MAX))
            break;
        if (count == 0 && request->body_start)
            use_placed_body(writes, request);
        else
            (void)add_command(request, format, &writes->message);
        count++;
    }
    return count;
}

static void take_sent(struct request *request, struct request **slot)
{
    const struct write_kind *kind = request->write->kind;
    request_take_slot(request, slot);
    if (kind->on_sent)
        kind->on_sent(request);
    request_drop_body(request);
}

/* Of the message with the first write. */
static uint16_t next_type(const struct queue *queue)
{
    return head_of(TAILQ_FIRST(&queue->unsent)->write).since ? PROTO_PROPOSE_SINCE : PROTO_PROPOSE;
}

static void writes_send(struct writes *writes, struct queue *queue)
{
    uint16_t type = next_type(queue);
    unsigned count = writes_encode(writes, queue);
    struct write_batch *batch = memory_new(sizeof(*batch) + count * sizeof(*batch->slots));
    batch->writes = writes;
    batch->queue = queue;
    batch->cluster = writes->front->standing.cluster;
    batch->count = count;
    queue->in_flight++;
    question_ask(writes->front, &(struct question_options){.type = type,
                                                           .body = &writes->message,
                                                           .on_end = on_result,
                                                           .context = batch});
    for (unsigned i = 0; i < count; i++)
        take_sent(TAILQ_FIRST(&queue->unsent), &batch->slots[i]);
}

static bool can_send(const struct writes *writes, const struct queue *queue)
{
    return !TAILQ_EMPTY(&queue->unsent) && question_is_possible(writes->front, next_type(queue));
}

/* Of the queues that can send, the one with fewer messages in flight, or NULL. */
static struct queue *next_queue(struct writes *writes)
{
    struct queue *small = &writes->small, *large = &writes->large;
    bool has_small = can_send(writes, small);
    if (!can_send(writes, large) || large->in_flight == HTTPD_LARGE_CALLS_MAX)
        return has_small ? small : NULL;
    return has_small && small->in_flight <= large->in_flight ? small : large;
}

static void writes_send_all(struct writes *writes)
{
    struct queue *queue;
    writes->added_count = 0;
    while ((queue = next_queue(writes)))
        writes_send(writes, queue);
}

static void refuse_all(struct writes *writes, struct queue *queue)
{
    while (!TAILQ_EMPTY(&queue->unsent))
        writes->front->answer_status(TAILQ_FIRST(&queue->unsent), PROTO_STATUS_UNAVAILABLE, NULL);
}

void writes_at_turn_end(struct writes *writes)
{
    if (!edge_is_connected(writes->front, EDGE_RAFTD)) {
        refuse_all(writes, &writes->large);
        refuse_all(writes, &writes->small);
    }
    writes_send_all(writes);
    buffer_clear(&writes->message, 2 * LIMIT_BATCH_BYTES_SOFT);
}

/* ---- requests ---- */

uint64_t writes_acknowledged(const struct front *front)
{
    const struct standing *standing = &front->standing;
    if (!standing->cluster || standing->is_full)
        return 0;
    uint64_t index = share_mark(SHARE_ACKNOWLEDGED, standing->cluster);
    return index > standing->acknowledged_index ? index : standing->acknowledged_index;
}

bool writes_are_pending(const struct writes *writes)
{
    return writes->small.in_flight || writes->large.in_flight ||
           !TAILQ_EMPTY(&writes->small.unsent) || !TAILQ_EMPTY(&writes->large.unsent);
}

static bool has_valid_key(const struct request *request)
{
    if (!request->head.idempotency_key)
        return true;
    struct once once = once_of(request);
    return once.key_bytes > 0 && once.key_bytes <= ONCE_KEY_BYTES_MAX;
}

void writes_add(struct writes *writes, struct request *request)
{
    struct problem problem;
    if (!has_valid_key(request)) {
        problem_set(&problem, HTTP_BAD_REQUEST, "Idempotency-Key must have 1 to %u bytes",
                    ONCE_KEY_BYTES_MAX);
        request_answer_problem(request, &problem);
        return;
    }
    if (!edge_is_up(writes->front, EDGE_RAFTD)) {
        writes->front->answer_status(request, PROTO_STATUS_UNAVAILABLE, NULL);
        return;
    }
    if (request->token == USER_CERTIFIED && !request->write->kind->encode_addition &&
        request->write->since < COMMAND_CHANGE_AUTH_SINCE)
        request->write->since = COMMAND_CHANGE_AUTH_SINCE;
    if (request->write->needs_key_budget)
        request->write->key_budget = writes->front->standing.key_budget;
    gather_stop_expecting(writes->front->gather, request);
    bool is_large = request->body.length > HTTPD_LARGE_WRITE_BYTES;
    request_move(request, is_large ? &writes->large.unsent : &writes->small.unsent);
    request_set_timeout(request, LIMIT_WRITE_MS_MAX, on_timeout);
    if (++writes->added_count == HTTPD_PROPOSE_EARLY_COUNT) {
        writes_send_all(writes);
        edge_flush(writes->front, EDGE_RAFTD);
    }
}

struct writes *writes_new(struct front *front)
{
    struct writes *writes = memory_new_zeroed(1, sizeof(*writes));
    writes->front = front;
    TAILQ_INIT(&writes->small.unsent);
    TAILQ_INIT(&writes->large.unsent);
    return writes;
}

void writes_free(struct writes *writes)
{
    buffer_free(&writes->message);
    free(writes);
}
