#include "httpd/http/problem.h"

#include "common/buffer.h"

#include <cjson/cJSON.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct {
    unsigned status;
    enum overrun limit;
} implied[] = {
    {HTTP_REQUEST_TIMEOUT, OVERRUN_REQUEST_TIME},
    {HTTP_CONTENT_TOO_LARGE, OVERRUN_REQUEST_SIZE},
    {HTTP_URI_TOO_LONG, OVERRUN_HEADER_SIZE},
    {HTTP_FIELDS_TOO_LARGE, OVERRUN_HEADER_SIZE},
};

int problem_set(struct problem *problem, unsigned status, const char *format, ...)
{
    va_list arguments;
    *problem =
        (struct problem){.status = status, .retry_after_s = status == HTTP_SERVICE_UNAVAILABLE};
    for (unsigned i = 0; i < sizeof(implied) / sizeof(*implied); i++)
        if (implied[i].status == status)
            problem->limit = implied[i].limit;
    va_start(arguments, format);
    (void)vsnprintf(problem->detail, sizeof(problem->detail), format, arguments);
    va_end(arguments);
    for (char *at = problem->detail; *at; at++)
        if (*at < 0x20 || *at > 0x7e)
            *at = '?';
    return (int)status;
}

void json_add_number(cJSON *object, const char *name, uint64_t number)
{
    char digits[24];
    snprintf(digits, sizeof(digits), "%llu", (unsigned long long)number);
    cJSON_AddRawToObject(object, name, digits);
}

static void problem_add_members(const struct problem *problem, cJSON *object)
{
    if (problem->code && problem->code[0])
        cJSON_AddStringToObject(object, "code", problem->code);
    if (problem->outcome_unknown)
        cJSON_AddStringToObject(object, "outcome", "unknown");
    if (problem->has_revision)
        json_add_number(object, "revision", problem->revision);
    if (problem->oldest_revision)
        json_add_number(object, "oldest_revision", problem->oldest_revision);
    if (problem->leader)
        cJSON_AddStringToObject(object, "leader", problem->leader);
    if (problem->leader && problem->leader[0]) {
        cJSON_AddStringToObject(object, "leader_id", problem->leader_id);
        cJSON_AddStringToObject(object, "leader_url", problem->leader_url);
    }
}

void problem_challenge(const struct problem *problem, char into[PROBLEM_CHALLENGE_BYTES])
{
    const char *reason = problem->token_error;
    snprintf(into, PROBLEM_CHALLENGE_BYTES, "Bearer realm=\"ConureDB\"%s%s%s",
             reason ? ", error=\"" : "", reason ? reason : "", reason ? "\"" : "");
}

char *json_to_line(cJSON *object)
{
    char *text = cJSON_PrintUnformatted(object);
    cJSON_Delete(object);
    if (!text)
        memory_fail(0);
    size_t length = strlen(text);
    text = memory_resize(text, length + 2);
    memcpy(text + length, "\n", 2);
    return text;
}

char *problem_render(const struct problem *problem)
{
    cJSON *object = cJSON_CreateObject();
    cJSON_AddStringToObject(object, "title", http_status_reason(problem->status));
    cJSON_AddNumberToObject(object, "status", problem->status);
    cJSON_AddStringToObject(object, "detail", problem->detail);
    problem_add_members(problem, object);
    return json_to_line(object);
}
