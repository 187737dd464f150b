#include "repl/commands/history/undo_notes.h"

#include "common/clock.h"
#include "common/text.h"
#include "repl/client/advice.h"
#include "repl/client/record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void note_older_value(const struct undo *undo, const struct undo_key *key)
{
    struct buffer shown = {}, command = {};
    struct bytes name = buffer_bytes(&key->key);
    char words[48];
    (void)snprintf(words, sizeof(words), "revert --at %" PRIu64, key->newer_revision);
    display_append_escaped((const char *)name.bytes, name.length, false, &shown);
    advice_append_command(undo->invocation, words, &name, 1, &command);
    WARN(undo->invocation, "%.*s gets an older value than its last; for that one, run: %s",
         (int)shown.length, (const char *)shown.bytes, (const char *)command.bytes);
    buffer_free(&shown);
    buffer_free(&command);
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
static void note_deleter(const struct undo *undo, struct undo_key *const *keys, size_t count,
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
        advice_append_quoted(bytes_of_text(author), &text);
    }
    (void)FAIL(undo->invocation, EXIT_CODE_OK, "%s%.*s",
               is_only_one ? "" : "warning: ", (int)text.length, (const char *)text.bytes);
    buffer_free(&text);
}

static void note_deleters(const struct undo *undo)
{
    struct undo_key **keys =
        (struct undo_key **)memory_new_zeroed(undo->count, sizeof(struct undo_key *));
    size_t count = 0;
    for (size_t i = 0; i < undo->count; i++)
        if (undo->keys[i]->verdict == UNDO_WRITE)
            keys[count++] = undo->keys[i];
    qsort((void *)keys, count, sizeof(struct undo_key *), order_by_deletion);
    for (size_t begin = 0, end = 0; begin < count; begin = end) {
        while (end < count && !strcmp(keys[end]->author, keys[begin]->author))
            end++;
        note_deleter(undo, keys + begin, end - begin, end - begin == count);
    }
    free((void *)keys);
}

void undo_note_keys(const struct undo *undo)
{
    const struct options *options = undo->invocation->options;
    size_t edited = 0;
    for (size_t i = 0; options->deleted && i < undo->count; i++) {
        const struct undo_key *key = undo->keys[i];
        if (key->verdict == UNDO_WRITE && key->newer_revision)
            note_older_value(undo, key);
        edited += key->verdict == UNDO_WRITE && key->has_several_authors;
    }
    if (!options->deleted || options->author)
        return;
    if (edited)
        WARN(undo->invocation,
             "other clients changed %zu of these keys before the deletion; to restore "
             "their values, use a later moment, or name who deleted them with --author",
             edited);
    note_deleters(undo);
}

/* Most revisions change none of the keys, so a revision is dated by the next one that does. */
void undo_note_moment(const struct undo *undo, const char *at)
{
    char time[32], age[32], when[128] = "";
    bool is_time = undo->moment.kind == MOMENT_TIME;
    uint64_t ms = is_time ? undo->moment.value : undo->first_ms, now_ms = clock_wall_ms();
    text_format_time(ms, time);
    text_format_duration(now_ms > ms ? now_ms - ms : 0, age);
    if (ms)
        (void)snprintf(when, sizeof(when), ": the state %s %s, %s ago", is_time ? "at" : "until",
                       time, age);
    (void)FAIL(undo->invocation, EXIT_CODE_OK, "\"%s\" means revision %" PRIu64 " of %" PRIu64 "%s",
               at, undo->revision, undo->current_revision, when);
    if (undo->same_second_revision)
        WARN(undo->invocation,
             "that is before the changes that \"log\" shows with this time; for the state after "
             "them, use --at %" PRIu64,
             undo->same_second_revision);
}
