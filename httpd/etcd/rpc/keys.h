/* Which keys a request means: `key` and `range_end` are fields of many messages. Only `key` if `range_end`
 * is empty, all keys from `key` on if it is one zero byte, and otherwise those before it. */
#pragma once

#include "common/limits.h"
#include "httpd/etcd/rpc/errors.h"
#include "httpd/http/request.h"
#include "proto/reads/scan.h"

bool keys_are_one(struct bytes range_end);
bool keys_are_open_ended(struct bytes range_end);
bool keys_contain(struct bytes key, struct bytes range_end, struct bytes other);
/* Sets what must be fetched. */
struct scan_open keys_range(struct bytes key, struct bytes range_end);
/* Makes both fit into a message (backend/reads/bounds.h). A key that is too long to exist becomes an empty range. */
void keys_shorten(struct bytes *key, struct bytes *range_end, uint8_t space[LIMIT_KEY_BYTES_CAP]);

/* NULL, or that the client lacks TOKEN_READ or TOKEN_WRITE for them. */
const struct etcd_error *keys_check_access(struct request *request, uint8_t right, struct bytes key,
                                           struct bytes range_end);
