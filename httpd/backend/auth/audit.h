/* The audit log: lines with event=audit in the log of httpd. They contain changes of members and
 * tokens, and refusals; with `audit: writes`, also the keys of writes (audit_writes.h). They never
 * contain values or secrets. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"
#include "proto/commands/user.h"

/* A member or token `id` was changed, or not: `status` is that of the answer. */
void audit_change(const struct request *request, const char *action, const char *id,
                  unsigned status);
/* The client lacks a right, or sends a wrong token. */
void audit_refusal(const struct request *request, const struct problem *problem);

/* ---- parts of lines ---- */

#define AUDIT_NAME_BYTES (HTTPD_CLIENT_NAME_BYTES_MAX + 16)
#define AUDIT_CLIENT_BYTES (USER_NAME_BYTES_MAX + INET6_ADDRSTRLEN + AUDIT_NAME_BYTES + 32)

/* These return `into`. The first is client_name in quotes, the second, for example,
 * token=ci address=10.0.0.5 client="token:ci". */
const char *audit_quote_name(const struct request *request, char into[AUDIT_NAME_BYTES]);
const char *audit_describe_client(const struct request *request, char into[AUDIT_CLIENT_BYTES]);
/* A JSON object. `end` is NULL for a single key, and empty for a range without an end. */
void audit_append_keys(struct buffer *into, struct bytes key, const struct bytes *end);
