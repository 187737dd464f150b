/* revert finds what to do in the history (undo.h), and makes that a plan. */
#include "repl/commands/functions.h"

#include "repl/client/request.h"
#include "repl/commands/history/log.h"
#include "repl/commands/history/undo_expiry.h"
#include "repl/commands/history/undo_notes.h"
#include "repl/commands/plan/apply.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

static const struct skip {
    const char *reason;
    bool names_author;
    bool is_conflict; /* the key needs a decision, so the exit code is not 0 */
} skips[] = {
    [UNDO_EXPIRED] = {"it has expired"},
    [UNDO_LEASE_ENDED] = {"its lease has ended"},
    [UNDO_TTL_LOST] = {"it had a TTL", .is_conflict = true},
    [UNDO_LEASE_FORBIDDEN] = {"the token may not use its lease", .is_conflict = true},
    [UNDO_ETCD_LOCK] = {PLAN_ETCD_LOCK},
    [UNDO_NOT_DELETED] = {"not deleted, but changed by ", .names_author = true},
    [UNDO_CREATED_LATER] = {"created after the moment, and deleted by ", .names_author = true},
    [UNDO_OVERTAKEN] = {"changed later by ", .names_author = true, .is_conflict = true},
};

/* ---- likely mistakes ---- */

/* A wrong pattern, author or moment would otherwise restore a part, and report success. */
static int check_patterns(const struct undo *undo)
{
    const struct options *options = undo->invocation->options;
    int exit_code = EXIT_CODE_OK;
    for (unsigned p = 0; p < undo->patterns_count; p++) {
        const struct pattern *pattern = &undo->patterns[p];
        bool has_key = false;
        for (size_t i = 0; !has_key && i < undo->count; i++) {
            const struct undo_key *key = undo->keys[i];
            has_key = key->was_selected && !(options->deleted && key->is_delete) &&
                      pattern_matches(pattern, buffer_bytes(&key->key));
        }
        if (!has_key)
            exit_code =
                FAIL(undo->invocation, EXIT_NOT_FOUND,
                     "\"%.200s\" matches no key that %s revision %" PRIu64
                     "%s%s%.100s; nothing was changed",
                     pattern->text.bytes, options->deleted ? "existed at" : "was changed after",
                     undo->revision, options->deleted ? " and was deleted" : "",
                     options->author ? " by " : "", options->author ? options->author : "");
        if (!has_key)
            (void)FAIL(undo->invocation, exit_code,
                       "%s\"log --prefix\" shows the keys, revisions and authors%s%s",
                       pattern->is_prefix ? "" : "a pattern for many keys ends with / or *; ",
                       pattern_advise_on_author(options->author),
                       options->deleted ? "; --at must name a moment before the first deletion, "
                                          "not the revision of the deletion itself"
                                        : "");
    }
    return exit_code;
}

static int check_selection(const struct undo *undo)
{
    const struct invocation *invocation = undo->invocation;
    const struct options *options = invocation->options;
    const struct word *operand = &invocation->words[1];
    bool exists = true;
    if (options_have_patterns(options))
        return check_patterns(undo);
    if (undo->count)
        return EXIT_CODE_OK;
    if (options->revisions)
        return FAIL(invocation, EXIT_NOT_FOUND,
                    "these revisions have changed none of these keys; nothing was changed");
    if (options->prefix && strchr(operand->bytes, '*'))
        return FAIL(invocation, EXIT_NOT_FOUND,
                    "no key with this prefix was changed; * is a wildcard only with --deleted, "
                    "--author or --glob");
    int exit_code = !options->prefix && pattern_is_likely(operand)
                        ? request_key(invocation, word_bytes(operand), nullptr, &exists)
                        : EXIT_CODE_OK;
    return exists ? exit_code
                  : FAIL(invocation, EXIT_NOT_FOUND,
                         "no such key, then or now: for many keys, add --deleted, --author, --glob "
                         "or --prefix");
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

/* ---- the plan ---- */

/* A key that would have expired anyway is no conflict, unless it now has a wrong value. */
static int skip_key(struct plan *plan, const struct undo_key *key)
{
    const struct skip *skip = &skips[key->verdict];
    struct buffer reason = {};
    plan->has_conflict |= skip->is_conflict || (key->verdict == UNDO_LEASE_ENDED && key->exists) ||
                          (key->verdict == UNDO_EXPIRED && !key->lease);
    buffer_printf(&reason, "%s%s%s%c", skip->reason, skip->names_author ? key->author : "",
                  undo_lacks_ttl(key) ? "; --assume-ttl restores it with a new TTL" : "", '\0');
    int exit_code = EXIT_CODE_OK;
    if (plan->style == PLAN_REVERT_KEY)
        plan_report(plan, EXIT_PRECONDITION, buffer_bytes(&key->key), (const char *)reason.bytes);
    else
        exit_code = plan_skip(plan, buffer_bytes(&key->key), (const char *)reason.bytes);
    buffer_free(&reason);
    return exit_code;
}

static int add_key(struct plan *plan, const struct undo_key *key)
{
    struct change change = {.key = buffer_bytes(&key->key),
                            .value = buffer_bytes(&key->value),
                            .kind = key->is_delete ? CHANGE_DELETE : CHANGE_PUT,
                            .revision = key->exists ? key->revision : 0,
                            .lease = key->lease,
                            .ttl_ms = key->ttl_ms};
    if (key->verdict == UNDO_WRITE)
        return plan_add(plan, &change, key->value_bytes, false);
    return skips[key->verdict].reason ? skip_key(plan, key) : EXIT_CODE_OK;
}

static int restore(const struct undo *undo, bool is_key)
{
    struct plan plan = {.invocation = undo->invocation,
                        .style = is_key ? PLAN_REVERT_KEY : PLAN_REVERT,
                        .before = undo->current_revision,
                        .moment = undo->revision};
    struct buffer prefix = {};
    int exit_code = EXIT_CODE_OK;
    for (unsigned i = 0; i < undo->patterns_count; i++) {
        (void)pattern_prefix(&undo->patterns[i], &prefix);
        plan_add_prefix(&plan, (struct bytes){prefix.bytes, prefix.length - 1});
    }
    for (size_t i = 0; !exit_code && i < undo->count; i++)
        exit_code = add_key(&plan, undo->keys[i]);
    if (!exit_code)
        exit_code = plan_run(&plan);
    if (!plan_count(&plan) && !plan.refusal)
        (void)FAIL(undo->invocation, EXIT_CODE_OK, "nothing to do: %s",
                   is_key         ? "the value is the same"
                   : plan.skipped ? "only skipped keys remain"
                                  : "the keys have been restored");
    buffer_free(&prefix);
    plan_free(&plan);
    return exit_code;
}

/* ---- the command ---- */

/* Without a moment, revert KEY undoes the last change, which may have deleted the key. */
static int select_last_change(struct undo *undo)
{
    const struct invocation *invocation = undo->invocation;
    bool exists;
    int exit_code = request_key(invocation, word_bytes(&invocation->words[1]), nullptr, &exists);
    uint64_t revision = strtoull(answer_revision(invocation), nullptr, 10);
    if (!exists)
        exit_code = log_find_newest(invocation, &revision);
    revisions_add(&undo->revisions, revision);
    return exit_code;
}

static int run(struct undo *undo, const char *at, bool is_key)
{
    const struct invocation *invocation = undo->invocation;
    char before[24];
    int exit_code = EXIT_CODE_OK;
    if (invocation->options->revisions)
        (void)revisions_parse(&undo->revisions, invocation->options->revisions);
    else if (!at && is_key)
        exit_code = select_last_change(undo);
    else if (!at)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "name the moment with --at, for example --at 10m or --at '2026-12-01 14:00'");
    (void)snprintf(before, sizeof(before), "%" PRIu64,
                   MAX(revisions_first(&undo->revisions), 2) - 1);
    if (!exit_code)
        exit_code = undo_find(undo, at ? at : before);
    if (!exit_code)
        exit_code = check_selection(undo);
    if (!exit_code)
        exit_code = undo_judge_expiries(undo, is_key);
    if (exit_code)
        return exit_code;
    undo_note_keys(undo);
    if (at)
        undo_note_moment(undo, at);
    return restore(undo, is_key);
}

/* Unless the operands are patterns, a second one is the moment. */
int command_revert(const struct invocation *invocation)
{
    const struct options *options = invocation->options;
    bool has_many = options_select_many(options), is_key = !has_many && !options->prefix;
    struct undo undo = {.invocation = invocation,
                        .patterns_count = has_many ? invocation->words_count - 1 : 1};
    if (!has_many && check_literal_operands(invocation))
        return EXIT_CODE_USAGE;
    for (unsigned i = 0; i < undo.patterns_count; i++)
        undo.patterns[i] = is_key ? (struct pattern){.text = invocation->words[1]}
                                  : pattern_of(options, invocation->words[1 + i]);
    const char *at =
        !has_many && invocation->words_count > 2 ? invocation->words[2].bytes : options->at;
    int exit_code = run(&undo, options->revisions ? nullptr : at, is_key);
    undo_free(&undo);
    return exit_code;
}
