#include "httpd/etcd/kv/txn.h"

#include "httpd/backend/question.h"
#include "httpd/etcd/kv/check.h"
#include "httpd/etcd/kv/command.h"
#include "httpd/etcd/kv/compare.h"
#include "httpd/etcd/kv/range.h"
#include "httpd/etcd/kv/response.h"
#include "httpd/etcd/kv/steps.h"
#include "httpd/etcd/rpc/counted.h"
#include "httpd/etcd/rpc/keys.h"
#include "httpd/etcd/rpc/splice.h"
#include "proto/message.h"

#include <stdlib.h>

/* If a compared key is changed so often in the meantime, the client must try again later. */
#define ATTEMPTS_MAX 50u

/* ---- reading what the transaction returns ---- */

static void answer(struct txn_call *call)
{
    struct etcd_txn_response response = *response_make(call);
    response.header = call_header(&call->call, call->revision);
    call->answer(call, &response);
}

static bool reads_only_current_state(const struct txn_call *call)
{
    for (size_t i = 0; i < call->steps_count; i++)
        if (call->steps[i].op->request_range && call->steps[i].op->request_range->revision > 0)
            return false;
    return !call->has_written;
}

static void compare_again(struct txn_call *call);

/* The state that was compared may be compacted before it is read, e.g. during a wait for a view. */
static void on_fetched(void *context, unsigned status)
{
    struct txn_call *call = context;
    if (status == PROTO_STATUS_GAP && reads_only_current_state(call) &&
        call->attempts + 1 < ATTEMPTS_MAX)
        compare_again(call);
    else if (status)
        call_fail_status(&call->call, call->has_written ? PROTO_STATUS_UNKNOWN : status);
    else
        answer(call);
}

/* The revision whose state the operation sees. Writes return what they have replaced. */
static uint64_t revision_for(const struct txn_step *step)
{
    bool is_old = !step->op->request_range || step_is_written_later(step);
    return step->call->revision - (is_old && step->call->has_written);
}

static bool needs_fetch(const struct txn_step *step)
{
    const struct etcd_request_op *op = step->op;
    return op->request_range || (op->request_put && op->request_put->prev_kv) ||
           (op->request_delete_range && op->request_delete_range->prev_kv && step->deleted);
}

static struct selection selection_of(const struct etcd_request_op *op)
{
    const struct etcd_delete_range_request *deletion = op->request_delete_range;
    if (op->request_range)
        return (struct selection){.range = *op->request_range,
                                  .field = gap_field(&etcd_range_response_schema)};
    if (op->request_put)
        return (struct selection){.range.key = op->request_put->key,
                                  .field = gap_field(&etcd_put_response_schema)};
    return (struct selection){.range = {.key = deletion->key, .range_end = deletion->range_end},
                              .field = gap_field(&etcd_delete_range_response_schema)};
}

static void add_to_fetch(struct txn_step *step)
{
    struct call *call = &step->call->call;
    struct selection selection = selection_of(step->op);
    if (selection.range.revision <= 0)
        selection.range.revision = (int64_t)revision_for(step);
    if (!call->fetch)
        call->fetch = fetch_new(call->request, step->call->steps_count);
    step->selection = fetch_add(call->fetch, &selection);
}

static void on_timeout(struct request *request)
{
    struct txn_call *call = request->data;
    call_give_up(&call->call, call->has_written ? PROTO_STATUS_UNKNOWN : PROTO_STATUS_TIMEOUT);
}

/* `revision` is that of the entry with the writes, if there are any. */
static void read_results(struct txn_call *call)
{
    struct request *request = call->call.request;
    request_stop_waiting(request);
    request_set_timeout(request, HTTPD_SCAN_MS_MAX, on_timeout);
    for (size_t i = 0; i < call->steps_count; i++)
        if (needs_fetch(&call->steps[i]))
            add_to_fetch(&call->steps[i]);
    if (call->call.fetch)
        fetch_begin(call->call.fetch, &(struct fetch_options){.index_min = call->revision,
                                                              .on_end = on_fetched,
                                                              .context = call});
    else
        answer(call);
}

/* ---- writing ---- */

static void explain_lease(struct txn_call *call)
{
    steps_set(call);
    int64_t *leases = arena_new(&call->answer_arena, call->steps_count * sizeof(*leases));
    for (size_t i = 0; i < call->steps_count; i++) {
        const struct etcd_put_request *put = call->steps[i].op->request_put;
        leases[i] = put ? put->lease : 0;
    }
    call->lease_error =
        (struct lease_error){.call = &call->call, .leases = leases, .count = call->steps_count};
    lease_error_answer(&call->lease_error);
}

static void on_result(struct request *request, const struct result_record *record)
{
    struct txn_call *call = request->data;
    struct wire_reader body = wire_reader_of(record->result, record->result_bytes);
    struct txn_result_head head;
    struct message_list list;
    if (txn_result_decode(&body, &head, &list))
        head.status = PROTO_STATUS_UNKNOWN;
    if (head.status == PROTO_STATUS_NO_LEASE) {
        call->succeeded = head.succeeded;
        explain_lease(call);
    } else if (head.status) {
        call_fail_status(&call->call, head.status);
    } else if (!call->is_direct && !head.succeeded) {
        compare_again(call);
    } else {
        call->revision = head.index;
        call->has_written = true;
        call->succeeded = head.succeeded;
        if (call->is_direct)
            steps_set(call);
        command_take_results(call, &list);
        read_results(call);
    }
}

static bool has_put(const struct txn_call *call)
{
    for (size_t i = 0; i < call->steps_count; i++)
        if (call->steps[i].op->request_put)
            return true;
    return false;
}

/* raftd would refuse all writes of the same message. Only long requests are worth measuring. */
static bool is_too_large(const struct txn_call *call)
{
    struct buffer command = {0};
    if (call->call.body.length + call->known_bytes.length <= TXN_BYTES_MAX / 2)
        return false;
    command_of_txn(call->call.request, &command);
    bool is_large = command.length > TXN_BYTES_MAX;
    buffer_free(&command);
    return is_large;
}

static void begin_write(struct txn_call *call, bool may_use_reserve)
{
    static const struct write_kind kind = {.encode_command = command_of_txn, .answer = on_result};
    size_t operations = steps_size(call->txn).operations;
    call->call.write = (struct write){
        .kind = &kind,
        .may_use_reserve = may_use_reserve,
        .result_bytes_max = TXN_RESULT_HEAD_BYTES + operations * (TXN_RESULT_RECORD_BYTES + 8)};
    if (is_too_large(call))
        call_fail(&call->call, &etcd_too_large);
    else
        counted_add(call->call.request);
}

/* ---- comparing ---- */

static void add_known(struct txn_call *call, struct bytes key)
{
    for (size_t i = 0; i < call->known_count; i++)
        if (!bytes_compare(call->known[i].key, key))
            return;
    call->known[call->known_count++] = (struct txn_key){.key = key};
}

static void add_all_known(struct txn_call *call, const struct etcd_txn_request *txn);

static void add_known_of_list(struct txn_call *call, const struct etcd_request_op *list,
                              size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (list[i].request_txn)
            add_all_known(call, list[i].request_txn);
        else if (put_keeps_old(list[i].request_put))
            add_known(call, list[i].request_put->key);
}

static void add_all_known(struct txn_call *call, const struct etcd_txn_request *txn)
{
    call->known = memory_resize(
        call->known, (call->known_count + txn->compare_count + steps_size(txn).operations + 1) *
                         sizeof(*call->known));
    for (size_t i = 0; i < txn->compare_count; i++)
        add_known(call, txn->compare[i].key);
    add_known_of_list(call, txn->success, txn->success_count);
    add_known_of_list(call, txn->failure, txn->failure_count);
}

/* Returns a PROTO_STATUS. */
static unsigned take_known(struct txn_call *call, const struct wire_reader *body)
{
    struct read_ok_head head;
    struct message_list list;
    struct read_record record;
    buffer_clear(&call->known_bytes, SIZE_MAX);
    buffer_append(&call->known_bytes, body->at, body->left);
    struct wire_reader reader = wire_reader_of(call->known_bytes.bytes, call->known_bytes.length);
    if (lookup_ok_decode(&reader, &head, &list))
        return PROTO_STATUS_UNAVAILABLE;
    call->revision = head.applied_index;
    for (size_t i = 0; i < call->known_count && lookup_ok_next(&list, &record); i++) {
        struct txn_key *known = &call->known[i];
        if (record.status != PROTO_STATUS_OK && record.status != PROTO_STATUS_NOT_FOUND)
            return record.status == PROTO_STATUS_AGAIN ? PROTO_STATUS_TOO_LARGE : record.status;
        known->exists = record.status == PROTO_STATUS_OK;
        known->record =
            known->exists ? range_record(known->key, &record) : (struct etcd_key_value){0};
    }
    return PROTO_STATUS_OK;
}

/* A put can keep only what exists. */
static bool lacks_old(const struct txn_call *call)
{
    for (size_t i = 0; i < call->steps_count; i++)
        if (put_keeps_old(call->steps[i].op->request_put) &&
            !steps_find_known(call, call->steps[i].op->request_put->key))
            return true;
    return false;
}

static void on_known(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    struct txn_call *call = request->data;
    if (!status)
        status = take_known(call, body);
    if (status) {
        call_fail_status(&call->call, status);
        return;
    }
    steps_set(call);
    const struct etcd_error *error = lacks_old(call) ? &etcd_key_not_found : check_steps(call);
    bool writes = false;
    for (size_t i = 0; i < call->steps_count; i++)
        writes = writes || operation_is_write(call->steps[i].op);
    if (error)
        call_fail(&call->call, error);
    else if (writes)
        begin_write(call, !has_put(call));
    else
        read_results(call);
}

static void on_index(struct request *request, uint64_t index)
{
    struct txn_call *call = request->data;
    uint64_t wait_ms = request->front->config->barrier_timeout_ms;
    struct buffer message = {0};
    read_begin(&message, &(struct read_head){index, (uint32_t)wait_ms});
    for (size_t i = 0; i < call->known_count; i++)
        read_add(&message, &(struct read_key){call->known[i].key.bytes, call->known[i].key.length});
    question_ask_for(request, (struct question_options){.type = PROTO_LOOKUP,
                                                        .body = &message,
                                                        .on_end = on_known,
                                                        .ms_max = wait_ms + HTTPD_CALL_SLACK_MS});
    buffer_free(&message);
}

static void begin_compare(struct txn_call *call)
{
    call->call.read = (struct read){.on_index = on_index};
    reads_add(call->call.request->front->reads, call->call.request);
}

static void compare_again(struct txn_call *call)
{
    request_stop_waiting(call->call.request);
    fetch_free(call->call.fetch);
    call->call.fetch = NULL;
    budget_release(&call->call.request->claim);
    call->call.write.kind = NULL; /* nothing was written */
    if (++call->attempts == ATTEMPTS_MAX)
        call_fail_status(&call->call, PROTO_STATUS_BUSY);
    else
        begin_compare(call);
}

/* ---- begin ---- */

static bool is_translatable(const struct etcd_txn_request *txn)
{
    struct txn_compare compare;
    for (size_t i = 0; i < txn->compare_count; i++)
        if (!compare_translate(&txn->compare[i], &compare))
            return false;
    return true;
}

/* Whether the list writes something, and only what storaged can do without more information. Whether an
 * earlier revision can be read is checked before anything is written. */
static bool is_simple(const struct etcd_request_op *list, size_t count, bool *writes)
{
    for (size_t i = 0; i < count; i++) {
        if (list[i].request_txn || put_keeps_old(list[i].request_put) ||
            (list[i].request_range && list[i].request_range->revision > 0))
            return false;
        *writes = *writes || operation_is_write(&list[i]);
    }
    return true;
}

static bool is_direct(const struct etcd_txn_request *txn)
{
    bool writes = false;
    return is_simple(txn->success, txn->success_count, &writes) &&
           is_simple(txn->failure, txn->failure_count, &writes) && writes && is_translatable(txn);
}

/* Checks both lists, because either may be chosen. */
static const struct etcd_error *check_direct(struct txn_call *call, bool *ret_has_put)
{
    *ret_has_put = false;
    for (unsigned succeeded = 0; succeeded < 2; succeeded++) {
        call->succeeded = succeeded;
        steps_set(call);
        *ret_has_put = *ret_has_put || has_put(call);
        const struct etcd_error *error = check_steps(call);
        if (error)
            return error;
    }
    return NULL;
}

void txn_free(struct call *base)
{
    struct txn_call *call = (struct txn_call *)base;
    free(call->steps);
    free(call->known);
    buffer_free(&call->known_bytes);
    arena_free(&call->answer_arena);
}

void txn_run(struct txn_call *call, const struct etcd_txn_request *txn)
{
    const struct etcd_error *error = NULL;
    struct txn_size size = steps_size(txn);
    bool puts = false;
    call->txn = txn;
    if (!call->call.free)
        call->call.free = txn_free;
    if (size.operations > LIMIT_TXN_OPERATIONS_MAX || size.comparisons > LIMIT_TXN_OPERATIONS_MAX)
        error = &etcd_too_many_operations;
    if (!error)
        error = check_txn(call, txn);
    call->is_direct = is_direct(txn);
    if (!error && call->is_direct)
        error = check_direct(call, &puts);
    if (error) {
        call_fail(&call->call, error);
    } else if (call->is_direct) {
        begin_write(call, !puts);
    } else {
        add_all_known(call, txn);
        if (call->known_count > LIMIT_TXN_OPERATIONS_MAX)
            call_fail(&call->call, &etcd_too_many_operations);
        else
            begin_compare(call);
    }
}

void txn_run_one(struct txn_of_one *one, struct etcd_request_op op, txn_answer_fn *answer_fn)
{
    one->op = op;
    one->request = (struct etcd_txn_request){.compare = &one->compare,
                                             .compare_count = one->compare.key.length > 0,
                                             .success = &one->op,
                                             .success_count = 1};
    one->txn.answer = answer_fn;
    txn_run(&one->txn, &one->request);
}

void txn_answer_header(struct txn_call *call, const struct etcd_txn_response *response)
{
    (void)response;
    call_answer_header(&call->call, call->revision);
}

static void answer_txn(struct txn_call *call, const struct etcd_txn_response *response)
{
    splice_answer(&call->call, &etcd_txn_response_schema, response);
}

void txn_serve(struct request *request)
{
    struct txn_call *call = call_begin(request, &etcd_txn_request_schema, sizeof(*call));
    if (!call)
        return;
    call->answer = answer_txn;
    txn_run(call, call->call.message);
}
