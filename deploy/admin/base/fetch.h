/* HTTP requests to nodes. */
#pragma once

#include "common/buffer.h"
#include "common/config/config.h"
#include "common/json_tree.h"

#include <stdio.h>
#include <time.h>

struct fetched {
    long status;                   /* 0: there was no answer */
    char reason[ERROR_TEXT_BYTES]; /* why there was none, or the status with the answer's text */
    struct buffer body;            /* ends with NUL */
    cJSON *json;                   /* the body, whatever the status is; NULL: it is not JSON */
    time_t date;                   /* the clock of the other machine; 0: unknown */
    double took_s;                 /* until the answer */
    bool is_closed;                /* the machine responds, but nothing listens on the port */
    bool is_dropped;               /* the connection was accepted, and closed without a response */
    bool has_timed_out;
};

struct fetch_call {
    const char *url; /* NULL: the node of this data directory, through run/admin.sock */
    const char *path;
    const char *method; /* NULL: GET */
    const char *header; /* NULL: none */
    const char *body;   /* of a POST; NULL: none */
    long wait_ms;       /* after the name lookup; 0: three seconds */
    FILE *into;         /* gets the body, which may then have any size; NULL: it is returned */
    bool is_client; /* without the header of ConureDB's programs, so that httpd checks the host */
    bool is_unchecked; /* accepts every certificate */
};

/* `config` has the TLS files. Every result must be freed, after which only its body and JSON are invalid. */
struct fetched fetch(const struct config *config, struct fetch_call call);
void fetched_free(struct fetched *fetched);

/* Whether the answer is an error with this code of proto/contracts/reasons.def. */
bool fetched_has_reason(const struct fetched *answer, const char *code);
/* Whether the answer to /livez is one of ConureDB, and not of another program on the same port. */
bool fetched_is_node(const struct fetched *answer);
/* Whether the node refuses the certificate of this one. Clients may still have a valid one. */
bool fetched_wants_certificate(const struct fetched *answer);
