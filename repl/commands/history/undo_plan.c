#include "repl/commands/history/undo_plan.h"

#include "repl/client/changes.h"
#include "repl/client/listing.h"

#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

struct replay {
    struct undo_plan *plan;
    bool is_clock_time; /* the moment is neither a revision nor an age */
    unsigned pattern;   /* whose changes are being read */
    void *tree;         /* of struct undo_key */
    struct buffer keys; /* pointers to the same */
};

static int compare_keys(const void *a, const void *b)
{
    const struct undo_key *first = a, *second = b;
    if (first->pattern != second->pattern)
        return first->pattern < second->pattern ? -1 : 1;
    return bytes_compare(buffer_bytes(&first->change.key), buffer_bytes(&second->change.key));
}

static int order_by_key(const void *a, const void *b)
{
    return compare_keys(*(struct undo_key *const *)a, *(struct undo_key *const *)b);
}

/* ---- replaying a change ---- */

static void aim_at_previous(struct undo_key *key, const struct record *record)
{
    struct bytes value = {record->previous.value.bytes, record->previous.value.length};
    change_free(&key->change);
    /* The revision is not known yet, so the size allows for the longest one. */
    key->change =
        change_new(record_key(record), record->previous.exists ? &value : NULL, UINT64_MAX);
    key->change.lease = record->previous.lease;
    key->had_own_ttl = record_is_own_lease(record->previous.lease, record->previous.revision);
}

static struct undo_key *find_key(const struct replay *replay, const struct record *record)
{
    struct undo_key wanted = {
        .change.key = {.bytes = (uint8_t *)record->key.bytes, .length = record->key.length},
        .pattern = replay->pattern};
    void *found = tfind(&wanted, &replay->tree, compare_keys);
    return found ? *(struct undo_key **)found : NULL;
}

static struct undo_key *add_key(struct replay *replay, const struct record *record)
{
    struct undo_key *key = memory_new_zeroed(1, sizeof(*key));
    aim_at_previous(key, record);
    key->pattern = replay->pattern;
    if (!tsearch(key, &replay->tree, compare_keys))
        abort(); /* out of memory, as in common/buffer.c */
    buffer_append(&replay->keys, (const void *)&key, sizeof(struct undo_key *));
    return key;
}

static bool is_old_state(const struct undo_key *key, bool exists, const struct json_text *value)
{
    return key->change.is_delete != exists &&
           !bytes_compare(buffer_bytes(&key->change.value),
                          (struct bytes){value->bytes, value->length});
}

static void note_author(struct undo_key *key, const struct record *record, bool replaces_old)
{
    struct buffer name = {0};
    record_append_author(record, &(struct display){0}, &name);
    buffer_append(&name, "", 1);
    bool is_other = key->author && strcmp(key->author, (char *)name.bytes) != 0;
    key->has_several_authors = (key->has_several_authors || is_other) && !replaces_old;
    free(key->author);
    key->author = memcpy(memory_new(name.length), name.bytes, name.length);
    buffer_free(&name);
}

/* The server rounds times down to the second. To undo a deletion, its own time is the right moment. */
static void note_time(const struct replay *replay, const struct record *record)
{
    struct undo_plan *plan = replay->plan;
    char text[MOMENT_BYTES];
    struct moment time;
    if (!record->time.length)
        return;
    snprintf(text, sizeof(text), "%.*s", (int)record->time.length,
             (const char *)record->time.bytes);
    if (!moment_parse(text, &time))
        return;
    plan->first_ms = plan->first_ms ? MIN(plan->first_ms, time.value) : time.value;
    if (replay->is_clock_time && time.value == plan->moment.value &&
        !(record->is_deleted && plan->invocation->options->deleted))
        plan->same_second_revision = MAX(plan->same_second_revision, record->revision);
}

/* The verdict if this change is the last one of the key. */
static enum undo_verdict judge(const struct undo_key *key, const struct record *record,
                               bool is_selected, bool only_deleted)
{
    bool is_same = is_old_state(key, !record->is_deleted, &record->value);
    if (only_deleted && key->change.is_delete)
        return is_selected && !record->is_expired ? UNDO_CREATED_LATER : UNDO_UNCONCERNED;
    if (is_same && is_selected && !record->is_deleted)
        return UNDO_SAME_VALUE;
    if (is_same)
        return key->was_selected ? UNDO_DONE : UNDO_UNCONCERNED;
    if (is_selected)
        return record->is_expired ? UNDO_EXPIRED : UNDO_WRITE;
    if ((key->verdict == UNDO_DONE || key->verdict == UNDO_SAME_VALUE) && !record->is_deleted)
        return UNDO_DONE; /* clients have worked with the restored key */
    if (record->is_expired)
        return UNDO_EXPIRED;
    return key->was_selected || record->is_deleted ? UNDO_OVERTAKEN : UNDO_NOT_DELETED;
}

static void on_change(void *context, const struct record *record)
{
    struct replay *replay = context;
    const struct options *options = replay->plan->invocation->options;
    for (unsigned i = 0; i <= replay->pattern; i++)
        if (pattern_matches(&replay->plan->patterns[i], record_key(record)) !=
            (i == replay->pattern))
            return;
    bool is_by_author = record_is_by(record, options->author);
    bool is_selected = is_by_author && (record->is_deleted || !options->deleted);
    struct undo_key *key = find_key(replay, record);
    if (!key && !is_by_author)
        return;
    if (!key) {
        key = add_key(replay, record);
    } else if (is_by_author && !key->is_by_author) { /* go back only to what the others wrote */
        aim_at_previous(key, record);
    }
    bool replaces_old = is_old_state(key, record->previous.exists, &record->previous.value);
    note_author(key, record, replaces_old);
    note_time(replay, record);
    key->revision = record->revision;
    key->newer_revision = replaces_old ? 0 : record->previous.revision;
    key->value_bytes = record->value.length;
    key->is_by_author = is_by_author;
    key->was_selected |= is_selected;
    key->change.revision = record->is_deleted ? 0 : record->revision;
    key->verdict = judge(key, record, is_selected, options->deleted);
}

/* ---- leases ---- */

/* A change may have kept the value, and only added or removed an expiry. */
static int compare_leases(const struct undo_plan *plan, unsigned pattern)
{
    struct buffer prefix = {0};
    struct listing now = {.invocation = plan->invocation,
                          .prefix = pattern_prefix(&plan->patterns[pattern], &prefix),
                          .keys_only = true,
                          .leases = true};
    int exit_code = EXIT_CODE_OK;
    for (size_t i = 0; !exit_code && i < plan->count; i++) {
        struct undo_key *key = plan->keys[i];
        uint64_t revision = 0;
        if (key->verdict != UNDO_SAME_VALUE || key->pattern != pattern)
            continue;
        exit_code = listing_seek(&now, buffer_bytes(&key->change.key), &revision);
        bool is_renewed = key->had_own_ttl && record_is_own_lease(now.record.lease, revision);
        bool is_same = revision && (is_renewed || now.record.lease == key->change.lease);
        key->verdict = is_same ? UNDO_DONE : UNDO_WRITE;
    }
    listing_free(&now);
    buffer_free(&prefix);
    return exit_code;
}

static int judge_lease(const struct invocation *invocation, uint64_t lease,
                       enum undo_verdict *ret_verdict)
{
    struct error error = {""};
    char path[32];
    snprintf(path, sizeof(path), "/leases/%" PRIu64, lease);
    struct client_request request = {.method = "GET", .path = path};
    enum client_result result = request_send(invocation, &request, &error);
    long status = result == CLIENT_ANSWERED ? invocation->session->client.answer.status : 0;
    *ret_verdict = status == 404   ? UNDO_LEASE_ENDED
                   : status == 403 ? UNDO_LEASE_FORBIDDEN
                                   : UNDO_WRITE;
    return *ret_verdict == UNDO_WRITE ? request_check(invocation, &request, result, &error) : 0;
}

static int order_by_lease(const void *a, const void *b)
{
    uint64_t first = (*(struct undo_key *const *)a)->change.lease;
    uint64_t second = (*(struct undo_key *const *)b)->change.lease;
    return (first > second) - (first < second);
}

/* A key returns with its lease, or not at all. */
static int judge_leases(struct undo_plan *plan)
{
    enum undo_verdict verdict = UNDO_WRITE;
    uint64_t judged = 0;
    int exit_code = EXIT_CODE_OK;
    for (unsigned p = 0; !exit_code && p < plan->patterns_count; p++)
        exit_code = compare_leases(plan, p);
    qsort((void *)plan->keys, plan->count, sizeof(struct undo_key *), order_by_lease);
    for (size_t i = 0; !exit_code && i < plan->count; i++) {
        struct undo_key *key = plan->keys[i];
        if (key->verdict == UNDO_WRITE && key->had_own_ttl)
            key->verdict = UNDO_TTL_LOST;
        if (key->verdict != UNDO_WRITE)
            continue;
        if (key->change.lease != judged)
            exit_code = judge_lease(plan->invocation, key->change.lease, &verdict);
        judged = key->change.lease;
        key->verdict = verdict;
    }
    qsort((void *)plan->keys, plan->count, sizeof(struct undo_key *), order_by_key);
    return exit_code;
}

/* Without patterns, keys are restored without an expiry. A single key also returns if it has expired. */
static int drop_leases(const struct undo_plan *plan)
{
    bool is_key = !plan->patterns->is_prefix;
    struct listing now = {.invocation = plan->invocation,
                          .prefix = plan->patterns->text,
                          .keys_only = true,
                          .leases = true,
                          .limit = is_key};
    int exit_code = EXIT_CODE_OK;
    for (size_t i = 0; !exit_code && i < plan->count; i++) {
        struct undo_key *key = plan->keys[i];
        uint64_t revision = 0;
        if (key->verdict == UNDO_SAME_VALUE && !key->change.lease) { /* it may have got an expiry */
            exit_code = listing_seek(&now, buffer_bytes(&key->change.key), &revision);
            key->verdict = revision && now.record.lease ? UNDO_WRITE : UNDO_DONE;
        }
        if (key->change.is_delete || (key->verdict != UNDO_WRITE && !is_key))
            continue;
        key->lost_lease = key->change.lease;
        key->change.lease = 0;
    }
    listing_free(&now);
    return exit_code;
}

/* ---- the plan ---- */

static int find_revisions(struct changes *changes, const char *at, struct moment *ret_moment)
{
    const struct invocation *invocation = changes->invocation;
    uint64_t oldest = 0;
    int exit_code = changes_find_revision(invocation, changes->prefix, NULL, &changes->until, NULL);
    if (exit_code)
        return exit_code;
    if (moment_parse(at, ret_moment) && ret_moment->kind == MOMENT_REVISION &&
        ret_moment->value > changes->until)
        return FAIL(invocation, EXIT_UNAVAILABLE,
                    "revision %s is in the future: the current one is %" PRIu64, at,
                    changes->until);
    exit_code = changes_find_revision(invocation, changes->prefix, at, &changes->after, &oldest);
    if (oldest)
        return FAIL(
            invocation, EXIT_CODE_FAILURE,
            "the history does not go back that far; the oldest available revision is %" PRIu64
            ", and \"status\" shows its time",
            oldest);
    return exit_code;
}

static void keep(void *key)
{
    (void)key;
}

int undo_plan_make(struct undo_plan *plan, const char *at)
{
    const struct invocation *invocation = plan->invocation;
    struct replay replay = {.plan = plan, .is_clock_time = strchr(at, ':')};
    struct buffer prefix = {0};
    bool is_key =
        !plan->patterns->is_glob && !plan->patterns->is_prefix; /* revert.c has its values */
    struct changes changes = {.invocation = invocation,
                              .prefix = pattern_prefix(plan->patterns, &prefix),
                              .is_key = is_key,
                              .query = is_key ? "&previous=true&times=true&keys_only=true"
                                              : "&previous=true&authors=true&times=true",
                              .on_change = on_change,
                              .context = &replay};
    int exit_code = find_revisions(&changes, at, &plan->moment);
    for (; !exit_code && replay.pattern < plan->patterns_count; replay.pattern++) {
        changes.prefix = pattern_prefix(&plan->patterns[replay.pattern], &prefix);
        exit_code = changes_read(&changes, NULL);
    }
    buffer_free(&prefix);
    tdestroy(replay.tree, keep);
    plan->revision = changes.after;
    plan->current_revision = changes.until;
    plan->keys = (struct undo_key **)replay.keys.bytes;
    plan->count = replay.keys.length / sizeof(struct undo_key *);
    if (exit_code || !plan->count)
        return exit_code;
    qsort((void *)plan->keys, plan->count, sizeof(struct undo_key *), order_by_key);
    return plan->patterns->is_glob ? judge_leases(plan) : drop_leases(plan);
}

void undo_plan_free(struct undo_plan *plan)
{
    for (size_t i = 0; i < plan->count; i++) {
        change_free(&plan->keys[i]->change);
        free(plan->keys[i]->author);
        free(plan->keys[i]);
    }
    free((void *)plan->keys);
}
