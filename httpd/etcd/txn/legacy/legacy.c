#include "httpd/etcd/txn/legacy/legacy.h"

#include "httpd/backend/question.h"
#include "httpd/etcd/rpc/counted.h"
#include "httpd/etcd/rpc/keys.h"
#include "httpd/etcd/txn/evaluation.h"
#include "httpd/etcd/txn/legacy/command.h"
#include "httpd/etcd/txn/legacy/compare.h"
#include "httpd/etcd/txn/response.h"
#include "httpd/etcd/txn/steps.h"
#include "proto/message.h"

#include <stdlib.h>

/* If a compared key is changed so often in the meantime, the client must try again later. */
#define ATTEMPTS_MAX 50u

/* ---- steps ---- */

/* Only the outermost transaction can be direct, because it then contains no other. */
static void choose(struct txn_call *call, struct txn_step *step, void *context)
{
    const struct etcd_txn_request *txn = call->legacy->is_direct ? NULL : step->op->request_txn;
    (void)context;
    step->succeeded = !call->legacy->is_direct || call->legacy->succeeded;
    for (size_t i = 0; txn && step->succeeded && i < txn->compare_count; i++)
        step->succeeded =
            compare_holds(&txn->compare[i], command_find_known(call, txn->compare[i].key));
}

static bool is_written(const struct etcd_range_request *range, const struct txn_step *begin,
                       const struct txn_step *end)
{
    for (; begin < end; begin++)
        if (write_intersects(begin->op, range))
            return true;
    return false;
}

static bool is_written_later(const struct txn_call *call, const struct txn_step *step)
{
    return is_written(step->op->request_range, step + 1, call->steps + call->steps_count);
}

/* No revision has the state that such a range must see. */
static bool reads_between_writes(const struct txn_call *call)
{
    for (const struct txn_step *step = call->steps; step < call->steps + call->steps_count;
         step++) {
        const struct etcd_range_request *range = step->op->request_range;
        if (range && range->revision <= 0 && is_written(range, call->steps, step) &&
            is_written_later(call, step))
            return true;
    }
    return false;
}

/* The newest revision that a chosen range names; 0: none. */
static uint64_t newest_named(const struct txn_call *call)
{
    int64_t newest = 0;
    for (size_t i = 0; i < call->steps_count; i++)
        if (call->steps[i].op->request_range && call->steps[i].op->request_range->revision > newest)
            newest = call->steps[i].op->request_range->revision;
    return (uint64_t)newest;
}

/* ---- reading what the transaction returns ---- */

static void compare_again(struct txn_call *call);

/* The state that was compared may be compacted before it is read, e.g. during a wait for a view. */
static void on_fetched(void *context, unsigned status)
{
    struct txn_call *call = context;
    if (status == PROTO_STATUS_GAP && !newest_named(call) && !call->has_written &&
        call->legacy->attempts + 1 < ATTEMPTS_MAX)
        compare_again(call);
    else
        response_send(call, status);
}

/* Writes return what they have replaced. `revision` is that of their entry, if there are any. */
static void read_results(struct txn_call *call)
{
    for (struct txn_step *step = call->steps; step < call->steps + call->steps_count; step++) {
        if (!operation_returns_records(step->op) ||
            (step->op->request_delete_range && !step->deleted))
            continue;
        struct selection selection = operation_selection(step->op);
        bool is_old = !step->op->request_range || is_written_later(call, step);
        if (selection.range.revision <= 0)
            selection.range.revision = (int64_t)call->revision - (is_old && call->has_written);
        response_select(call, step, &selection);
    }
    response_read(call, on_fetched);
}

/* ---- writing ---- */

static void explain_lease(struct txn_call *call)
{
    steps_set(call, choose, NULL);
    int64_t *leases = arena_new(&call->answer_arena, call->steps_count * sizeof(*leases));
    for (size_t i = 0; i < call->steps_count; i++) {
        const struct etcd_put_request *put = call->steps[i].op->request_put;
        leases[i] = put ? put->lease : 0;
    }
    call->legacy->lease_error =
        (struct lease_error){.call = &call->call, .leases = leases, .count = call->steps_count};
    lease_error_answer(&call->legacy->lease_error);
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
        call->legacy->succeeded = head.succeeded;
        explain_lease(call);
    } else if (head.status == PROTO_STATUS_TOO_LARGE) {
        call_fail(&call->call, etcd_too_many_keys(KEY_LIMIT_DELETE, 0));
    } else if (head.status) {
        call_fail_status(&call->call, head.status);
    } else if (!call->legacy->is_direct && !head.succeeded) {
        compare_again(call);
    } else {
        call->revision = head.index;
        call->has_written = true;
        call->legacy->succeeded = head.succeeded;
        if (call->legacy->is_direct)
            steps_set(call, choose, NULL);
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
    if (call->call.body.length + call->legacy->known_bytes.length <= TXN_BYTES_MAX / 2)
        return false;
    command_of_txn(call->call.request, &command);
    bool is_large = command.length > TXN_BYTES_MAX;
    buffer_free(&command);
    return is_large;
}

static void begin_write(struct txn_call *call, bool may_use_reserve)
{
    static const struct write_kind kind = {.encode_command = command_of_txn, .answer = on_result};
    size_t operations = call->size.operations;
    call->call.write = (struct write){
        .kind = &kind,
        .may_use_reserve = may_use_reserve,
        .result_bytes_max = TXN_RESULT_HEAD_BYTES + operations * (TXN_RESULT_RECORD_BYTES + 8)};
    if (is_too_large(call))
        call_fail(&call->call, &etcd_too_large);
    else
        counted_add(call->call.request);
}

static void on_revisions_read(void *context, unsigned status)
{
    struct txn_call *call = context;
    request_stop_waiting(call->call.request);
    fetch_free(call->call.fetch);
    call->call.fetch = NULL;
    if (status)
        call_fail_status(&call->call, status);
    else
        begin_write(call, !has_put(call));
}

/* Nothing may be written if a range names a revision that is compacted. */
static void try_revisions_and_write(struct txn_call *call)
{
    for (struct txn_step *step = call->steps; step < call->steps + call->steps_count; step++) {
        if (!step->op->request_range || step->op->request_range->revision <= 0)
            continue;
        struct selection selection = operation_selection(step->op);
        selection.range = (struct etcd_range_request){
            .key = selection.range.key, .revision = selection.range.revision, .count_only = true};
        response_select(call, step, &selection);
    }
    response_read(call, on_revisions_read);
}

/* ---- comparing ---- */

static void add_known(struct txn_call *call, struct bytes key)
{
    for (size_t i = 0; i < call->legacy->known_count; i++)
        if (!bytes_compare(call->legacy->known[i].key, key))
            return;
    call->legacy->known[call->legacy->known_count++] = (struct txn_key){.key = key};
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
    call->legacy->known =
        memory_resize(call->legacy->known, (call->legacy->known_count + txn->compare_count +
                                            steps_size(txn).operations + 1) *
                                               sizeof(*call->legacy->known));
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
    buffer_clear(&call->legacy->known_bytes, SIZE_MAX);
    buffer_append(&call->legacy->known_bytes, body->at, body->left);
    struct wire_reader reader =
        wire_reader_of(call->legacy->known_bytes.bytes, call->legacy->known_bytes.length);
    if (lookup_ok_decode(&reader, &head, &list))
        return PROTO_STATUS_UNAVAILABLE;
    call->revision = head.applied_index;
    for (size_t i = 0; i < call->legacy->known_count && lookup_ok_next(&list, &record); i++) {
        struct txn_key *known = &call->legacy->known[i];
        if (record.status != PROTO_STATUS_OK && record.status != PROTO_STATUS_NOT_FOUND)
            return record.status == PROTO_STATUS_AGAIN ? PROTO_STATUS_TOO_LARGE : record.status;
        known->exists = record.status == PROTO_STATUS_OK;
        known->record =
            known->exists ? selection_record(known->key, &record) : (struct etcd_key_value){0};
    }
    return PROTO_STATUS_OK;
}

/* A put can keep only what exists. */
static bool lacks_old(const struct txn_call *call)
{
    for (size_t i = 0; i < call->steps_count; i++)
        if (put_keeps_old(call->steps[i].op->request_put) &&
            !command_find_known(call, call->steps[i].op->request_put->key))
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
    steps_set(call, choose, NULL);
    bool writes = false;
    for (size_t i = 0; i < call->steps_count; i++)
        writes = writes || operation_is_write(call->steps[i].op);
    if (lacks_old(call))
        call_fail(&call->call, &etcd_key_not_found);
    else if (newest_named(call) > call->revision)
        call_fail(&call->call, &etcd_future_revision);
    else if (reads_between_writes(call))
        evaluation_begin(call);
    else if (writes)
        try_revisions_and_write(call);
    else
        read_results(call);
}

static void on_index(struct request *request, uint64_t index)
{
    struct txn_call *call = request->data;
    uint64_t wait_ms = request->front->config->barrier_timeout_ms;
    struct buffer message = {0};
    read_begin(&message, &(struct read_head){index, (uint32_t)wait_ms});
    for (size_t i = 0; i < call->legacy->known_count; i++)
        read_add(&message, &(struct read_key){call->legacy->known[i].key.bytes,
                                              call->legacy->known[i].key.length});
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
    if (++call->legacy->attempts == ATTEMPTS_MAX)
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

/* Checks both lists of a direct transaction, because either may be chosen. */
static bool is_possible(struct txn_call *call)
{
    for (unsigned succeeded = 0; call->legacy->is_direct && succeeded < 2; succeeded++) {
        call->legacy->succeeded = succeeded;
        steps_set(call, choose, NULL);
        if (reads_between_writes(call))
            return false;
    }
    return !call->size.range_comparisons && call->legacy->known_count <= LIMIT_TXN_OPERATIONS_MAX;
}

void legacy_begin(struct txn_call *call)
{
    call->legacy = memory_new_zeroed(1, sizeof(*call->legacy));
    call->legacy->is_direct = is_direct(call->root.request_txn);
    if (!call->legacy->is_direct)
        add_all_known(call, call->root.request_txn);
    if (call->size.long_keys)
        call_fail(&call->call, etcd_key_too_long(LIMIT_KEY_BYTES_CAP));
    else if (!is_possible(call))
        evaluation_begin(call);
    else if (call->legacy->is_direct)
        begin_write(call, !call->size.puts);
    else
        begin_compare(call);
}

void legacy_free(struct legacy *legacy)
{
    if (!legacy)
        return;
    free(legacy->known);
    buffer_free(&legacy->known_bytes);
    free(legacy);
}
