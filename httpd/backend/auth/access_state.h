/* The tokens and users that a front end knows. Only the files access*.c include this header. */
#pragma once

#include "httpd/backend/auth/access.h"

struct access {
    struct front *front;
    struct rpc *rpc;     /* waits in storaged until tokens change */
    uint64_t version;    /* 0: storaged has not sent the tokens yet */
    bool is_new;         /* storaged was connected, and must send them in any case */
    bool is_outdated;    /* access_is_outdated */
    uint64_t generation; /* increases with each list, and so invalidates request.credentials */
    struct buffer bytes; /* of the last reply, which contains the prefixes of the tokens */
    struct buffer newer, next_newer; /* the same of NEWER_TOKENS, and the one for the next reply */
    struct access_token *tokens;
    unsigned count;
    struct accounts accounts;
    bool has_accounts; /* from this connection to storaged */
    /* The tokens are from a time with auth enabled, so there may be more when USERS disables it. */
    bool has_placeholder;
    bool is_salvaged; /* TOKEN_SALVAGE exists */
};

/* NULL: it does not exist, or has expired. */
const struct access_token *access_find_id(const struct access *access, struct bytes id);

/* Notes that the request relies on this right: TOKEN_CLUSTER or TOKEN_TOKENS, or TOKEN_READ or TOKEN_WRITE
 * for any key. */
void access_note_right(struct request *request, uint8_t right);
/* Whether these rights allow everything that the request has relied on. */
bool access_covers_needs(const struct request *request, const struct rights *rights);
