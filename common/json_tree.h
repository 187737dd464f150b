/* Members of the objects that cJSON has parsed. Names are case-sensitive, and `object` may be NULL. */
#pragma once

#include <cjson/cJSON.h>

static inline const cJSON *json_get(const cJSON *object, const char *name)
{
    return cJSON_GetObjectItemCaseSensitive(object, name);
}

/* Returns `fallback` if the member is missing or not a string. */
static inline const char *json_get_text_or(const cJSON *object, const char *name,
                                           const char *fallback)
{
    const char *text = cJSON_GetStringValue(json_get(object, name));
    return text ? text : fallback;
}

static inline const char *json_get_text(const cJSON *object, const char *name)
{
    return json_get_text_or(object, name, "");
}

/* Returns `fallback` if the member is missing or not a number. */
static inline double json_get_number(const cJSON *object, const char *name, double fallback)
{
    const cJSON *member = json_get(object, name);
    return cJSON_IsNumber(member) ? member->valuedouble : fallback;
}
