#include "httpd/etcd/rpc/identity.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/status/collector.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/etcd/rpc/etcd.h"
#include "httpd/http/share.h"
#include "proto/message.h"

#include <assert.h>
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define STATUS_AGE_MS_MAX 1000u

struct identity {
    struct etcd_response_header header;
    uint64_t asked_ms;
    bool is_refreshing;
};

/* ---- ids ---- */

uint64_t identity_of_member(const char *node_id)
{
    uint8_t hash[TOKEN_HASH_BYTES];
    uint64_t big_endian;
    access_hash_secret(node_id, strlen(node_id), hash);
    memcpy(&big_endian, hash, sizeof(big_endian));
    return be64toh(big_endian) | MEMBER_ID_BIT;
}

uint64_t identity_of_server(const struct raft_server *server)
{
    return server->traits.member_id ? server->traits.member_id : identity_of_member(server->id);
}

uint64_t identity_of_node(const struct raft_status *status, const char *node_id)
{
    uint32_t i = raft_status_find(status, node_id);
    return i < status->servers_count ? identity_of_server(&status->servers[i])
                                     : identity_of_member(node_id);
}

/* The first 16 of 32 hex digits. */
static uint64_t cluster_id_of(const char *text)
{
    char digits[17];
    snprintf(digits, sizeof(digits), "%.16s", text);
    return digits[0] ? strtoull(digits, NULL, 16) | MEMBER_ID_BIT : 0;
}

static void take_status(struct front *front, const struct raft_status *status)
{
    struct identity *identity = etcd_of(front)->identity;
    identity->header.cluster_id = cluster_id_of(status->cluster_id);
    identity->header.raft_term = status->term;
    identity_on_applied(front, status->applied_index);
}

/* ---- the header ---- */

static void on_refreshed(void *context, const struct node_status *node)
{
    assert(etcd_of(context)->identity->is_refreshing);
    etcd_of(context)->identity->is_refreshing = false;
    if (node->raftd_up)
        take_status(context, &node->raft);
}

static void refresh(struct front *front)
{
    struct identity *identity = etcd_of(front)->identity;
    uint64_t now_ms = loop_now_ms(front->loop);
    if (identity->is_refreshing ||
        (identity->header.cluster_id && now_ms < identity->asked_ms + STATUS_AGE_MS_MAX))
        return;
    identity->asked_ms = now_ms;
    identity->is_refreshing = true;
    collector_ask(front, COLLECT_RAFT, on_refreshed, front);
}

void identity_on_applied(struct front *front, uint64_t revision)
{
    share_raise_mark(SHARE_APPLIED, front->node_state.cluster, revision);
}

/* An empty etcd has the revision 1, too. */
static uint64_t current_revision(struct front *front)
{
    identity_on_applied(front, MAX(front->node_state.applied_index, 1));
    uint64_t applied = share_mark(SHARE_APPLIED, front->node_state.cluster);
    uint64_t acknowledged = writes_acknowledged(front);
    return MAX(applied, acknowledged);
}

/* The status advances the revision while no client reads, and has the ids if raftd sends no NODE_STATE. */
struct etcd_response_header identity_header(struct front *front, uint64_t revision)
{
    refresh(front);
    struct etcd_response_header header = etcd_of(front)->identity->header;
    if (front->node_state.cluster) {
        header.cluster_id = front->node_state.cluster | MEMBER_ID_BIT;
        header.raft_term = front->node_state.term;
    }
    if (front->node_state.member_id)
        header.member_id = front->node_state.member_id;
    header.revision = (int64_t)(revision ? revision : current_revision(front));
    return header;
}

/* ---- the status of raftd ---- */

static void on_status(struct request *request, const struct node_status *node)
{
    struct call *call = request->data;
    if (!node->raftd_up) {
        call_fail_status(call, call->has_changed_members ? PROTO_STATUS_UNKNOWN
                                                         : node->errors[UPSTREAM_RAFTD]);
        return;
    }
    take_status(request->front, &node->raft);
    call->on_status(call, &node->raft);
}

void identity_ask(struct call *call,
                  void (*on_status_fn)(struct call *call, const struct raft_status *status))
{
    call->on_status = on_status_fn;
    collector_ask_for(call->request, COLLECT_RAFT, on_status);
}

/* ---- life ---- */

struct identity *identity_new(struct front *front)
{
    struct identity *identity = memory_new_zeroed(1, sizeof(*identity));
    identity->header.member_id = identity_of_member(front->config->node_id);
    return identity;
}

void identity_free(struct identity *identity)
{
    free(identity);
}
