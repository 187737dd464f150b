/* Replaces the part of libcurl with which raftd asks its seeds. Each transfer is a task. An eventfd stands for
 * the sockets, and tells the event loop that a transfer has ended. */
#define CURL_DISABLE_TYPECHECK
#include "tests/search/cluster/machine/descriptors.h"
#include "tests/search/cluster/machine/http.h"

#include <curl/curl.h>
#include <stdarg.h>
#include <stdlib.h>

struct multi {
    curl_socket_callback watch;
    void *context;
    int event_fd;
    LIST_HEAD(, easy) ended;
};

struct easy {
    char *url;
    const char *body;
    const struct curl_slist *headers;
    long timeout_ms;
    curl_write_callback write;
    void *context;
    struct multi *multi; /* NULL: it was removed, so nobody waits for it */
    struct http http;
    CURLMsg message;
    LIST_ENTRY(easy) link;
};

static void *transfer(void *context)
{
    struct easy *easy = context;
    struct http *http = &easy->http;
    struct buffer request = {0};
    uint64_t until_us = now_us + (uint64_t)easy->timeout_ms * MS;
    const char *path = strrchr(easy->url, '/');
    buffer_printf(&request, "%s %s", easy->body ? "POST" : "GET", path);
    for (const struct curl_slist *each = easy->multi ? easy->headers : NULL; each;
         each = each->next)
        buffer_printf(&request, "\n%s", each->data);
    buffer_printf(&request, "\n\n%s%c", easy->body && easy->multi ? easy->body : "", '\0');
    http_begin(http, &machines[path[-1] - '0'], "http", (char *)request.bytes, until_us);
    while (http_continue(http, until_us))
        continue;
    http_close(http);
    buffer_free(&request);
    if (!easy->multi)
        return NULL;
    easy->write((char *)http->body.bytes, 1, http->body.length, easy->context);
    easy->message = (CURLMsg){.msg = CURLMSG_DONE, .easy_handle = easy};
    easy->message.data.result = http->is_complete    ? CURLE_OK
                                : now_us >= until_us ? CURLE_OPERATION_TIMEDOUT
                                : http->was_sent     ? CURLE_RECV_ERROR
                                                     : CURLE_COULDNT_CONNECT;
    LIST_INSERT_HEAD(&easy->multi->ended, easy, link);
    event_send(easy->multi->event_fd);
    return NULL;
}

CURLcode(curl_easy_setopt)(CURL *handle, CURLoption option, ...)
{
    struct easy *easy = handle;
    va_list values;
    va_start(values, option);
    if (option == CURLOPT_URL)
        easy->url = memory_copy_string(va_arg(values, char *));
    else if (option == CURLOPT_POSTFIELDS)
        easy->body = va_arg(values, char *);
    else if (option == CURLOPT_HTTPHEADER)
        easy->headers = va_arg(values, struct curl_slist *);
    else if (option == CURLOPT_TIMEOUT_MS)
        easy->timeout_ms = va_arg(values, long);
    else if (option == CURLOPT_WRITEFUNCTION)
        easy->write = va_arg(values, curl_write_callback);
    else if (option == CURLOPT_WRITEDATA)
        easy->context = va_arg(values, void *);
    va_end(values);
    return CURLE_OK;
}

CURLcode(curl_easy_getinfo)(CURL *handle, CURLINFO info, ...)
{
    va_list values;
    va_start(values, info);
    if (info == CURLINFO_RESPONSE_CODE)
        *va_arg(values, long *) = ((struct easy *)handle)->http.status;
    va_end(values);
    return CURLE_OK;
}

CURLMcode(curl_multi_setopt)(CURLM *handle, CURLMoption option, ...)
{
    struct multi *multi = handle;
    va_list values;
    va_start(values, option);
    if (option == CURLMOPT_SOCKETFUNCTION)
        multi->watch = va_arg(values, curl_socket_callback);
    else if (option == CURLMOPT_SOCKETDATA)
        multi->context = va_arg(values, void *);
    va_end(values);
    return CURLM_OK;
}

CURLMcode curl_multi_add_handle(CURLM *handle, CURL *easy)
{
    struct multi *multi = ((struct easy *)easy)->multi = handle;
    if (!multi->event_fd)
        multi->watch(easy, multi->event_fd = event_open(), CURL_POLL_IN, multi->context, NULL);
    task_start(running_process(), transfer, easy);
    return CURLM_OK;
}

CURLMsg *curl_multi_info_read(CURLM *handle, int *ret_left)
{
    struct multi *multi = handle;
    struct easy *easy = LIST_FIRST(&multi->ended);
    event_clear(multi->event_fd);
    if (easy)
        LIST_REMOVE(easy, link);
    return easy ? &easy->message : NULL;
}

/* Handles are never freed, because a task may still use them. */
/* clang-format off */
CURL *curl_easy_init(void) { return memory_new_zeroed(1, sizeof(struct easy)); }
CURLM *curl_multi_init(void) { return memory_new_zeroed(1, sizeof(struct multi)); }
CURLMcode curl_multi_remove_handle(CURLM *multi, CURL *easy) { ((struct easy *)easy)->multi = NULL; return CURLM_OK; }
CURLMcode curl_multi_socket_action(CURLM *multi, curl_socket_t fd, int events, int *running) { return CURLM_OK; }
CURLMcode curl_multi_assign(CURLM *multi, curl_socket_t fd, void *context) { return CURLM_OK; }
CURLMcode curl_multi_cleanup(CURLM *multi) { return CURLM_OK; }
CURLcode curl_global_init(long flags) { return CURLE_OK; }
void curl_easy_cleanup(CURL *easy) {}
void curl_global_cleanup(void) {}
/* clang-format on */
