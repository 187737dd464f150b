#include "httpd/api/ttl.h"

#include "common/config/config.h"
#include "common/text.h"

#include <string.h>

_Static_assert(LIMIT_TTL_MS_MIN == 1000 && LIMIT_TTL_MS_MAX == 8784ull * 60 * 60 * 1000,
               "TTL_ALLOWED names the limits");

bool ttl_read_duration(const void *text, size_t length, uint64_t ms_min, uint64_t ms_max,
                       uint64_t *ret_ms)
{
    char copy[24] = ""; /* with a NUL */
    if (length >= sizeof(copy) || memchr(text, '\0', length))
        return false;
    memcpy(copy, text, length);
    return !config_parse_time_ms(copy, ret_ms, NULL) && *ret_ms >= ms_min && *ret_ms <= ms_max;
}

bool ttl_read(const void *text, size_t length, uint64_t *ret_ttl_ms)
{
    return ttl_read_duration(text, length, LIMIT_TTL_MS_MIN, LIMIT_TTL_MS_MAX, ret_ttl_ms);
}

bool ttl_read_json(struct json_reader *json, uint64_t *ret_ttl_ms)
{
    struct json_text text;
    if (json_peek(json) == '"')
        return json_read_string(json, &text) && ttl_read(text.bytes, text.length, ret_ttl_ms);
    const uint8_t *number = json->at;
    return json_skip_value(json) && ttl_read(number, (size_t)(json->at - number), ret_ttl_ms);
}

int ttl_read_query(const struct uri *uri, struct key_lease *ret_lease, struct problem *problem)
{
    const struct uri_parameter *ttl = uri_find(uri, "ttl"), *lease = uri_find(uri, "lease");
    if (ttl && lease)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter ttl: cannot be combined with lease");
    if (ttl && !ttl_read(ttl->value, ttl->value_bytes, &ret_lease->ttl_ms))
        return problem_set(problem, HTTP_BAD_REQUEST, "query parameter ttl: must be " TTL_ALLOWED);
    if (lease &&
        (!text_read_number(lease->value, lease->value_bytes, &ret_lease->id) || !ret_lease->id))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter lease: must be the id of a lease, a number from 1");
    return 0;
}
