#include "repl/client/probes.h"

#include "common/clock.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#define NEVER UINT64_MAX

static void stop_probe(struct probes *probes, unsigned i)
{
    if (!probes->running[i])
        return;
    (void)curl_multi_remove_handle(probes->multi, probes->running[i]);
    curl_easy_cleanup(probes->running[i]);
    probes->running[i] = NULL;
}

/* The other servers get no advantage from a connection that is already open. */
static void start_probe(struct probes *probes, unsigned i)
{
    char url[REPL_URL_BYTES_MAX];
    const char *server = probes->servers->urls[i];
    int length = (int)strlen(server);
    long is_other = i != probes->own;
    if (!is_other && strncmp(probes->url, server, (size_t)length) != 0) {
        server = probes->url;
        length = url_server_length(server);
    }
    (void)snprintf(url, sizeof(url), "%.*s/livez", length, server);
    CURL *curl = probes->running[i] = curl_easy_duphandle(probes->model);
    if (!curl || curl_easy_setopt(curl, CURLOPT_URL, url) ||
        curl_easy_setopt(curl, CURLOPT_NOBODY, 1L) ||
        curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, is_other) ||
        curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, is_other) ||
        curl_multi_add_handle(probes->multi, curl))
        memory_fail(0);
}

void probes_stop(struct probes *probes)
{
    for (unsigned i = 0; i < probes->servers->count; i++)
        stop_probe(probes, i);
    probes->own_ms = probes->others_ms = probes->outrun_ms = NEVER;
}

void probes_restart(struct probes *probes, bool is_heard)
{
    assert(probes->own < probes->servers->count && probes->patience_ms > 0);
    probes_stop(probes);
    probes->is_heard = probes->is_heard || is_heard;
    if (probes->servers->count > 1)
        probes->own_ms =
            clock_monotonic_ms() + (probes->is_heard ? REPL_QUIET_MS : probes->patience_ms);
}

uint64_t probes_advance(struct probes *probes)
{
    uint64_t now_ms = clock_monotonic_ms();
    if (now_ms >= probes->outrun_ms)
        return 0;
    if (now_ms >= probes->own_ms) {
        start_probe(probes, probes->own);
        probes->own_ms = NEVER;
        probes->others_ms = now_ms + (probes->is_heard ? REPL_PROBE_MS : probes->patience_ms);
    } else if (now_ms >= probes->others_ms) {
        for (unsigned i = 0; i < probes->servers->count; i++)
            if (!probes->running[i])
                start_probe(probes, i);
        probes->others_ms = now_ms + REPL_PROBE_MS; /* for those that fail */
    }
    return MIN(MIN(probes->own_ms, probes->others_ms), probes->outrun_ms) - now_ms;
}

/* A response with any status shows that the server runs. */
void probes_on_end(struct probes *probes, CURL *curl, CURLcode code)
{
    curl_off_t took_us = 0;
    unsigned i = 0;
    while (i < probes->servers->count && probes->running[i] != curl)
        i++;
    assert(i < probes->servers->count);
    (void)curl_easy_getinfo(curl, CURLINFO_TOTAL_TIME_T, &took_us);
    stop_probe(probes, i);
    if (code)
        return;
    if (i == probes->own)
        probes_restart(probes, true);
    else if (probes->outrun_ms == NEVER)
        probes->outrun_ms = clock_monotonic_ms() + (uint64_t)took_us / 1000;
}
