/* What a client is told if its URL has the wrong scheme. A node responds to such a client in plain HTTP,
 * with 400 and one of these texts. A client that expects TLS cannot read that, so the programs of
 * ConureDB derive the text from the error of libcurl. */
#pragma once

#include <string.h>

#define SCHEME_NEEDS_HTTPS "this port uses TLS: use https:// instead of http://"
#define SCHEME_NEEDS_HTTP "this port does not use TLS: use http:// instead of https://"

/* Returns one of these for a text of CURLOPT_ERRORBUFFER, or NULL if it is about another error. The
 * codes of libcurl are too general to tell. */
static inline const char *scheme_mistake(const char *curl_error)
{
    static const char *const signs[][2] = {
        {"HTTP/0.9", SCHEME_NEEDS_HTTPS}, /* a node before 0.5 responds with an alert of TLS */
        {"wrong version number", SCHEME_NEEDS_HTTP},   /* OpenSSL */
        {"packet length too long", SCHEME_NEEDS_HTTP}, /* some versions of OpenSSL 3 */
        {"unexpected TLS packet", SCHEME_NEEDS_HTTP},  /* GnuTLS */
    };
    for (size_t i = 0; i < sizeof(signs) / sizeof(*signs); i++)
        if (strstr(curl_error, signs[i][0]))
            return signs[i][1];
    return NULL;
}
