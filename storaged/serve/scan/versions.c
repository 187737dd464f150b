#include "storaged/serve/scan/versions.h"

#include "common/limits.h"
#include "proto/reads/scan.h"
#include "storaged/history/authors.h"
#include "storaged/history/past.h"

#include <errno.h>

/* Changes of any key that are read at once, which takes less than 100 microseconds. */
#define READ_CHANGES_MAX 512u

void versions_free(struct versions *versions)
{
    buffer_free(&versions->chunk);
}

/* The version was made by the last change that was read. */
static int add(struct versions *versions, const struct view *view, struct bytes key,
               struct scan_record record)
{
    struct bytes author;
    int code = authors_load(view, versions->author_id, &author);
    record.time_ms = versions->time_ms;
    record.author = author.bytes;
    record.author_bytes = author.length;
    record.key = key.bytes;
    record.key_bytes = key.length;
    scan_chunk_add(&versions->chunk, &record);
    versions->count++;
    return code;
}

static int add_value(struct versions *versions, const struct view *view,
                     const struct tree_record *record)
{
    return add(versions, view, record->key,
               (struct scan_record){.revision = record->revision,
                                    .value = record->value.bytes,
                                    .value_bytes = record->value.length});
}

/* Adds what the change of the key has replaced, and that it deleted the key. */
static int add_change(struct versions *versions, const struct view *view, struct change *change)
{
    int code = change->old_revision ? change_cursor_load(&versions->cursor, change) : 0;
    if (!code && change->old_revision)
        code = add_value(versions, view,
                         &(struct tree_record){.key = change->key,
                                               .revision = change->old_revision,
                                               .value = change->old_value});
    versions->time_ms = change->time_ms;
    versions->author_id = change->author_id;
    if (code || change->kind == WATCH_PUT)
        return code;
    return add(versions, view, change->key,
               (struct scan_record){.revision = change->revision, .deletion = change->kind});
}

/* Returns CURSOR_END or an error. */
static int add_current(struct versions *versions, const struct view *view, struct bytes key)
{
    struct tree_record record;
    int code = past_load_current(view, key, &record);
    if (!code)
        code = add_value(versions, view, &record);
    return code < 0 ? code : CURSOR_END;
}

static bool is_full(const struct versions *versions)
{
    return versions->chunk.length >= LIMIT_SCAN_CHUNK_BYTES_SOFT;
}

/* Returns CURSOR_END after the last change. */
static int read_changes(struct versions *versions, const struct view *view, struct bytes key)
{
    struct change change;
    int code = 0;
    if (!versions->has_begun)
        code = change_cursor_seek(&versions->cursor, view, change_log_oldest(view), 0);
    versions->has_begun = true;
    for (unsigned i = 0; !code && i < READ_CHANGES_MAX && !is_full(versions); i++) {
        code = change_cursor_next(&versions->cursor, &change);
        if (!code && node_compare(change.key, key) == 0)
            code = add_change(versions, view, &change);
    }
    return code;
}

int versions_read(struct versions *versions, const struct view *view, struct bytes key, bool is_due,
                  struct buffer *into)
{
    if (!versions->chunk.length)
        scan_chunk_begin(&versions->chunk, NULL);
    int code = read_changes(versions, view, key);
    if (code == CURSOR_END)
        code = add_current(versions, view, key);
    if (!code && !is_full(versions) && !is_due)
        return -EAGAIN;
    struct buffer chunk = versions->chunk;
    versions->chunk = *into;
    versions->chunk.length = 0;
    *into = chunk;
    return code;
}

void versions_scout(const struct versions *versions, const struct view *view)
{
    const struct change_place *last = &versions->cursor.last;
    if (!versions->has_begun)
        (void)change_log_oldest(view);
    (void)change_log_scout(view, last->revision, last->ordinal, READ_CHANGES_MAX);
}
