/* A build with the headers of an early libcurl, which runs with a later one. */
#include "tests/unit/unit.h"

#include <curl/curl.h>
#include <stdarg.h>
#include <string.h>

#undef CURL_AT_LEAST_VERSION
#define CURL_AT_LEAST_VERSION(major, minor, patch) 0
#pragma GCC diagnostic ignored "-Wdeprecated-declarations" /* the options of early versions */
#include "common/curl_ca.h"

static long cache_s = -1;

/* The library says which option a number means. */
static bool is_option(CURLoption option, const char *name)
{
    const struct curl_easyoption *known = curl_easy_option_by_id(option);
    return known && strcmp(known->name, name) == 0;
}

CURLcode __wrap_curl_easy_setopt(CURL *easy, CURLoption option, ...);
CURLcode __wrap_curl_easy_setopt(CURL *easy, CURLoption option, ...)
{
    va_list value;
    (void)easy;
    va_start(value, option);
    if (is_option(option, "CA_CACHE_TIMEOUT"))
        cache_s = va_arg(value, long);
    va_end(value);
    return CURLE_OK;
}

START_TEST(test_later_libcurl_does_not_cache_the_cas)
{
    ck_assert(curl_ca_trust_only(NULL, "ca.pem"));
    ck_assert_int_eq(cache_s, 0);
    ck_assert(is_option(CURLOPT_QUICK_EXIT, "QUICK_EXIT"));
}
END_TEST

UNIT_MAIN("curl_ca", test_later_libcurl_does_not_cache_the_cas)
