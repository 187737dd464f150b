#include "repl/client/url.h"

#include "common/config/moment.h"
#include "common/config/value.h"
#include "common/datadir.h"

#include <curl/curl.h>
#include <errno.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

void url_append_encoded(struct buffer *into, const char *bytes, size_t length)
{
    char *text = curl_easy_escape(nullptr, length ? bytes : "", (int)length);
    if (!text)
        memory_fail(length);
    buffer_append(into, text, strlen(text));
    curl_free(text);
}

void url_append_parameter(struct buffer *into, const char *name, const char *value)
{
    if (!value)
        return;
    buffer_printf(into, "&%s=", name);
    url_append_encoded(into, value, strlen(value));
}

void url_append_moment(struct buffer *into, const char *name, const char *text)
{
    struct moment moment;
    char time[48];
    if (text && moment_parse(text, &moment) && moment.kind == MOMENT_TIME) {
        time_t seconds = (time_t)(moment.value / 1000);
        struct tm parts;
        size_t length =
            strftime(time, sizeof(time), "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &parts));
        snprintf(time + length, sizeof(time) - length, ".%03uZ", (unsigned)(moment.value % 1000));
        text = time;
    }
    url_append_parameter(into, name, text);
}

static bool url_is_http(CURLU *url)
{
    char *scheme = NULL;
    bool is_http = !curl_url_get(url, CURLUPART_SCHEME, &scheme, 0) &&
                   (!strcmp(scheme, "http") || !strcmp(scheme, "https"));
    curl_free(scheme);
    return is_http;
}

/* Copies the URL's text. -EINVAL if it has a query that is not allowed, or is not an HTTP URL. */
static int url_text(CURLU *url, bool allow_query, char *into, size_t into_bytes)
{
    char *text = NULL, *query = NULL;
    int code = -EINVAL;
    if (url_is_http(url) && !curl_url_get(url, CURLUPART_URL, &text, 0) &&
        strlen(text) < into_bytes &&
        (allow_query || curl_url_get(url, CURLUPART_QUERY, &query, 0) == CURLUE_NO_QUERY)) {
        strcpy(into, text);
        code = 0;
    }
    curl_free(text);
    curl_free(query);
    return code;
}

/* libcurl resolves the names below localhost by itself. */
static bool url_is_local(CURLU *url)
{
    char *host = nullptr;
    bool is_local = !curl_url_get(url, CURLUPART_HOST, &host, 0) &&
                    (config_is_loopback(host) || !fnmatch("*.localhost", host, 0) ||
                     !strcmp(host, "[::1]") || !strcmp(host, "0.0.0.0"));
    curl_free(host);
    return is_local;
}

/* Adds one server. Its URL leaves space for the s of https. */
static int url_add_server(struct url_servers *servers, const char *text, size_t length)
{
    char whole[LIMIT_URL_BYTES_MAX + 32], *into = servers->urls[servers->count];
    bool has_scheme = memmem(text, length, "://", 3);
    if (!length)
        return -EINVAL;
    snprintf(whole, sizeof(whole), "%s%s%.*s", has_scheme ? "" : "http://",
             text[0] == ':' ? "localhost" : "", (int)length, text);
    CURLU *url = curl_url();
    int code = -EINVAL;
    if (url && !curl_url_set(url, CURLUPART_URL, whole, 0))
        code = url_text(url, false, into, LIMIT_URL_BYTES_MAX - !has_scheme);
    if (!code)
        servers->may_be_https[servers->count++] = !has_scheme && !url_is_local(url);
    curl_url_cleanup(url);
    for (size_t end = code ? 0 : strlen(into); end > 0 && into[end - 1] == '/'; end--)
        into[end - 1] = '\0';
    return code;
}

int url_add_servers(struct url_servers *servers, const char *text, struct error *error)
{
    do {
        const char *name = text + strspn(text, " ");
        size_t length = strcspn(name, ",");
        text = name + length;
        while (length && name[length - 1] == ' ')
            length--;
        if (servers->count == REPL_SERVERS_MAX)
            return error_set(error, -EINVAL, "at most %u servers are allowed", REPL_SERVERS_MAX);
        if (length >= LIMIT_URL_BYTES_MAX)
            return error_set(error, -EINVAL, "a URL may have at most %zu bytes",
                             (size_t)LIMIT_URL_BYTES_MAX - 1);
        if (url_add_server(servers, name, length))
            return error_set(error, -EINVAL,
                             "invalid server \"%.*s\": use http://host:port, host:port or :port",
                             (int)length, name);
    } while (*text++);
    return 0;
}

int url_parse_servers(const char *text, struct url_servers *ret_servers, struct error *error)
{
    struct url_servers servers = {};
    int code = url_add_servers(&servers, text, error);
    if (!code)
        *ret_servers = servers;
    return code;
}

void url_prefer_https(struct url_servers *servers)
{
    for (unsigned i = 0; i < servers->count; i++) {
        char *colon = servers->urls[i] + strlen("http");
        if (!servers->may_be_https[i])
            continue;
        memmove(colon + 1, colon, strlen(colon) + 1);
        *colon = 's';
        servers->may_be_https[i] = false;
    }
}

bool url_servers_contain(const struct url_servers *all, const struct url_servers *some)
{
    for (unsigned i = 0; i < some->count; i++) {
        unsigned k = 0;
        while (k < all->count && strcmp(all->urls[k], some->urls[i]))
            k++;
        if (k == all->count)
            return false;
    }
    return !some->socket[0];
}

int url_use_socket(const char *path, struct url_servers *ret_servers, struct error *error)
{
    struct url_servers servers = {.urls = {"http://localhost"}, .count = 1};
    struct stat status;
    servers.is_missing = stat(path, &status) < 0;
    if (servers.is_missing && (errno != ENOENT || !path[0]))
        return error_set_errno(error, -errno, "cannot use it");
    bool is_directory =
        servers.is_missing ? fnmatch("*.sock", path, 0) != 0 : S_ISDIR(status.st_mode);
    const char *name = is_directory ? "/" DATADIR_ADMIN_PATH : "";
    if (snprintf(servers.socket, sizeof(servers.socket), "%s%s", path, name) >=
        (int)sizeof(servers.socket))
        return error_set(error, -EINVAL, "the path is too long; change to the directory and use .");
    *ret_servers = servers;
    return 0;
}

int url_resolve(char base[REPL_URL_BYTES_MAX], const char *location)
{
    CURLU *url = curl_url();
    int code = -EINVAL;
    if (url && !curl_url_set(url, CURLUPART_URL, base, 0) &&
        !curl_url_set(url, CURLUPART_URL, location, 0))
        code = url_text(url, true, base, REPL_URL_BYTES_MAX);
    curl_url_cleanup(url);
    return code;
}

int url_server_length(const char *url)
{
    const char *host = strstr(url, "://");
    host = host ? host + 3 : url;
    return (int)(host - url + (long)strcspn(host, "/?"));
}
