#include "repl/client/changes.h"

#include "common/progress.h"
#include "repl/client/events.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int check(const struct invocation *invocation, const struct client_request *request,
                 enum client_result result, const struct error *error, uint64_t *ret_oldest)
{
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct record problem;
    if (!ret_oldest || result != CLIENT_ANSWERED || answer->status != 410)
        return request_check(invocation, request, result, error);
    if (!record_parse((char *)answer->body.bytes, answer->body.length, &problem) || !problem.oldest)
        return request_fail_malformed(invocation);
    *ret_oldest = problem.oldest;
    return EXIT_CODE_OK;
}

int changes_find_revision(const struct invocation *invocation, struct word prefix, const char *at,
                          uint64_t *ret_revision, uint64_t *ret_oldest)
{
    const struct buffer *body = &invocation->session->client.answer.body;
    struct error error = {""};
    struct record end;
    struct client_request request = {.method = "GET",
                                     .path = "/kv?prefix=",
                                     .operand = prefix,
                                     .query = invocation->options->stale
                                                  ? "&count_only=true&limit=1&stale=true"
                                                  : "&count_only=true&limit=1",
                                     .at = at};
    if (ret_oldest)
        *ret_oldest = 0;
    enum client_result result = request_send(invocation, &request, &error);
    int exit_code = check(invocation, &request, result, &error, ret_oldest);
    if (exit_code || (ret_oldest && *ret_oldest))
        return exit_code;
    if (!record_parse((char *)body->bytes, body->length, &end) || !end.is_end)
        return request_fail_malformed(invocation);
    *ret_revision = end.revision;
    return EXIT_CODE_OK;
}

struct reader {
    const struct changes *changes;
    uint64_t oldest; /* from the event `gone` */
    uint64_t count;
    bool is_complete, is_malformed;
};

static bool on_event(void *context, struct event *event)
{
    struct reader *reader = context;
    struct record record;
    if (event->data.length) {
        reader->is_malformed =
            !record_parse((char *)event->data.bytes, event->data.length, &record) ||
            !(record.has_key || record.oldest);
        reader->oldest = record.oldest;
        if (reader->is_malformed || reader->oldest)
            return false;
        record.is_deleted = !strcmp(event->type, "delete");
        progress_count("changes read", ++reader->count, 0);
        reader->is_complete = !reader->changes->on_change(reader->changes->context, &record);
    }
    /* An id with a dot is within a transaction. */
    reader->is_complete |=
        !strchr(event->id, '.') && strtoull(event->id, NULL, 10) >= reader->changes->until;
    return !reader->is_complete;
}

int changes_read(const struct changes *changes, uint64_t *ret_oldest)
{
    const struct invocation *invocation = changes->invocation;
    struct reader reader = {.changes = changes};
    struct events events = {.on_event = on_event, .context = &reader};
    struct lines lines = {.on_line = events_on_line, .context = &events};
    struct error error = {""};
    char query[128];
    if (ret_oldest)
        *ret_oldest = 0;
    if (changes->after >= changes->until)
        return EXIT_CODE_OK;
    snprintf(query, sizeof(query), "&from=%" PRIu64 "&until=%" PRIu64 "%s", changes->after + 1,
             changes->until, changes->query);
    if (changes->skip)
        snprintf(events.header, sizeof(events.header), EVENT_ID_HEADER "%" PRIu64 ".%" PRIu64,
                 changes->after + 1, changes->skip);
    struct client_request request = {.method = "GET",
                                     .path = changes->is_key ? "/watch?key=" : "/watch?prefix=",
                                     .operand = changes->prefix,
                                     .query = query,
                                     .header = events.header,
                                     .on_data = lines_on_data,
                                     .on_data_context = &lines};
    enum client_result result = request_send(invocation, &request, &error);
    buffer_free(&lines.text);
    events_free(&events);
    if (reader.is_complete)
        return EXIT_CODE_OK;
    if (reader.is_malformed)
        return request_fail_malformed(invocation);
    if (reader.oldest && !ret_oldest)
        return FAIL(
            invocation, EXIT_CODE_FAILURE,
            "the history does not go back that far; the oldest available revision is %" PRIu64,
            reader.oldest);
    if (reader.oldest) {
        *ret_oldest = reader.oldest;
        return EXIT_CODE_OK;
    }
    if (result == CLIENT_ANSWERED && invocation->session->client.answer.status == 200)
        return FAIL(invocation, EXIT_UNAVAILABLE, "the server did not send all changes: try again");
    return check(invocation, &request, result, &error, ret_oldest);
}
