#include "repl/client/url.h"

#include "common/config/moment.h"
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
    static const char digits[] = "0123456789ABCDEF";
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~";
    for (size_t i = 0; i < length; i++) {
        unsigned char byte = (unsigned char)bytes[i];
        char coded[3] = {'%', digits[byte >> 4], digits[byte & 15]};
        bool is_plain = byte && strchr(plain, byte);
        buffer_append(into, is_plain ? &bytes[i] : coded, is_plain ? 1 : 3);
    }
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

static int url_parse_server(const char *text, char into[LIMIT_URL_BYTES_MAX])
{
    char whole[LIMIT_URL_BYTES_MAX + 32];
    const char *scheme = strstr(text, "://") ? "" : "http://";
    const char *host = text[0] == ':' ? "localhost" : "";
    if (!text[0] || strlen(text) >= LIMIT_URL_BYTES_MAX)
        return -EINVAL;
    snprintf(whole, sizeof(whole), "%s%s%s", scheme, host, text);
    CURLU *url = curl_url();
    int code = -EINVAL;
    if (url && !curl_url_set(url, CURLUPART_URL, whole, 0))
        code = url_text(url, false, into, LIMIT_URL_BYTES_MAX);
    curl_url_cleanup(url);
    for (size_t end = code ? 0 : strlen(into); end > 0 && into[end - 1] == '/'; end--)
        into[end - 1] = '\0';
    return code;
}

int url_parse_servers(const char *text, struct url_servers *ret_servers, struct error *error)
{
    struct url_servers servers = {.count = 0};
    for (;;) {
        char one[LIMIT_URL_BYTES_MAX];
        size_t length = strcspn(text, ",");
        if (servers.count == REPL_SERVERS_MAX)
            return error_set(error, -EINVAL, "at most %u servers are allowed", REPL_SERVERS_MAX);
        if (length >= sizeof(one))
            return error_set(error, -EINVAL, "a URL may have at most %zu bytes", sizeof(one) - 1);
        memcpy(one, text, length);
        one[length] = '\0';
        if (url_parse_server(one, servers.urls[servers.count]))
            return error_set(error, -EINVAL,
                             "invalid server \"%s\": use http://host:port, host:port or :port",
                             one);
        servers.count++;
        if (!text[length])
            break;
        text += length + 1;
    }
    *ret_servers = servers;
    return 0;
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
