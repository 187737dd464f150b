/* Decides from the outcome of a request whether to try the next server, and which exit code to use.
 * The functions have no side effects. */
#pragma once

#include "common/error.h"

#include <stdbool.h>

/* In addition to those of common/error.h. */
constexpr int EXIT_NOT_FOUND = 3;
constexpr int EXIT_PRECONDITION = 4;
constexpr int EXIT_UNAVAILABLE = 5; /* no node can serve the request, or the outcome is unknown */
constexpr int EXIT_DIFFERENT = 6;   /* --exit-code: a dry run has found changes */

/* How one request to one server ended. */
enum outcome {
    OUTCOME_ANSWERED,    /* the server answered with any status */
    OUTCOME_NOT_SENT,    /* no connection: nothing has reached the server */
    OUTCOME_BROKEN,      /* the connection ended before the answer was complete */
    OUTCOME_INTERRUPTED, /* cancelled by the user or by exchange_data_fn, perhaps after sending */
    OUTCOME_TOO_LARGE,   /* the answer exceeds REPL_ANSWER_BYTES_MAX */
    OUTCOME_FOREIGN, /* a 404 that says nothing about the data, because the URL is not that of the API */
};

enum outcome_verdict {
    VERDICT_DONE,    /* this is the result */
    VERDICT_NEXT,    /* try the next server; if there is none, this is the result */
    VERDICT_UNKNOWN, /* a write that may have been applied: no other server gets it, unless it
                        can be repeated safely (client.c) */
};

/* A write is sent to another server only if this one cannot have applied it: nothing was sent, or
 * the status guarantees it. A read may be repeated on any server. */
enum outcome_verdict outcome_judge(enum outcome outcome, long status, bool is_write);

/* The exit code for an HTTP status. */
int outcome_exit_code(long status);

/* True if a write may have been applied although this error was returned. The statuses 3xx, 4xx and
 * 503 guarantee that it was not. */
bool outcome_is_unknown(long status, bool is_write);

/* True if a node may refuse a retry with this status although it has applied an earlier attempt. */
bool outcome_hides_earlier(long status);
