/* Shows a plan (undo_plan.h), and writes it. One transaction has as many keys as the server accepts.
 * It fails if another client has changed one of them since the plan was made. Such keys are then
 * skipped.
 *
 * Programs parse the output of a plain --prefix, so only patterns list the skipped keys. */
#include "repl/commands/history/undo.h"

#include "common/json_bytes.h"
#include "common/progress.h"
#include "repl/client/listing.h"
#include "repl/client/question.h"
#include "repl/client/undoable.h"
#include "repl/commands/history/undo_notes.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct undo {
    struct undo_plan plan;
    bool has_patterns, has_conflict;
    uint64_t written, deleted, skipped;
    struct change batch[REPL_BATCH_KEYS]; /* their memory belongs to the plan */
};

static const struct skip {
    const char *reason;
    bool names_author;
    bool is_conflict; /* the key needs a decision, so the exit code is not 0 */
} skips[] = {
    [UNDO_EXPIRED] = {"it has expired"},
    [UNDO_LEASE_ENDED] = {"its lease has ended"},
    [UNDO_TTL_LOST] = {"it had a TTL; revert KEY or a plain --prefix restores it without one",
                       .is_conflict = true},
    [UNDO_LEASE_FORBIDDEN] = {"the token may not use its lease", .is_conflict = true},
    [UNDO_NOT_DELETED] = {"not deleted, but changed by ", .names_author = true},
    [UNDO_CREATED_LATER] = {"created after the moment, and deleted by ", .names_author = true},
    [UNDO_OVERTAKEN] = {"changed later by ", .names_author = true, .is_conflict = true},
    [UNDO_RACED] = {"changed while this command ran", .is_conflict = true},
};

/* ---- showing ---- */

/* `detail` follows the key, in JSON as the member `name`. Both may be NULL. */
static int print_line(const struct undo *undo, const char *type, const struct undo_key *key,
                      const char *name, const struct buffer *detail)
{
    const struct options *options = undo->plan.invocation->options;
    struct record line = {.key = {key->change.key.bytes, key->change.key.length},
                          .has_value = detail};
    struct buffer text = {0};
    if (detail)
        line.value = (struct json_text){detail->bytes, detail->length};
    if (options->json) {
        buffer_printf(&text, "{\"type\":\"%s\",", type);
        json_append_bytes(&text, "key", line.key.bytes, line.key.length);
        if (detail) {
            buffer_printf(&text, ",");
            json_append_bytes(&text, name, detail->bytes, detail->length);
        }
        buffer_printf(&text, "}\n");
    } else {
        buffer_printf(&text, "%s\t", type);
        record_append(&line, key->verdict == UNDO_WRITE ? options->format : FORMAT_AUTO, &text);
    }
    return print_result(undo->plan.invocation, &text);
}

/* A pattern may select secrets, so values need an option that names their format. */
static int print_change(const struct undo *undo, const struct undo_key *key)
{
    const struct options *options = undo->plan.invocation->options;
    bool shows_value = !undo->has_patterns || options->json || options->format != FORMAT_AUTO;
    if (key->change.is_delete)
        return print_line(undo, "delete", key, NULL, NULL);
    return print_line(undo, "put", key, "value", shows_value ? &key->change.value : NULL);
}

static int skip_key(struct undo *undo, const struct undo_key *key)
{
    const struct skip *skip = &skips[key->verdict];
    struct buffer reason = {0};
    undo->skipped++;
    undo->has_conflict |= skip->is_conflict;
    if (!undo->has_patterns)
        return EXIT_CODE_OK;
    bool keeps_wrong_value = key->verdict == UNDO_LEASE_ENDED && key->change.revision;
    bool was_permanent = key->verdict == UNDO_EXPIRED && !key->change.lease;
    undo->has_conflict |= keeps_wrong_value || was_permanent;
    buffer_printf(&reason, "%s%s", skip->reason, skip->names_author ? key->author : "");
    int exit_code = print_line(undo, "skip", key, "reason", &reason);
    buffer_free(&reason);
    return exit_code;
}

/* The skipped keys come last, where a long plan leaves them on the screen. */
static int print_plan(struct undo *undo)
{
    const struct undo_plan *plan = &undo->plan;
    int exit_code = EXIT_CODE_OK;
    for (size_t i = 0; !exit_code && i < plan->count; i++)
        if (plan->keys[i]->verdict == UNDO_WRITE)
            exit_code = print_change(undo, plan->keys[i]);
    for (size_t i = 0; !exit_code && undo->has_patterns && i < plan->count; i++)
        if (skips[plan->keys[i]->verdict].reason)
            exit_code = skip_key(undo, plan->keys[i]);
    return exit_code;
}

static int print_counts(const struct undo *undo)
{
    struct buffer text = {0};
    if (undo->plan.invocation->options->json)
        buffer_printf(&text,
                      "{\"written\":%" PRIu64 ",\"deleted\":%" PRIu64 ",\"skipped\":%" PRIu64 "}\n",
                      undo->written, undo->deleted, undo->skipped);
    else
        buffer_printf(&text, "%-16s %" PRIu64 "\n%-16s %" PRIu64 "\n%-16s %" PRIu64 "%s\n",
                      "written", undo->written, "deleted", undo->deleted, "skipped", undo->skipped,
                      undo->has_patterns ? "" : " (changed by others in the meantime)");
    return print_result(undo->plan.invocation, &text);
}

/* ---- likely mistakes ---- */

/* A wrong pattern, author or moment would otherwise restore a part, and report success. */
static int check_patterns(const struct undo_plan *plan)
{
    const struct options *options = plan->invocation->options;
    int exit_code = EXIT_CODE_OK;
    for (unsigned p = 0; p < plan->patterns_count; p++) {
        const struct pattern *pattern = &plan->patterns[p];
        bool has_key = false;
        for (size_t i = 0; !has_key && i < plan->count; i++) {
            const struct undo_key *key = plan->keys[i];
            has_key = key->was_selected && !(options->deleted && key->change.is_delete) &&
                      pattern_matches(pattern, buffer_bytes(&key->change.key));
        }
        if (!has_key)
            exit_code =
                FAIL(plan->invocation, EXIT_NOT_FOUND,
                     "\"%.200s\" matches no key that %s revision %" PRIu64
                     "%s%s%.100s; nothing was changed",
                     pattern->text.bytes, options->deleted ? "existed at" : "was changed after",
                     plan->revision, options->deleted ? " and was deleted" : "",
                     options->author ? " by " : "", options->author ? options->author : "");
        if (!has_key)
            (void)FAIL(plan->invocation, exit_code,
                       "%s\"log --prefix\" shows the keys, revisions and authors%s%s",
                       pattern->is_prefix ? "" : "a pattern for many keys ends with / or *; ",
                       pattern_advise_on_author(options->author),
                       options->deleted ? "; --at must name a moment before the first deletion, "
                                          "not the revision of the deletion itself"
                                        : "");
    }
    return exit_code;
}

static int check_undoable(const struct undo_plan *plan)
{
    struct replaced replaced = {0};
    bool only_creates = true;
    for (size_t i = 0; i < plan->count; i++) {
        const struct undo_key *key = plan->keys[i];
        if (key->verdict == UNDO_WRITE) {
            only_creates &= !key->change.revision;
            replaced.keys++;
            replaced.bytes += key->change.key.length + key->value_bytes;
        }
    }
    return only_creates ? EXIT_CODE_OK : undoable_check(plan->invocation, replaced);
}

/* ---- writing ---- */

/* Fills the batch from the keys at `begin` and after. Returns its length; the next one begins at *ret_end. */
static size_t fill_batch(struct undo *undo, size_t begin, size_t *ret_end)
{
    size_t length = 0, bytes = 0, i;
    for (i = begin; i < undo->plan.count && length < REPL_BATCH_KEYS; i++) {
        const struct undo_key *key = undo->plan.keys[i];
        if (key->verdict != UNDO_WRITE)
            continue;
        bytes += key->change.json_bytes;
        if (length && bytes > REPL_BATCH_BYTES)
            break;
        undo->batch[length++] = key->change;
    }
    *ret_end = i;
    return length;
}

/* Skips the keys of one pattern, from `begin` on, that have another revision now. */
static int skip_raced(struct undo *undo, unsigned pattern, size_t begin)
{
    const struct undo_plan *plan = &undo->plan;
    struct buffer prefix = {0};
    struct listing now = {.invocation = plan->invocation,
                          .prefix = pattern_prefix(&plan->patterns[pattern], &prefix),
                          .keys_only = true};
    int exit_code = EXIT_CODE_OK;
    for (size_t i = begin; !exit_code && i < plan->count; i++) {
        struct undo_key *key = plan->keys[i];
        uint64_t revision = 0;
        if (key->verdict != UNDO_WRITE || key->pattern != pattern)
            continue;
        exit_code = listing_seek(&now, buffer_bytes(&key->change.key), &revision);
        if (!exit_code && revision != key->change.revision) {
            key->verdict = UNDO_RACED;
            exit_code = skip_key(undo, key);
        }
    }
    listing_free(&now);
    buffer_free(&prefix);
    return exit_code;
}

static int write_batches(struct undo *undo)
{
    int exit_code = EXIT_CODE_OK;
    size_t begin = 0, end, length;
    while (!exit_code && (length = fill_batch(undo, begin, &end))) {
        bool holds = false;
        progress_count("keys reverted", begin, undo->plan.count);
        exit_code = batch_write(undo->plan.invocation, undo->batch, length, &holds);
        for (unsigned p = 0; !exit_code && !holds && p < undo->plan.patterns_count; p++)
            exit_code = skip_raced(undo, p, begin);
        if (exit_code || !holds)
            continue;
        for (size_t i = 0; i < length; i++)
            *(undo->batch[i].is_delete ? &undo->deleted : &undo->written) += 1;
        begin = end;
    }
    return exit_code;
}

/* ---- the command ---- */

/* Says whether the plan is atomic. If it is not, missing rights must not stop it halfway. */
static int announce(struct undo *undo)
{
    const struct invocation *invocation = undo->plan.invocation;
    size_t transactions = 0, length;
    int exit_code = EXIT_CODE_OK;
    for (size_t at = 0; fill_batch(undo, at, &at);)
        transactions++;
    if (transactions == 1)
        return undo->has_patterns && invocation->options->dry_run
                   ? FAIL(invocation, EXIT_CODE_OK, "dry run: this takes one transaction")
                   : EXIT_CODE_OK;
    (void)FAIL(invocation, EXIT_CODE_OK,
               "%sthis takes %zu transactions, in the order shown; after an interruption, repeat "
               "the command with --at %" PRIu64,
               invocation->options->dry_run ? "dry run: " : "", transactions, undo->plan.revision);
    for (size_t at = 0;
         !exit_code && !invocation->options->dry_run && (length = fill_batch(undo, at, &at));) {
        progress_count("keys checked", at, undo->plan.count);
        exit_code = batch_check_rights(invocation, undo->batch, length);
    }
    return exit_code;
}

static int run(struct undo *undo, const char *at)
{
    const struct invocation *invocation = undo->plan.invocation;
    size_t end;
    int exit_code = undo_plan_make(&undo->plan, at);
    if (!exit_code && undo->has_patterns)
        exit_code = check_patterns(&undo->plan);
    else if (!exit_code && !undo->plan.count && strchr(invocation->words[1].bytes, '*'))
        exit_code = FAIL(invocation, EXIT_NOT_FOUND,
                         "no key with this prefix was changed; * is a wildcard only with "
                         "--deleted, --author or --glob");
    if (!exit_code)
        exit_code = print_plan(undo);
    if (exit_code)
        return exit_code;
    bool loses_expiry = undo_note_keys(&undo->plan);
    undo_note_moment(&undo->plan, at);
    if (!fill_batch(undo, 0, &end))
        return FAIL(invocation, EXIT_CODE_OK, "nothing to do: %s",
                    !undo->has_patterns ? "the keys are the same"
                    : undo->skipped     ? "only skipped keys remain"
                                        : "the keys have been restored");
    exit_code = announce(undo);
    if (!exit_code && loses_expiry)
        exit_code = question_ask(invocation);
    if (!exit_code)
        exit_code = check_undoable(&undo->plan);
    if (exit_code || invocation->options->dry_run)
        return exit_code;
    exit_code = write_batches(undo);
    if (exit_code == EXIT_NOT_FOUND) /* a lease has just ended */
        exit_code = EXIT_CODE_FAILURE;
    if (exit_code && undo->written + undo->deleted)
        (void)FAIL(invocation, exit_code,
                   "%" PRIu64
                   " keys were restored before that; you can repeat the command with --at %" PRIu64,
                   undo->written + undo->deleted, undo->plan.revision);
    return exit_code ? exit_code : print_counts(undo);
}

int undo_run(const struct invocation *invocation, unsigned patterns_count, const char *at)
{
    struct undo *undo = memory_new_zeroed(1, sizeof(*undo));
    undo->has_patterns = options_have_patterns(invocation->options);
    undo->plan.invocation = invocation;
    undo->plan.patterns_count = patterns_count;
    for (unsigned i = 0; i < patterns_count; i++)
        undo->plan.patterns[i] = pattern_of(invocation->options, invocation->words[1 + i]);
    int exit_code = run(undo, at);
    if (!exit_code && undo->has_conflict && !invocation->options->dry_run)
        exit_code = EXIT_PRECONDITION;
    undo_plan_free(&undo->plan);
    free(undo);
    return exit_code;
}
