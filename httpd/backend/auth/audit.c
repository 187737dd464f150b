#include "httpd/backend/auth/audit.h"

#include "common/buffer.h"
#include "common/json_writer.h"
#include "common/logger.h"
#include "httpd/backend/auth/access.h"
#include "httpd/backend/auth/client_name.h"
#include "httpd/backend/front_state.h"
#include "httpd/http/route.h"

#include <stdio.h>

const char *audit_quote_name(const struct request *request, char into[AUDIT_NAME_BYTES])
{
    return logger_quoted(into, AUDIT_NAME_BYTES, (const char *)client_name(request).bytes);
}

const char *audit_describe_client(const struct request *request, char into[AUDIT_CLIENT_BYTES])
{
    char address[INET6_ADDRSTRLEN], quoted[USER_NAME_BYTES_MAX], client[AUDIT_NAME_BYTES];
    const char *name = access_client_name(request);
    bool is_user = user_is_number(request->token);
    snprintf(into, AUDIT_CLIENT_BYTES, "%s=%s address=%s client=%s", is_user ? "user" : "token",
             is_user ? logger_quoted(quoted, sizeof(quoted), name) : name,
             request_address(request, address), audit_quote_name(request, client));
    return into;
}

void audit_change(const struct request *request, const char *action, const char *id,
                  unsigned status)
{
    char client[AUDIT_CLIENT_BYTES], quoted[2 * LIMIT_NODE_ID_BYTES_MAX + 8];
    logger_audit("action=%s id=%s status=%u %s", action, logger_quoted(quoted, sizeof(quoted), id),
                 status, audit_describe_client(request, client));
}

/* Whether the log may contain one more refusal in this second. */
static bool has_space(struct audit *audit, uint64_t now_ms)
{
    if (audit->second != now_ms / 1000) {
        if (audit->omitted)
            logger_audit("action=refuse omitted=%llu", (unsigned long long)audit->omitted);
        *audit = (struct audit){.second = now_ms / 1000};
    }
    if (audit->count++ < HTTPD_AUDIT_REFUSALS_MAX)
        return true;
    audit->omitted++;
    return false;
}

void audit_refusal(const struct request *request, const struct problem *problem)
{
    char client[AUDIT_CLIENT_BYTES];
    if (has_space(&request->front->audit, loop_now_ms(request->front->loop)))
        logger_audit("action=refuse method=%s path=%s status=%u %s",
                     route_method_name(request->method), request->route->path, problem->status,
                     audit_describe_client(request, client));
}

void audit_append_keys(struct buffer *into, struct bytes key, const struct bytes *end)
{
    json_begin_object(into, JSON_ALONE);
    json_add_bytes(into, "key", key.bytes, key.length);
    if (end)
        json_add_bytes(into, "end", end->bytes, end->length);
    json_end_object(into);
}
