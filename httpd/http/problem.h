/* Error answers (RFC 9457): a status, a sentence for people, and members for programs. A function
 * that takes a `struct problem *` returns 0, or the HTTP status that it has put there. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/limits.h"
#include "httpd/http/overrun.h"
#include "httpd/http/status.h"

#include <stdbool.h>
#include <stdint.h>

struct problem {
    unsigned status;
    char detail[HTTPD_DETAIL_BYTES_MAX]; /* printable ASCII */
    const char *code;                    /* of proto/contracts/reasons.def; NULL: none */
    unsigned retry_after_s;              /* header Retry-After; 0: none */
    const char *allow;                   /* header Allow, with 405 */
    const char *location;                /* header Location, with 307 */
    /* The leader's Raft address; "": there is none now; NULL: the answer does not mention it. */
    const char *leader;
    const char *leader_id, *leader_url; /* if there is one */
    const char
        *token_error;     /* what is wrong with the token of the client (RFC 6750, 3.1); or NULL */
    bool outcome_unknown; /* member "outcome":"unknown", with 504 */
    bool has_revision;    /* with 412: */
    uint64_t revision;    /* the key's current revision, 0 if it does not exist */
    uint64_t oldest_revision; /* with 410: of the history; 0: the answer does not mention it */
    enum overrun limit;       /* that the client has reached, if any */
    bool is_undecided;        /* with 503: the request may be allowed after server.hold */
    bool close; /* the end of the request is not certain: the connection must be closed */
};

/* Sets status and detail, and clears everything else, except that a client which gets 503 should try
 * again after a second, and that some statuses imply a limit. Returns the status.
 * Bytes that are not printable ASCII are replaced by '?',
 * because the text may quote the client. */
int problem_set(struct problem *problem, unsigned status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#define PROBLEM_TOKEN_INVALID "invalid_token"          /* with 401 */
#define PROBLEM_TOKEN_LACKS_RIGHT "insufficient_scope" /* with 403 */

/* Writes the header field WWW-Authenticate, which answers have with 401 or a token_error (RFC 6750, 3). */
#define PROBLEM_CHALLENGE_BYTES 80u
void problem_challenge(const struct problem *problem, char into[PROBLEM_CHALLENGE_BYTES]);

/* Appends one JSON object and a newline. */
void problem_append(struct buffer *into, const struct problem *problem);
