#include "httpd/etcd/auth.h"

#include "httpd/backend/access.h"
#include "httpd/etcd/rpc/call.h"

#include <stdio.h>

static bool is_enabled(const struct request *request)
{
    return access_token_at(request->front, 0) != NULL;
}

/* Returns "conure_ID_SECRET". */
static struct bytes text_of(struct call *call, const struct etcd_authenticate_request *login)
{
    size_t bytes_max = sizeof(TOKEN_TEXT_PREFIX "_") + login->name.length + login->password.length;
    char *text = arena_new(&call->arena, bytes_max);
    if (!text)
        return (struct bytes){0};
    snprintf(text, bytes_max, TOKEN_TEXT_PREFIX "%.*s_%.*s", (int)login->name.length,
             (const char *)login->name.bytes, (int)login->password.length,
             (const char *)login->password.bytes);
    return etcd_text(text);
}

/* The text says why a password must not be used here, or when to try again. */
static void refuse(struct call *call, const struct problem *problem)
{
    const struct etcd_error detail = {etcd_code_of_http(problem->status), problem->detail};
    call_fail(call, problem->status == HTTP_UNAUTHORIZED ? &etcd_auth_failed : &detail);
}

void auth_serve_authenticate(struct request *request)
{
    struct call *call = call_begin(request, &etcd_authenticate_request_schema, sizeof(*call));
    struct problem problem;
    if (!call)
        return;
    const struct etcd_authenticate_request *login = call->message;
    if (access_version(request->front) && !is_enabled(request))
        call_fail(call, &etcd_auth_not_enabled);
    else if (access_log_in(request, login->name, login->password, &problem))
        refuse(call, &problem);
    else
        call_answer(call, &etcd_authenticate_response_schema,
                    &(struct etcd_authenticate_response){.header = call_header(call, 0),
                                                         .token = text_of(call, login)});
}

void auth_serve_status(struct request *request)
{
    struct call *call = call_begin(request, &etcd_empty_schema, sizeof(*call));
    if (call)
        call_answer(
            call, &etcd_auth_status_response_schema,
            &(struct etcd_auth_status_response){.header = call_header(call, 0),
                                                .enabled = is_enabled(request),
                                                .authRevision = access_version(request->front)});
}

void auth_serve_others(struct request *request)
{
    static const struct etcd_error others = {
        ETCD_UNIMPLEMENTED,
        "ConureDB has access tokens instead of users and roles: use /tokens at http_addr, or the "
        "command 'conure-repl token'"};
    etcd_answer_error(request, &others);
}
