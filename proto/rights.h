/* What a token or a user may do. Prefixes, single keys and ranges all become spans, whose union counts.
 * Spans point into the records that they were made from. */
#pragma once

#include "proto/user.h"

/* A position among the keys: `stem`, followed by the byte `last` unless that is negative. */
struct key_bound {
    struct bytes stem;
    int last;
};

struct key_span {
    struct key_bound start, end; /* the end is exclusive */
};
struct key_span key_span_of_key(struct bytes key);
struct key_span key_span_of_prefix(struct bytes prefix);
/* An empty end: to the last key. */
struct key_span key_span_of_range(struct bytes start, struct bytes end);

/* Zero-initialised, it allows nothing. */
struct rights {
    bool is_root;   /* allows everything */
    uint8_t others; /* TOKEN_CLUSTER, TOKEN_TOKENS */
    uint8_t on_any; /* TOKEN_READ, TOKEN_WRITE: for at least one key */
    struct buffer spans;
};

struct rights rights_of_token(const struct token *token);
/* Reads a record of user.h. Returns 0, a positive number if it does not exist, or a negative errno. */
typedef int rights_get_fn(void *context, enum user_record kind, struct bytes name,
                          struct bytes *ret_value);
/* Returns the same as `get`. The rights must be freed in any case. */
int rights_of_user(struct bytes name, rights_get_fn *get, void *context, struct rights *ret_rights);
void rights_free(struct rights *rights);

/* Whether each key of the span has one of the `wanted` rights. */
bool rights_cover(const struct rights *rights, uint8_t wanted, struct key_span span);
