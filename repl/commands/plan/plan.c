#include "repl/commands/plan/plan.h"

#include "repl/client/spool.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

/* Of a long name in an error, whose line must have space for the reason. */
constexpr size_t NAME_END_BYTES = 300;

/* The highest bits of the number by which the changes are sorted. */
constexpr uint64_t LATE = UINT64_C(1) << 62;
constexpr uint64_t SKIPPED = UINT64_C(1) << 63;

int plan_check_spool(const struct plan *plan, int code)
{
    struct error error;
    if (code >= 0)
        return EXIT_CODE_OK;
    (void)spool_explain(code, &error);
    return FAIL(plan->invocation, EXIT_CODE_FAILURE, "%s", error.text);
}

/* ---- collecting ---- */

bool plan_is_etcd_lock(struct bytes key, uint64_t lease)
{
    char end[24];
    size_t length = lease ? (size_t)snprintf(end, sizeof(end), "/%" PRIx64, lease) : 0;
    return length && key.length >= length && !memcmp(key.bytes + key.length - length, end, length);
}

/* The change is sorted by `key`, and then by `number`. */
static int spool(struct plan *plan, struct sorter **sorter, struct bytes key, uint64_t number,
                 const struct change *change)
{
    if (!*sorter)
        *sorter = spool_new();
    plan->copy.length = 0;
    change_append(change, &plan->copy);
    return plan_check_spool(
        plan, sorter_add(*sorter, (struct sorter_item){key, buffer_bytes(&plan->copy), number}));
}

/* Of equal keys, the one with the lowest number counts. */
int plan_want(struct plan *plan, const struct change *wanted)
{
    struct buffer *common = &plan->common_prefix;
    size_t length = 0;
    if (!plan->wanted_count)
        buffer_append(common, wanted->key.bytes, wanted->key.length);
    while (length < MIN(common->length, wanted->key.length) &&
           common->bytes[length] == wanted->key.bytes[length])
        length++;
    common->length = length;
    uint64_t number =
        plan->invocation->options->if_absent ? plan->wanted_count : ~plan->wanted_count;
    plan->wanted_count++;
    return spool(plan, &plan->wanted, wanted->key, number, wanted);
}

int plan_add(struct plan *plan, const struct change *change, size_t replaced_bytes, bool is_late)
{
    bool may_write;
    int exit_code =
        rights_find(&plan->rights, plan->invocation, RIGHT_WRITE, change->key, &may_write, nullptr);
    if (exit_code)
        return exit_code;
    if (!may_write && !plan->invocation->options->dry_run)
        plan_refuse(plan, EXIT_CODE_FAILURE, change, "the token may not write this key");
    if (change->kind == CHANGE_PUT && may_write) {
        plan->longest_value = MAX(plan->longest_value, change->value.length);
        if (change->key.length > plan->longest_key.length) {
            plan->longest_key.length = 0;
            buffer_append(&plan->longest_key, change->key.bytes, change->key.length);
        }
    }
    ++*plan_counter(plan, change);
    plan->replaced.keys++;
    plan->replaced.bytes += change->key.length + replaced_bytes;
    return spool(plan, &plan->changes, (struct bytes){}, (is_late ? LATE : 0) | plan_count(plan),
                 change);
}

int plan_skip(struct plan *plan, struct bytes key, const char *reason)
{
    return spool(plan, &plan->changes, (struct bytes){}, SKIPPED | plan->skipped++,
                 &(struct change){.key = key, .value = bytes_of_text(reason), .kind = CHANGE_SKIP});
}

void plan_add_prefix(struct plan *plan, struct bytes prefix)
{
    for (unsigned i = 0; i < plan->prefixes_count; i++)
        if (bytes_begin_with(prefix, buffer_bytes(&plan->prefixes[i])))
            return;
    if (plan->prefixes_count < REPL_WORDS_MAX)
        buffer_append(&plan->prefixes[plan->prefixes_count++], prefix.bytes, prefix.length);
}

/* ---- refusals ---- */

static void report(struct plan *plan, int exit_code, const char *place, struct bytes name,
                   const char *reason)
{
    struct buffer shown = {};
    bool is_first_refusal = exit_code && !plan->refusal;
    if (is_first_refusal)
        plan->refusal = exit_code;
    if (++plan->reports == REPL_PLAN_LINES + 1)
        (void)FAIL(plan->invocation, exit_code, "further messages about single keys are left out");
    if (plan->reports > REPL_PLAN_LINES && !is_first_refusal)
        return;
    display_append_escaped((const char *)name.bytes, name.length, false, &shown);
    if (shown.length > 2 * NAME_END_BYTES + 3) {
        uint8_t *middle = shown.bytes + NAME_END_BYTES;
        memset(middle, '.', 3);
        memmove(middle + 3, shown.bytes + shown.length - NAME_END_BYTES, NAME_END_BYTES);
        shown.length = 2 * NAME_END_BYTES + 3;
    }
    buffer_append(&shown, "", 1);
    (void)FAIL(plan->invocation, exit_code, "%s%s: %s", place, (const char *)shown.bytes, reason);
    buffer_free(&shown);
}

void plan_report(struct plan *plan, int exit_code, struct bytes name, const char *reason)
{
    report(plan, exit_code, "", name, reason);
}

void plan_refuse(struct plan *plan, int exit_code, const struct change *change, const char *reason)
{
    char place[32] = "";
    if (change->line)
        (void)snprintf(place, sizeof(place), "line %" PRIu64 ": ", change->line);
    report(plan, exit_code, place, change->key, reason);
}

/* ---- using ---- */

int plan_walk(struct plan *plan, int (*fn)(void *context, const struct change *change),
              void *context)
{
    struct sorter_item item;
    int code = plan->changes ? sorter_rewind(plan->changes) : SORTER_END;
    while (!code && !(code = sorter_next(plan->changes, &item))) {
        struct change change = change_take(&item.value.bytes);
        int exit_code = fn(context, &change);
        if (exit_code)
            return exit_code;
    }
    return plan_check_spool(plan, code);
}

void plan_free(struct plan *plan)
{
    if (plan->wanted)
        sorter_free(plan->wanted);
    if (plan->changes)
        sorter_free(plan->changes);
    for (unsigned i = 0; i < plan->prefixes_count; i++)
        buffer_free(&plan->prefixes[i]);
    rights_free(&plan->rights);
    buffer_free(&plan->copy);
    buffer_free(&plan->common_prefix);
    buffer_free(&plan->longest_key);
    buffer_free(&plan->written.ranges);
    *plan = (struct plan){.invocation = plan->invocation, .style = plan->style};
}
