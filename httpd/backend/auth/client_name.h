/* The name of a client, as the history, the logs and the load reports show it:
 *
 * | name        | client                                                      |
 * |-------------|-------------------------------------------------------------|
 * | token:ID    | has this token, or a certificate that names it              |
 * | user:NAME   | is this user of etcd's Auth API, by login or by certificate |
 * | cert:NAME   | is neither, but has a certificate with this common name     |
 * | admin       | uses run/admin.sock                                         |
 * | anonymous   | any other                                                   |
 *
 * ID and NAME are empty if the token or user was revoked before the first call. */
#pragma once

#include "httpd/http/request.h"

/* Computes the name. Use client_name. */
void client_name_update(const struct request *request);

/* At most HTTPD_CLIENT_NAME_BYTES_MAX bytes, which a NUL follows. NAME may contain any bytes, so escape
 * it. The result is cached in the connection, and valid until the next call for that connection. */
static inline struct bytes client_name(const struct request *request)
{
    const struct request_credentials *cached = request->credentials;
    if (!cached->name_bytes || cached->named_token != request->token)
        client_name_update(request);
    return (struct bytes){cached->name, cached->name_bytes};
}
