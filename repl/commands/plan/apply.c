#include "repl/commands/plan/apply.h"

#include "common/progress.h"
#include "repl/client/interrupt.h"
#include "repl/client/listing.h"
#include "repl/commands/plan/batch.h"
#include "repl/commands/plan/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

struct run {
    struct plan *plan;
    struct report report;
    struct batch batch;
    int (*on_batch)(struct run *run);
    uint64_t transactions;
    size_t accepted_key, accepted_value; /* the server accepts these lengths */
    uint64_t done, sent; /* changes; the latter are those of the batch that has failed */
    uint64_t total, applied, listed;
    struct buffer copies; /* of the changes of the batch, if raced keys are skipped */
    bool *is_raced;       /* for each change; nullptr: none is */
    int failure;
    bool can_ask; /* the server, for the keys that conflict */
};

/* ---- batches ---- */

static int end_batch(struct run *run)
{
    int exit_code = run->batch.count ? run->on_batch(run) : EXIT_CODE_OK;
    batch_clear(&run->batch);
    run->copies.length = 0;
    return exit_code;
}

static int add_to_batch(void *context, const struct change *change)
{
    struct run *run = context;
    if (change->kind == CHANGE_SKIP)
        return EXIT_CODE_OK;
    if (!batch_add(&run->batch, change)) {
        int exit_code = end_batch(run);
        if (exit_code)
            return exit_code;
        (void)batch_add(&run->batch, change);
    }
    if (run->plan->style == PLAN_REVERT)
        change_append(change, &run->copies);
    return run->batch.alone ? end_batch(run) : EXIT_CODE_OK;
}

static int walk_batches(struct run *run, int (*on_batch)(struct run *run))
{
    run->on_batch = on_batch;
    int exit_code = plan_walk(run->plan, add_to_batch, run);
    return exit_code ? exit_code : end_batch(run);
}

/* ---- before the first write ---- */

static int check_size(void *context, const struct change *change)
{
    struct run *run = context;
    struct error refusal;
    if (change->kind != CHANGE_PUT || run->plan->reports > REPL_PLAN_LINES ||
        (change->key.length <= run->accepted_key && change->value.length <= run->accepted_value))
        return EXIT_CODE_OK;
    int exit_code =
        batch_check_size(run->plan->invocation, change->key, change->value.length, &refusal);
    if (!exit_code && refusal.text[0]) {
        plan_refuse(run->plan, EXIT_CODE_FAILURE, change, refusal.text);
    } else {
        run->accepted_key = MAX(run->accepted_key, change->key.length);
        run->accepted_value = MAX(run->accepted_value, change->value.length);
    }
    return exit_code;
}

/* One request shows that all sizes are accepted; only a refusal needs a search for its keys. That request takes a
 * revision, so a dry run sends it only for a value beyond the default limit. */
static int check_sizes(struct run *run)
{
    struct plan *plan = run->plan;
    struct error refusal;
    if (!plan->longest_key.length ||
        (plan->invocation->options->dry_run && plan->longest_value <= LIMIT_VALUE_BYTES_DEFAULT))
        return EXIT_CODE_OK;
    int exit_code = batch_check_size(plan->invocation, buffer_bytes(&plan->longest_key),
                                     plan->longest_value, &refusal);
    if (exit_code || !refusal.text[0])
        return exit_code;
    plan->reports = 0;
    return plan_walk(plan, check_size, run);
}

static int count_batch(struct run *run)
{
    run->transactions++;
    return EXIT_CODE_OK;
}

/* A command asks first if it may destroy more than the history can hold. Replacing values is the purpose of the
 * others. */
static int announce(struct run *run)
{
    const struct plan *plan = run->plan;
    char moment[48] = "";
    int exit_code = walk_batches(run, count_batch);
    if (plan->moment)
        (void)snprintf(moment, sizeof(moment), " with --at %" PRIu64, plan->moment);
    if (run->transactions > 1)
        (void)FAIL(plan->invocation, EXIT_CODE_OK,
                   "not atomic: this takes %" PRIu64
                   " transactions; after an interruption, repeat the command%s",
                   run->transactions, plan->invocation->options->revisions ? "" : moment);
    bool destroys = plan->moment ? plan->updated || plan->deleted
                                 : plan->invocation->options->deletes && plan->deleted;
    return !exit_code && destroys ? undoable_check(plan->invocation, plan->replaced) : exit_code;
}

/* ---- writing ---- */

/* Whether the key has another revision now than the change expects. */
static bool conflicts(struct run *run, const struct change *change)
{
    struct listing listing = {.invocation = run->plan->invocation,
                              .prefix = word_of_bytes(change->key),
                              .keys_only = true,
                              .limit = 1};
    uint64_t revision;
    run->can_ask = !listing_seek(&listing, change->key, &revision);
    listing_free(&listing);
    return run->can_ask && revision != change->revision;
}

/* Fills the batch again without the keys that other clients have changed. A revert of many keys goes on without
 * them, because a single key that is written all the time would otherwise prevent it for ever. */
static int skip_raced(struct run *run, unsigned count)
{
    struct plan *plan = run->plan;
    const uint8_t *at = run->copies.bytes;
    bool is_alone = run->batch.alone;
    if (!run->is_raced)
        run->is_raced = memory_new_zeroed(run->total, sizeof(bool));
    batch_clear(&run->batch);
    run->can_ask = true;
    for (bool *is_raced = run->is_raced + run->done; run->can_ask && count--; is_raced++) {
        struct change change = change_take(&at);
        if (*is_raced)
            continue;
        *is_raced = is_alone || conflicts(run, &change);
        if (!*is_raced) {
            (void)batch_add(&run->batch, &change);
            continue;
        }
        --*plan_counter(plan, &change);
        plan->skipped++;
        plan->has_conflict = true;
        change.value = bytes_of_text("changed while this command ran");
        (void)report_line(&run->report, LINE_SKIP, &change);
    }
    return run->can_ask ? report_end_list(&run->report) : EXIT_CODE_FAILURE;
}

static int write_batch(struct run *run)
{
    struct plan *plan = run->plan;
    uint64_t revision = 0;
    unsigned count = run->batch.count;
    progress_count("changes applied", run->done, run->total);
    if (interrupt_has_arrived())
        return FAIL(plan->invocation, EXIT_CODE_FAILURE, "interrupted");
    int exit_code = batch_write(plan->invocation, &run->batch, &revision);
    while (exit_code == EXIT_PRECONDITION && plan->style == PLAN_REVERT) {
        unsigned before = run->batch.count;
        exit_code = skip_raced(run, count);
        if (!exit_code &&
            run->batch.count == before) { /* nothing shows that a retry would differ */
            exit_code = EXIT_PRECONDITION;
            break;
        }
        if (!exit_code && run->batch.count)
            exit_code = batch_write(plan->invocation, &run->batch, &revision);
    }
    *(exit_code ? &run->sent : &run->done) += count;
    run->applied += exit_code ? 0 : run->batch.count;
    if (!exit_code && run->batch.count)
        revisions_add(&plan->written, revision);
    return exit_code == EXIT_NOT_FOUND ? EXIT_CODE_FAILURE : exit_code; /* a lease has just ended */
}

static int list_outcome(void *context, const struct change *change)
{
    struct run *run = context;
    enum report_line line = LINE_SKIPPED;
    if (change->kind == CHANGE_SKIP)
        return EXIT_CODE_OK;
    bool was_sent = ++run->listed <= run->done + run->sent;
    if (run->is_raced && run->is_raced[run->listed - 1])
        line = LINE_CONFLICT;
    else if (run->listed <= run->done)
        line = change->kind == CHANGE_DELETE ? LINE_DELETED : LINE_WRITTEN;
    else if (was_sent && run->failure == EXIT_UNAVAILABLE)
        line = LINE_UNKNOWN;
    else if (was_sent && run->can_ask && !change->is_blind && conflicts(run, change))
        line = LINE_CONFLICT;
    return report_line(&run->report, line, change);
}

static int write_all(struct run *run)
{
    run->failure = walk_batches(run, write_batch);
    if (!run->failure)
        return report_summary(&run->report, false);
    run->can_ask = run->failure == EXIT_PRECONDITION;
    if (!plan_walk(run->plan, list_outcome, run))
        (void)report_end_list(&run->report);
    (void)report_summary(&run->report, true);
    return FAIL(run->plan->invocation, run->failure,
                "%s%" PRIu64 " of %" PRIu64 " changes were applied%s",
                run->failure == EXIT_PRECONDITION ? "conflict with another client: " : "",
                run->applied, run->total,
                run->failure == EXIT_UNAVAILABLE
                    ? ", and perhaps those marked \"unknown\", which no command above undoes"
                    : "");
}

/* ---- the whole ---- */

static int end_dry_run(struct run *run)
{
    const struct plan *plan = run->plan;
    uint64_t count = plan_count(plan);
    int exit_code = report_summary(&run->report, false);
    if (plan->style != PLAN_IMPORT)
        (void)FAIL(plan->invocation, EXIT_CODE_OK,
                   "dry run: %" PRIu64 " change%s%s; nothing was written", count,
                   count == 1 ? "" : "s",
                   count > 1 && run->transactions == 1 ? " in one transaction" : "");
    bool differs = count || plan->differs || plan->has_conflict;
    return !exit_code && differs && plan->invocation->options->exit_code ? EXIT_DIFFERENT
                                                                         : exit_code;
}

/* The signal was only deferred, so no further command may run. At the prompt, Ctrl-C ends just the command. */
static void end_session(const struct invocation *invocation, int signal_number)
{
    struct session *session = invocation->session;
    if (signal_number && (session->line_number || signal_number != SIGINT)) {
        session->exit_requested = true;
        session->exit_code = EXIT_CODE_FAILURE;
    }
}

static int run_all(struct run *run)
{
    struct plan *plan = run->plan;
    int exit_code = plan->refusal ? plan->refusal : check_sizes(run);
    if (exit_code || plan->refusal)
        return FAIL(plan->invocation, exit_code ? exit_code : plan->refusal, "nothing was written");
    exit_code = report_changes(&run->report);
    if (!exit_code)
        exit_code = announce(run);
    if (exit_code)
        return exit_code;
    if (plan->invocation->options->dry_run)
        return end_dry_run(run);
    interrupt_defer();
    exit_code = write_all(run);
    end_session(plan->invocation, interrupt_release());
    return !exit_code && plan->has_conflict ? EXIT_PRECONDITION : exit_code;
}

int plan_run(struct plan *plan)
{
    struct run run = {.plan = plan, .report.plan = plan, .total = plan_count(plan)};
    int exit_code = run_all(&run);
    batch_free(&run.batch);
    buffer_free(&run.copies);
    free(run.is_raced);
    buffer_free(&run.report.text);
    return exit_code;
}
