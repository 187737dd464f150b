/* URLs: encoding keys, parsing --server, and resolving redirects. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"
#include "repl/client/limits.h"

#include <stdbool.h>

/* Encodes every byte except letters, digits and "-._~" as %XX (RFC 3986, 2.1 to 2.3). */
void url_append_encoded(struct buffer *into, const char *bytes, size_t length);

/* Appends "&NAME=VALUE"; nothing if the value is NULL. */
void url_append_parameter(struct buffer *into, const char *name, const char *value);

/* Appends "&NAME=MOMENT". Times without a zone are those of this machine, so they are converted; the server
 * checks the rest. Nothing if the text is NULL. */
void url_append_moment(struct buffer *into, const char *name, const char *text);

#define URL_SOCKET_BYTES 108u /* as in struct sockaddr_un */

struct url_servers {
    char urls[REPL_SERVERS_MAX][LIMIT_URL_BYTES_MAX]; /* without a slash at the end */
    bool may_be_https
        [REPL_SERVERS_MAX]; /* it is on another machine, and was given without a scheme */
    unsigned count;
    char socket[URL_SOCKET_BYTES]; /* the Unix socket of the only server; "": the URLs are used */
    bool is_missing;               /* the path that url_use_socket got did not exist yet */
};

/* Parses "URL[,URL...]". The scheme defaults to http and the host to localhost, so host:port and
 * :port are valid. -EINVAL with what is allowed. */
int url_parse_servers(const char *text, struct url_servers *ret_servers, struct error *error);
/* The same, but the servers are added to those that are there. */
int url_add_servers(struct url_servers *servers, const char *text, struct error *error);
/* Changes the default scheme to https for the servers on other machines. */
void url_prefer_https(struct url_servers *servers);

/* Whether each of `some` is among `all`. A Unix socket never is. */
bool url_servers_contain(const struct url_servers *all, const struct url_servers *some);

/* Uses run/admin.sock of the node with this data directory, or the socket with this path. */
int url_use_socket(const char *path, struct url_servers *ret_servers, struct error *error);

/* Replaces `base` by `location`, relative to it (RFC 3986, 5). -EINVAL if the result is not an http or
 * https URL or is too long. */
int url_resolve(char base[REPL_URL_BYTES_MAX], const char *location);

/* The length of the URL's first part, "http://host:port". */
int url_server_length(const char *url);
