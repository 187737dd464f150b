#include "deploy/admin/base/url.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

const char *url_after_scheme(const char *url)
{
    const char *end = strstr(url, "://");
    return end ? end + strlen("://") : NULL;
}

bool url_is_https(const char *url)
{
    return !strncasecmp(url, "https://", strlen("https://"));
}

int url_parse(const char *url, struct config_address *ret_address, struct error *error)
{
    if (strncmp(url, "https://", strlen("https://")) != 0 &&
        strncmp(url, "http://", strlen("http://")) != 0)
        return error_set(error, -EINVAL, "expected http://HOST:PORT or https://HOST:PORT");
    return config_parse_address(url_after_scheme(url), ret_address, error);
}

const char *url_split(const char *url, char ret_host[LIMIT_HOST_BYTES_MAX])
{
    const char *host = url_after_scheme(url), *colon = strrchr(url, ':');
    if (!host || colon <= host)
        return NULL;
    int brackets = *host == '[';
    (void)snprintf(ret_host, LIMIT_HOST_BYTES_MAX, "%.*s", (int)(colon - host) - 2 * brackets,
                   host + brackets);
    return colon + 1;
}
