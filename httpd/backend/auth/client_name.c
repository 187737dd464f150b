#include "httpd/backend/auth/client_name.h"

#include "httpd/backend/auth/access.h"

#include <string.h>

_Static_assert(sizeof("user:") - 1 + USER_NAME_BYTES_MAX <= HTTPD_CLIENT_NAME_BYTES_MAX &&
                   sizeof("cert:") - 2 + sizeof(((struct request_credentials *)0)->certificate) <=
                       HTTPD_CLIENT_NAME_BYTES_MAX,
               "no name is cut");

static void set_name(const struct request *request, const char *kind, struct bytes name)
{
    struct request_credentials *cached = request->credentials;
    size_t kind_bytes = strlen(kind);
    memcpy(cached->name, kind, kind_bytes + 1);
    if (name.length)
        memcpy(cached->name + kind_bytes, name.bytes, name.length);
    cached->name_bytes = kind_bytes + name.length;
    cached->name[cached->name_bytes] = '\0';
    /* Users are also unknown for a moment after storaged has restarted, so look again next time. */
    bool is_missing = kind[kind_bytes - 1] == ':' && !name.length;
    cached->named_token = is_missing ? USER_PLACEHOLDER : request->token;
}

void client_name_update(const struct request *request)
{
    const char *certificate = request->credentials->certificate;
    uint64_t token = request->token;
    if (token == TOKEN_ADMIN)
        set_name(request, "admin", (struct bytes){0});
    else if (!token || token == USER_CERTIFIED)
        set_name(request, *certificate ? "cert:" : "anonymous", bytes_of_text(certificate));
    else if (user_is_number(token))
        set_name(request, "user:", accounts_name(access_accounts(request->front), token));
    else
        set_name(request, "token:",
                 bytes_of_text(access_token_of(request) ? access_client_name(request) : ""));
}
