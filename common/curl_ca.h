/* Which CAs a client of libcurl trusts. */
#pragma once

#include <curl/curl.h>
#include <stdbool.h>

/* Trusts only the CAs in the file, which is read for each connection. By default, libcurl also trusts
 * the folder of the system, and without a folder it caches the file for a day. */
static inline bool curl_ca_trust_only(CURL *easy, const char *path)
{
    /* These fail only if the TLS backend lacks the feature. */
    (void)curl_easy_setopt(easy, CURLOPT_CAPATH, NULL);
    (void)curl_easy_setopt(easy, CURLOPT_CA_CACHE_TIMEOUT, 0L);
    return !curl_easy_setopt(easy, CURLOPT_CAINFO, path);
}
