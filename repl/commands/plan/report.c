#include "repl/commands/plan/report.h"

#include "common/json_writer.h"
#include "common/utf8.h"
#include "repl/client/advice.h"
#include "repl/client/diff.h"
#include "repl/client/record.h"
#include "repl/client/request.h"

#include <inttypes.h>
#include <stdio.h>

static const char *const line_names[LINES_COUNT] = {
    "create", "update", "delete", "skip", "written", "deleted", "conflict", "unknown", "skipped"};

/* A program gets only the counts from these commands, unless it asks for more. In JSON, the result is one object. */
static bool is_brief(const struct plan *plan)
{
    return plan->style == PLAN_IMPORT || plan->style == PLAN_REVERT_KEY;
}

static bool is_on_terminal(const struct plan *plan)
{
    return plan->invocation->session->display.out_is_terminal;
}

/* ---- values ---- */

static bool is_text(struct bytes value)
{
    return !value.length ||
           (!memchr(value.bytes, '\0', value.length) && utf8_is_valid(value.bytes, value.length));
}

static bool is_one_line(struct bytes value)
{
    return !value.length || !memchr(value.bytes, '\n', value.length);
}

static void append_one_line(const char *sign, struct bytes value, struct buffer *into)
{
    buffer_printf(into, "%s", sign);
    display_append_escaped((const char *)value.bytes, value.length, false, into);
    buffer_printf(into, "\n");
}

/* The plan does not keep the stored values. If one has changed since, the write fails anyway. */
static int append_diff(struct report *report, const struct change *change, struct buffer *into)
{
    const struct invocation *invocation = report->plan->invocation;
    bool exists = false;
    int exit_code =
        change->revision ? request_key(invocation, change->key, nullptr, &exists) : EXIT_CODE_OK;
    struct bytes stored =
        exists ? buffer_bytes(&invocation->session->client.answer.body) : (struct bytes){};
    if (exit_code || !is_text(stored) || !is_text(change->value))
        return exit_code;
    if (!is_one_line(stored) || !is_one_line(change->value)) {
        struct diff_side sides[] = {{" before", stored}, {" after", change->value}};
        diff_append(&invocation->session->display, change->key, sides, into);
        return EXIT_CODE_OK;
    }
    if (exists)
        append_one_line("-", stored, into);
    if (change->kind == CHANGE_PUT)
        append_one_line("+", change->value, into);
    return EXIT_CODE_OK;
}

/* ---- lists ---- */

/* In JSON, the members `name` and "diff" have the last two texts, unless these are nullptr or empty. */
static void append_line(const struct options *options, const char *type, struct bytes key,
                        const char *name, const struct bytes *detail, struct bytes diff,
                        struct buffer *into)
{
    if (!options->json) {
        struct record line = {.key = {key.bytes, key.length}, .has_value = detail};
        if (detail)
            line.value = (struct json_text){detail->bytes, detail->length};
        buffer_printf(into, "%s\t", type);
        record_append(&line, strcmp(name, "value") ? FORMAT_AUTO : options->format, into);
        buffer_append(into, diff.bytes, diff.length);
        return;
    }
    JSON_BEGIN(into, JSON_ALONE, "type", type);
    json_add_bytes(into, "key", key.bytes, key.length);
    if (detail)
        json_add_bytes(into, name, detail->bytes, detail->length);
    if (diff.length)
        json_add_bytes(into, "diff", diff.bytes, diff.length);
    json_end_line(into);
}

void report_append_key(const struct invocation *invocation, const char *type, struct bytes key,
                       struct buffer *into)
{
    append_line(invocation->options, type, key, "", nullptr, (struct bytes){}, into);
}

static bool is_summarized(const struct plan *plan)
{
    const struct options *options = plan->invocation->options;
    return !options->keys_only && !options->diff && (is_brief(plan) || is_on_terminal(plan));
}

static const char *name_of(const struct plan *plan, enum report_line line)
{
    return plan->moment && line <= LINE_UPDATE ? "put" : line_names[line];
}

static bool is_in_summary(const struct plan *plan)
{
    return is_brief(plan) && plan->invocation->options->json;
}

int report_line(struct report *report, enum report_line line, const struct change *change)
{
    const struct plan *plan = report->plan;
    const struct options *options = plan->invocation->options;
    struct buffer *text = &report->text, diff = {};
    if (++report->counts[line] > REPL_PLAN_LINES && is_summarized(plan))
        return EXIT_CODE_OK;
    bool has_format = options->format != FORMAT_AUTO && plan->style == PLAN_REVERT;
    bool shows_value = line <= LINE_UPDATE && (options->json ? options->diff : has_format);
    bool shows_diff = options->diff ? line <= LINE_DELETE
                                    : line == LINE_UPDATE && is_on_terminal(plan) &&
                                          !options->no_diff && !has_format;
    int exit_code = shows_diff ? append_diff(report, change, &diff) : EXIT_CODE_OK;
    append_line(options, name_of(plan, line), change->key, line == LINE_SKIP ? "reason" : "value",
                shows_value || line == LINE_SKIP ? &change->value : nullptr, buffer_bytes(&diff),
                text);
    buffer_free(&diff);
    if (is_in_summary(plan))
        text->bytes[text->length - 1] = ',';
    else if (!exit_code && text->length >= BUFSIZ)
        exit_code = print_result(plan->invocation, text);
    return exit_code;
}

int report_end_list(struct report *report)
{
    const struct plan *plan = report->plan;
    int exit_code =
        is_in_summary(plan) ? EXIT_CODE_OK : print_result(plan->invocation, &report->text);
    for (enum report_line line = 0; line < LINES_COUNT; line++) {
        if (report->counts[line] > REPL_PLAN_LINES && is_summarized(plan))
            (void)FAIL(plan->invocation, EXIT_CODE_OK,
                       "only %u of %" PRIu64 " lines with \"%s\" are shown; --keys shows all",
                       REPL_PLAN_LINES, report->counts[line], name_of(plan, line));
        report->counts[line] = 0;
    }
    return exit_code;
}

static int report_change(void *context, const struct change *change)
{
    return report_line(context,
                       change->kind == CHANGE_SKIP     ? LINE_SKIP
                       : change->kind == CHANGE_DELETE ? LINE_DELETE
                       : change->revision              ? LINE_UPDATE
                                                       : LINE_CREATE,
                       change);
}

int report_changes(struct report *report)
{
    struct plan *plan = report->plan;
    const struct options *options = plan->invocation->options;
    if (is_brief(plan) && !options->dry_run && !options->diff && !options->keys_only &&
        !is_on_terminal(plan))
        return EXIT_CODE_OK;
    int exit_code = plan_walk(plan, report_change, report);
    return exit_code ? exit_code : report_end_list(report);
}

/* ---- the summary ---- */

/* The command names the plan's own revisions, so it leaves the changes of other clients alone. A NUL follows it. */
static void append_undo(const struct plan *plan, struct buffer *into)
{
    struct buffer words = {};
    struct bytes operands[REPL_WORDS_MAX];
    for (unsigned i = 0; i < plan->prefixes_count; i++)
        operands[i] = buffer_bytes(&plan->prefixes[i]);
    buffer_printf(&words, "revert --revisions ");
    revisions_append(&plan->written, &words);
    if (plan->lost_ttl_ms)
        buffer_printf(&words, " --assume-ttl %" PRIu64 "s", (plan->lost_ttl_ms + 999) / 1000);
    buffer_printf(&words, " --prefix%c", '\0');
    advice_append_command(plan->invocation, (const char *)words.bytes, operands,
                          plan->prefixes_count, into);
    buffer_free(&words);
}

static uint64_t revision_before(const struct plan *plan)
{
    return plan->before ? plan->before : revisions_first(&plan->written) - 1;
}

static void append_json(struct report *report, const char *undo, bool has_failed,
                        struct buffer *into)
{
    const struct plan *plan = report->plan;
    json_begin_object(into, JSON_ALONE);
    if (plan->invocation->options->dry_run) {
        JSON_ADD(into, "new", plan->created, "changed", plan->updated);
    } else if (!has_failed) {
        JSON_ADD(into, "ok", true, "written", plan->created + plan->updated);
    }
    if (!has_failed) {
        JSON_ADD(into, "deleted", plan->deleted, "unchanged", plan->unchanged);
        JSON_ADD(into, "skipped", plan->skipped);
    }
    if (report->text.length) {
        json_begin_array(into, "changes");
        json_add_raw(into, JSON_ELEMENT,
                     (struct bytes){report->text.bytes, report->text.length - 1});
        json_end_array(into);
    }
    if (undo) {
        JSON_ADD(into, "revision", revisions_last(&plan->written));
        JSON_ADD(into, "revision_before", revision_before(plan));
        json_add_bytes(into, "undo", undo, strlen(undo));
    } else {
        JSON_ADD(into, "revision", nullptr);
    }
    json_end_line(into);
}

static void append_table(const struct plan *plan, struct buffer *into)
{
    const struct options *options = plan->invocation->options;
    bool is_revert = plan->style == PLAN_REVERT, is_dry = options->dry_run;
    const struct {
        const char *name;
        uint64_t count;
        bool is_shown;
    } rows[] = {{"written", plan->created + plan->updated, !is_dry},
                {"new", plan->created, is_dry},
                {"changed", plan->updated, is_dry},
                {"deleted", plan->deleted, is_revert || options->deletes},
                {"unchanged", plan->unchanged, plan->unchanged || is_dry || options->if_absent},
                {"skipped", plan->skipped, is_revert || plan->skipped}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++)
        if (rows[i].is_shown)
            buffer_printf(into, "%-16s %" PRIu64 "\n", rows[i].name, rows[i].count);
}

static void append_counts(const struct plan *plan, struct buffer *into)
{
    if (plan->style == PLAN_REVERT_KEY) {
        buffer_printf(into, "OK\n");
    } else if (plan->style != PLAN_PUSH) {
        append_table(plan, into);
    } else {
        buffer_printf(into, "%" PRIu64 " written, %" PRIu64 " deleted, %" PRIu64 " unchanged",
                      plan->created + plan->updated, plan->deleted, plan->unchanged);
        buffer_printf(into, plan_count(plan) ? ", at revision %" PRIu64 "\n" : "\n",
                      revisions_last(&plan->written));
    }
}

int report_summary(struct report *report, bool has_failed)
{
    const struct plan *plan = report->plan;
    const struct invocation *invocation = plan->invocation;
    bool is_dry = invocation->options->dry_run;
    struct buffer undo = {}, text = {};
    if (revisions_last(&plan->written)) {
        append_undo(plan, &undo);
        (void)FAIL(invocation, EXIT_CODE_OK,
                   "the revision before was %" PRIu64 "; to undo this%s, run: %s",
                   revision_before(plan),
                   has_failed                                  ? " part"
                   : undoable_fits(invocation, plan->replaced) ? ""
                                                               : " if the history can hold it",
                   (const char *)undo.bytes);
    }
    bool has_counts = !has_failed && (plan->style == PLAN_IMPORT ||
                                      (!is_dry && (plan_count(plan) || !plan->moment)));
    if (invocation->options->json && (has_counts || report->text.length || undo.length))
        append_json(report, (const char *)undo.bytes, has_failed, &text);
    else if (has_counts)
        append_counts(plan, &text);
    buffer_free(&undo);
    buffer_free(&report->text);
    return print_result(invocation, &text);
}
