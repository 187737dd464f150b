#include "repl/client/batch.h"

#include "common/clock.h"
#include "common/json_bytes.h"

#include <inttypes.h>
#include <stdio.h>

#define EXPIRY_BYTES 32u /* a lease or a TTL in JSON, and the commas around a change */
#define NO_REVISION ((uint64_t)INT64_MAX) /* no key has it, so this condition always fails */

/* What is left of the key's own TTL. */
static uint64_t ttl_ms_of(const struct change *change)
{
    uint64_t now_ms = clock_boot_ms();
    return change->expires_ms > now_ms + LIMIT_TTL_MS_MIN ? change->expires_ms - now_ms
                                                          : LIMIT_TTL_MS_MIN;
}

static void append_condition(const struct change *change, struct buffer *into)
{
    buffer_printf(into, "{");
    json_append_bytes(into, "key", change->key.bytes, change->key.length);
    if (change->revision)
        buffer_printf(into, ",\"revision\":%" PRIu64 "}", change->revision);
    else
        buffer_printf(into, ",\"exists\":false}");
}

static void append_operation(const struct change *change, struct buffer *into)
{
    buffer_printf(into, change->is_delete ? "{\"delete\":{" : "{\"put\":{");
    json_append_bytes(into, "key", change->key.bytes, change->key.length);
    if (!change->is_delete) {
        buffer_printf(into, ",");
        json_append_bytes(into, "value", change->value.bytes, change->value.length);
    }
    if (change->lease)
        buffer_printf(into, ",\"lease\":%" PRIu64, change->lease);
    if (change->expires_ms)
        buffer_printf(into, ",\"ttl\":\"%" PRIu64 "ms\"", ttl_ms_of(change));
    buffer_printf(into, "}}");
}

static void append_exactly(struct bytes bytes, struct buffer *into)
{
    *into = (struct buffer){.bytes = memory_new(bytes.length + 1), .capacity = bytes.length + 1};
    buffer_append(into, bytes.bytes, bytes.length);
}

struct change change_new(struct bytes key, const struct bytes *value, uint64_t revision)
{
    struct change change = {.is_delete = !value, .revision = revision};
    struct buffer json = {0};
    append_exactly(key, &change.key);
    if (value)
        append_exactly(*value, &change.value);
    append_condition(&change, &json);
    append_operation(&change, &json);
    change.json_bytes = json.length + EXPIRY_BYTES;
    buffer_free(&json);
    return change;
}

void change_free(struct change *change)
{
    buffer_free(&change->key);
    buffer_free(&change->value);
}

size_t batch_length(const struct change *changes, size_t count)
{
    size_t length = 0, bytes = 0;
    while (length < count && length < REPL_BATCH_KEYS &&
           (bytes += changes[length].json_bytes) <= REPL_BATCH_BYTES)
        length++;
    if (length > 1 && length < count && changes[length].is_tied)
        length--;
    return length || !count ? length : 1;
}

/* PUT /kv, for a value that may be too large for a transaction in JSON. `expected` is a status that
 * is no failure, besides 412. */
static int put_alone(const struct invocation *invocation, struct bytes key, struct bytes value,
                     uint64_t revision, const char *query, long expected)
{
    struct error error = {""};
    char condition[64] = "If-None-Match: *";
    if (revision)
        snprintf(condition, sizeof(condition), "If-Match: \"%" PRIu64 "\"", revision);
    struct client_request request = {
        .method = "PUT",
        .path = "/kv?key=",
        .operand = {.bytes = (const char *)key.bytes, .length = key.length},
        .query = query,
        .body = value.length ? (const char *)value.bytes : "",
        .body_bytes = value.length,
        .condition = condition,
        .is_write = true};
    enum client_result result = request_send(invocation, &request, &error);
    long status = invocation->session->client.answer.status;
    if (result == CLIENT_ANSWERED && (status == 412 || status == expected))
        return EXIT_CODE_OK;
    return request_check(invocation, &request, result, &error);
}

static int write_alone(const struct invocation *invocation, const struct change *change,
                       bool *ret_holds)
{
    char query[48] = "";
    if (change->lease)
        snprintf(query, sizeof(query), "&lease=%" PRIu64, change->lease);
    if (change->expires_ms)
        snprintf(query, sizeof(query), "&ttl=%" PRIu64 "ms", ttl_ms_of(change));
    int exit_code = put_alone(invocation, buffer_bytes(&change->key), buffer_bytes(&change->value),
                              change->revision, query, 200);
    *ret_holds = !exit_code && invocation->session->client.answer.status == 200;
    return exit_code;
}

int batch_write(const struct invocation *invocation, const struct change *changes, size_t count,
                bool *ret_holds)
{
    struct buffer body = {0};
    if (changes->json_bytes > REPL_BATCH_BYTES)
        return write_alone(invocation, changes, ret_holds);
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&body, i ? "," : "{\"if\":[");
        append_condition(&changes[i], &body);
    }
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&body, i ? "," : "],\"then\":[");
        append_operation(&changes[i], &body);
    }
    buffer_printf(&body, "]}");
    return request_transaction(invocation, &body, ret_holds);
}

int batch_check_rights(const struct invocation *invocation, const struct change *changes,
                       size_t count)
{
    struct buffer body = {0};
    bool holds;
    buffer_printf(&body, "{\"if\":[");
    append_condition(&(struct change){.key = changes->key, .revision = NO_REVISION}, &body);
    for (size_t i = 0; i < count; i++) {
        buffer_printf(&body, i ? "," : "],\"then\":[");
        append_operation(&(struct change){.key = changes[i].key, .is_delete = true}, &body);
    }
    buffer_printf(&body, "]}");
    return request_transaction(invocation, &body, &holds);
}

int batch_check_size(const struct invocation *invocation, struct bytes key, struct bytes value,
                     struct error *ret_refusal)
{
    const struct exchange_answer *answer = &invocation->session->client.answer;
    int exit_code = put_alone(invocation, key, value, NO_REVISION, NULL, 413);
    ret_refusal->text[0] = '\0';
    if (!exit_code && answer->status == 413)
        client_describe_failure(answer, ret_refusal);
    return exit_code;
}
