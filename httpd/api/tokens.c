#include "httpd/api/tokens.h"

#include "common/entropy.h"
#include "common/json.h"
#include "common/json_writer.h"
#include "httpd/api/answer.h"
#include "httpd/api/range.h"
#include "httpd/api/ttl.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/audit.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "httpd/http/share.h"
#include "proto/commands/command.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

/* The data of a request that creates, changes or deletes a token. */
struct token_write {
    struct write write;
    struct token token; /* to delete one: only its id */
    uint64_t ttl_ms, lease; /* 0: it does not expire */
    char secret[TOKEN_SECRET_BYTES + 1];
    uint64_t index;    /* of the entry that has made the change */
    uint64_t until_ms; /* the client is answered then, although this node may not know of it */
};

/* ---- the body of POST and PUT ---- */

static int fail(struct problem *problem, const char *reason)
{
    return problem_set(problem, HTTP_BAD_REQUEST, "%s", reason);
}

static bool read_prefixes(struct json_reader *json, struct token *token, uint8_t right)
{
    struct json_text text;
    if (!json_take(json, '['))
        return false;
    if (json_take(json, ']'))
        return true;
    do {
        if (token->prefixes_count == TOKEN_PREFIXES_MAX || !json_read_string(json, &text) ||
            text.length > LIMIT_KEY_BYTES_CAP)
            return false;
        token->prefixes[token->prefixes_count++] = (struct token_prefix){
            .right = right, .prefix = text.bytes, .prefix_bytes = text.length};
    } while (json_take(json, ','));
    return json_take(json, ']');
}

static bool read_right(struct json_reader *json, struct token *token, uint8_t right)
{
    bool yes;
    if (!json_read_bool(json, &yes))
        return false;
    token->rights |= yes ? right : 0;
    return true;
}

static bool read_id(struct json_reader *json, struct token *token)
{
    char copy[LIMIT_NODE_ID_BYTES_MAX + 1];
    struct json_text text;
    if (!json_read_string(json, &text) || text.length >= sizeof(copy))
        return false;
    memcpy(copy, text.bytes, text.length);
    copy[text.length] = '\0';
    return strlen(copy) == text.length && !config_parse_node_id(copy, token->id, NULL);
}

static const struct {
    const char *name;
    bool (*read)(struct json_reader *json, struct token *token, uint8_t right);
    uint8_t right;
    const char *expected;
} members[] = {
    {"read", read_prefixes, TOKEN_READ,
     "read must be a list of prefixes; \"\" stands for all keys"},
    {"write", read_prefixes, TOKEN_WRITE,
     "write must be a list of prefixes; \"\" stands for all keys"},
    {"cluster", read_right, TOKEN_CLUSTER, "cluster must be true or false"},
    {"tokens", read_right, TOKEN_TOKENS, "tokens must be true or false"},
};
#define MEMBERS_COUNT (sizeof(members) / sizeof(*members))

static int read_member(struct json_reader *json, struct token_write *write, bool is_new,
                       struct problem *problem)
{
    struct token *token = &write->token;
    struct json_text name;
    if (!json_read_string(json, &name) || !json_take(json, ':'))
        return fail(problem, "the body is not a JSON object");
    if (is_new && json_text_is(&name, "id"))
        return read_id(json, token)
                   ? 0
                   : fail(problem, "id must have 1 to 64 letters, digits, '.', '_' or '-'");
    if (is_new && json_text_is(&name, "ttl"))
        return ttl_read_json(json, &write->ttl_ms) ? 0 : fail(problem, "ttl must be " TTL_ALLOWED);
    for (unsigned i = 0; i < MEMBERS_COUNT; i++)
        if (json_text_is(&name, members[i].name))
            return members[i].read(json, token, members[i].right)
                       ? 0
                       : fail(problem, members[i].expected);
    return problem_set(problem, HTTP_BAD_REQUEST,
                       "unknown member; allowed are %sread, write, cluster and tokens",
                       is_new ? "id, ttl, " : "");
}

static int read_token(struct json_reader json, struct token_write *write, bool is_new,
                      struct problem *problem)
{
    int status = 0;
    if (!json_take(&json, '{'))
        return fail(problem, is_new ? "the body must be a JSON object with an id"
                                    : "the body must be a JSON object with the permissions");
    for (bool has_more = json_peek(&json) != '}'; !status && has_more;
         has_more = json_take(&json, ','))
        status = read_member(&json, write, is_new, problem);
    if (!status && (!json_take(&json, '}') || !json_finished(&json)))
        status = fail(problem, "the body is not a JSON object");
    if (!status && !write->token.id[0])
        status = fail(problem, "missing id");
    return status;
}

/* ---- the answer to a change ---- */

static struct token_write *write_of(const struct request *request)
{
    return request->data;
}

static bool is_create(const struct request *request)
{
    return request->method == METHOD_POST;
}

static void answer_changed(struct request *request)
{
    const struct token_write *write = write_of(request);
    struct buffer body = {0};
    if (is_create(request)) {
        JSON_BEGIN(&body, JSON_ALONE, "id", write->token.id);
        json_add_printf(&body, "token", TOKEN_TEXT_PREFIX "%s_%s", write->token.id, write->secret);
        json_end_line(&body);
        request_answer(request, HTTP_OK, reply_transaction(&body, write->index));
    } else {
        request_answer(request, HTTP_OK, reply_written(write->index, false));
    }
}

/* Otherwise, the client could use a new token immediately and get 401 from this node, or find
 * that a deleted one still works. The other httpds of this node do not tell when they know. */
static void answer_when_known(struct request *request)
{
    const struct token_write *write = write_of(request);
    if (share_know_tokens_after(write->index) || server_is_stopping(request->server) ||
        loop_now_ms(request->server->loop) >= write->until_ms)
        answer_changed(request);
    else
        request_set_timeout(request, HTTPD_TOKEN_POLL_MS, answer_when_known);
}

static const struct {
    uint16_t status;
    unsigned http_status;
    const char *detail;
    unsigned only_method; /* 0: any. The last row that matches counts. */
} failures[] = {
    {PROTO_STATUS_CONDITION_FAILED, HTTP_CONFLICT,
     "there is already a token with this id; delete it first, or use another id"},
    {PROTO_STATUS_NOT_FOUND, HTTP_NOT_FOUND, "there is no token with this id"},
    {PROTO_STATUS_REFUSED, HTTP_CONFLICT,
     "this is the last token, and without it clients on the machines of the nodes need none. If "
     "that "
     "is what you want, delete it with conure-repl --data-dir"},
    {PROTO_STATUS_NOT_FOUND, HTTP_NOT_FOUND,
     "there is no token with this id, or it has no secret because it has expired or stems from a "
     "salvage",
     METHOD_PUT},
    {PROTO_STATUS_REFUSED, HTTP_CONFLICT,
     "this is the last token with the permission 'tokens', and without it no client can manage "
     "tokens. If that is what you want, change it with conure-repl --data-dir",
     METHOD_PUT},
    {PROTO_STATUS_TOO_LARGE, HTTP_INSUFFICIENT_STORAGE,
     "there are already 1000 tokens, which is the limit"},
};
_Static_assert(LIMIT_TOKENS_MAX == 1000, "the text names the limit");

static void answer(struct request *request, const struct result_record *record)
{
    struct token_write *write = write_of(request);
    struct command_result result = write_result(record);
    struct problem problem;
    answer_set_problem(request->front, result.status, NULL, &problem);
    for (unsigned i = 0; i < sizeof(failures) / sizeof(*failures); i++)
        if (failures[i].status == result.status &&
            (!failures[i].only_method || failures[i].only_method == request->method))
            problem_set(&problem, failures[i].http_status, "%s", failures[i].detail);
    if (result.status == PROTO_STATUS_TOO_LARGE)
        problem.limit = OVERRUN_TOKENS;
    audit_change(request,
                 is_create(request)              ? "create_token"
                 : request->method == METHOD_PUT ? "change_token"
                                                 : "delete_token",
                 write->token.id, result.status == PROTO_STATUS_OK ? HTTP_OK : problem.status);
    write->index = record->index;
    write->until_ms = loop_now_ms(request->server->loop) + HTTPD_TOKEN_CHANGE_MS_MAX;
    request_move(request, NULL);
    if (result.status == PROTO_STATUS_OK)
        answer_when_known(request);
    else
        request_answer_problem(request, &problem);
}

/* ---- changes ---- */

static void encode_command(const struct request *request, struct buffer *into)
{
    const struct token_write *write = write_of(request);
    if (write->ttl_ms)
        token_create_expiring_encode(
            into, &(struct expiring_token){write->lease, write->ttl_ms, write->token});
    else if (is_create(request))
        token_create_encode(into, &write->token);
    else if (request->method == METHOD_PUT)
        token_change_encode(into, &write->token);
    else
        token_delete_encode(into, &write->token);
}

static const struct write_kind kind = {.encode_command = encode_command, .answer = answer};

static struct token_write *set_data(struct request *request)
{
    struct token_write *write = memory_new_zeroed(1, sizeof(*write));
    write->write =
        (struct write){.kind = &kind,
                       .operation = is_create(request)              ? COMMAND_CREATE_TOKEN
                                    : request->method == METHOD_PUT ? COMMAND_CHANGE_TOKEN
                                                                    : COMMAND_DELETE_TOKEN,
                       .may_use_reserve = !is_create(request),
                       .is_open_ended = true};
    request_set_data(request, write, free);
    request->write = &write->write;
    return write;
}

static void make_secrets(struct token_write *write)
{
    token_text_make_secret(write->secret);
    access_hash_secret(write->secret, TOKEN_SECRET_BYTES, write->token.hash);
    if (!write->ttl_ms)
        return;
    write->write.operation = COMMAND_CREATE_EXPIRING_TOKEN;
    write->lease = entropy_unrepeatable_number() | TOKEN_LEASE_MIN;
}

void tokens_serve_with_body(struct request *request)
{
    struct token_write *write = is_create(request) ? set_data(request) : write_of(request);
    struct problem problem;
    if (read_token(json_reader_of(request->body.bytes, request->body.length), write,
                   is_create(request), &problem)) {
        request_answer_problem(request, &problem);
        return;
    }
    if (is_create(request)) {
        make_secrets(write);
        request->head.idempotency_key = nullptr; /* the secret differs in each attempt */
    }
    writes_add(request->front->writes, request);
}

/* Who would get all rights without the token of a salvage. NULL: nobody, or there is no such token. */
static const char *admitted_without_salvage(const struct front *front)
{
    if (access_accounts(front)->state.is_enabled || access_may_trust_ca(front))
        return NULL;
    if (!access_token_at(front, 1) && !front->config->initial_token_file[0])
        return "clients without a token";
    return front->config->etcd_trust_client_ca ? "client certificates (etcd_trust_client_ca)"
                                               : NULL;
}

/* storaged cannot refuse this, because it knows no settings, and must apply entries as earlier releases
 * do. The admin socket does not show the operator's intent, because no other way leads into a salvaged
 * store. A node that is behind may not know the token yet, so it must catch up first. */
static int check_salvage_token(const struct request *request, struct problem *problem)
{
    if (request->knowledge != KNOWLEDGE_CURRENT) {
        problem_set(problem, HTTP_SERVICE_UNAVAILABLE,
                    "this node cannot confirm with the leader that it knows the current tokens; "
                    "nothing was done");
        problem->is_undecided = true;
        return HTTP_SERVICE_UNAVAILABLE;
    }
    const char *admitted = admitted_without_salvage(request->front);
    if (!admitted)
        return 0;
    return problem_set(
        problem, HTTP_CONFLICT,
        "etcd's auth is disabled, so without this token, %s would get all permissions. If "
        "the cluster had tokens, create them first. If it had etcd's users, create "
        "them and run etcdctl auth enable. To delete it anyway, add --yes in "
        "conure-repl, or force=true to the query",
        admitted);
}

int tokens_prepare_id(struct request *request, struct problem *problem)
{
    const struct uri *uri = &request->uri;
    size_t prefix = strlen(request->route->path), length = uri->path_bytes - prefix;
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    struct token_write *write = set_data(request);
    bool is_forced = false;
    if (length < sizeof(id)) {
        memcpy(id, uri->path + prefix, length);
        id[length] = '\0';
    }
    if (length >= sizeof(id) || config_parse_node_id(id, write->token.id, NULL))
        return problem_set(problem, HTTP_NOT_FOUND, "there is no token with this id");
    int status = range_read_flag(uri, "force", &is_forced, problem);
    if (status || is_forced || request->method == METHOD_PUT ||
        strcmp(write->token.id, TOKEN_SALVAGE_ID))
        return status;
    return check_salvage_token(request, problem);
}
