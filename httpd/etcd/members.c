#include "httpd/etcd/members.h"

#include "common/config/config.h"
#include "httpd/backend/audit.h"
#include "httpd/backend/confirm.h"
#include "httpd/backend/question.h"
#include "httpd/etcd/cluster.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/http/status.h"
#include "proto/members.h"
#include "proto/message.h"

#include <stdio.h>
#include <string.h>

/* NULL: there is no member with this id. */
static const struct raft_server *find_member(const struct raft_status *status, uint64_t id)
{
    for (uint32_t i = 0; i < status->servers_count; i++)
        if (identity_of_member(status->servers[i].id) == id)
            return &status->servers[i];
    return NULL;
}

/* ---- changes by raftd ---- */

struct change {
    struct call call; /* first */
    uint16_t type;    /* of the message */
    const char *action;
    struct member_name member;
    void (*on_done)(struct call *call);
};

static void finish(struct change *change, const struct etcd_error *error)
{
    audit_change(change->call.request, change->action, change->member.id,
                 error ? etcd_code_to_http(error->code) : HTTP_OK);
    if (error)
        call_fail(&change->call, error);
    else
        change->on_done(&change->call);
}

static void on_changed(void *context, unsigned status, struct wire_reader *body)
{
    static struct members_reply reply;
    struct request *request = context;
    struct change *change = request->data;
    if (!status)
        status = members_ok_decode(body, &reply) ? PROTO_STATUS_UNKNOWN : reply.status;
    struct etcd_error refused = {ETCD_FAILED_PRECONDITION, reply.reason};
    if (!strncmp(reply.reason, MEMBERS_UNHEALTHY, strlen(MEMBERS_UNHEALTHY)))
        refused = etcd_unhealthy; /* clients compare the whole text */
    finish(change, !status                              ? NULL
                   : status == PROTO_STATUS_NOT_FOUND   ? &etcd_no_member
                   : status == PROTO_STATUS_REFUSED     ? &refused
                   : status == PROTO_STATUS_UNREACHABLE ? &refused
                                                        : etcd_error_of_status(status));
}

static void on_confirmed(struct request *request, const struct result_record *record)
{
    const struct change *change = request->data;
    struct buffer *message = change->type == PROTO_REMOVE ? remove_message(&change->member)
                                                          : transfer_message(&change->member);
    (void)record;
    question_ask_for(request, (struct question_options){
                                  .type = change->type, .body = message, .on_end = on_changed});
}

static void begin_change(struct call *call, const struct raft_server *member)
{
    static const struct write_kind kind = {.encode_command = confirm_encode,
                                           .answer = on_confirmed};
    struct change *change = (struct change *)call;
    if (!member) {
        call_fail(call, &etcd_no_member);
        return;
    }
    snprintf(change->member.id, sizeof(change->member.id), "%s", member->id);
    confirm_client(call->request, &kind);
}

/* ---- removing a member ---- */

/* raftd of this node may not know yet that the member is gone. */
static void answer_others(struct call *call, const struct raft_status *status)
{
    static struct raft_status others;
    const struct change *change = (const struct change *)call;
    others = *status;
    others.servers_count = 0;
    for (uint32_t i = 0; i < status->servers_count; i++)
        if (strcmp(status->servers[i].id, change->member.id))
            others.servers[others.servers_count++] = status->servers[i];
    cluster_answer_members(call, &others);
}

static void on_removed(struct call *call)
{
    identity_ask(call, answer_others);
}

static void remove_member(struct call *call, const struct raft_status *status)
{
    const struct etcd_member_id *message = call->message;
    begin_change(call, find_member(status, message->ID));
}

void members_serve_remove(struct request *request)
{
    struct change *change = call_begin(request, &etcd_member_id_schema, sizeof(struct change));
    if (!change)
        return;
    change->type = PROTO_REMOVE;
    change->action = "remove";
    change->on_done = on_removed;
    identity_ask(&change->call, remove_member);
}

/* ---- another leader ---- */

static void on_moved(struct call *call)
{
    call_answer_header(call, 0);
}

static void move_leader(struct call *call, const struct raft_status *status)
{
    const struct etcd_move_leader_request *move = call->message;
    if (strcmp(status->leader.id, status->node_id))
        call_fail(call, &etcd_not_leader);
    else
        begin_change(call, find_member(status, move->targetID));
}

void members_serve_move_leader(struct request *request)
{
    struct change *change =
        call_begin(request, &etcd_move_leader_request_schema, sizeof(struct change));
    if (!change)
        return;
    change->type = PROTO_TRANSFER;
    change->action = "transfer";
    change->on_done = on_moved;
    identity_ask(&change->call, move_leader);
}

/* ---- what nodes do by themselves ---- */

/* "http://10.0.0.4:2380" becomes "10.0.0.4:2380", as raftd writes it. Returns false if it is invalid. */
static bool read_peer_url(struct bytes url, char into[LIMIT_ADDRESS_BYTES_MAX])
{
    char text[LIMIT_ADDRESS_BYTES_MAX + 8];
    struct config_address address;
    snprintf(text, sizeof(text), "%.*s", (int)url.length, (const char *)url.bytes);
    const char *host = !strncmp(text, "http://", 7)    ? text + 7
                       : !strncmp(text, "https://", 8) ? text + 8
                                                       : NULL;
    if (url.length >= sizeof(text) || !host || config_parse_address(host, &address, NULL) ||
        !address.host[0])
        return false;
    config_address_format(&address, into, LIMIT_ADDRESS_BYTES_MAX);
    return true;
}

/* NULL, or why these cannot be the URLs of a member, which may have them already. */
static const struct etcd_error *check_peer_urls(const struct raft_status *status,
                                                const struct bytes *urls, size_t count,
                                                const struct raft_server *owner)
{
    char address[LIMIT_ADDRESS_BYTES_MAX];
    for (size_t i = 0; i < count; i++) {
        if (!read_peer_url(urls[i], address))
            return &etcd_bad_peer_url;
        for (uint32_t j = 0; j < status->servers_count; j++)
            if (&status->servers[j] != owner && !strcmp(status->servers[j].raft_address, address))
                return &etcd_peer_url_exists;
    }
    return count ? NULL : &etcd_bad_peer_url;
}

/* The new member has no name until it starts, and its id will be another one. */
static void add(struct call *call, const struct raft_status *status)
{
    const struct etcd_member_add_request *request = call->message;
    const struct etcd_error *error =
        check_peer_urls(status, request->peerURLs, request->peerURLs_count, NULL);
    if (error) {
        call_fail(call, error);
        return;
    }
    struct etcd_member members[STATUS_SERVERS_MAX + 1];
    const struct etcd_member *present;
    size_t count = cluster_members(call, status, &present);
    char id[LIMIT_ADDRESS_BYTES_MAX];
    (void)read_peer_url(request->peerURLs[0], id);
    if (count)
        memcpy(members, present, count * sizeof(*members));
    members[count] = (struct etcd_member){.ID = identity_of_member(id),
                                          .peerURLs = request->peerURLs,
                                          .peerURLs_count = request->peerURLs_count,
                                          .isLearner = request->isLearner};
    struct etcd_member_add_response response = {.header = call_header(call, 0),
                                                .member = &members[count],
                                                .members = members,
                                                .members_count = count + 1};
    call_answer(call, &etcd_member_add_response_schema, &response);
}

void members_serve_add(struct request *request)
{
    struct call *call = call_begin(request, &etcd_member_add_request_schema, sizeof(*call));
    if (call)
        identity_ask(call, add);
}

static void update(struct call *call, const struct raft_status *status)
{
    const struct etcd_member_update_request *request = call->message;
    const struct raft_server *member = find_member(status, request->ID);
    const struct etcd_error *error =
        member ? check_peer_urls(status, request->peerURLs, request->peerURLs_count, member)
               : &etcd_no_member;
    if (error)
        call_fail(call, error);
    else
        cluster_answer_members(call, status);
}

void members_serve_update(struct request *request)
{
    struct call *call = call_begin(request, &etcd_member_update_request_schema, sizeof(*call));
    if (call)
        identity_ask(call, update);
}

static void promote(struct call *call, const struct raft_status *status)
{
    const struct etcd_member_id *request = call->message;
    const struct raft_server *member = find_member(status, request->ID);
    call_fail(call, !member         ? &etcd_no_member
                    : member->voter ? &etcd_not_learner
                                    : &etcd_learner_not_ready);
}

void members_serve_promote(struct request *request)
{
    struct call *call = call_begin(request, &etcd_member_id_schema, sizeof(*call));
    if (call)
        identity_ask(call, promote);
}
