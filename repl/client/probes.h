/* Tells a dead server from a slow one while a request waits for it.
 *
 * No fixed time can do that, so the server is compared with the others. If it is silent, it gets a
 * request for /livez on another connection. If that is not answered either, the other servers get one.
 * The server is outrun if one of them answers, and it has still not answered after twice that time.
 * So a slow network, which delays all of them, ends no request, and neither does a long wait for a
 * lock. A request that is answered at once causes no probe. */
#pragma once

#include "repl/client/url.h"

#include <curl/curl.h>
#include <stdint.h>

struct probes {
    /* Set by the owner. */
    CURLM *multi;
    CURL *model; /* has the options for a probe, except for its URL */
    const struct url_servers *servers;
    unsigned own;         /* the index of the server that has the request */
    const char *url;      /* of the request, which may have been redirected */
    uint64_t patience_ms; /* before each of the two steps, until the server has answered anything */
    /* Set here. */
    CURL *running[REPL_SERVERS_MAX];
    bool is_heard;
    uint64_t own_ms, others_ms, outrun_ms; /* when each step is due */
};

/* The silence begins now. `is_heard`: it follows something that the server has sent. */
void probes_restart(struct probes *probes, bool is_heard);
/* Sends the probes that are due. Returns the time until the next call, or 0 if the server is outrun. */
uint64_t probes_advance(struct probes *probes);
/* Takes a transfer that libcurl has ended. */
void probes_on_end(struct probes *probes, CURL *curl, CURLcode code);
void probes_stop(struct probes *probes);
