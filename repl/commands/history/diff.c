/* diff KEY [OLDER [NEWER]]. By default, the newer version is the current one, and the older version is the one
 * before the last change, which may have deleted the key. */
#include "repl/commands/functions.h"

#include "common/json_writer.h"
#include "repl/client/diff.h"
#include "repl/client/request.h"
#include "repl/commands/history/log.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct version {
    struct buffer value;
    uint64_t revision; /* 0: the key did not exist */
    char note[48];
};

/* Reads the key at this moment, or now if it is nullptr. The key need not exist. */
static int fetch(const struct invocation *invocation, const char *at, struct version *into)
{
    const struct buffer *body = &invocation->session->client.answer.body;
    bool exists;
    int exit_code = request_key(invocation, word_bytes(&invocation->words[1]), at, &exists);
    if (exists) {
        buffer_append(&into->value, body->bytes, body->length);
        into->revision = strtoull(answer_revision(invocation), nullptr, 10);
    }
    (void)snprintf(into->note, sizeof(into->note),
                   exists ? " at revision %" PRIu64 : " does not exist", into->revision);
    return exit_code;
}

static int fetch_both(const struct invocation *invocation, struct version *older,
                      struct version *newer)
{
    const struct word *words = invocation->words;
    const char *at = invocation->words_count > 2 ? words[2].bytes : invocation->options->at;
    char before[24];
    int exit_code =
        fetch(invocation, invocation->words_count > 3 ? words[3].bytes : nullptr, newer);
    uint64_t changed = newer->revision;
    if (!exit_code && !at && !changed)
        exit_code = log_find_newest(invocation, &changed);
    (void)snprintf(before, sizeof(before), "%" PRIu64, changed - 1);
    return exit_code ? exit_code : fetch(invocation, at ? at : before, older);
}

static int print_difference(const struct invocation *invocation, const struct version *older,
                            const struct version *newer)
{
    struct diff_side sides[] = {{older->note, buffer_bytes(&older->value)},
                                {newer->note, buffer_bytes(&newer->value)}};
    struct buffer difference = {}, text = {};
    diff_append(&invocation->session->display, word_bytes(&invocation->words[1]), sides,
                &difference);
    if (!invocation->options->json)
        return print_result(invocation, &difference);
    json_begin_object(&text, JSON_ALONE);
    json_add_bytes(&text, "diff", difference.bytes, difference.length);
    json_end_line(&text);
    buffer_free(&difference);
    return print_result(invocation, &text);
}

int command_diff(const struct invocation *invocation)
{
    struct version older = {}, newer = {};
    int exit_code = fetch_both(invocation, &older, &newer);
    if (!exit_code)
        exit_code = print_difference(invocation, &older, &newer);
    buffer_free(&older.value);
    buffer_free(&newer.value);
    return exit_code;
}
