/* copy and move, of a key or a prefix. The source is read at one revision. A move deletes each key in
 * the transaction that writes its copy, or after it if the value is too large for a transaction, and
 * only if it has not changed. */
#include "repl/commands/functions.h"

#include "repl/client/key_ttl.h"
#include "repl/client/lease_times.h"
#include "repl/client/listing.h"
#include "repl/commands/plan/apply.h"
#include "repl/commands/plan/compare.h"

#include <ctype.h>
#include <string.h>
#include <sys/param.h>

struct copy {
    struct plan plan;
    bool is_move;
    struct bytes from, to;
    struct buffer key; /* the last result of renamed() */
    struct lease_times leases;
};

static struct bytes renamed(struct copy *copy, struct bytes key, struct bytes from, struct bytes to)
{
    copy->key.length = 0;
    buffer_append(&copy->key, to.bytes, to.length);
    buffer_append(&copy->key, key.bytes + from.length, key.length - from.length);
    return buffer_bytes(&copy->key);
}

/* The wanted key has the expiry of its source, and for on_target also the revision. */
static int want_copy(struct copy *copy, const struct record *source)
{
    struct change wanted = {.key = renamed(copy, record_key(source), copy->from, copy->to),
                            .value = record_value(source),
                            .revision = source->revision};
    struct lease_time time = {};
    if (plan_is_etcd_lock(record_key(source), source->lease)) {
        copy->plan.has_conflict =
            !copy->plan.invocation->options->prefix; /* the user has named this key */
        return plan_skip(&copy->plan, record_key(source), PLAN_ETCD_LOCK);
    }
    bool is_own = false;
    int exit_code = key_ttl_is_own(copy->plan.invocation, source, &is_own);
    if (!exit_code && source->lease)
        exit_code = lease_times_find(&copy->leases, source->lease, !is_own, &time);
    if (exit_code)
        return exit_code;
    wanted.lease = is_own ? 0 : source->lease;
    wanted.ttl_ms = is_own ? time.ttl_ms : 0;
    if (copy->is_move)
        copy->plan.lost_ttl_ms = MAX(copy->plan.lost_ttl_ms, wanted.ttl_ms);
    if (time.state == LEASE_ENDED)
        plan_report(&copy->plan, EXIT_PRECONDITION, record_key(source),
                    "the key has just expired or changed: try again");
    if (time.state == LEASE_FORBIDDEN)
        plan_report(&copy->plan, EXIT_CODE_FAILURE, record_key(source),
                    "the token may not use the key's TTL or lease");
    if (wanted.key.length > LIMIT_KEY_BYTES_CAP)
        plan_report(&copy->plan, EXIT_CODE_FAILURE, wanted.key,
                    "the key is longer than key_bytes_max");
    return plan_want(&copy->plan, &wanted);
}

/* A target that equals its source is no obstacle to a copy of a prefix, so that it can be repeated. A move writes
 * such a target again: the source must not be deleted if the target has changed meanwhile. */
static int on_target(void *context, const struct change *wanted, const struct record *stored)
{
    struct copy *copy = context;
    const struct options *options = copy->plan.invocation->options;
    bool is_same = stored && !bytes_compare(record_value(stored), wanted->value) &&
                   (wanted->ttl_ms || stored->lease == wanted->lease);
    int exit_code = is_same && wanted->ttl_ms
                        ? key_ttl_is_own(copy->plan.invocation, stored, &is_same)
                        : EXIT_CODE_OK;
    if (exit_code)
        return exit_code;
    if (stored && !options->overwrite && !(is_same && options->prefix))
        plan_refuse(&copy->plan, EXIT_PRECONDITION, wanted,
                    "the key exists; --overwrite replaces it");
    else if (stored && stored->lease && !wanted->lease && !wanted->ttl_ms)
        plan_refuse(&copy->plan, EXIT_CODE_FAILURE, wanted, COMPARE_EXPIRES);
    if (is_same && !copy->is_move && !(wanted->ttl_ms && options->overwrite)) {
        copy->plan.unchanged++;
        return EXIT_CODE_OK;
    }
    struct change put = *wanted;
    put.revision = stored ? stored->revision : 0;
    put.is_tied = copy->is_move;
    exit_code = plan_add(&copy->plan, &put, stored ? stored->value.length : 0, false);
    if (exit_code || !copy->is_move)
        return exit_code;
    struct change removal = {.key = renamed(copy, wanted->key, copy->to, copy->from),
                             .kind = CHANGE_DELETE,
                             .revision = wanted->revision};
    return plan_add(&copy->plan, &removal, wanted->value.length, false);
}

static int read_sources(struct copy *copy)
{
    const struct invocation *invocation = copy->plan.invocation;
    bool is_prefix = invocation->options->prefix;
    /* A key is the first one of those that begin with it. */
    struct listing sources = {.invocation = invocation,
                              .prefix = invocation->words[1],
                              .leases = true,
                              .is_one_moment = true,
                              .limit = !is_prefix};
    int exit_code = EXIT_CODE_OK;
    while (!exit_code && !(exit_code = listing_next(&sources)) && sources.has_record)
        if (is_prefix || sources.record.key.length == copy->from.length)
            exit_code = want_copy(copy, &sources.record);
    listing_free(&sources);
    if (exit_code || copy->plan.wanted_count || copy->plan.skipped)
        return exit_code;
    return FAIL(invocation, EXIT_NOT_FOUND,
                is_prefix ? "no key begins with the source"
                          : "no such key; for all keys that begin with it, add --prefix");
}

/* Whether only `folder` ends with a slash, and the other one with no separator at all. */
static bool lacks_slash(const struct word *word, const struct word *folder)
{
    return folder->bytes[folder->length - 1] == '/' &&
           isalnum((unsigned char)word->bytes[word->length - 1]);
}

static int check_operands(const struct invocation *invocation)
{
    const struct word *from = &invocation->words[1], *to = &invocation->words[2];
    size_t shorter = from->length < to->length ? from->length : to->length;
    if (!shorter)
        return FAIL(invocation, EXIT_CODE_USAGE, "the source or the target is empty");
    if (invocation->options->prefix && (lacks_slash(from, to) || lacks_slash(to, from)))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "only one prefix ends with a slash: add the other");
    if (lacks_slash(from, to))
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "the target ends with a slash: give the whole name of the new key");
    if (memcmp(from->bytes, to->bytes, shorter) != 0)
        return EXIT_CODE_OK;
    if (from->length == to->length)
        return FAIL(invocation, EXIT_CODE_USAGE, "the source and the target are the same");
    if (invocation->options->prefix)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "the prefixes overlap, because one begins with the other: end both with a "
                    "slash, or go through a third prefix");
    return EXIT_CODE_OK;
}

static int run(const struct invocation *invocation, bool is_move)
{
    struct copy copy = {.plan = {.invocation = invocation, .style = PLAN_PUSH},
                        .is_move = is_move,
                        .from = word_bytes(&invocation->words[1]),
                        .to = word_bytes(&invocation->words[2]),
                        .leases.invocation = invocation};
    int exit_code = check_operands(invocation);
    if (is_move)
        plan_add_prefix(&copy.plan, copy.from);
    if (!exit_code)
        exit_code = read_sources(&copy);
    if (!exit_code && !copy.plan.refusal)
        exit_code = plan_compare(
            &(struct comparison){.plan = &copy.plan, .on_wanted = on_target, .context = &copy});
    if (!exit_code)
        exit_code = plan_run(&copy.plan);
    lease_times_free(&copy.leases);
    buffer_free(&copy.key);
    plan_free(&copy.plan);
    return exit_code;
}

int command_copy(const struct invocation *invocation)
{
    return run(invocation, false);
}

int command_move(const struct invocation *invocation)
{
    return run(invocation, true);
}
