/* Access tokens. A client proves with the secret of a token what it may do. Tokens are part of the
 * replicated state, which contains only the SHA-256 of each secret.
 *
 * CREATE_TOKEN, CREATE_EXPIRING_TOKEN, CHANGE_TOKEN and DELETE_TOKEN are commands (command.h has their
 * result). The number of a token is the index of the entry that created it. It identifies the client,
 * and stays the same when the rights change.
 *
 * WITH_TOKEN (envelope.h) precedes the command of a client that has sent a token. httpd has checked the
 * rights. When the command is applied, the token must still exist; otherwise the status is
 * NO_TOKEN. If the token was ever changed, storaged also checks the rights again, and the status may be
 * FORBIDDEN. In both cases, nothing is changed.
 *
 * WITH_KEY_CHECK follows WITH_TOKEN, and precedes a command that deletes a lease. The status
 * is FORBIDDEN unless the token may write each key of the lease. A front end cannot check this,
 * because another client can attach a key before the command is applied.
 *
 * TOKENS: httpd asks its storaged for all tokens. storaged answers when its version is not that of
 * httpd, which is in the call; 0: none. If tokens change again before the next call has arrived, storaged
 * sends them in TOKENS_CHANGED. So httpd never has data that is newer than its tokens. If storaged cannot
 * read the tokens or users, it refuses the call, sends the version 0, and the list after its repair.
 *
 * Release 0.10 assumes that a token never changes. So these lists have only a USER_PLACEHOLDER (user.h)
 * for the tokens that expire or were changed. Those are in NEWER_TOKENS, which directly precedes the list. */
#pragma once

#include "common/buffer.h"
#include "common/config/token_text.h"
#include "common/limits.h"
#include "proto/format.h"

#include <stdint.h>

#define TOKEN_HASH_BYTES 32u
#define TOKEN_PREFIXES_MAX 64u
#define TOKEN_BYTES_MAX (17u << 10)
/* Stands for a client that needs no token, because it is root or the user of the node. */
#define TOKEN_ADMIN UINT64_MAX
/* A token without a secret. A salvage adds it if credentials may be lost. While it exists,
 * etcd_trust_client_ca has no effect, because etcd's auth may have been enabled. */
#define TOKEN_SALVAGE ((UINT64_C(1) << 62) - 1)
#define TOKEN_SALVAGE_ID "salvage"
/* The token that has expired last stays under this number, with only its id. It admits nobody, but keeps
 * the cluster closed. */
static constexpr uint64_t TOKEN_EXPIRED = TOKEN_SALVAGE - 1;
/* The ids of the leases of tokens are random, and at least this. */
static constexpr uint64_t TOKEN_LEASE_MIN = UINT64_C(1) << 63;

enum token_right {
    TOKEN_READ = 1,
    TOKEN_WRITE = 2,
    TOKEN_CLUSTER = 4, /* change the members and the leader */
    TOKEN_TOKENS = 8,  /* list, create, change and delete tokens, also those with more rights */
};

struct token_prefix {
    uint8_t right; /* TOKEN_READ or TOKEN_WRITE */
    /* The right applies to all keys that begin with it. */
    const uint8_t *prefix;
    size_t prefix_bytes;
};

struct token {
    uint8_t hash[TOKEN_HASH_BYTES]; /* SHA-256 of the secret */
    uint8_t rights;                 /* that do not concern keys: TOKEN_CLUSTER, TOKEN_TOKENS */
    char id[LIMIT_NODE_ID_BYTES_MAX + 1];
    unsigned prefixes_count;
    struct token_prefix prefixes[TOKEN_PREFIXES_MAX];
};
/* Appends the token. */
void token_encode(struct buffer *into, const struct token *token);
/* All decoders return 0 or -EPROTO. Prefixes and commands point into `bytes`. */
int token_decode(const uint8_t *bytes, size_t length, struct token *ret_token);

void token_create_encode(struct buffer *into, const struct token *token);
int token_create_decode(const uint8_t *bytes, size_t length, struct token *ret_token);
/* The command for initial_token_file: a CREATE_TOKEN in a ONCE whose result is not stored. Its key only
 * marks the command, because a cluster that has nothing else still counts as empty. */
void token_initial_encode(struct buffer *into, const struct token *token);
bool token_is_initial(const uint8_t *bytes, size_t length);
COMMAND_FORMAT(token_delete, token) /* only the id */

/* The token ends with a lease that no client can see or use. BUSY: a lease has this id. */
struct expiring_token {
    uint64_t lease, ttl_ms;
    struct token token;
};
void token_create_expiring_encode(struct buffer *into, const struct expiring_token *command);
int token_create_expiring_decode(const uint8_t *bytes, size_t length,
                                 struct expiring_token *ret_command);

/* Replaces the rights of the token with this id; the hash is ignored. NOT_FOUND: there is no such token
 * with a secret. REFUSED: the last token with TOKEN_TOKENS would take that right from itself. */
void token_change_encode(struct buffer *into, const struct token *token);
int token_change_decode(const uint8_t *bytes, size_t length, struct token *ret_token);

NUMBER_FORMAT(tokens)
struct tokens_head {
    uint64_t version; /* greater than the index of each entry that has changed the tokens */
};
struct tokens_record {
    uint64_t number;
    const uint8_t *token; /* as token_encode writes it; it is valid */
    size_t token_bytes;
};
LIST_FORMAT(tokens_ok, tokens_head, tokens_record)

struct newer_token {
    uint64_t number;
    uint64_t ttl_ms; /* 0: it does not expire */
    bool is_changed;
    const uint8_t *token; /* as in a tokens_record */
    size_t token_bytes;
};
RECORDS_FORMAT(newer_tokens, newer_token)
