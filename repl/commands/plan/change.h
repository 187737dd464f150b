/* What a plan (plan.h) does to one key. */
#pragma once

#include "common/buffer.h"

enum change_kind : uint8_t {
    CHANGE_PUT,
    CHANGE_DELETE,
    CHANGE_SKIP, /* the key is only listed, and `value` is the reason */
};

/* The bytes belong to somebody else. */
struct change {
    struct bytes key, value;
    enum change_kind kind;
    bool is_blind;     /* the token may not read the key, so the write has no condition */
    bool is_tied;      /* the next change belongs in the same transaction */
    uint64_t line;     /* in the imported file; 0: none */
    uint64_t revision; /* that the key must have; 0: it must not exist */
    uint64_t lease;    /* to which the key is attached; 0: none */
    uint64_t ttl_ms;   /* of the key's own lease; 0: none */
};

/* Appends a copy of the change with its bytes. */
void change_append(const struct change *change, struct buffer *into);
/* Returns the copy that begins at *at, and moves past it. */
struct change change_take(const uint8_t **at);
