/* cJSON is too lenient in two places: it ends a string at an escaped NUL, and it ignores bytes
 * after the object. This code checks both. */
#include "httpd/api/fields.h"

#include <cjson/cJSON.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

static int fail(struct problem *problem, const char *reason)
{
    return problem_set(problem, HTTP_BAD_REQUEST, "the body %s", reason);
}

/* A NUL as a byte or an escape. No field may have one. */
static bool has_nul(const char *text, size_t length)
{
    static const char escape[] = "\\u0000";
    return memchr(text, '\0', length) || memmem(text, length, escape, strlen(escape));
}

static cJSON *parse(const char *text, size_t length)
{
    const char *end = NULL;
    cJSON *object = cJSON_ParseWithLengthOpts(text, length, &end, false);
    while (object && end < text + length && strchr(" \t\r\n", *end))
        end++;
    if (object && end == text + length)
        return object;
    cJSON_Delete(object);
    return NULL;
}

static struct field *find_field(struct field *fields, unsigned count, const char *name)
{
    for (unsigned i = 0; i < count; i++)
        if (!strcasecmp(fields[i].name, name))
            return &fields[i];
    return NULL;
}

static int fail_unknown(const struct field *fields, unsigned count, const char *name,
                        struct problem *problem)
{
    char names[128] = "";
    for (unsigned i = 0; i < count; i++) {
        size_t length = strlen(names);
        snprintf(names + length, sizeof(names) - length, "%s%s", i ? " and " : "", fields[i].name);
    }
    return problem_set(problem, HTTP_BAD_REQUEST, "unknown member '%.64s'; allowed: %s", name,
                       names);
}

static int read_field(struct field *field, const cJSON *member, struct problem *problem)
{
    struct error error = {""};
    const char *text = cJSON_GetStringValue(member);
    if (field->is_given)
        return problem_set(problem, HTTP_BAD_REQUEST, "%s is given twice", field->name);
    if (!text)
        return problem_set(problem, HTTP_BAD_REQUEST, "%s must be a string: %s", field->name,
                           field->description);
    if (field->parse(text, field->into, &error))
        return problem_set(problem, HTTP_BAD_REQUEST, "%s: invalid value '%.64s': %s", field->name,
                           text, error.text);
    field->is_given = true;
    return 0;
}

static int check_required(const struct field *fields, unsigned count, struct problem *problem)
{
    for (unsigned i = 0; i < count; i++)
        if (!fields[i].is_given && !fields[i].is_optional)
            return problem_set(problem, HTTP_BAD_REQUEST, "missing %s: %s", fields[i].name,
                               fields[i].description);
    return 0;
}

int fields_read(const void *body, size_t body_bytes, struct field *fields, unsigned fields_count,
                struct problem *problem)
{
    int status = 0;
    cJSON *member;
    if (body_bytes == 0)
        return fail(problem, "is empty; it must be a JSON object");
    if (has_nul(body, body_bytes))
        return fail(problem, "contains a NUL");
    cJSON *object = parse(body, body_bytes);
    if (!object)
        return fail(problem, "is not valid JSON");
    if (!cJSON_IsObject(object))
        status = fail(problem, "is not a JSON object");
    for (member = object->child; member && !status; member = member->next) {
        struct field *field = find_field(fields, fields_count, member->string);
        status = field ? read_field(field, member, problem)
                       : fail_unknown(fields, fields_count, member->string, problem);
    }
    cJSON_Delete(object);
    return status ? status : check_required(fields, fields_count, problem);
}
