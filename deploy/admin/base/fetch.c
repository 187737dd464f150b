#include "deploy/admin/base/fetch.h"

#include "common/curl_ca.h"
#include "common/datadir.h"
#include "common/progress.h"
#include "deploy/admin/base/user.h"
#include "proto/contracts/client_header.h"
#include "proto/contracts/scheme.h"

#include <assert.h>
#include <curl/curl.h>
#include <errno.h>
#include <fnmatch.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

/* A request with TLS needs up to four round trips, so this allows for 700 ms each. The name lookup
 * does not count: resolv.conf limits it, and it takes 5 s for each name server that is down. */
#define ANSWER_MS_MAX 3000L
#define BODY_BYTES_MAX (1u << 20)

_Static_assert(ERROR_TEXT_BYTES >= CURL_ERROR_SIZE, "libcurl writes its errors to the reason");

static size_t on_body(char *bytes, size_t one, size_t length, void *context)
{
    struct fetched *fetched = context;
    (void)one; /* always 1 */
    if (fetched->body.length + length > BODY_BYTES_MAX)
        return 0; /* this ends the request */
    buffer_append(&fetched->body, bytes, length);
    return length;
}

static size_t on_file(char *bytes, size_t one, size_t length, void *file)
{
    progress_count("MB saved", (uint64_t)ftello(file) / 1000000, 0);
    return fwrite(bytes, one, length, file);
}

static size_t on_header(char *bytes, size_t one, size_t length, void *context)
{
    struct fetched *fetched = context;
    char line[128];
    (void)one;
    snprintf(line, sizeof(line), "%.*s", (int)length, bytes);
    if (!strncasecmp(line, "Date: ", 6))
        fetched->date = curl_getdate(line + 6, NULL);
    return length;
}

/* The timeouts of libcurl include the name lookup, so it gets the addresses through CURLOPT_RESOLVE.
 * Returns NULL if there are none, perhaps with an error of getaddrinfo. libcurl knows *.localhost. */
static struct curl_slist *resolve(const char *url, int *ret_code)
{
    CURLU *parts = curl_url();
    char *host = NULL, *port = NULL, text[NI_MAXHOST];
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
    struct buffer line = {0};
    if (parts && !curl_url_set(parts, CURLUPART_URL, url, CURLU_GUESS_SCHEME) &&
        !curl_url_get(parts, CURLUPART_HOST, &host, 0) &&
        !curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) && host[0] != '[' &&
        fnmatch("*.localhost", host, FNM_CASEFOLD) != 0 &&
        !(*ret_code = getaddrinfo(host, NULL, &hints, &found))) {
        buffer_printf(&line, "%s:%s:", host, port);
        for (const struct addrinfo *at = found; at; at = at->ai_next)
            if (!getnameinfo(at->ai_addr, at->ai_addrlen, text, sizeof(text), NULL, 0,
                             NI_NUMERICHOST))
                buffer_printf(&line, at->ai_family == AF_INET6 ? "[%.*s]," : "%.*s,",
                              (int)strcspn(text, "%"), text);
        line.bytes[line.length - 1] = '\0';
        freeaddrinfo(found);
    }
    struct curl_slist *list =
        line.length ? curl_slist_append(NULL, (const char *)line.bytes) : NULL;
    buffer_free(&line);
    curl_free(host);
    curl_free(port);
    curl_url_cleanup(parts);
    return list;
}

/* A node that needs certificates of its clients often has one of the same authority itself. */
static void set_tls(CURL *easy, const struct config *config, const struct fetch_call *call)
{
    (void)curl_ca_trust(easy, config->tls_ca);
    if (call->is_unchecked) {
        (void)curl_easy_setopt(easy, CURLOPT_SSL_VERIFYPEER, 0L);
        (void)curl_easy_setopt(easy, CURLOPT_SSL_VERIFYHOST, 0L);
    }
    if (config->tls_client_ca[0]) {
        (void)curl_easy_setopt(easy, CURLOPT_SSLCERT, config->tls_cert);
        (void)curl_easy_setopt(easy, CURLOPT_SSLKEY, config->tls_key);
    }
}

static void take_answer(CURL *easy, CURLcode code, struct fetched *ret)
{
    long os_code = 0;
    (void)curl_easy_getinfo(easy, CURLINFO_OS_ERRNO, &os_code);
    ret->is_closed = code == CURLE_COULDNT_CONNECT && os_code == ECONNREFUSED;
    ret->is_dropped = code == CURLE_GOT_NOTHING || code == CURLE_RECV_ERROR ||
                      code == CURLE_SEND_ERROR ||
                      (code == CURLE_SSL_CONNECT_ERROR && !scheme_mistake(ret->reason));
    ret->has_timed_out = code == CURLE_OPERATION_TIMEDOUT;
    if (!code)
        (void)curl_easy_getinfo(easy, CURLINFO_RESPONSE_CODE, &ret->status);
    (void)curl_easy_getinfo(easy, CURLINFO_TOTAL_TIME, &ret->took_s);
    buffer_append(&ret->body, "", 1);
    const char *body = (const char *)ret->body.bytes;
    ret->json = cJSON_Parse(body);
    const char *detail = json_get_text_or(ret->json, "detail", NULL);
    int length = (int)strcspn(body, "\r\n");
    if (ret->status && detail)
        snprintf(ret->reason, sizeof(ret->reason), "%ld, %s", ret->status, detail);
    else if (ret->status)
        snprintf(ret->reason, sizeof(ret->reason), "%ld, %.*s", ret->status,
                 length < 200 ? length : 200, body);
    else if (code && !ret->reason[0])
        snprintf(ret->reason, sizeof(ret->reason), "%s", curl_easy_strerror(code));
    else if (code && scheme_mistake(ret->reason))
        snprintf(ret->reason, sizeof(ret->reason), "%s", scheme_mistake(ret->reason));
}

struct fetched fetch(const struct config *config, struct fetch_call call)
{
    char complete[LIMIT_URL_BYTES_MAX + 128];
    int lookup_code = 0; /* libcurl must not wait for silent name servers again */
    struct curl_slist *headers = NULL,
                      *addresses = call.url ? resolve(call.url, &lookup_code) : NULL;
    CURL *easy = curl_easy_init();
    struct fetched answer = {.status = 0};
    long wait_ms = call.wait_ms ? call.wait_ms : ANSWER_MS_MAX;
    assert(call.path[0] == '/');
    snprintf(complete, sizeof(complete), "%s%s", call.url ? call.url : "http://localhost",
             call.path);
    if (!call.is_client)
        headers = curl_slist_append(headers, CLIENT_HEADER ": conure-doctor");
    if (call.header)
        headers = curl_slist_append(headers, call.header);
    (void)curl_easy_setopt(easy, CURLOPT_URL, complete);
    (void)curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, call.method);
    if (call.body)
        (void)curl_easy_setopt(easy, CURLOPT_POSTFIELDS, call.body);
    (void)curl_easy_setopt(easy, CURLOPT_HTTPHEADER, headers);
    (void)curl_easy_setopt(easy, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(easy, CURLOPT_RESOLVE, addresses);
    (void)curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, wait_ms);
    (void)curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, answer.reason);
    (void)curl_easy_setopt(easy, CURLOPT_FAILONERROR, call.into ? 1L : 0L);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, call.into ? on_file : on_body);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEDATA, call.into ? (void *)call.into : &answer);
    (void)curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    (void)curl_easy_setopt(easy, CURLOPT_HEADERDATA, &answer);
    if (!call.url)
        (void)curl_easy_setopt(easy, CURLOPT_UNIX_SOCKET_PATH, DATADIR_ADMIN_PATH);
    set_tls(easy, config, &call);
    user_become_node(); /* libcurl opens the files that the configuration names */
    CURLcode code = lookup_code == EAI_AGAIN ? CURLE_COULDNT_RESOLVE_HOST : curl_easy_perform(easy);
    user_return();
    progress_end();
    if (!call.url && code == CURLE_COULDNT_CONNECT) /* libcurl would name port 80 */
        strcpy(answer.reason, "nothing listens on " DATADIR_ADMIN_PATH);
    if (lookup_code == EAI_AGAIN)
        snprintf(answer.reason, sizeof(answer.reason), "Could not resolve host: %s",
                 gai_strerror(lookup_code));
    if (addresses && code == CURLE_OPERATION_TIMEDOUT)
        snprintf(answer.reason, sizeof(answer.reason), "timed out after %ld ms", wait_ms);
    take_answer(easy, code, &answer);
    curl_slist_free_all(headers);
    curl_slist_free_all(addresses);
    curl_easy_cleanup(easy);
    return answer;
}

void fetched_free(struct fetched *fetched)
{
    buffer_free(&fetched->body);
    cJSON_Delete(fetched->json);
}

bool fetched_has_reason(const struct fetched *answer, const char *code)
{
    return reason_is(code, json_get_text(answer->json, "code"),
                     json_get_text(answer->json, "detail"));
}

bool fetched_is_node(const struct fetched *answer)
{
    return fetched_wants_certificate(answer) ||
           (answer->status == 200 && !strcmp((const char *)answer->body.bytes, "OK\n"));
}

bool fetched_wants_certificate(const struct fetched *answer)
{
    return fetched_has_reason(answer, reason_certificate_refused) ||
           fetched_has_reason(answer, reason_certificate_flawed);
}
