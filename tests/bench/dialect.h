/* The requests in the protocol of each server, and where an answer ends. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define DIALECT_KEY_BYTES 16u
#define DIALECT_VALUE_BYTES_MAX (1u << 20)
/* etcd2 answers a PUT with the new value and the old one, and a header. */
#define DIALECT_ANSWER_BYTES_MAX (3u * DIALECT_VALUE_BYTES_MAX)

/* STALE: a read that may return an older state, if the server supports it; otherwise the same as
 * GET. INCREMENT: only for conure and redis. The last two have an Idempotency-Key, and are only for conure. */
enum operation {
    OPERATION_PUT,
    OPERATION_GET,
    OPERATION_STALE,
    OPERATION_INCREMENT,
    OPERATION_PUT_ONCE,
    OPERATION_INCREMENT_ONCE
};

struct dialect {
    const char *name;
    /* Appends the request. */
    void (*request)(struct buffer *into, enum operation operation, const char *key,
                    const char *value, size_t value_bytes);
    /* The length of the answer at the beginning of the bytes, or 0 if it is incomplete. *ret_good:
     * whether it reports success. */
    size_t (*answer)(const char *bytes, size_t length, bool *ret_good);
};

/* conure, etcd2 (v2 HTTP), etcd3 (v3 JSON gateway) or redis. NULL: unknown. */
const struct dialect *dialect_of(const char *name);
