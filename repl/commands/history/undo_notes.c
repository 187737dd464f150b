#include "repl/commands/history/undo_notes.h"

#include "common/clock.h"
#include "common/text.h"
#include "repl/client/record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Appends the text as one word for sh, and a NUL. */
static const char *quote(const char *text, size_t length, struct buffer *into)
{
    buffer_append(into, "'", 1);
    for (size_t i = 0; i < length; i++)
        buffer_printf(into, text[i] == '\'' ? "'\\''" : "%c", text[i]);
    buffer_append(into, "'", 2);
    return (const char *)into->bytes;
}

static void note_key(const struct undo_plan *plan, const struct undo_key *key)
{
    bool is_older =
        key->verdict == UNDO_WRITE && plan->invocation->options->deleted && key->newer_revision;
    if (!is_older && !key->lost_lease)
        return;
    const struct buffer *bytes = &key->change.key;
    struct buffer shown = {0}, quoted = {0};
    display_append_escaped((const char *)bytes->bytes, bytes->length, false, &shown);
    bool has_escapes = shown.length != bytes->length;
    if (has_escapes) {
        shown.length = 0;
        word_escape((const char *)bytes->bytes, bytes->length, &shown);
    }
    const char *name = quote((const char *)shown.bytes, shown.length, &quoted);
    if (is_older)
        WARN(plan->invocation,
             "%s gets an older value than its last; for that one, run: revert --at %" PRIu64
             " %s%s%s",
             name, key->newer_revision, has_escapes ? "-e " : "", name[1] == '-' ? "-- " : "",
             name);
    else if (key->had_own_ttl)
        WARN(plan->invocation,
             "%s is written without its TTL, and will not expire; put --ttl sets a new one", name);
    else
        WARN(plan->invocation,
             "%s is written without its lease, and will not expire; if that still lives, put "
             "--lease %" PRIu64 " attaches the key again",
             name, key->lost_lease);
    buffer_free(&shown);
    buffer_free(&quoted);
}

static int order_by_deletion(const void *a, const void *b)
{
    const struct undo_key *first = *(struct undo_key *const *)a;
    const struct undo_key *second = *(struct undo_key *const *)b;
    int order = strcmp(first->author, second->author);
    return order ? order
                 : (first->revision > second->revision) - (first->revision < second->revision);
}

/* The keys have one author, and are sorted by their revisions. */
static void note_deleter(const struct undo_plan *plan, struct undo_key *const *keys, size_t count,
                         bool is_only_one)
{
    struct buffer text = {0};
    const char *author = keys[0]->author;
    buffer_printf(&text, "%s has deleted %zu of these keys, at revision %" PRIu64, author, count,
                  keys[0]->revision);
    if (keys[count - 1]->revision != keys[0]->revision)
        buffer_printf(&text, " to %" PRIu64, keys[count - 1]->revision);
    if (!is_only_one && strcmp(author, RECORD_NO_AUTHOR) != 0) {
        buffer_printf(&text, "; revert and log --deleted select only those with --author ");
        (void)quote(author, strlen(author), &text);
    }
    (void)FAIL(plan->invocation, EXIT_CODE_OK, "%s%.*s",
               is_only_one ? "" : "warning: ", (int)text.length, (const char *)text.bytes);
    buffer_free(&text);
}

static void note_deleters(const struct undo_plan *plan)
{
    struct undo_key **keys =
        (struct undo_key **)memory_new_zeroed(plan->count, sizeof(struct undo_key *));
    size_t count = 0;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->keys[i]->verdict == UNDO_WRITE)
            keys[count++] = plan->keys[i];
    qsort((void *)keys, count, sizeof(struct undo_key *), order_by_deletion);
    for (size_t begin = 0, end = 0; begin < count; begin = end) {
        while (end < count && !strcmp(keys[end]->author, keys[begin]->author))
            end++;
        note_deleter(plan, keys + begin, end - begin, end - begin == count);
    }
    free((void *)keys);
}

bool undo_note_keys(const struct undo_plan *plan)
{
    const struct options *options = plan->invocation->options;
    size_t edited = 0;
    bool loses_expiry = false;
    for (size_t i = 0; i < plan->count; i++) {
        note_key(plan, plan->keys[i]);
        loses_expiry |= plan->keys[i]->lost_lease != 0;
        edited += plan->keys[i]->verdict == UNDO_WRITE && plan->keys[i]->has_several_authors;
    }
    if (!options->deleted || options->author)
        return loses_expiry;
    if (edited)
        WARN(plan->invocation,
             "other clients changed %zu of these keys before the deletion; to restore "
             "their values, use a later moment, or name who deleted them with --author",
             edited);
    note_deleters(plan);
    return loses_expiry;
}

/* Most revisions change none of the keys, so a revision is dated by the next one that does. */
void undo_note_moment(const struct undo_plan *plan, const char *at)
{
    char time[32], age[32], when[128] = "";
    bool is_time = plan->moment.kind == MOMENT_TIME;
    uint64_t ms = is_time ? plan->moment.value : plan->first_ms, now_ms = clock_wall_ms();
    text_format_time(ms, time);
    text_format_duration(now_ms > ms ? now_ms - ms : 0, age);
    if (ms)
        (void)snprintf(when, sizeof(when), ": the state %s %s, %s ago", is_time ? "at" : "until",
                       time, age);
    (void)FAIL(plan->invocation, EXIT_CODE_OK, "\"%s\" means revision %" PRIu64 " of %" PRIu64 "%s",
               at, plan->revision, plan->current_revision, when);
    if (plan->same_second_revision)
        WARN(plan->invocation,
             "that is before the changes that \"log\" shows with this time; for the state after "
             "them, use --at %" PRIu64,
             plan->same_second_revision);
}
