/* The tokens and users that a front end knows. Only the files access*.c include this header. */
#pragma once

#include "httpd/backend/auth/access.h"

struct numbered_token {
    uint64_t number;
    struct access_token *token;
    struct buffer encoded; /* the prefixes of the token point into it */
};

struct access {
    struct front *front;
    struct rpc *rpc;     /* waits in storaged until tokens change */
    uint64_t version;    /* 0: storaged has not sent the tokens yet */
    bool is_new;         /* storaged was connected, and must send them in any case */
    bool is_outdated;    /* access_is_outdated */
    uint64_t generation; /* increases with each list, and so invalidates request.credentials */
    struct message_list newer; /* of NEWER_TOKENS, for the next reply */
    struct buffer newer_bytes;
    struct numbered_token *by_number; /* owns the tokens */
    struct access_token **by_id;
    unsigned count;
    struct accounts accounts;
    bool has_accounts; /* from this connection to storaged */
    /* The tokens are from a time with auth enabled, so there may be more when USERS disables it. */
    bool has_placeholder;
    bool is_salvaged; /* TOKEN_SALVAGE exists */
};

/* nullptr: it does not exist. */
const struct access_token *access_find_number(const struct access *access, uint64_t number);
/* NULL: it does not exist, or has expired. */
const struct access_token *access_find_id(const struct access *access, struct bytes id);

/* Notes that the request relies on this right: TOKEN_CLUSTER or TOKEN_TOKENS, or TOKEN_READ or TOKEN_WRITE
 * for any key. */
void access_note_right(struct request *request, uint8_t right);
/* Whether these rights allow everything that the request has relied on. */
bool access_covers_needs(const struct request *request, const struct rights *rights);
