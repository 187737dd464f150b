#include "repl/commands/keys/delete_prefix.h"

#include "common/json_writer.h"
#include "common/progress.h"
#include "repl/client/listing.h"
#include "repl/client/undoable.h"
#include "repl/commands/plan/report.h"

#include <inttypes.h>
#include <stdio.h>

#define REFUSALS_MAX 2u /* every server accepts the steps that follow */

struct deletion {
    const struct invocation *invocation;
    struct exchange_answer *answer;
    unsigned refusals;
    struct buffer end; /* the query that ends the next range; empty: it is the whole prefix */
    uint64_t deleted;
    bool is_done;
};

static int find_end(struct deletion *deletion)
{
    const struct invocation *invocation = deletion->invocation;
    struct buffer *body = &deletion->answer->body;
    struct record last;
    char query[48];
    unsigned keys =
        deletion->refusals < REFUSALS_MAX ? LIMIT_TXN_DELETED_KEYS_MAX : LIMIT_LEASE_KEYS_MAX;
    snprintf(query, sizeof(query), "&count_only=true&limit=%u", keys);
    struct client_request request = {
        .method = "GET", .path = "/kv?prefix=", .operand = invocation->words[1], .query = query};
    int exit_code = request_run(invocation, &request);
    if (exit_code)
        return exit_code;
    if (!record_parse((char *)body->bytes, body->length, &last) || !last.is_end)
        return request_fail_malformed(invocation);
    buffer_free(&deletion->end);
    if (last.more) {
        buffer_printf(&deletion->end, "&end=");
        url_append_encoded(&deletion->end, (const char *)last.next.bytes, last.next.length);
        buffer_append(&deletion->end, "", 1);
    }
    return EXIT_CODE_OK;
}

static int add_deleted(struct deletion *deletion)
{
    cJSON *object = client_json(deletion->answer);
    double count = cJSON_GetNumberValue(cJSON_GetObjectItemCaseSensitive(object, "deleted"));
    cJSON_Delete(object);
    if (!(count >= 0 && count <= UINT32_MAX))
        return request_fail_malformed(deletion->invocation);
    deletion->deleted += (uint64_t)count;
    deletion->is_done = !deletion->end.length;
    return EXIT_CODE_OK;
}

static int delete_range(struct deletion *deletion)
{
    const struct invocation *invocation = deletion->invocation;
    struct error error = {""};
    struct client_request request = {.method = "DELETE",
                                     .path = deletion->end.length ? "/kv?start=" : "/kv?prefix=",
                                     .operand = invocation->words[1],
                                     .query = (const char *)deletion->end.bytes,
                                     .is_write = true};
    enum client_result result = request_send(invocation, &request, &error);
    if (result == CLIENT_ANSWERED && deletion->answer->status == 413 &&
        deletion->refusals < REFUSALS_MAX) {
        deletion->refusals++;
        return EXIT_CODE_OK;
    }
    int exit_code = request_check(invocation, &request, result, &error);
    return exit_code ? exit_code : add_deleted(deletion);
}

static int show_keys(const struct invocation *invocation)
{
    struct listing listing = {.invocation = invocation,
                              .prefix = invocation->words[1],
                              .keys_only = true,
                              .is_one_moment = true};
    struct buffer text = {};
    int exit_code = listing_next(&listing);
    while (!exit_code && listing.has_record) {
        report_append_key(invocation, "delete", record_key(&listing.record), &text);
        if (text.length >= BUFSIZ)
            exit_code = print_result(invocation, &text);
        if (!exit_code)
            exit_code = listing_next(&listing);
    }
    uint64_t keys = listing.keys;
    listing_free(&listing);
    if (!exit_code)
        exit_code = print_result(invocation, &text);
    buffer_free(&text);
    if (!exit_code)
        exit_code = undoable_check_prefix(invocation, invocation->words[1]);
    return exit_code ? exit_code
                     : FAIL(invocation, EXIT_CODE_OK,
                            "dry run: %" PRIu64 " changes; nothing was written", keys);
}

int delete_prefix(const struct invocation *invocation)
{
    struct deletion deletion = {invocation, &invocation->session->client.answer};
    if (!invocation->words[1].length)
        return FAIL(invocation, EXIT_CODE_FAILURE, "the prefix is empty: name one, such as app/");
    if (invocation->options->dry_run)
        return show_keys(invocation);
    int exit_code = undoable_check_prefix(invocation, invocation->words[1]);
    if (!exit_code)
        exit_code = delete_range(&deletion);
    while (!exit_code && !deletion.is_done) {
        progress_count("keys deleted", deletion.deleted, 0);
        exit_code = find_end(&deletion);
        if (!exit_code)
            exit_code = delete_range(&deletion);
    }
    buffer_free(&deletion.end);
    if (exit_code && deletion.deleted)
        return FAIL(invocation, exit_code, "earlier steps have deleted %" PRIu64 " keys",
                    deletion.deleted);
    if (exit_code)
        return exit_code;
    if (deletion.refusals) {
        struct buffer *body = &deletion.answer->body;
        body->length = 0;
        JSON_BEGIN(body, JSON_ALONE, "deleted", deletion.deleted);
        json_add_raw(body, "revision", bytes_of_text(answer_revision(invocation)));
        json_end_line(body);
    }
    return print_object(invocation);
}
