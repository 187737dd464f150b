#include "repl/commands/history/undo.h"

#include "repl/client/changes.h"

#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

struct replay {
    struct undo *undo;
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
    return bytes_compare(buffer_bytes(&first->key), buffer_bytes(&second->key));
}

static int order_by_key(const void *a, const void *b)
{
    return compare_keys(*(struct undo_key *const *)a, *(struct undo_key *const *)b);
}

/* ---- replaying a change ---- */

/* There may be millions of these buffers, so they get no spare capacity. */
static void keep(const struct json_text *text, struct buffer *into)
{
    buffer_free(into);
    *into = (struct buffer){.bytes = memory_new(text->length + 1), .capacity = text->length + 1};
    buffer_append(into, text->bytes, text->length);
}

static void aim_at_previous(struct undo_key *key, const struct record *record)
{
    keep(&record->previous.value, &key->value);
    key->is_delete = !record->previous.exists;
    key->lease = record->previous.lease;
    key->had_own_ttl = record_is_own_lease(record->previous.lease, record->previous.revision);
}

static struct undo_key *find_key(const struct replay *replay, const struct record *record)
{
    struct undo_key wanted = {
        .key = {.bytes = (uint8_t *)record->key.bytes, .length = record->key.length},
        .pattern = replay->pattern};
    void *found = tfind(&wanted, &replay->tree, compare_keys);
    return found ? *(struct undo_key **)found : NULL;
}

static struct undo_key *add_key(struct replay *replay, const struct record *record)
{
    struct undo_key *key = memory_new_zeroed(1, sizeof(*key));
    keep(&record->key, &key->key);
    aim_at_previous(key, record);
    key->pattern = replay->pattern;
    if (!tsearch(key, &replay->tree, compare_keys))
        abort(); /* out of memory, as in common/buffer.c */
    buffer_append(&replay->keys, (const void *)&key, sizeof(struct undo_key *));
    return key;
}

static bool is_old_state(const struct undo_key *key, bool exists, const struct json_text *value)
{
    return key->is_delete != exists &&
           !bytes_compare(buffer_bytes(&key->value), (struct bytes){value->bytes, value->length});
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
    struct undo *undo = replay->undo;
    char text[MOMENT_BYTES];
    struct moment time;
    if (!record->time.length)
        return;
    snprintf(text, sizeof(text), "%.*s", (int)record->time.length,
             (const char *)record->time.bytes);
    if (!moment_parse(text, &time))
        return;
    undo->first_ms = undo->first_ms ? MIN(undo->first_ms, time.value) : time.value;
    if (replay->is_clock_time && time.value == undo->moment.value &&
        !(record->is_deleted && undo->invocation->options->deleted))
        undo->same_second_revision = MAX(undo->same_second_revision, record->revision);
}

/* The verdict if this change is the last one of the key. */
static enum undo_verdict judge(const struct undo_key *key, const struct record *record,
                               bool is_selected, bool only_deleted)
{
    bool is_same = is_old_state(key, !record->is_deleted, &record->value);
    if (only_deleted && key->is_delete)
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

/* After a later change was undone, the key is again as the selected revisions left it, so they can be undone too. */
static bool is_back(struct undo_key *key, const struct record *record)
{
    if (key->is_by_author) {
        keep(&record->previous.value, &key->left);
        key->left_nothing = !record->previous.exists;
    }
    return key->left_nothing == record->is_deleted &&
           !bytes_compare(buffer_bytes(&key->left), record_value(record));
}

static bool on_change(void *context, const struct record *record)
{
    struct replay *replay = context;
    const struct options *options = replay->undo->invocation->options;
    for (unsigned i = 0; i <= replay->pattern; i++)
        if (pattern_matches(&replay->undo->patterns[i], record_key(record)) !=
            (i == replay->pattern))
            return true;
    const struct revisions *revisions = &replay->undo->revisions;
    bool is_by_author =
        record_is_by(record, options->author) &&
        (!revisions_last(revisions) || revisions_contain(revisions, record->revision));
    bool is_selected = is_by_author && (record->is_deleted || !options->deleted);
    struct undo_key *key = find_key(replay, record);
    if (!key && !is_by_author)
        return true;
    if (!key) {
        key = add_key(replay, record);
    } else if (is_by_author && !key->is_by_author) { /* go back only to what the others wrote */
        aim_at_previous(key, record);
    }
    is_selected |= options->revisions && !is_by_author && is_back(key, record);
    bool replaces_old = is_old_state(key, record->previous.exists, &record->previous.value);
    note_author(key, record, replaces_old);
    note_time(replay, record);
    key->revision = record->revision;
    key->newer_revision = replaces_old ? 0 : record->previous.revision;
    key->value_bytes = record->value.length;
    key->is_by_author = is_by_author;
    key->was_selected |= is_selected;
    key->exists = !record->is_deleted;
    key->verdict = judge(key, record, is_selected, options->deleted);
    return true;
}

/* ---- all changes ---- */

static int find_revisions(struct changes *changes, const char *at, struct moment *ret_moment)
{
    const struct invocation *invocation = changes->invocation;
    uint64_t oldest = 0;
    int exit_code = changes_find_revision(invocation, changes->prefix, NULL, &changes->until, NULL);
    if (exit_code)
        return exit_code;
    bool is_revision =
        moment_parse(at, ret_moment) && ret_moment->kind == MOMENT_REVISION && ret_moment->value;
    if (is_revision && ret_moment->value > changes->until)
        return FAIL(invocation, EXIT_UNAVAILABLE,
                    "revision %s is in the future: the current one is %" PRIu64, at,
                    changes->until);
    if (is_revision) /* a read at this revision would go through all changes since */
        changes->after = ret_moment->value;
    else
        exit_code =
            changes_find_revision(invocation, changes->prefix, at, &changes->after, &oldest);
    if (oldest)
        return FAIL(
            invocation, EXIT_CODE_FAILURE,
            "the history does not go back that far; the oldest available revision is %" PRIu64
            ", and \"status\" shows its time",
            oldest);
    return exit_code;
}

static void keep_key(void *key)
{
    (void)key;
}

int undo_find(struct undo *undo, const char *at)
{
    const struct invocation *invocation = undo->invocation;
    struct replay replay = {.undo = undo, .is_clock_time = strchr(at, ':')};
    struct buffer prefix = {0};
    struct changes changes = {.invocation = invocation,
                              .prefix = pattern_prefix(undo->patterns, &prefix),
                              .query = "&previous=true&authors=true&times=true",
                              .on_change = on_change,
                              .context = &replay};
    int exit_code = find_revisions(&changes, at, &undo->moment);
    for (; !exit_code && replay.pattern < undo->patterns_count; replay.pattern++) {
        const struct pattern *pattern = &undo->patterns[replay.pattern];
        changes.prefix = pattern_prefix(pattern, &prefix);
        changes.is_key = !pattern->is_glob && !pattern->is_prefix;
        exit_code = changes_read(&changes, NULL);
    }
    buffer_free(&prefix);
    tdestroy(replay.tree, keep_key);
    undo->revision = changes.after;
    undo->current_revision = changes.until;
    undo->keys = (struct undo_key **)replay.keys.bytes;
    undo->count = replay.keys.length / sizeof(struct undo_key *);
    if (undo->count)
        qsort((void *)undo->keys, undo->count, sizeof(struct undo_key *), order_by_key);
    return exit_code;
}

void undo_free(struct undo *undo)
{
    for (size_t i = 0; i < undo->count; i++) {
        buffer_free(&undo->keys[i]->key);
        buffer_free(&undo->keys[i]->value);
        buffer_free(&undo->keys[i]->left);
        free(undo->keys[i]->author);
        free(undo->keys[i]);
    }
    free((void *)undo->keys);
    buffer_free(&undo->revisions.ranges);
}
