/* HTTP requests to nodes. */
#pragma once

#include "common/buffer.h"
#include "deploy/admin/base/findings.h"

#include <stdio.h>
#include <time.h>

struct fetched {
    long status;     /* 0: there was no answer */
    char error[256]; /* why there was none */
    struct buffer body;
    time_t date;   /* the clock of the other machine; 0: unknown */
    double took_s; /* until the answer */
};

struct fetch_call {
    const char *url; /* NULL: the node of this data directory, through run/admin.sock */
    const char *path;
    const char *method; /* NULL: GET */
    const char *header; /* NULL: none */
    const char *body;   /* of a POST; NULL: none */
    long wait_ms;       /* 0: three seconds */
    FILE *into;         /* gets the body, which may then have any size; NULL: it is returned */
    bool is_client; /* without the header of ConureDB's programs, so that httpd checks the host */
    bool is_unchecked; /* accepts every certificate */
};

void fetch_with(const struct doctor *doctor, const struct fetch_call *call, struct fetched *ret);
/* The same for a simple GET. */
void fetch(const struct doctor *doctor, const char *url, const char *path, struct fetched *ret);
void fetched_free(struct fetched *fetched);

/* Whether the answer to /livez is one of ConureDB, and not of another program on the same port. */
bool fetched_is_node(const struct fetched *answer);
/* Whether the node refuses the certificate of this one. Clients may still have a valid one. */
bool fetched_wants_certificate(const struct fetched *answer);
/* Writes the reason for a failure into the buffer: the error, or the status with the text of the
 * answer. */
void fetched_describe(const struct fetched *answer, char *into, size_t into_bytes);
