/* If the server has closed a connection that libcurl reuses, libcurl silently repeats the request
 * on a new connection. This could apply a write twice, so each write uses a new connection. */
#include "repl/client/exchange.h"

#include "common/clock.h"
#include "common/curl_ca.h"
#include "proto/contracts/client_header.h"
#include "proto/contracts/scheme.h"
#include "repl/client/interrupt.h"

#include <ctype.h>
#include <curl/curl.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define WRITE_FAILED SIZE_MAX /* any result but the length ends the transfer */

struct exchange {
    CURL *curl;
    struct curl_slist *headers;
    const struct exchange_attempt *attempt; /* the current one */
    struct exchange_answer *answer;         /* of the current attempt */
    bool too_large, cancelled, is_silent;
    uint64_t silence_ms;    /* that ends the attempt; 0: none */
    curl_off_t moved_bytes; /* sent and received */
    uint64_t moved_ms;      /* when that has changed */
    char reason[CURL_ERROR_SIZE];
};

static size_t exchange_on_body(char *bytes, size_t one, size_t length, void *context)
{
    struct exchange *exchange = context;
    const struct client_request *request = exchange->attempt->request;
    long status = 0;
    (void)one; /* always 1 */
    (void)curl_easy_getinfo(exchange->curl, CURLINFO_RESPONSE_CODE, &status);
    if (request->on_data && status == 200) {
        exchange->cancelled = length && !request->on_data(request->on_data_context, bytes, length);
        exchange->moved_ms = clock_monotonic_ms(); /* the output may have blocked */
        return exchange->cancelled ? WRITE_FAILED : length;
    }
    size_t most = request->is_large ? REPL_LARGE_ANSWER_BYTES_MAX : REPL_ANSWER_BYTES_MAX;
    if (exchange->answer->body.length + length > most) {
        exchange->too_large = true;
        return WRITE_FAILED;
    }
    buffer_append(&exchange->answer->body, bytes, length);
    return length;
}

/* Copies the value if the line begins with the name, and if it fits. The first such line counts. */
static void copy_header(const char *line, size_t end, const char *name, char *into,
                        size_t into_bytes)
{
    size_t begin = strlen(name);
    if (into[0] || end < begin || strncasecmp(line, name, begin) != 0)
        return;
    while (begin < end && isspace((unsigned char)line[begin]))
        begin++;
    while (begin < end && isspace((unsigned char)line[end - 1]))
        end--;
    if (end - begin < into_bytes)
        snprintf(into, into_bytes, "%.*s", (int)(end - begin), line + begin);
}

static size_t exchange_on_header(char *line, size_t one, size_t length, void *context)
{
    struct exchange_answer *answer = ((struct exchange *)context)->answer;
    (void)one; /* always 1 */
    copy_header(line, length, "Location:", answer->location, sizeof(answer->location));
    copy_header(line, length, "X-Conure-Revision:", answer->revision, sizeof(answer->revision));
    return length;
}

/* libcurl can only demand one byte per second, which is more than the heartbeats of an idle watch. */
static int exchange_on_progress(void *context, curl_off_t to_receive, curl_off_t received,
                                curl_off_t to_send, curl_off_t sent)
{
    struct exchange *exchange = context;
    uint64_t now_ms = clock_monotonic_ms();
    (void)to_receive, (void)to_send;
    if (received + sent != exchange->moved_bytes)
        exchange->moved_ms = now_ms;
    exchange->moved_bytes = received + sent;
    exchange->is_silent =
        exchange->silence_ms && now_ms - exchange->moved_ms >= exchange->silence_ms;
    return interrupt_requested || exchange->is_silent;
}

/* Sets the options that are the same for every request. */
static bool exchange_prepare(struct exchange *exchange)
{
    CURL *curl = exchange->curl;
    exchange->headers = curl_slist_append(NULL, "Expect:"); /* do not wait for 100 Continue */
    if (!exchange->headers ||
        !curl_slist_append(exchange->headers, "Content-Type: application/octet-stream") ||
        !curl_slist_append(exchange->headers, CLIENT_HEADER ": conure-repl"))
        return false;
    return !curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, exchange->reason) &&
           !curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L) && curl_allow_only_http(curl) &&
           !curl_easy_setopt(curl, CURLOPT_PROXY, "") && /* connect to nodes directly */
           !curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) &&
           !curl_easy_setopt(curl, CURLOPT_USERAGENT, "conure-repl/" CONURE_VERSION) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, exchange_on_body) &&
           !curl_easy_setopt(curl, CURLOPT_WRITEDATA, exchange) &&
           !curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, exchange_on_header) &&
           !curl_easy_setopt(curl, CURLOPT_HEADERDATA, exchange) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, exchange_on_progress) &&
           !curl_easy_setopt(curl, CURLOPT_XFERINFODATA, exchange) &&
           !curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
}

bool exchange_set_tls(struct exchange *exchange, const struct exchange_tls *tls)
{
    CURL *curl = exchange->curl;
    return curl_ca_trust(curl, tls->authorities) &&
           (!tls->certificate || !curl_easy_setopt(curl, CURLOPT_SSLCERT, tls->certificate)) &&
           (!tls->key || !curl_easy_setopt(curl, CURLOPT_SSLKEY, tls->key));
}

struct exchange *exchange_new(void)
{
    if (curl_global_init(CURL_GLOBAL_DEFAULT))
        return NULL;
    struct exchange *exchange = memory_new_zeroed(1, sizeof(*exchange));
    exchange->curl = curl_easy_init();
    if (exchange->curl && exchange_prepare(exchange))
        return exchange;
    exchange_free(exchange);
    return NULL;
}

void exchange_free(struct exchange *exchange)
{
    if (!exchange)
        return;
    curl_easy_cleanup(exchange->curl);
    curl_slist_free_all(exchange->headers);
    free(exchange);
    curl_global_cleanup();
}

static bool exchange_set_times(CURL *curl, const struct exchange_attempt *attempt)
{
    const struct client_request *request = attempt->request;
    uint64_t connect_ms =
        attempt->timeout_ms < REPL_CONNECT_MS_MAX ? attempt->timeout_ms : REPL_CONNECT_MS_MAX;
    long whole_ms = request->on_data ? 0 : (long)attempt->timeout_ms;
    return !curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, whole_ms) &&
           !curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT_MS, (long)connect_ms);
}

static bool exchange_set_body(CURL *curl, const struct client_request *request)
{
    if (!request->body)
        return !curl_easy_setopt(curl, CURLOPT_HTTPGET, 1L);
    return !curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body_bytes) &&
           !curl_easy_setopt(curl, CURLOPT_POSTFIELDS, request->body);
}

/* Returns false if libcurl has no memory. */
static bool exchange_set(struct exchange *exchange, const struct exchange_attempt *attempt,
                         struct curl_slist *headers)
{
    const struct client_request *request = attempt->request;
    CURL *curl = exchange->curl;
    const char *socket = request->servers->socket[0] ? request->servers->socket : NULL;
    return !curl_easy_setopt(curl, CURLOPT_URL, attempt->url) &&
           !curl_easy_setopt(curl, CURLOPT_UNIX_SOCKET_PATH, socket) &&
           !curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers) &&
           exchange_set_body(curl, request) &&
           !curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request->method) &&
           exchange_set_times(curl, attempt) &&
           !curl_easy_setopt(curl, CURLOPT_FRESH_CONNECT, request->is_write ? 1L : 0L) &&
           !curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, request->is_write ? 1L : 0L);
}

static enum outcome exchange_outcome(const struct exchange *exchange, CURLcode code)
{
    long sent_bytes = 0;
    (void)curl_easy_getinfo(exchange->curl, CURLINFO_REQUEST_SIZE, &sent_bytes);
    if (code == CURLE_OK)
        return OUTCOME_ANSWERED;
    if ((code == CURLE_ABORTED_BY_CALLBACK && !exchange->is_silent) || exchange->cancelled)
        return OUTCOME_INTERRUPTED;
    if (exchange->too_large)
        return OUTCOME_TOO_LARGE;
    return sent_bytes == 0 ? OUTCOME_NOT_SENT : OUTCOME_BROKEN;
}

/* Sends the request with its own headers before the common ones. */
static CURLcode exchange_perform(struct exchange *exchange, const struct exchange_attempt *attempt)
{
    const struct client_request *request = attempt->request;
    const char *own[] = {attempt->header, request->condition, attempt->credential};
    struct curl_slist list[3], *headers = exchange->headers;
    for (unsigned i = 0; i < 3; i++) {
        if (!own[i] || !own[i][0])
            continue;
        list[i] = (struct curl_slist){.data = (char *)(uintptr_t)own[i], .next = headers};
        headers = &list[i];
    }
    bool is_set = exchange_set(exchange, attempt, headers);
    if (request->on_data)
        (void)request->on_data(request->on_data_context, "", 0);
    return is_set ? curl_easy_perform(exchange->curl) : CURLE_OUT_OF_MEMORY;
}

/* Why the socket in a data directory cannot be used. libcurl would speak of port 80. */
static const char *socket_reason(CURL *curl)
{
    long error = 0;
    (void)curl_easy_getinfo(curl, CURLINFO_OS_ERRNO, &error);
    return error == EACCES ? "only the user of the node and root may use it: try sudo"
                           : "no node is running there";
}

enum outcome exchange_run(struct exchange *exchange, const struct exchange_attempt *attempt,
                          struct exchange_answer *answer, struct error *error)
{
    exchange->attempt = attempt;
    exchange->answer = answer;
    answer->location[0] = answer->revision[0] = '\0';
    exchange->too_large = exchange->cancelled = exchange->is_silent = false;
    exchange->silence_ms = (uint64_t)attempt->silence_s * 1000;
    exchange->moved_ms = clock_monotonic_ms();
    exchange->reason[0] = '\0';
    buffer_clear(&answer->body, 1u << 20);
    CURLcode code = exchange_perform(exchange, attempt);
    enum outcome outcome = exchange_outcome(exchange, code);
    if (outcome == OUTCOME_ANSWERED) {
        (void)curl_easy_getinfo(exchange->curl, CURLINFO_RESPONSE_CODE, &answer->status);
        return outcome;
    }
    const char *reason = exchange->reason[0] ? exchange->reason : curl_easy_strerror(code);
    if (outcome == OUTCOME_TOO_LARGE)
        reason = "the answer is too large";
    else if (exchange->is_silent)
        reason = "timed out: the server sends nothing";
    else if (scheme_mistake(reason))
        reason = scheme_mistake(reason);
    else if (code == CURLE_COULDNT_CONNECT && attempt->request->servers->socket[0])
        reason = socket_reason(exchange->curl);
    (void)error_set(error, 0, "%s", reason);
    return outcome;
}
