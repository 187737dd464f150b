#include "httpd/http/problem.h"

#include "common/json_writer.h"

#include <stdarg.h>
#include <stdio.h>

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

void problem_append(struct buffer *into, const struct problem *problem)
{
    JSON_BEGIN(into, JSON_ALONE, "title", http_status_reason(problem->status));
    JSON_ADD(into, "status", problem->status, "detail", problem->detail);
    if (problem->code && problem->code[0])
        JSON_ADD(into, "code", problem->code);
    if (problem->outcome_unknown)
        JSON_ADD(into, "outcome", "unknown");
    if (problem->has_revision)
        JSON_ADD(into, "revision", problem->revision);
    if (problem->oldest_revision)
        JSON_ADD(into, "oldest_revision", problem->oldest_revision);
    if (problem->leader)
        JSON_ADD(into, "leader", problem->leader);
    if (problem->leader && problem->leader[0])
        JSON_ADD(into, "leader_id", problem->leader_id, "leader_url", problem->leader_url);
    json_end_line(into);
}

void problem_challenge(const struct problem *problem, char into[PROBLEM_CHALLENGE_BYTES])
{
    const char *reason = problem->token_error;
    snprintf(into, PROBLEM_CHALLENGE_BYTES, "Bearer realm=\"ConureDB\"%s%s%s",
             reason ? ", error=\"" : "", reason ? reason : "", reason ? "\"" : "");
}
