#include "httpd/etcd/maintenance.h"

#include "common/wire.h"
#include "httpd/backend/access.h"
#include "httpd/backend/hash_access.h"
#include "httpd/backend/question.h"
#include "httpd/backend/writes.h"
#include "httpd/etcd/findings.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/etcd/version.h"
#include "proto/message.h"

/* ---- the status of this node ---- */

struct status_call {
    struct call call; /* first */
    struct etcd_status_response response;
    struct bytes errors[1];
};

/* Asks storaged, too. */
static void ask_store(struct call *call, question_fn *on_end)
{
    question_ask_for(call->request,
                     (struct question_options){.type = PROTO_STORE_STATUS, .on_end = on_end});
}

/* Returns false if the call has failed. */
static bool read_store(struct call *call, unsigned code, struct wire_reader *body,
                       struct store_status *ret_store)
{
    if (!code && store_status_decode(body, ret_store))
        code = PROTO_STATUS_UNAVAILABLE;
    if (code)
        call_fail_status(call, code);
    return !code;
}

static void on_store_status(void *context, unsigned code, struct wire_reader *body)
{
    struct request *request = context;
    struct status_call *call = request->data;
    struct store_status store;
    if (!read_store(&call->call, code, body, &store))
        return;
    uint64_t acknowledged = writes_acknowledged(call->call.request->front);
    call->response.header = call_header(
        &call->call, acknowledged > store.applied_index ? acknowledged : store.applied_index);
    call->response.raftAppliedIndex = store.applied_index;
    call->response.dbSize = call->response.dbSizeInUse = (int64_t)store.file_bytes;
    call_answer(&call->call, &etcd_status_response_schema, &call->response);
}

static void on_raft_status(struct call *base, const struct raft_status *status)
{
    struct status_call *call = (struct status_call *)base;
    bool has_leader = status->leader.id[0] != '\0';
    call->errors[0] = etcd_text(etcd_no_leader.text);
    call->response = (struct etcd_status_response){
        .version = etcd_text(VERSION_OF_ETCD),
        .storageVersion = etcd_text(VERSION_OF_ETCD),
        .leader = has_leader ? identity_of_node(status, status->leader.id) : 0,
        .raftIndex = status->last_log_index,
        .raftTerm = status->term,
        .errors = call->errors,
        .errors_count = !has_leader,
        .isLearner = !findings_is_voter(status),
    };
    ask_store(base, on_store_status);
}

void maintenance_serve_status(struct request *request)
{
    struct call *call = call_begin(request, &etcd_empty_schema, sizeof(struct status_call));
    if (call)
        identity_ask(call, on_raft_status);
}

/* ---- nothing to do ---- */

void maintenance_serve_defragment(struct request *request)
{
    struct call *call = call_begin(request, &etcd_empty_schema, sizeof(*call));
    struct problem problem;
    if (!call)
        return;
    if (access_check_maintenance(request, &problem))
        call_fail(call, &etcd_no_permission);
    else
        call_answer_header(call, 0);
}

/* ---- the hash ---- */

/* There is only the hash of the current state. */
static void on_hash(void *context, unsigned code, struct wire_reader *body)
{
    struct request *request = context;
    struct call *call = request->data;
    const struct etcd_hash_kv_request *message = call->message;
    struct store_status store;
    if (!read_store(call, code, body, &store))
        return;
    int64_t current = (int64_t)store.applied_index;
    if (!hash_access_is_allowed(request))
        call_fail(call, &etcd_no_permission);
    else if (message->revision > current)
        call_fail(call, &etcd_future_revision);
    else if (message->revision && message->revision != current)
        call_fail(call, &etcd_compacted);
    else
        call_answer(call, &etcd_hash_response_schema,
                    &(struct etcd_hash_response){.header = call_header(call, store.applied_index),
                                                 .hash = wire_load_u32(store.state_hash),
                                                 .hash_revision = current});
}

void maintenance_serve_hash(struct request *request)
{
    struct call *call = call_begin(request, &etcd_hash_kv_request_schema, sizeof(*call));
    if (call)
        ask_store(call, on_hash);
}
