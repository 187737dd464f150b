#include "repl/commands/functions.h"

#include "common/counter.h"
#include "common/json_writer.h"
#include "repl/client/key_ttl.h"
#include "repl/client/record.h"
#include "repl/client/request.h"
#include "repl/commands/keys/delete_prefix.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static int fail_condition(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    const struct buffer *body = &invocation->session->client.answer.body;
    struct record problem;
    struct error reason;
    client_describe_failure(&invocation->session->client.answer, &reason);
    if (options->if_revision && record_parse((char *)body->bytes, body->length, &problem) &&
        problem.revision)
        return FAIL(invocation, EXIT_PRECONDITION,
                    "%s: the key has revision %" PRIu64 ", not %" PRIu64, reason.text,
                    problem.revision, options->if_revision);
    return FAIL(invocation, EXIT_PRECONDITION, "%s: the key %s", reason.text,
                options->if_absent ? "already exists" : "does not exist");
}

/* As request_run, for the first operand, which is a key. */
static int request_for_key(const struct invocation *invocation, struct client_request *request)
{
    const struct options *options = invocation->options;
    struct buffer query = {0};
    request->path = "/kv?key=";
    request->operand = invocation->words[1];
    request->at = request->is_write ? NULL : options->at;
    if (options->stale && !request->is_write)
        buffer_printf(&query, "&stale=true");
    if (!strcmp(request->method, "PUT")) {
        url_append_parameter(&query, "ttl", options->ttl);
        url_append_parameter(&query, "lease", options->lease);
    }
    buffer_append(&query, "", 1);
    request->query = (const char *)query.bytes;
    struct error error = {""};
    enum client_result result = request_send(invocation, request, &error);
    buffer_free(&query);
    if (result == CLIENT_ANSWERED && invocation->session->client.answer.status == 412 &&
        request->condition && request->condition[0])
        return fail_condition(invocation);
    return request_check(invocation, request, result, &error);
}

/* Begins an object with the key, this value, and the revision in the server's answer. */
static void begin_json(const struct invocation *invocation, struct bytes value, struct buffer *into)
{
    json_begin_object(into, JSON_ALONE);
    json_add_bytes(into, "key", invocation->words[1].bytes, invocation->words[1].length);
    json_add_bytes(into, "value", value.bytes, value.length);
    json_add_raw(into, "revision", bytes_of_text(answer_revision(invocation)));
}

#define CONDITION_BYTES 48u

/* Writes the header for the condition of a write, if it has one. Returns the exit code. */
static int read_condition(const struct invocation *invocation, char header[CONDITION_BYTES])
{
    const struct options *options = invocation->options;
    int count = options->if_absent + options->if_exists + (options->if_revision > 0);
    if (count > 1)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "use only one of --if-absent, --if-exists and --if-revision");
    if (count && options->prefix)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "a condition applies to one key, so it is not possible with --prefix; nothing "
                    "was changed");
    if (options->if_revision)
        snprintf(header, CONDITION_BYTES, "If-Match: \"%" PRIu64 "\"", options->if_revision);
    else if (count)
        strcpy(header, options->if_absent ? "If-None-Match: *" : "If-Match: *");
    return EXIT_CODE_OK;
}

/* ---- put ---- */

static int read_value(const struct invocation *invocation, struct buffer *value)
{
    if (invocation->session->stdin_is_commands)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "-x: cannot read the value from standard input, which contains the commands");
    while (value->length <= LIMIT_VALUE_BYTES_CAP) {
        size_t length = fread(buffer_reserve(value, 64u << 10), 1, 64u << 10, stdin);
        value->length += length;
        if (length == 0)
            break;
    }
    if (ferror(stdin))
        return FAIL(invocation, EXIT_CODE_FAILURE, "cannot read standard input");
    if (value->length > LIMIT_VALUE_BYTES_CAP)
        return FAIL(invocation, EXIT_CODE_FAILURE, "the value is too large (limit %u bytes)",
                    LIMIT_VALUE_BYTES_CAP);
    return EXIT_CODE_OK;
}

int command_put(const struct invocation *invocation)
{
    char condition[CONDITION_BYTES] = "";
    struct client_request request = {.method = "PUT", .condition = condition, .is_write = true};
    struct buffer value = {0};
    bool from_stdin = invocation->options->value_from_stdin;
    int exit_code = read_condition(invocation, condition);
    if (exit_code)
        return exit_code;
    if (from_stdin == (invocation->words_count == 3))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "expected KEY VALUE, or KEY -x to read the value from standard input%s",
                    from_stdin ? WORD_QUOTES_HINT : "");
    if (from_stdin) {
        exit_code = read_value(invocation, &value);
        request.body = value.length ? (const char *)value.bytes : "";
        request.body_bytes = value.length;
    } else {
        request.body = invocation->words[2].bytes;
        request.body_bytes = invocation->words[2].length;
    }
    if (exit_code == EXIT_CODE_OK)
        exit_code = request_for_key(invocation, &request);
    buffer_free(&value);
    return exit_code ? exit_code : print_ok(invocation);
}

/* ---- increment ---- */

int command_increment(const struct invocation *invocation)
{
    const struct buffer *body = &invocation->session->client.answer.body;
    const struct word *amount = &invocation->words[2];
    struct buffer query = {};
    struct buffer text = {};
    if (invocation->words_count == 3 && !counter_is_valid(word_bytes(amount)))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "invalid amount: use a whole number " COUNTER_RANGE
                    ", without a plus sign or leading zeros");
    url_append_parameter(&query, "increment", invocation->words_count == 3 ? amount->bytes : "1");
    url_append_parameter(&query, "ttl", invocation->options->ttl);
    buffer_append(&query, "", 1);
    int exit_code =
        request_run(invocation, &(struct client_request){.method = "POST",
                                                         .path = "/kv?key=",
                                                         .operand = invocation->words[1],
                                                         .query = (const char *)query.bytes,
                                                         .is_write = true});
    buffer_free(&query);
    if (exit_code)
        return exit_code;
    struct bytes value = {body->bytes,
                          body->length ? body->length - 1 : 0}; /* without the newline */
    if (!counter_is_valid(value))
        return request_fail_malformed(invocation);
    if (invocation->options->json) {
        begin_json(invocation, value, &text);
        json_end_line(&text);
    } else {
        buffer_append(&text, body->bytes, body->length);
    }
    return print_result(invocation, &text);
}

/* ---- get, delete ---- */

/* The expiry is asked for before the value, so that a key that expires in between does not look permanent. For
 * a key that is created in between, it is asked for again. */
static int get_json(const struct invocation *invocation)
{
    struct bytes key = word_bytes(&invocation->words[1]);
    bool is_current = !invocation->options->at && !invocation->options->stale;
    struct key_ttl ttl = {KEY_TTL_NONE};
    struct buffer text = {};
    int exit_code = is_current ? key_ttl_find(invocation, key, &ttl) : EXIT_CODE_OK;
    if (!exit_code)
        exit_code = request_for_key(invocation, &(struct client_request){.method = "GET"});
    if (exit_code)
        return exit_code;
    begin_json(invocation, buffer_bytes(&invocation->session->client.answer.body), &text);
    if (ttl.kind == KEY_TTL_UNKNOWN)
        exit_code = key_ttl_find(invocation, key, &ttl);
    if (ttl.ttl_ms) {
        json_add_seconds(&text, "ttl_s", ttl.ttl_ms);
        json_add_seconds(&text, "remaining_s", ttl.remaining_ms);
    }
    json_end_line(&text);
    if (!exit_code)
        return print_result(invocation, &text);
    buffer_free(&text);
    return exit_code;
}

int command_get(const struct invocation *invocation)
{
    struct client_request request = {.method = "GET"};
    const struct buffer *body = &invocation->session->client.answer.body;
    struct buffer text = {0};
    if (invocation->options->json)
        return get_json(invocation);
    int exit_code = request_for_key(invocation, &request);
    if (exit_code)
        return exit_code;
    display_append_value(&invocation->session->display, invocation->options->format,
                         (const char *)body->bytes, body->length, &text);
    return print_result(invocation, &text);
}

int command_delete(const struct invocation *invocation)
{
    char condition[CONDITION_BYTES] = "";
    struct client_request request = {.method = "DELETE", .condition = condition, .is_write = true};
    int exit_code = read_condition(invocation, condition);
    if (exit_code)
        return exit_code;
    if (invocation->options->prefix)
        return delete_prefix(invocation);
    if (invocation->options->dry_run)
        return FAIL(invocation, EXIT_CODE_USAGE, "--dry-run needs --prefix; nothing was changed");
    exit_code = request_for_key(invocation, &request);
    return exit_code ? exit_code : print_ok(invocation);
}
