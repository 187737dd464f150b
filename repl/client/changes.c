#include "repl/client/changes.h"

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
    struct client_request request = {
        .method = "GET",
        .path = "/kv?prefix=",
        .operand = prefix,
        .query = invocation->options->stale ? "&count_only=true&stale=true" : "&count_only=true",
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
    char id[48];     /* of the event that is being read */
    bool is_deleted; /* its type */
    char header[64]; /* with the id of the last change, or "" */
    uint64_t oldest; /* from the event `gone` */
    bool is_complete, is_malformed;
};

static void read_data(struct reader *reader, char *data, size_t length)
{
    struct record record;
    reader->is_malformed =
        !record_parse(data, length, &record) || !(record.has_key || record.oldest);
    reader->oldest = record.oldest;
    if (reader->is_malformed || reader->oldest)
        return;
    record.is_deleted = reader->is_deleted;
    reader->changes->on_change(reader->changes->context, &record);
    snprintf(reader->header, sizeof(reader->header), "Last-Event-ID: %s", reader->id);
}

static bool on_line(void *context, char *line, size_t length)
{
    struct reader *reader = context;
    if (!line) /* a new response */
        reader->id[0] = '\0';
    else if (length > 4 && !memcmp(line, "id: ", 4))
        snprintf(reader->id, sizeof(reader->id), "%.*s", (int)(length - 4), line + 4);
    else if (length > 7 && !memcmp(line, "event: ", 7))
        reader->is_deleted = !strncmp(line + 7, "delete", length - 7);
    else if (length > 6 && !memcmp(line, "data: ", 6))
        read_data(reader, line + 6, length - 6);
    else if (!length && !strchr(reader->id, '.'))
        reader->is_complete = strtoull(reader->id, NULL, 10) >= reader->changes->until;
    return !reader->is_complete && !reader->is_malformed && !reader->oldest;
}

int changes_read(const struct changes *changes, uint64_t *ret_oldest)
{
    const struct invocation *invocation = changes->invocation;
    struct reader reader = {.changes = changes};
    struct lines lines = {.on_line = on_line, .context = &reader};
    struct error error = {""};
    char query[128];
    if (ret_oldest)
        *ret_oldest = 0;
    if (changes->after >= changes->until)
        return EXIT_CODE_OK;
    snprintf(query, sizeof(query), "&from=%" PRIu64 "&until=%" PRIu64 "%s", changes->after + 1,
             changes->until, changes->query);
    struct client_request request = {.method = "GET",
                                     .path = "/watch?prefix=",
                                     .operand = changes->prefix,
                                     .query = query,
                                     .header = reader.header,
                                     .on_data = lines_on_data,
                                     .on_data_context = &lines};
    enum client_result result = request_send(invocation, &request, &error);
    buffer_free(&lines.text);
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
