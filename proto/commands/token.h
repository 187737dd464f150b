/* Access tokens. A client proves with the secret of a token what it may do. Tokens are part of the
 * replicated state, which contains only the SHA-256 of each secret.
 *
 * CREATE_TOKEN and DELETE_TOKEN are commands (command.h has their result). The number of a token is
 * the index of the entry that created it. A token never changes, so a number always stands for the
 * same rights.
 *
 * WITH_TOKEN (envelope.h) precedes the command of a client that has sent a token. httpd has checked the
 * rights. When the command is applied, the token must still exist; otherwise the status is
 * NO_TOKEN, and nothing is changed.
 *
 * WITH_KEY_CHECK follows WITH_TOKEN, and precedes a command that deletes a lease. The status
 * is FORBIDDEN unless the token may write each key of the lease. A front end cannot check this,
 * because another client can attach a key before the command is applied.
 *
 * TOKENS: httpd asks its storaged for all tokens. storaged answers when its version is not that of
 * httpd, which is in the call; 0: none. If tokens change again before the next call has arrived, storaged
 * sends them in TOKENS_CHANGED. So httpd never has data that is newer than its tokens. If storaged cannot
 * read the tokens or users, it refuses the call, sends the version 0, and the list after its repair. */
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

enum token_right {
    TOKEN_READ = 1,
    TOKEN_WRITE = 2,
    TOKEN_CLUSTER = 4, /* change the members and the leader */
    TOKEN_TOKENS = 8,  /* list, create and delete tokens, also those with more rights */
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

NUMBER_FORMAT(tokens)
struct tokens_head {
    uint64_t version; /* greater than the index of each entry that has created or deleted a token */
};
struct tokens_record {
    uint64_t number;
    const uint8_t *token; /* as token_encode writes it; it is valid */
    size_t token_bytes;
};
LIST_FORMAT(tokens_ok, tokens_head, tokens_record)
