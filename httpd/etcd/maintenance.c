#include "httpd/etcd/maintenance.h"

#include "common/wire.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/hash_access.h"
#include "httpd/backend/status/collector.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/etcd/version.h"
#include "proto/message.h"

/* ---- the status of this node ---- */

static void answer_status(struct request *request, const struct node_status *node)
{
    struct call *call = request->data;
    const struct raft_status *raft = &node->raft;
    if (!node->raftd_up || !node->storaged_up) {
        call_fail_status(call, node->errors[node->raftd_up ? UPSTREAM_STORAGED : UPSTREAM_RAFTD]);
        return;
    }
    bool has_leader = raft->leader.id[0] != '\0';
    struct bytes error = bytes_of_text(etcd_no_leader.text);
    uint64_t applied = node->store.applied_index;
    uint64_t acknowledged = writes_acknowledged(request->front);
    struct etcd_status_response response = {
        .header = call_header(call, acknowledged > applied ? acknowledged : applied),
        .version = bytes_of_text(VERSION_OF_ETCD),
        .storageVersion = bytes_of_text(VERSION_OF_ETCD),
        .dbSize = (int64_t)node->store.file_bytes,
        .dbSizeInUse = (int64_t)(node->store.file_bytes - node->store.free_bytes),
        .dbSizeQuota = (int64_t)node->store.quota.bytes,
        .leader = has_leader ? identity_of_node(raft, raft->leader.id) : 0,
        .raftIndex = raft->last_log_index,
        .raftTerm = raft->term,
        .raftAppliedIndex = applied,
        .errors = &error,
        .errors_count = !has_leader,
        .isLearner = !raft_status_is_voter(raft),
    };
    call_answer(call, &etcd_status_response_schema, &response);
}

void maintenance_serve_status(struct request *request)
{
    if (call_begin(request, &etcd_empty_schema, sizeof(struct call)))
        collector_ask_for(request, COLLECT_BOTH, answer_status);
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
static void answer_hash(struct request *request, const struct node_status *node)
{
    struct call *call = request->data;
    const struct etcd_hash_kv_request *message = call->message;
    const struct store_status *store = &node->store;
    int64_t current = (int64_t)store->applied_index;
    if (!node->storaged_up)
        call_fail_status(call, node->errors[UPSTREAM_STORAGED]);
    else if (!hash_access_is_allowed(request))
        call_fail(call, &etcd_no_permission);
    else if (!store_status_has_hash(store))
        call_fail_status(call, PROTO_STATUS_DAMAGED);
    else if (message->revision > current)
        call_fail(call, &etcd_future_revision);
    else if (message->revision && message->revision != current)
        call_fail(call, &etcd_compacted);
    else
        call_answer(call, &etcd_hash_response_schema,
                    &(struct etcd_hash_response){.header = call_header(call, store->applied_index),
                                                 .hash = wire_load_u32(store->state_hash),
                                                 .hash_revision = current});
}

void maintenance_serve_hash(struct request *request)
{
    if (call_begin(request, &etcd_hash_kv_request_schema, sizeof(struct call)))
        collector_ask_for(request, COLLECT_STORE | COLLECT_HASH, answer_hash);
}
