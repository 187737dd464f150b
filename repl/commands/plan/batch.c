#include "repl/commands/plan/batch.h"

#include "common/json_writer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

constexpr uint64_t NO_REVISION = INT64_MAX; /* no key has it, so this condition always fails */

static void append_condition(const struct change *change, struct buffer *into)
{
    json_begin_object(into, JSON_ELEMENT);
    json_add_bytes(into, "key", change->key.bytes, change->key.length);
    if (change->revision)
        JSON_ADD(into, "revision", change->revision);
    else
        JSON_ADD(into, "exists", false);
    json_end_object(into);
}

static void append_operation(const struct change *change, struct buffer *into)
{
    json_begin_object(into, JSON_ELEMENT);
    json_begin_object(into, change->kind == CHANGE_DELETE ? "delete" : "put");
    json_add_bytes(into, "key", change->key.bytes, change->key.length);
    if (change->kind == CHANGE_PUT)
        json_add_bytes(into, "value", change->value.bytes, change->value.length);
    if (change->lease)
        JSON_ADD(into, "lease", change->lease);
    if (change->ttl_ms)
        json_add_printf(into, "ttl", "%" PRIu64 "ms", change->ttl_ms);
    json_end_object(into);
    json_end_object(into);
}

/* A tied change is a delete, for which REPL_BATCH_BYTES leaves space. */
bool batch_add(struct batch *batch, const struct change *change)
{
    size_t conditions = batch->conditions.length, operations = batch->operations.length;
    if (batch->count + 1 + change->is_tied > REPL_BATCH_KEYS)
        return false;
    if (!change->is_blind)
        append_condition(change, &batch->conditions);
    append_operation(change, &batch->operations);
    if (!batch->awaits_tied &&
        batch->conditions.length + batch->operations.length > REPL_BATCH_BYTES) {
        batch->conditions.length = conditions;
        batch->operations.length = operations;
        if (batch->count)
            return false;
        batch->alone = change;
    }
    batch->awaits_tied = change->is_tied;
    batch->count++;
    return true;
}

void batch_clear(struct batch *batch)
{
    batch->conditions.length = batch->operations.length = 0;
    *batch = (struct batch){.conditions = batch->conditions, .operations = batch->operations};
}

void batch_free(struct batch *batch)
{
    buffer_free(&batch->conditions);
    buffer_free(&batch->operations);
}

/* Sends PUT /kv. A failed condition is no failure. For a probe, neither are the statuses 413 and 507: the quota
 * may refuse a probe although it allows the real changes. */
static int put_alone(const struct invocation *invocation, const struct change *change,
                     bool is_probe)
{
    struct error error = {""};
    char condition[64] = "If-None-Match: *", query[48] = "";
    if (change->revision)
        (void)snprintf(condition, sizeof(condition), "If-Match: \"%" PRIu64 "\"", change->revision);
    if (change->lease)
        (void)snprintf(query, sizeof(query), "&lease=%" PRIu64, change->lease);
    if (change->ttl_ms)
        (void)snprintf(query, sizeof(query), "&ttl=%" PRIu64 "ms", change->ttl_ms);
    struct client_request request = {.method = "PUT",
                                     .path = "/kv?key=",
                                     .operand = word_of_bytes(change->key),
                                     .query = query,
                                     .body = (const char *)change->value.bytes,
                                     .body_bytes = change->value.length,
                                     .condition = change->is_blind ? nullptr : condition,
                                     .is_write = true};
    enum client_result result = request_send(invocation, &request, &error);
    long status = invocation->session->client.answer.status;
    if (result == CLIENT_ANSWERED &&
        (status == 412 || (is_probe && (status == 413 || status == 507))))
        return EXIT_CODE_OK;
    return request_check(invocation, &request, result, &error);
}

/* The elements were written to an empty buffer, so the first one has a comma, too. */
static void append_list(const char *name, const struct buffer *elements, struct buffer *into)
{
    json_begin_array(into, name);
    if (elements->length)
        json_add_raw(into, JSON_ELEMENT, (struct bytes){elements->bytes + 1, elements->length - 1});
    json_end_array(into);
}

static int transact(const struct invocation *invocation, const struct batch *batch,
                    uint64_t *ret_revision)
{
    static const char holds[] = "{\"succeeded\":true,\"revision\":";
    struct buffer body = {}, *answer = &invocation->session->client.answer.body;
    json_begin_object(&body, JSON_ALONE);
    append_list("if", &batch->conditions, &body);
    append_list("then", &batch->operations, &body);
    json_end_object(&body);
    struct client_request request = {.method = "POST",
                                     .path = "/txn",
                                     .body = (const char *)body.bytes,
                                     .body_bytes = body.length,
                                     .is_write = true};
    int exit_code = request_run(invocation, &request);
    buffer_free(&body);
    if (exit_code)
        return exit_code;
    *buffer_reserve(answer, 1) = '\0';
    if (strncmp((const char *)answer->bytes, holds, strlen(holds)) != 0)
        return EXIT_PRECONDITION;
    *ret_revision = strtoull((const char *)answer->bytes + strlen(holds), nullptr, 10);
    return EXIT_CODE_OK;
}

int batch_write(const struct invocation *invocation, const struct batch *batch,
                uint64_t *ret_revision)
{
    if (!batch->alone)
        return transact(invocation, batch, ret_revision);
    int exit_code = put_alone(invocation, batch->alone, false);
    *ret_revision = strtoull(answer_revision(invocation), nullptr, 10);
    return !exit_code && invocation->session->client.answer.status == 412 ? EXIT_PRECONDITION
                                                                          : exit_code;
}

int batch_check_size(const struct invocation *invocation, struct bytes key, size_t value_bytes,
                     struct error *ret_refusal)
{
    const struct exchange_answer *answer = &invocation->session->client.answer;
    uint8_t *zeros = memory_new_zeroed(value_bytes + 1, 1);
    struct change probe = {.key = key, .value = {zeros, value_bytes}, .revision = NO_REVISION};
    int exit_code = put_alone(invocation, &probe, true);
    free(zeros);
    ret_refusal->text[0] = '\0';
    if (!exit_code && answer->status == 413)
        client_describe_failure(answer, ret_refusal);
    return exit_code;
}
