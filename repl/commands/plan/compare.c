#include "repl/commands/plan/compare.h"

#include "repl/client/key_ttl.h"
#include "repl/client/listing.h"
#include "repl/client/question.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct merge {
    const struct comparison *comparison;
    struct plan *plan;
    /* A token may read only within one of its prefixes, so the store is listed in parts. */
    struct buffer part;
    struct listing listing; /* of the part; without an invocation: there is none */
    bool is_used;           /* the current record of the listing */
    char at[24];
    struct buffer last_key;
    uint64_t passed, passed_max; /* stored keys that are not wanted */
    uint64_t extra, matched, blind;
};

/* ---- one key ---- */

int compare_put(struct plan *plan, const struct change *wanted, const struct record *stored)
{
    struct change put = *wanted;
    bool is_same = stored && !bytes_compare(record_value(stored), wanted->value) &&
                   (stored->lease || !wanted->ttl_ms);
    if (is_same || (stored && plan->invocation->options->if_absent)) {
        bool will_vanish =
            is_same && stored->lease && !wanted->ttl_ms && !plan->invocation->options->if_absent;
        if (will_vanish)
            plan_report(plan, EXIT_CODE_OK, wanted->key,
                        "the stored key has this value, but it will expire");
        plan->differs |= will_vanish;
        plan->unchanged++;
        return EXIT_CODE_OK;
    }
    if (stored && stored->lease && !wanted->ttl_ms)
        plan_refuse(plan, EXIT_CODE_FAILURE, wanted, COMPARE_EXPIRES);
    put.revision = stored ? stored->revision : 0;
    bool has_lease = stored && wanted->lease && stored->lease == wanted->lease;
    bool is_own = false;
    int exit_code = has_lease ? key_ttl_is_own(plan->invocation, stored, &is_own) : EXIT_CODE_OK;
    if (exit_code)
        return exit_code;
    bool keeps_lease = has_lease && !is_own;
    put.lease = keeps_lease ? wanted->lease : 0;
    put.ttl_ms = keeps_lease ? 0 : wanted->ttl_ms;
    return plan_add(plan, &put, stored ? stored->value.length : 0, false);
}

/* Deletes come last, so that no key is missing while a plan of several transactions is written. */
static int take_extra(struct merge *merge, const struct record *stored)
{
    const struct comparison *comparison = merge->comparison;
    struct plan *plan = merge->plan;
    struct change removal = {
        .key = record_key(stored), .kind = CHANGE_DELETE, .revision = stored->revision};
    merge->passed++;
    if (comparison->on_extra && !comparison->on_extra(comparison->context, stored))
        return EXIT_CODE_OK;
    merge->extra += !stored->lease;
    if (!plan->invocation->options->deletes)
        return EXIT_CODE_OK;
    if (!stored->lease)
        return plan_add(plan, &removal, stored->value.length, true);
    plan_report(plan, EXIT_CODE_OK, removal.key, "not deleted, because it has a TTL or a lease");
    return EXIT_CODE_OK;
}

/* ---- the store ---- */

/* Takes the extra keys before `end`, or all that remain if it is nullptr. */
static int take_extras(struct merge *merge, const struct bytes *end)
{
    struct listing *listing = &merge->listing;
    int exit_code = EXIT_CODE_OK;
    while (!exit_code && listing->invocation && merge->passed < merge->passed_max) {
        if (merge->is_used)
            exit_code = listing_next(listing);
        merge->is_used = !exit_code && listing->has_record &&
                         (!end || bytes_compare(record_key(&listing->record), *end) < 0);
        if (!merge->is_used)
            break;
        exit_code = take_extra(merge, &listing->record);
    }
    return exit_code;
}

/* All parts show the revision of the first page. */
static int end_part(struct merge *merge)
{
    int exit_code = take_extras(merge, nullptr);
    if (!merge->plan->before) {
        merge->plan->before = merge->listing.first_revision;
        (void)snprintf(merge->at, sizeof(merge->at), "%" PRIu64, merge->plan->before);
    }
    return exit_code;
}

static int begin_part(struct merge *merge, struct bytes prefix)
{
    int exit_code = end_part(merge);
    bool is_one_key = merge->plan->wanted_count == 1 && !merge->passed_max;
    listing_free(&merge->listing);
    merge->part.length = 0;
    buffer_append(&merge->part, prefix.bytes, prefix.length);
    merge->listing = (struct listing){.invocation = merge->plan->invocation,
                                      .prefix = word_of_bytes(buffer_bytes(&merge->part)),
                                      .at = merge->plan->before ? merge->at : nullptr,
                                      .leases = true,
                                      .is_one_moment = true,
                                      .may_leave_moment = true,
                                      .limit = is_one_key};
    merge->is_used = true;
    plan_add_prefix(merge->plan, prefix);
    return exit_code;
}

/* The command that undoes the plan shows this prefix, so it should not end within a name. */
static struct bytes common_folder(const struct plan *plan)
{
    struct bytes prefix = buffer_bytes(&plan->common_prefix);
    const uint8_t *slash = plan->wanted_count > 1 && prefix.length
                               ? memrchr(prefix.bytes, '/', prefix.length)
                               : nullptr;
    return slash ? (struct bytes){prefix.bytes, (size_t)(slash + 1 - prefix.bytes)} : prefix;
}

/* Keys that are written without a comparison are in no part. Other keys that the token may not read are left to
 * the server's refusal. */
static int find_part(struct merge *merge, struct change *wanted)
{
    struct plan *plan = merge->plan;
    struct bytes prefix = merge->comparison->prefix, readable = {};
    bool may_read;
    if (merge->listing.invocation && bytes_begin_with(wanted->key, buffer_bytes(&merge->part)))
        return EXIT_CODE_OK;
    int exit_code =
        rights_find(&plan->rights, plan->invocation, RIGHT_READ, wanted->key, &may_read, &readable);
    wanted->is_blind = !may_read && merge->comparison->may_be_blind;
    if (exit_code || wanted->is_blind)
        return exit_code;
    if (!prefix.length)
        prefix = common_folder(plan);
    return begin_part(merge, !may_read                         ? wanted->key
                             : readable.length > prefix.length ? readable
                                                               : prefix);
}

/* ---- both ---- */

static int take_wanted(struct merge *merge, struct change wanted)
{
    const struct comparison *comparison = merge->comparison;
    uint64_t revision = 0;
    if (!bytes_compare(wanted.key, buffer_bytes(&merge->last_key)))
        return EXIT_CODE_OK;
    merge->last_key.length = 0;
    buffer_append(&merge->last_key, wanted.key.bytes, wanted.key.length);
    int exit_code = find_part(merge, &wanted);
    if (!exit_code && !wanted.is_blind)
        exit_code = take_extras(merge, &wanted.key);
    if (!exit_code && !wanted.is_blind)
        exit_code = listing_seek(&merge->listing, wanted.key, &revision);
    if (exit_code)
        return exit_code;
    const struct record *stored = revision ? &merge->listing.record : nullptr;
    merge->is_used |= stored != nullptr;
    merge->matched += stored != nullptr;
    merge->blind += wanted.is_blind;
    return comparison->on_wanted ? comparison->on_wanted(comparison->context, &wanted, stored)
                                 : compare_put(merge->plan, &wanted, stored);
}

static int take_all(struct merge *merge)
{
    struct plan *plan = merge->plan;
    struct sorter_item item;
    bool lists_prefix = plan->invocation->options->deletes || !plan->wanted;
    int exit_code = lists_prefix && merge->passed_max ? begin_part(merge, merge->comparison->prefix)
                                                      : EXIT_CODE_OK;
    int code = plan->wanted ? sorter_rewind(plan->wanted) : SORTER_END;
    while (!exit_code && !code && !(code = sorter_next(plan->wanted, &item)))
        exit_code = take_wanted(merge, change_take(&item.value.bytes));
    if (!exit_code)
        exit_code = plan_check_spool(plan, code);
    return exit_code ? exit_code : end_part(merge);
}

/* A wrong or empty source must not empty the prefix. */
static int judge_extras(const struct merge *merge)
{
    const struct invocation *invocation = merge->plan->invocation;
    const char *source = merge->comparison->source;
    if (!invocation->options->deletes)
        return FAIL(invocation, EXIT_CODE_OK,
                    "stored keys that %s lacks: %s%" PRIu64 "; --delete deletes them", source,
                    merge->passed == merge->passed_max ? "at least " : "", merge->extra);
    if (merge->matched || merge->plan->refusal)
        return EXIT_CODE_OK;
    if (!merge->plan->wanted_count)
        return FAIL(invocation, EXIT_CODE_FAILURE,
                    "%s is empty; to delete all keys, use delete --prefix", source);
    WARN(invocation, "%s has none of the stored keys, so --delete would delete all of them",
         source);
    return question_ask(invocation);
}

int plan_compare(const struct comparison *comparison)
{
    struct plan *plan = comparison->plan;
    struct merge merge = {.comparison = comparison, .plan = plan};
    if (comparison->prefix.length)
        merge.passed_max = plan->invocation->options->deletes || comparison->on_extra
                               ? UINT64_MAX
                               : REPL_EXTRA_KEYS_MAX;
    int exit_code = take_all(&merge);
    listing_free(&merge.listing);
    buffer_free(&merge.part);
    buffer_free(&merge.last_key);
    if (plan->wanted)
        sorter_free(plan->wanted);
    plan->wanted = nullptr;
    if (!exit_code && merge.extra)
        exit_code = judge_extras(&merge);
    if (!exit_code && merge.blind && !plan->refusal) {
        plan_add_prefix(plan, common_folder(plan));
        WARN(plan->invocation,
             "the token may not read %" PRIu64
             " of the keys, so they are written without a comparison",
             merge.blind);
    }
    return exit_code;
}
