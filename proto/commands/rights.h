/* What a token or a user may do. Prefixes, single keys and ranges all become spans, whose union counts.
 * Spans point into the records that they were made from. A check is a binary search. */
#pragma once

#include "proto/commands/user.h"

/* A position among the keys: `stem`, followed by the byte `last` unless that is negative. */
struct key_bound {
    struct bytes stem;
    int last;
};

/* Writes the first key that is not below the bound, and returns its length. It may be one byte longer
 * than any stored key. 0: the bound is after all keys. */
size_t key_bound_write(const struct key_bound *bound, uint8_t into[LIMIT_KEY_BYTES_CAP + 1]);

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
    struct buffer
        unions[TOKEN_READ | TOKEN_WRITE]; /* of adjacent spans, for each `wanted` less one */
};

struct rights rights_of_token(const struct token *token);
/* Reads a record of user.h. Returns 0, a positive number if it does not exist, or a negative errno. */
typedef int rights_get_fn(void *context, enum user_record kind, struct bytes name,
                          struct bytes *ret_value);
/* Returns the same as `get`. The rights must be freed in any case. `on_step` may be NULL; otherwise it
 * is called often while the permissions are sorted. */
int rights_of_user(struct bytes name, rights_get_fn *get, void (*on_step)(void *context),
                   void *context, struct rights *ret_rights);
size_t rights_bytes(const struct rights *rights);
void rights_free(struct rights *rights);

/* Whether each key of the span has one of the `wanted` rights: TOKEN_READ, TOKEN_WRITE or both. */
bool rights_cover(const struct rights *rights, uint8_t wanted, struct key_span span);
/* The end of the keys from `key` on that have one of the `wanted` rights. NULL: `key` has none. It
 * ignores is_root. */
const struct key_bound *rights_end(const struct rights *rights, uint8_t wanted, struct bytes key);
