#include "repl/commands/functions.h"

#include "common/config/moment.h"
#include "common/json_bytes.h"
#include "repl/client/question.h"
#include "repl/client/request.h"
#include "repl/client/undoable.h"
#include "repl/commands/history/diff.h"
#include "repl/commands/history/log.h"
#include "repl/commands/history/undo.h"
#include "repl/commands/history/undo_notes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct version {
    struct buffer value;
    char revision[32]; /* "" if the key did not exist */
};

/* The operands are KEY [OLDER [NEWER]]. By default, `newer` is the current version, and `older` the
 * one before the last change, which may have deleted the key. */
struct versions {
    struct version older, newer;
    const char *at; /* the moment of `older`; NULL: it is `before` */
    char before[32];
};

static void versions_free(struct versions *versions)
{
    buffer_free(&versions->older.value);
    buffer_free(&versions->newer.value);
}

/* ---- reading ---- */

/* Reads the key at this moment, or now if it is NULL. The key need not exist. */
static int fetch(const struct invocation *invocation, const char *at, struct version *into)
{
    const struct exchange_answer *answer = &invocation->session->client.answer;
    struct error error = {""};
    struct client_request request = {
        .method = "GET", .path = "/kv?key=", .operand = invocation->words[1], .at = at};
    enum client_result result = request_send(invocation, &request, &error);
    bool is_missing = result == CLIENT_ANSWERED && answer->status == 404;
    int exit_code = is_missing ? 0 : request_check(invocation, &request, result, &error);
    if (exit_code || is_missing)
        return exit_code;
    buffer_append(&into->value, answer->body.bytes, answer->body.length);
    snprintf(into->revision, sizeof(into->revision), "%s", answer_revision(invocation));
    return EXIT_CODE_OK;
}

static int versions_fetch(const struct invocation *invocation, struct versions *versions)
{
    const struct word *words = invocation->words;
    versions->at = invocation->words_count > 2 ? words[2].bytes : invocation->options->at;
    int exit_code =
        fetch(invocation, invocation->words_count > 3 ? words[3].bytes : NULL, &versions->newer);
    if (exit_code)
        return exit_code;
    if (versions->at)
        return fetch(invocation, versions->at, &versions->older);
    uint64_t changed = strtoull(versions->newer.revision, NULL, 10);
    if (!changed && (exit_code = log_find_newest(invocation, &changed)))
        return exit_code;
    snprintf(versions->before, sizeof(versions->before), "%" PRIu64, changed - 1);
    return fetch(invocation, versions->before, &versions->older);
}

/* ---- comparing ---- */

static struct diff_side side_of(const struct invocation *invocation, const struct version *version)
{
    const struct word *key = &invocation->words[1];
    const char *bytes = (const char *)version->value.bytes;
    struct diff_side side = {0};
    display_append_escaped(key->bytes, key->length, false, &side.label);
    buffer_printf(&side.label, version->revision[0] ? " at revision %s" : " does not exist%s",
                  version->revision);
    buffer_append(&side.label, "", 1);
    if (invocation->session->display.out_is_terminal)
        display_append_escaped(bytes, version->value.length, true, &side.text);
    else
        buffer_append(&side.text, bytes, version->value.length);
    return side;
}

/* Prints what changes from one version to the other. */
static int print_difference(const struct invocation *invocation, const struct version *from,
                            const struct version *to)
{
    struct diff_side sides[] = {side_of(invocation, from), side_of(invocation, to)};
    struct buffer difference = {0}, text = {0};
    struct error error = {""};
    int code = diff_append(sides, &difference, &error);
    for (unsigned i = 0; i < 2; i++) {
        buffer_free(&sides[i].label);
        buffer_free(&sides[i].text);
    }
    if (code) {
        buffer_free(&difference);
        return FAIL(invocation, EXIT_CODE_FAILURE, "%s", error.text);
    }
    if (!invocation->options->json)
        return print_result(invocation, &difference);
    buffer_printf(&text, "{");
    json_append_bytes(&text, "diff", difference.bytes, difference.length);
    buffer_printf(&text, "}\n");
    buffer_free(&difference);
    return print_result(invocation, &text);
}

int command_diff(const struct invocation *invocation)
{
    struct versions versions = {0};
    int exit_code = versions_fetch(invocation, &versions);
    if (!exit_code)
        exit_code = print_difference(invocation, &versions.older, &versions.newer);
    versions_free(&versions);
    return exit_code;
}

/* ---- restoring ---- */

static bool is_same(const struct version *a, const struct version *b)
{
    return !a->revision[0] == !b->revision[0] && a->value.length == b->value.length &&
           (!a->value.length || !memcmp(a->value.bytes, b->value.bytes, a->value.length));
}

/* Fails if the current version is not `current` any more. */
static int restore(const struct invocation *invocation, const struct version *version,
                   const struct version *current)
{
    char condition[64] = "If-None-Match: *";
    if (current->revision[0])
        snprintf(condition, sizeof(condition), "If-Match: \"%s\"", current->revision);
    struct client_request request = {.method = "DELETE",
                                     .path = "/kv?key=",
                                     .operand = invocation->words[1],
                                     .condition = condition,
                                     .is_write = true};
    if (version->revision[0]) {
        request.method = "PUT";
        request.body = version->value.length ? (const char *)version->value.bytes : "";
        request.body_bytes = version->value.length;
    }
    int exit_code = request_run(invocation, &request);
    return exit_code ? exit_code : print_ok(invocation);
}

/* The plan knows the leases of the key. Without it, the revert needs consent. Without the program diff,
 * the command does not show what it changes. */
static int show_and_restore(const struct invocation *invocation, const struct versions *versions,
                            const struct undo_plan *plan)
{
    struct replaced replaced = {1, invocation->words[1].length + versions->newer.value.length};
    bool gained_expiry =
        plan && plan->count && plan->keys[0]->verdict == UNDO_WRITE && versions->older.revision[0];
    bool writes = !is_same(&versions->older, &versions->newer) || gained_expiry;
    bool may_lose_expiry = writes && versions->older.revision[0];
    if (writes && (!invocation->options->json || invocation->options->dry_run))
        (void)print_difference(invocation, &versions->newer, &versions->older);
    if (may_lose_expiry && !plan)
        WARN(invocation, "cannot read the key's changes; if it has a lease or TTL, it loses that");
    else if (may_lose_expiry)
        may_lose_expiry = undo_note_keys(plan);
    if (plan && versions->at)
        undo_note_moment(plan, versions->at);
    if (!writes)
        return FAIL(invocation, EXIT_CODE_OK, "nothing to do: the value is the same");
    int exit_code = may_lose_expiry ? question_ask(invocation) : EXIT_CODE_OK;
    if (!exit_code && versions->newer.revision[0])
        exit_code = undoable_check(invocation, replaced);
    if (exit_code || invocation->options->dry_run)
        return exit_code;
    return restore(invocation, &versions->older, &versions->newer);
}

static int revert_key(const struct invocation *invocation, const struct versions *versions)
{
    struct undo_plan plan = {.invocation = invocation,
                             .patterns = {{.text = invocation->words[1]}},
                             .patterns_count = 1};
    invocation->session->is_muted = true;
    bool has_plan = !undo_plan_make(&plan, versions->at ? versions->at : versions->before);
    invocation->session->is_muted = false;
    int exit_code = show_and_restore(invocation, versions, has_plan ? &plan : nullptr);
    undo_plan_free(&plan);
    return exit_code;
}

/* Without patterns, a second operand is the moment. */
static int revert_many(const struct invocation *invocation)
{
    unsigned count = options_have_patterns(invocation->options) ? invocation->words_count - 1 : 1;
    const char *at =
        invocation->words_count > count + 1 ? invocation->words[2].bytes : invocation->options->at;
    if (!at)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "name the moment with --at, for example --at 10m or --at '2026-12-01 14:00'");
    return undo_run(invocation, count, at);
}

/* The operands may be meant as patterns. */
static int check_literal_operands(const struct invocation *invocation)
{
    const struct word *words = invocation->words;
    struct moment moment;
    if (invocation->words_count > 3 || (invocation->words_count == 3 && invocation->options->at &&
                                        !moment_parse(words[2].bytes, &moment)))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "several patterns need --deleted, --author or --glob; nothing was "
                    "changed" WORD_QUOTES_HINT);
    if (invocation->words_count == 3 && invocation->options->at)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "use either REVISION or --at; nothing was changed");
    return EXIT_CODE_OK;
}

int command_revert(const struct invocation *invocation)
{
    struct versions versions = {0};
    bool has_patterns = options_have_patterns(invocation->options);
    if (!has_patterns && check_literal_operands(invocation))
        return EXIT_CODE_USAGE;
    if (has_patterns || invocation->options->prefix)
        return revert_many(invocation);
    int exit_code = versions_fetch(invocation, &versions);
    if (!exit_code && !versions.older.revision[0] && !versions.newer.revision[0] &&
        pattern_is_likely(&invocation->words[1])) {
        exit_code = FAIL(invocation, EXIT_NOT_FOUND,
                         "no such key, then or now: for many keys, add --deleted, --author, "
                         "--glob or --prefix");
    } else if (!exit_code) {
        exit_code = revert_key(invocation, &versions);
    }
    versions_free(&versions);
    return exit_code;
}
