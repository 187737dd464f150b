/* Asks when a key expires, with GET /ttl. */
#pragma once

#include "repl/client/record.h"
#include "repl/client/session.h"

struct key_ttl {
    enum key_ttl_kind {
        KEY_TTL_UNKNOWN, /* the key does not exist, or the cluster has not finished its upgrade from 0.10 */
        KEY_TTL_NONE,
        KEY_TTL_OWN,
        KEY_TTL_SHARED,
    } kind;
    uint64_t ttl_ms, remaining_ms;
};

/* Reads the server's answer to GET or POST /ttl. These functions return an exit code after an error was
 * printed. */
int key_ttl_parse(const struct invocation *invocation, struct key_ttl *ret_ttl);
int key_ttl_find(const struct invocation *invocation, struct bytes key, struct key_ttl *ret_ttl);
/* Whether the lease of a current record is that of the key's own TTL, which no transaction can name. */
int key_ttl_is_own(const struct invocation *invocation, const struct record *record,
                   bool *ret_is_own);
