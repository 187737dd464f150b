#include "repl/client/request.h"

#include "common/json_tree.h"
#include "common/json_writer.h"
#include "common/progress.h"
#include "proto/contracts/reasons.h"
#include "repl/client/outcome.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define OUTCOME_UNKNOWN "outcome unknown, it may or may not have been applied: "

/* ---- results ---- */

int print_part(const struct invocation *invocation, struct buffer *text)
{
    if (invocation->options->json && invocation->session->display.out_is_terminal)
        display_escape_json(text);
    bool written = display_write(text);
    buffer_free(text);
    if (!written)
        return FAIL(invocation, EXIT_CODE_FAILURE, "cannot write to standard output");
    return EXIT_CODE_OK;
}

int print_result(const struct invocation *invocation, struct buffer *text)
{
    progress_end();
    return print_part(invocation, text);
}

const char *answer_revision(const struct invocation *invocation)
{
    const char *revision = invocation->session->client.answer.revision;
    return revision[0] && strspn(revision, "0123456789") == strlen(revision) ? revision : "null";
}

int print_ok(const struct invocation *invocation)
{
    struct buffer text = {0};
    if (invocation->options->json) {
        JSON_BEGIN(&text, JSON_ALONE, "ok", true);
        json_add_raw(&text, "revision", bytes_of_text(answer_revision(invocation)));
        json_end_line(&text);
    } else {
        buffer_printf(&text, "OK\n");
    }
    return print_result(invocation, &text);
}

static void append_member(const cJSON *member, struct buffer *into)
{
    char *printed = cJSON_IsString(member) ? NULL : cJSON_PrintUnformatted(member);
    const char *value = printed ? printed : cJSON_GetStringValue(member);
    char name[64];
    snprintf(name, sizeof(name), "%-16.40s ", member->string ? member->string : "");
    display_append_escaped(name, strlen(name), false, into);
    display_append_escaped(value ? value : "", value ? strlen(value) : 0, false, into);
    buffer_printf(into, "\n");
    cJSON_free(printed);
}

static void append_members(cJSON *object, const char *const *last, struct buffer *into)
{
    struct buffer summary = {0};
    cJSON *member;
    for (; last && *last; last++) {
        member = cJSON_DetachItemFromObjectCaseSensitive(object, *last);
        if (member)
            append_member(member, &summary);
        cJSON_Delete(member);
    }
    cJSON_ArrayForEach(member, object) append_member(member, into);
    if (summary.length)
        buffer_printf(into, "\n%.*s", (int)summary.length, (const char *)summary.bytes);
    buffer_free(&summary);
}

int print_object(const struct invocation *invocation)
{
    return print_object_summary(invocation, NULL);
}

int print_object_summary(const struct invocation *invocation, const char *const *names)
{
    const struct buffer *body = &invocation->session->client.answer.body;
    struct buffer text = {0};
    int exit_code = EXIT_CODE_OK;
    cJSON *object = client_json(&invocation->session->client.answer);
    if (!cJSON_IsObject(object))
        exit_code = FAIL(invocation, EXIT_CODE_FAILURE, "the server's answer is not a JSON object");
    else if (invocation->options->json)
        buffer_append(&text, body->bytes, body->length);
    else
        append_members(object, invocation->session->display.out_is_terminal ? names : NULL, &text);
    cJSON_Delete(object);
    return exit_code ? exit_code : print_result(invocation, &text);
}

/* ---- requests ---- */

const char *request_advise_on_credentials(const struct options *options,
                                          const struct exchange_answer *answer)
{
    cJSON *problem = client_json(answer);
    bool lacks_certificate = !options->tls.certificate &&
                             !strcmp(json_get_text(problem, "code"), reason_certificate_refused);
    cJSON_Delete(problem);
    if (lacks_certificate)
        return ": use --cert and --key, or CONURE_CLIENT_CERT and CONURE_CLIENT_KEY";
    return answer->status == 401 ? ": use --token-file FILE or CONURE_TOKEN" : "";
}

static int fail_by_status(const struct invocation *invocation, const struct client_request *request)
{
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct error reason;
    client_describe_failure(answer, &reason);
    bool unknown = outcome_is_unknown(answer->status, request->is_write) &&
                   !(request->is_change && answer->status == 502);
    return FAIL(invocation, outcome_exit_code(answer->status), "%s%s%s",
                unknown ? OUTCOME_UNKNOWN : "", reason.text,
                request_advise_on_credentials(invocation->options, answer));
}

/* Prints one line for each server. */
static int fail_all_servers(const struct invocation *invocation)
{
    const struct client *client = &invocation->session->client;
    for (unsigned i = 0; i < client->failures_count; i++)
        (void)FAIL(invocation, EXIT_UNAVAILABLE, "unavailable: %s", client->failures[i].text);
    return EXIT_UNAVAILABLE;
}

const char *request_advise_on_default(const struct invocation *invocation)
{
    if (invocation->session->client.answer.status ||
        strcmp(invocation->options->servers.urls[0], DEFAULT_SERVER) != 0)
        return "";
    return "; start that node, or name others with --server or CONURE_SETTINGS";
}

uint64_t request_timeout_ms(const struct options *options)
{
    return options->timeout_ms ? options->timeout_ms : REPL_TIMEOUT_MS;
}

enum client_result request_send(const struct invocation *invocation, struct client_request *request,
                                struct error *error)
{
    if (!request->servers)
        request->servers = &invocation->options->servers;
    request->token = invocation->options->token;
    request->connect_ms = request_timeout_ms(invocation->options);
    if (invocation->options->timeout_ms || !request->timeout_ms)
        request->timeout_ms = request->connect_ms;
    return client_call(&invocation->session->client, request, error);
}

int request_check(const struct invocation *invocation, const struct client_request *request,
                  enum client_result result, const struct error *error)
{
    if (invocation->session->client.failures_count > 1)
        return fail_all_servers(invocation);
    switch (result) {
    case CLIENT_ANSWERED:
        if (outcome_exit_code(invocation->session->client.answer.status) == EXIT_CODE_OK)
            return EXIT_CODE_OK;
        return fail_by_status(invocation, request);
    case CLIENT_UNAVAILABLE:
        return FAIL(invocation, EXIT_UNAVAILABLE, "unavailable: %s%s", error->text,
                    request_advise_on_default(invocation));
    case CLIENT_UNKNOWN:
        return FAIL(invocation, EXIT_UNAVAILABLE, OUTCOME_UNKNOWN "%s", error->text);
    case CLIENT_INTERRUPTED:
        return FAIL(invocation, EXIT_CODE_FAILURE, "interrupted");
    case CLIENT_FAILED:
    case CLIENT_FOREIGN:
        break;
    }
    return FAIL(invocation, EXIT_CODE_FAILURE, "%s", error->text);
}

int request_run(const struct invocation *invocation, struct client_request *request)
{
    struct error error = {""};
    enum client_result result = request_send(invocation, request, &error);
    return request_check(invocation, request, result, &error);
}

int request_key(const struct invocation *invocation, struct bytes key, const char *at,
                bool *ret_exists)
{
    struct error error = {""};
    struct client_request request = {
        .method = "GET", .path = "/kv?key=", .operand = word_of_bytes(key), .at = at};
    enum client_result result = request_send(invocation, &request, &error);
    *ret_exists = result != CLIENT_ANSWERED || invocation->session->client.answer.status != 404;
    return *ret_exists ? request_check(invocation, &request, result, &error) : EXIT_CODE_OK;
}

int request_fail_malformed(const struct invocation *invocation)
{
    return FAIL(invocation, EXIT_CODE_FAILURE, "the server's answer is malformed or incomplete");
}

bool request_pause(void)
{
    struct timespec pause = {.tv_nsec = REPL_RETRY_MS * 1000000L};
    return nanosleep(&pause, NULL) == 0;
}
