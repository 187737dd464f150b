/* Which CAs and protocols a client of libcurl trusts, in all its versions since 7.74. */
#pragma once

#include <curl/curl.h>
#include <stdbool.h>

/* Trusts only the CAs in the file, which is read for each connection. By default, libcurl also trusts
 * the folder of the system, and without a folder it caches the file for a day. */
static inline bool curl_ca_trust_only(CURL *easy, const char *path)
{
    /* These fail only if the TLS backend lacks the feature. */
    (void)curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
#if CURL_AT_LEAST_VERSION(7, 87, 0) /* earlier ones have no cache */
    (void)curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
#endif
    return !curl_easy_setopt(easy, CURLOPT_CAINFO, path);
}

static inline bool curl_allow_only_http(CURL *easy)
{
#if CURL_AT_LEAST_VERSION(7, 85, 0)
    return !curl_easy_setopt(easy, CURLOPT_PROTOCOLS_STR, "http,https");
#else
    return !curl_easy_setopt(easy, CURLOPT_PROTOCOLS, (long)(CURLPROTO_HTTP | CURLPROTO_HTTPS));
#endif
}
