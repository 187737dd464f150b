#include "httpd/api/members.h"

#include "common/config/config.h"
#include "httpd/api/answer.h"
#include "httpd/api/fields.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/auth/confirm.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/status/collector.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "proto/commands/command.h"
#include "proto/contracts/client_header.h"
#include "proto/hello.h"
#include "proto/message.h"
#include "proto/raft/members.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The data of a request. */
struct change {
    struct write write; /* to confirm the client */
    uint16_t type;
    struct join node; /* its address only for JOIN */
};

/* ---- answers ---- */

static void answer_with_reason(struct request *request, unsigned status, const char *reason)
{
    struct problem problem;
    answer_set_problem(request->front, status, NULL, &problem);
    if (reason[0])
        snprintf(problem.detail, sizeof(problem.detail), "%s", reason);
    else if (status == PROTO_STATUS_NOT_FOUND)
        snprintf(problem.detail, sizeof(problem.detail), "there is no member with this id");
    if (status == PROTO_STATUS_BUSY)
        problem.limit = OVERRUN_NONE; /* members change one at a time, which is no overload */
    request_answer_problem(request, &problem);
}

static void answer_reply(struct request *request, const struct members_reply *reply)
{
    if (reply->status == PROTO_STATUS_OK)
        request_answer(request, HTTP_OK, reply_ok());
    else if (reply->status == PROTO_STATUS_NOT_LEADER)
        answer_status(request, reply->status, &reply->hint);
    else
        answer_with_reason(request, reply->status, reply->reason);
}

static void on_reply(void *context, unsigned status, struct wire_reader *body)
{
    static struct members_reply reply;
    struct request *request = context;
    const struct change *change = request->data;
    if (!status && members_ok_decode(body, &reply))
        status = PROTO_STATUS_UNKNOWN;
    if (status)
        answer_status(request, status, NULL);
    else
        answer_reply(request, &reply);
    audit_change(request, request->route->path + 1, change->node.id, request->answer_status);
}

/* writes.c has already answered if storaged has refused the token. */
static void on_confirmed(struct request *request, const struct result_record *record)
{
    const struct change *change = request->data;
    struct member_name name;
    (void)record;
    snprintf(name.id, sizeof(name.id), "%s", change->node.id);
    struct buffer *message = change->type == PROTO_JOIN       ? join_message(&change->node)
                             : change->type == PROTO_REMOVE   ? remove_message(&name)
                             : change->type == PROTO_TRANSFER ? transfer_message(&name)
                                                              : NULL;
    rpc_call_for(request,
                 (struct rpc_options){.type = change->type, .body = message, .on_end = on_reply});
}

static const struct write_kind confirmation = {.encode_command = confirm_encode,
                                               .answer = on_confirmed};

/* A confirmation needs a quorum, so it would replace the leader's reason for a refusal by a timeout. */
static void confirm_unless_leader(struct request *request, const struct node_status *status)
{
    if (status->raft.state == RAFT_STATE_LEADER && !access_is_closed(request->front))
        on_confirmed(request, NULL);
    else
        confirm_client(request, &confirmation);
}

static void confirm_and_send(struct request *request)
{
    if (request->front->config->follower_mode == FOLLOWER_DEFAULT && !request->token)
        collector_ask_for(request, COLLECT_RAFT, confirm_unless_leader);
    else
        confirm_client(request, &confirmation);
}

static struct change *set_data(struct request *request, uint16_t type)
{
    struct change *change = memory_new_zeroed(1, sizeof(*change));
    change->type = type;
    request_set_data(request, change, free);
    request->write = &change->write;
    return change;
}

/* ---- bodies ---- */

static int parse_id(const char *text, void *into, struct error *error)
{
    return config_parse_node_id(text, into, error);
}

/* Stores the address in the form in which it will be shown. */
static int parse_address(const char *text, void *into, struct error *error)
{
    struct config_address address;
    if (config_parse_address(text, &address, NULL) || !address.host[0])
        return error_set(error, -EINVAL,
                         "use host:port or [ipv6]:port with a port from 1 to 65535");
    config_address_format(&address, into, LIMIT_ADDRESS_BYTES_MAX);
    return 0;
}

#define ID_DESCRIPTION "the id of the node, such as node2"
#define ADDRESS_DESCRIPTION "the Raft address of the node, such as 10.0.0.2:7001"

/* Answers the request if its body is invalid. */
static bool read_body(struct request *request, struct field *fields, unsigned count)
{
    struct problem problem;
    int status = fields_read(request->body.bytes, request->body.length, fields, count, &problem);
    if (status)
        request_answer_problem(request, &problem);
    return !status;
}

/* With bootstrap_quorum: all, a raftd without a cluster takes a JOIN as the word of that node that it
 * is empty (raftd/formation/census.h). So it gets none that somebody else has sent. */
static bool may_pass_join(const struct request *request)
{
    const char *program = request->head.program;
    return request->front->node_state.cluster || !request->front->config->bootstrap_needs_all ||
           (program && !strncmp(program, CLIENT_HEADER_NODE, strlen(CLIENT_HEADER_NODE)));
}

void members_serve_join(struct request *request)
{
    struct join *join = &set_data(request, PROTO_JOIN)->node;
    struct field fields[] = {
        {.name = "ID", .parse = parse_id, .into = join->id, .description = ID_DESCRIPTION},
        {.name = "RaftAddr",
         .parse = parse_address,
         .into = join->raft_address,
         .description = ADDRESS_DESCRIPTION},
    };
    if (!read_body(request, fields, 2))
        return;
    if (may_pass_join(request))
        confirm_and_send(request);
    else
        answer_with_reason(request, PROTO_STATUS_UNAVAILABLE, "");
}

void members_serve_remove(struct request *request)
{
    struct field field = {.name = "ID",
                          .parse = parse_id,
                          .into = set_data(request, PROTO_REMOVE)->node.id,
                          .description = ID_DESCRIPTION};
    if (read_body(request, &field, 1))
        confirm_and_send(request);
}

/* Without an id, raftd chooses the next leader. */
void members_serve_transfer(struct request *request)
{
    struct field field = {.name = "ID",
                          .parse = parse_id,
                          .into = set_data(request, PROTO_TRANSFER)->node.id,
                          .description = ID_DESCRIPTION,
                          .is_optional = true};
    if (!request->body.length || read_body(request, &field, 1))
        confirm_and_send(request);
}

void members_serve_reset_clock(struct request *request)
{
    (void)set_data(request, PROTO_RESET_CLOCK);
    confirm_and_send(request);
}

static void on_finished(struct request *request, const struct result_record *record)
{
    (void)record;
    request_answer(request, HTTP_OK, reply_ok());
    audit_change(request, "finish-upgrade", "", request->answer_status);
}

/* The command has no effect, but the leader accepts it only if all members have this release, and
 * then refuses earlier ones (proto/README.md). */
void members_serve_finish_upgrade(struct request *request)
{
    static const struct write_kind kind = {.encode_command = confirm_encode, .answer = on_finished};
    set_data(request, 0)->write = (struct write){
        .kind = &kind, .operation = CONFIRM_OPERATION, .upgrades_to = MESSAGES_VERSION};
    writes_add(request->front->writes, request);
}
