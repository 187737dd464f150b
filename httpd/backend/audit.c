#include "httpd/backend/audit.h"

#include "common/buffer.h"
#include "common/logger.h"
#include "common/text.h"
#include "httpd/backend/access.h"
#include "httpd/backend/front_state.h"
#include "httpd/http/route.h"

#include <stdio.h>

#define CLIENT_BYTES (USER_NAME_BYTES_MAX + INET6_ADDRSTRLEN + 32)

/* "token=ci address=10.0.0.5" */
static const char *describe_client(const struct request *request, char into[CLIENT_BYTES])
{
    char address[INET6_ADDRSTRLEN], quoted[USER_NAME_BYTES_MAX];
    const char *name = access_client_name(request);
    bool is_user = user_is_number(request->token);
    snprintf(into, CLIENT_BYTES, "%s=%s address=%s", is_user ? "user" : "token",
             is_user ? logger_quoted(quoted, sizeof(quoted), name) : name,
             request_address(request, address));
    return into;
}

void audit_change(const struct request *request, const char *action, const char *id,
                  unsigned status)
{
    char client[CLIENT_BYTES], quoted[2 * LIMIT_NODE_ID_BYTES_MAX + 8];
    logger_audit("action=%s id=%s status=%u %s", action, logger_quoted(quoted, sizeof(quoted), id),
                 status, describe_client(request, client));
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
    char client[CLIENT_BYTES];
    if (has_space(&request->front->audit, loop_now_ms(request->front->loop)))
        logger_audit("action=refuse method=%s path=%s status=%u %s",
                     route_method_name(request->method), request->route->path, problem->status,
                     describe_client(request, client));
}

void audit_write(const struct request *request, const uint8_t *key, size_t key_bytes, bool is_range)
{
    char client[CLIENT_BYTES];
    struct buffer text = {0};
    if (!request->front->config->audits_writes)
        return;
    json_append_bytes(&text, "key", key, key_bytes);
    buffer_append(&text, "", 1);
    logger_audit("action=write method=%s %s %s{%s}", route_method_name(request->method),
                 describe_client(request, client), is_range ? "from=" : "",
                 (const char *)text.bytes);
    buffer_free(&text);
}
