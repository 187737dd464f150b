#include "repl/commands/keys/plan.h"

#include "common/json_bytes.h"
#include "common/progress.h"
#include "repl/client/interrupt.h"
#include "repl/client/listing.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define NAME_END_BYTES                                                                             \
    300u /* of a long name in an error, whose line must have space for the reason */

static struct change *changes_of(const struct plan *plan)
{
    return (struct change *)(void *)plan->changes.bytes;
}

static size_t count_of(const struct plan *plan)
{
    return plan->changes.length / sizeof(struct change);
}

static size_t batch_at(const struct plan *plan, size_t at)
{
    return batch_length(changes_of(plan) + at, count_of(plan) - at);
}

/* ---- collecting ---- */

void plan_append_line(const struct invocation *invocation, const char *type, struct bytes key,
                      const struct buffer *diff, struct buffer *text)
{
    if (!invocation->options->json) {
        buffer_printf(text, "%s\t", type);
        display_append_escaped((const char *)key.bytes, key.length, false, text);
        buffer_printf(text, "\n");
        if (diff)
            buffer_append(text, diff->bytes, diff->length);
        return;
    }
    buffer_printf(text, "{\"type\":\"%s\",", type);
    json_append_bytes(text, "key", key.bytes, key.length);
    if (diff && diff->length) {
        buffer_printf(text, ",");
        json_append_bytes(text, "diff", diff->bytes, diff->length);
    }
    buffer_printf(text, "}\n");
}

int plan_add(struct plan *plan, struct change change, const struct buffer *diff)
{
    const char *type = change.is_delete ? "delete" : change.revision ? "update" : "create";
    plan_append_line(plan->invocation, type, buffer_bytes(&change.key), diff, &plan->text);
    buffer_append(&plan->changes, &change, sizeof(change));
    plan->bytes += REPL_PLAN_KEY_BYTES + change.key.length + change.value.length;
    if (plan->bytes > REPL_PLAN_BYTES_MAX)
        return FAIL(plan->invocation, EXIT_CODE_FAILURE,
                    "the changes exceed %u MiB: use longer prefixes; nothing was written",
                    REPL_PLAN_BYTES_MAX >> 20);
    return EXIT_CODE_OK;
}

void plan_report(struct plan *plan, int exit_code, struct bytes name, const char *reason)
{
    struct buffer shown = {0};
    display_append_escaped((const char *)name.bytes, name.length, false, &shown);
    if (shown.length > 2 * NAME_END_BYTES + 3) {
        uint8_t *middle = shown.bytes + NAME_END_BYTES;
        memset(middle, '.', 3);
        memmove(middle + 3, shown.bytes + shown.length - NAME_END_BYTES, NAME_END_BYTES);
        shown.length = 2 * NAME_END_BYTES + 3;
    }
    buffer_append(&shown, "", 1);
    (void)FAIL(plan->invocation, exit_code, "%s: %s", (const char *)shown.bytes, reason);
    buffer_free(&shown);
    if (!plan->refusal)
        plan->refusal = exit_code;
}

void plan_free(struct plan *plan)
{
    for (size_t i = 0; i < count_of(plan); i++)
        change_free(&changes_of(plan)[i]);
    buffer_free(&plan->changes);
    buffer_free(&plan->text);
}

/* ---- checking ---- */

struct size {
    size_t bytes;
    const struct change *change;
};

static int compare_sizes(const void *a, const void *b)
{
    const struct size *first = a, *second = b;
    return (first->bytes < second->bytes) - (first->bytes > second->bytes);
}

/* Offers the largest keys or values to the server, until it accepts one. */
static int check_sizes(struct plan *plan, bool of_values)
{
    size_t count = 0;
    struct size *sizes = memory_new_zeroed(count_of(plan), sizeof(*sizes));
    int exit_code = EXIT_CODE_OK;
    for (size_t i = 0; i < count_of(plan); i++) {
        const struct change *change = &changes_of(plan)[i];
        if (!change->is_delete)
            sizes[count++] =
                (struct size){of_values ? change->value.length : change->key.length, change};
    }
    qsort(sizes, count, sizeof(*sizes), compare_sizes);
    for (size_t i = 0; i < count; i++) {
        struct bytes key = buffer_bytes(&sizes[i].change->key);
        struct bytes value = of_values ? buffer_bytes(&sizes[i].change->value) : (struct bytes){0};
        struct error refusal;
        exit_code = batch_check_size(plan->invocation, key, value, &refusal);
        if (exit_code || !refusal.text[0])
            break;
        plan_report(plan, EXIT_CODE_FAILURE, key, refusal.text);
    }
    free(sizes);
    return exit_code ? exit_code : plan->refusal;
}

static int check(struct plan *plan, size_t batches)
{
    int exit_code = check_sizes(plan, false);
    if (!exit_code)
        exit_code = check_sizes(plan, true);
    for (size_t at = 0; !exit_code && batches > 1 && at < count_of(plan);
         at += batch_at(plan, at)) {
        progress_count("changes checked", at, count_of(plan));
        exit_code = batch_check_rights(plan->invocation, changes_of(plan) + at, batch_at(plan, at));
    }
    return exit_code;
}

/* ---- writing ---- */

/* Whether the key has another revision now than the change expects. */
static int find_conflict(const struct plan *plan, const struct change *change, bool *ret_found)
{
    struct listing listing = {
        .invocation = plan->invocation,
        .prefix = {.bytes = (const char *)change->key.bytes, .length = change->key.length},
        .keys_only = true,
        .limit = 1};
    uint64_t revision;
    int exit_code = listing_seek(&listing, buffer_bytes(&change->key), &revision);
    listing_free(&listing);
    *ret_found = !exit_code && revision != change->revision;
    return exit_code;
}

/* The batch after the first `done` changes has failed. `sent`: its length, or 0 if it was not sent. */
static int fail_batch(struct plan *plan, size_t done, size_t sent, int exit_code)
{
    bool is_unknown = exit_code == EXIT_UNAVAILABLE, is_conflict = exit_code == EXIT_PRECONDITION;
    bool can_ask = is_conflict;
    for (size_t i = 0; i < count_of(plan); i++) {
        const struct change *change = &changes_of(plan)[i];
        bool was_sent = i >= done && i < done + sent, has_changed = false;
        if (was_sent && can_ask)
            can_ask = !find_conflict(plan, change, &has_changed);
        const char *outcome = i < done                 ? (change->is_delete ? "deleted" : "written")
                              : has_changed            ? "conflict"
                              : was_sent && is_unknown ? "unknown"
                                                       : "skipped";
        plan_append_line(plan->invocation, outcome, buffer_bytes(&change->key), nullptr,
                         &plan->text);
    }
    (void)print_result(plan->invocation, &plan->text);
    return FAIL(plan->invocation, exit_code, "%s%zu of %zu changes were applied%s",
                is_conflict ? "conflict with another client: " : "", done, count_of(plan),
                is_unknown ? ", and perhaps those marked \"unknown\"" : "");
}

static int write_all(struct plan *plan)
{
    size_t done = 0, sent = 0;
    int exit_code = EXIT_CODE_OK;
    interrupt_catch();
    while (!exit_code && done < count_of(plan)) {
        bool holds = false;
        progress_count("changes applied", done, count_of(plan));
        sent = interrupt_requested ? 0 : batch_at(plan, done);
        exit_code = sent ? batch_write(plan->invocation, changes_of(plan) + done, sent, &holds)
                         : FAIL(plan->invocation, EXIT_CODE_FAILURE, "interrupted");
        if (holds)
            done += sent;
        else if (!exit_code)
            exit_code = EXIT_PRECONDITION;
    }
    (void)interrupt_release();
    return exit_code ? fail_batch(plan, done, sent, exit_code) : EXIT_CODE_OK;
}

static int print_counts(struct plan *plan)
{
    const char *revision = count_of(plan) ? answer_revision(plan->invocation) : "null";
    size_t deleted = 0;
    for (size_t i = 0; i < count_of(plan); i++)
        deleted += changes_of(plan)[i].is_delete;
    if (plan->invocation->options->json)
        buffer_printf(&plan->text,
                      "{\"written\":%zu,\"deleted\":%zu,\"unchanged\":%" PRIu64
                      ",\"revision\":%s}\n",
                      count_of(plan) - deleted, deleted, plan->unchanged, revision);
    else
        buffer_printf(&plan->text, "%zu written, %zu deleted, %" PRIu64 " unchanged%s%s\n",
                      count_of(plan) - deleted, deleted, plan->unchanged,
                      count_of(plan) ? ", at revision " : "", count_of(plan) ? revision : "");
    return print_result(plan->invocation, &plan->text);
}

int plan_run(struct plan *plan)
{
    const struct invocation *invocation = plan->invocation;
    bool writes = !invocation->options->dry_run && count_of(plan);
    size_t batches = 0;
    for (size_t at = 0; at < count_of(plan); at += batch_at(plan, at))
        batches++;
    int exit_code = plan->refusal || !writes ? plan->refusal : check(plan, batches);
    if (exit_code)
        return FAIL(invocation, exit_code, "nothing was written");
    exit_code = print_result(invocation, &plan->text);
    if (!exit_code && batches > 1)
        (void)FAIL(invocation, EXIT_CODE_OK,
                   "not atomic: the changes do not fit one transaction, and take %zu revisions",
                   batches);
    if (!exit_code && writes)
        exit_code = write_all(plan);
    if (exit_code)
        return exit_code;
    if (invocation->options->dry_run)
        return FAIL(invocation, EXIT_CODE_OK, "dry run: %zu changes; nothing was written",
                    count_of(plan));
    return print_counts(plan);
}
