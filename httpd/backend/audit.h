/* The audit log: lines with event=audit in the log of httpd. They contain changes of members and
 * tokens, and refusals; with `audit: writes`, also the keys of writes. They never contain values or
 * secrets. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"

/* A member or token `id` was changed, or not: `status` is that of the answer. */
void audit_change(const struct request *request, const char *action, const char *id,
                  unsigned status);
/* The client lacks a right, or sends a wrong token. */
void audit_refusal(const struct request *request, const struct problem *problem);
/* The client wants to write the keys from `key` on; only one key unless `is_range`. */
void audit_write(const struct request *request, const uint8_t *key, size_t key_bytes,
                 bool is_range);
