/* Many clients work through a list of records, with retries. Each has a thread and a connection. */
#pragma once

#include "tests/support/harness/node.h"
#include "tests/support/harness/records.h"

#include <stdbool.h>
#include <stdint.h>

#define LOAD_CLIENTS 32u
#define LOAD_REQUEST_MS_MAX 15000u /* the server's own limit is 5 s, so a longer time is a hang */

enum load_kind { LOAD_PUT, LOAD_CHECK, LOAD_DELETE };

struct load {
    const struct node *node;
    struct records *records;
    enum load_kind kind;
    bool *deleted; /* LOAD_CHECK: these must be 404; LOAD_DELETE: these are deleted */
    /* counts the attempts of LOAD_PUT, whose value is then "ATTEMPT\n" and the record */
    unsigned *attempts;
    unsigned *acked; /* the attempt that was answered with 200 */
    /* on 503, 504, resets and refused connections; otherwise they fail the test */
    bool retry;
    unsigned rate_max; /* requests per second; 0: as fast as possible */
    const char *title; /* of the progress line */

    /* results */
    unsigned retries_503, outcomes_504, broken;
    uint64_t ms_max, ms;
    char failure[512]; /* "" if everything succeeded */
    unsigned done;
    unsigned next;
    bool stop;
};

/* Runs until all records are done. Fails the test with load->failure. */
void load_run(struct load *load);
/* The same in the background, until load_wait. */
void load_start(struct load *load);
void load_wait(struct load *load);
