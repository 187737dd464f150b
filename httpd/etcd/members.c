#include "httpd/etcd/members.h"

#include "common/config/config.h"
#include "common/entropy.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/auth/confirm.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/etcd/cluster.h"
#include "httpd/etcd/rpc/identity.h"
#include "proto/message.h"
#include "proto/raft/members.h"

#include <stdio.h>
#include <string.h>

/* How long this node may take to receive a change that the leader has committed. */
#define VISIBLE_MS_MAX 3000u
#define VISIBLE_RETRY_MS 10u

/* NULL: there is no member with this id. */
static const struct raft_server *find_member(const struct raft_status *status, uint64_t id)
{
    for (uint32_t i = 0; i < status->servers_count; i++)
        if (identity_of_server(&status->servers[i]) == id)
            return &status->servers[i];
    return NULL;
}

/* ---- changes by raftd ---- */

struct change {
    struct call call; /* first */
    uint16_t type;    /* of the message */
    const char *action;
    uint64_t id; /* of the member, as clients see it */
    struct member_edit edit;
    void (*on_done)(void *change);
    struct loop_timer timer;
    uint64_t until_ms;
};

static void finish(struct change *change, const struct etcd_error *error)
{
    const struct member_edit *edit = &change->edit;
    audit_change(change->call.request, change->action, edit->id[0] ? edit->id : edit->raft_address,
                 error ? etcd_code_to_http(error->code) : HTTP_OK);
    change->until_ms = loop_now_ms(change->call.request->front->loop) + VISIBLE_MS_MAX;
    change->call.has_changed_members = !error;
    if (error)
        call_fail(&change->call, error);
    else
        change->on_done(change);
}

/* Clients compare the whole text. */
static struct etcd_error refusal_of(const char *reason)
{
    static const struct {
        const char *code;
        const struct etcd_error *error;
    } known[] = {
        {reason_unhealthy, &etcd_unhealthy},
        {reason_address_taken, &etcd_peer_url_exists},
        {reason_not_learner, &etcd_not_learner},
        {reason_learner_lags, &etcd_learner_not_ready},
    };
    for (unsigned i = 0; i < sizeof(known) / sizeof(*known); i++)
        if (reason_is(known[i].code, "", reason))
            return *known[i].error;
    return (struct etcd_error){ETCD_FAILED_PRECONDITION, reason};
}

static void on_changed(void *context, unsigned status, struct wire_reader *body)
{
    static struct members_reply reply;
    struct request *request = context;
    struct change *change = request->data;
    if (!status)
        status = members_ok_decode(body, &reply) ? PROTO_STATUS_UNKNOWN : reply.status;
    struct etcd_error refused = refusal_of(reply.reason);
    finish(change, !status                              ? NULL
                   : status == PROTO_STATUS_NOT_FOUND   ? &etcd_no_member
                   : status == PROTO_STATUS_BAD_REQUEST ? &etcd_not_capable
                   : status == PROTO_STATUS_REFUSED     ? &refused
                                                        : etcd_error_of_status(status));
}

static void on_confirmed(struct request *request, const struct result_record *record)
{
    const struct change *change = request->data;
    struct member_name name;
    memcpy(name.id, change->edit.id, sizeof(name.id));
    struct buffer *message = change->type == PROTO_MEMBER_EDIT ? member_edit_message(&change->edit)
                                                               : transfer_message(&name);
    (void)record;
    rpc_call_for(request,
                 (struct rpc_options){.type = change->type, .body = message, .on_end = on_changed});
}

/* The leader may know a member that this node has not heard of yet. */
static void send_change(struct call *call, const struct raft_status *status)
{
    static const struct write_kind kind = {.encode_command = confirm_encode,
                                           .answer = on_confirmed};
    struct change *change = (struct change *)call;
    const struct raft_server *member = find_member(status, change->id);
    if (!member && change->type != PROTO_MEMBER_EDIT) {
        call_fail(call, &etcd_no_member);
        return;
    }
    change->edit.member_id = member ? member->traits.member_id : change->id;
    snprintf(change->edit.id, sizeof(change->edit.id), "%s", member ? member->id : "");
    confirm_client(call->request, &kind);
}

/* ---- the response to an edit ---- */

static bool is_visible(const struct member_edit *edit, const struct raft_server *member)
{
    if (!member || edit->kind == MEMBER_ADD)
        return member != NULL;
    if (edit->kind == MEMBER_PROMOTE)
        return member->voter;
    return !strcmp(member->raft_address, edit->raft_address) &&
           member->traits.is_https == edit->is_https;
}

static void answer_added(struct call *call, const struct raft_status *status,
                         const struct raft_server *member)
{
    struct etcd_member_add_response response = {.header = call_header(call, 0)};
    response.members_count = cluster_members(call, status, &response.members);
    if (response.members_count)
        response.member = &response.members[member - status->servers];
    call_answer(call, &etcd_member_add_response_schema, &response);
}

static void answer_when_visible(struct call *call, const struct raft_status *status)
{
    struct change *change = (struct change *)call;
    struct loop *loop = call->request->front->loop;
    const struct raft_server *member = find_member(status, change->id);
    bool is_done = is_visible(&change->edit, member);
    if (is_done && change->edit.kind == MEMBER_ADD)
        answer_added(call, status, member);
    else if (is_done)
        cluster_answer_members(call, status);
    else if (loop_now_ms(loop) < change->until_ms)
        loop_timer_set(loop, &change->timer, loop_now_ms(loop) + VISIBLE_RETRY_MS, change->on_done,
                       change);
    else
        call_fail_status(call, PROTO_STATUS_UNKNOWN);
}

static void on_edited(void *change)
{
    identity_ask(change, answer_when_visible);
}

static void free_change(struct call *call)
{
    loop_timer_cancel(call->request->front->loop, &((struct change *)call)->timer);
}

/* NULL: the request was refused. */
static struct change *begin_edit(struct request *request, const struct schema *schema,
                                 enum member_edit_kind kind)
{
    static const char *const actions[] = {[MEMBER_ADD] = "member-add",
                                          [MEMBER_UPDATE] = "member-update",
                                          [MEMBER_PROMOTE] = "member-promote",
                                          [MEMBER_REMOVE] = "remove"};
    struct change *change = call_begin(request, schema, sizeof(*change));
    if (!change)
        return NULL;
    change->call.free = free_change;
    change->type = PROTO_MEMBER_EDIT;
    change->action = actions[kind];
    change->edit.kind = kind;
    change->on_done = on_edited;
    return change;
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
        if (identity_of_server(&status->servers[i]) != change->id)
            others.servers[others.servers_count++] = status->servers[i];
    cluster_answer_members(call, &others);
}

static void on_removed(void *change)
{
    identity_ask(change, answer_others);
}

void members_serve_remove(struct request *request)
{
    struct change *change = begin_edit(request, &etcd_member_id_schema, MEMBER_REMOVE);
    if (!change)
        return;
    change->id = ((const struct etcd_member_id *)change->call.message)->ID;
    change->on_done = on_removed;
    identity_ask(&change->call, send_change);
}

/* ---- another leader ---- */

static void on_moved(void *change)
{
    call_answer_header(change, 0);
}

static void move_leader(struct call *call, const struct raft_status *status)
{
    static const struct etcd_error no_voter = {ETCD_FAILED_PRECONDITION,
                                               "etcdserver: bad leader transferee"};
    const struct raft_server *member = find_member(status, ((struct change *)call)->id);
    if (strcmp(status->leader.id, status->node_id) != 0)
        call_fail(call, &etcd_not_leader);
    else if (member && !member->voter)
        call_fail(call, &no_voter);
    else
        send_change(call, status);
}

void members_serve_move_leader(struct request *request)
{
    struct change *change =
        call_begin(request, &etcd_move_leader_request_schema, sizeof(struct change));
    if (!change)
        return;
    change->type = PROTO_TRANSFER;
    change->action = "transfer";
    change->id = ((const struct etcd_move_leader_request *)change->call.message)->targetID;
    change->on_done = on_moved;
    identity_ask(&change->call, move_leader);
}

/* ---- adding, updating and promoting ---- */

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

/* NULL, or why these cannot be the URLs of the member. It gets only the first, which the leader checks. */
static const struct etcd_error *take_peer_urls(struct change *change,
                                               const struct raft_status *status,
                                               const struct bytes *urls, size_t count)
{
    const struct raft_server *owner = find_member(status, change->id);
    char address[LIMIT_ADDRESS_BYTES_MAX];
    if (!count || !read_peer_url(urls[0], change->edit.raft_address))
        return &etcd_bad_peer_url;
    change->edit.is_https = !memcmp(urls[0].bytes, "https", strlen("https"));
    for (size_t i = 1; i < count; i++) {
        if (!read_peer_url(urls[i], address))
            return &etcd_bad_peer_url;
        for (uint32_t j = 0; j < status->servers_count; j++)
            if (&status->servers[j] != owner && !strcmp(status->servers[j].raft_address, address))
                return &etcd_peer_url_exists;
    }
    return NULL;
}

static void send_with_urls(struct change *change, const struct raft_status *status,
                           const struct bytes *urls, size_t count)
{
    const struct etcd_error *error = take_peer_urls(change, status, urls, count);
    if (error)
        call_fail(&change->call, error);
    else
        send_change(&change->call, status);
}

static void add(struct call *call, const struct raft_status *status)
{
    const struct etcd_member_add_request *request = call->message;
    struct change *change = (struct change *)call;
    change->id = entropy_number() | MEMBER_ID_BIT;
    change->edit.stays_learner = request->isLearner;
    send_with_urls(change, status, request->peerURLs, request->peerURLs_count);
}

void members_serve_add(struct request *request)
{
    struct change *change = begin_edit(request, &etcd_member_add_request_schema, MEMBER_ADD);
    if (change)
        identity_ask(&change->call, add);
}

static void update(struct call *call, const struct raft_status *status)
{
    const struct etcd_member_update_request *request = call->message;
    struct change *change = (struct change *)call;
    change->id = request->ID;
    send_with_urls(change, status, request->peerURLs, request->peerURLs_count);
}

void members_serve_update(struct request *request)
{
    struct change *change = begin_edit(request, &etcd_member_update_request_schema, MEMBER_UPDATE);
    if (change)
        identity_ask(&change->call, update);
}

void members_serve_promote(struct request *request)
{
    struct change *change = begin_edit(request, &etcd_member_id_schema, MEMBER_PROMOTE);
    if (!change)
        return;
    change->id = ((const struct etcd_member_id *)change->call.message)->ID;
    identity_ask(&change->call, send_change);
}
