#include "httpd/api/token_lists.h"

#include "common/json_writer.h"
#include "httpd/api/answer.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/http/reply.h"
#include "httpd/http/route.h"
#include "proto/message.h"
#include "proto/reads/lease_list.h"

#include <stdlib.h>

static void append_prefixes(struct buffer *into, const struct token *token, uint8_t right,
                            const char *name)
{
    json_begin_array(into, name);
    for (unsigned i = 0; i < token->prefixes_count; i++) {
        const struct token_prefix *prefix = &token->prefixes[i];
        if (prefix->right == right)
            json_add_string(into, JSON_ELEMENT, prefix->prefix, prefix->prefix_bytes);
    }
    json_end_array(into);
}

static void append_rights(struct buffer *into, const struct token *token)
{
    append_prefixes(into, token, TOKEN_READ, "read");
    append_prefixes(into, token, TOKEN_WRITE, "write");
    JSON_ADD(into, "cluster", (bool)(token->rights & TOKEN_CLUSTER));
    JSON_ADD(into, "tokens", (bool)(token->rights & TOKEN_TOKENS));
}

struct remaining {
    uint64_t number, ms;
};

/* `times` has the struct remaining of each token that the leader has listed, sorted by number. */
static void append_token(struct buffer *into, const struct access_token *token,
                         const struct buffer *times)
{
    size_t count = times->length / sizeof(struct remaining);
    const struct remaining *remaining =
        count ? bsearch(&token->number, times->bytes, count, sizeof(*remaining), wire_compare_u64)
              : nullptr;
    append_rights(into, &token->token);
    if (token->number == TOKEN_EXPIRED)
        JSON_ADD(into, "expired", true);
    if (!token->ttl_ms)
        return;
    json_add_seconds(into, "ttl_s", token->ttl_ms);
    if (remaining)
        json_add_seconds(into, "remaining_s", remaining->ms);
    else
        JSON_ADD(into, "remaining_s", nullptr);
}

static void append_all(struct buffer *into, const struct request *request,
                       const struct buffer *times)
{
    const struct access_token *token = nullptr;
    json_begin_object(into, JSON_ALONE);
    json_begin_array(into, "tokens");
    for (unsigned i = 0; (token = access_token_at(request->front, i)); i++) {
        JSON_BEGIN(into, JSON_ELEMENT, "id", token->token.id);
        append_token(into, token, times);
        json_end_object(into);
    }
    json_end_array(into);
    if (access_accounts(request->front)->state.is_enabled)
        JSON_ADD(into, "etcd_auth", true);
}

static void append_own(struct buffer *into, const struct request *request,
                       const struct buffer *times)
{
    static const struct token all = {
        .rights = TOKEN_CLUSTER | TOKEN_TOKENS,
        .prefixes_count = 2,
        .prefixes = {{TOKEN_READ, (const uint8_t *)"", 0}, {TOKEN_WRITE, (const uint8_t *)"", 0}}};
    const struct access_token *token = access_token_of(request);
    JSON_BEGIN(into, JSON_ALONE, "id", access_client_name(request));
    if (request->token == TOKEN_ADMIN || (!request->token && !access_is_certain(request)))
        append_rights(into, &all);
    else if (token)
        append_token(into, token, times);
}

static void answer(struct request *request, const struct buffer *times)
{
    struct buffer body = {};
    (request->route->access == ACCESS_TOKENS ? append_all : append_own)(&body, request, times);
    json_end_line(&body);
    request_answer(request, HTTP_OK, reply_json(&body));
}

static void on_times(void *context, unsigned status, struct wire_reader *body)
{
    struct request *request = context;
    struct message_list leases = {};
    struct buffer times = {};
    if (!access_is_still_valid(request)) {
        answer_status(request, PROTO_STATUS_NO_TOKEN, nullptr);
        return;
    }
    if (status || lease_listed_decode(body, &(struct lease_listed_head){}, &leases))
        leases.left = 0;
    for (struct listed_lease each; lease_listed_next(&leases, &each);)
        buffer_append(&times, &(struct remaining){each.id, each.remaining_ms},
                      sizeof(struct remaining));
    if (times.length)
        qsort(times.bytes, times.length / sizeof(struct remaining), sizeof(struct remaining),
              wire_compare_u64);
    answer(request, &times);
    buffer_free(&times);
}

static void serve(struct request *request, bool needs_times)
{
    if (needs_times)
        rpc_call_for(request, (struct rpc_options){.type = PROTO_TOKEN_TIMES, .on_end = on_times});
    else
        answer(request, &(struct buffer){});
}

void token_lists_serve_all(struct request *request)
{
    const struct access_token *token = nullptr;
    bool needs_times = false;
    for (unsigned i = 0; (token = access_token_at(request->front, i)); i++)
        needs_times |= token->ttl_ms > 0;
    serve(request, needs_times);
}

void token_lists_serve_own(struct request *request)
{
    const struct access_token *token = access_token_of(request);
    serve(request, token && token->ttl_ms);
}
