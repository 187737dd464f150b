#include "repl/commands/functions.h"

#include "common/json_writer.h"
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

/* ---- get, delete ---- */

int command_get(const struct invocation *invocation)
{
    struct client_request request = {.method = "GET"};
    const struct buffer *body = &invocation->session->client.answer.body;
    struct buffer text = {0};
    int exit_code = request_for_key(invocation, &request);
    if (exit_code)
        return exit_code;
    if (invocation->options->json) {
        json_begin_object(&text, JSON_ALONE);
        json_add_bytes(&text, "key", invocation->words[1].bytes, invocation->words[1].length);
        json_add_bytes(&text, "value", body->bytes, body->length);
        json_add_raw(&text, "revision", bytes_of_text(answer_revision(invocation)));
        json_end_line(&text);
    } else {
        display_append_value(&invocation->session->display, invocation->options->format,
                             (const char *)body->bytes, body->length, &text);
    }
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
