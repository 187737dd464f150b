#include "storaged/history/versions.h"

#include "common/limits.h"
#include "proto/reads/scan.h"
#include "storaged/history/past.h"

#include <errno.h>

/* Changes of any key that are read at once, which takes less than 100 microseconds. */
#define READ_CHANGES_MAX 512u

void versions_free(struct versions *versions)
{
    buffer_free(&versions->chunk);
}

static void add(struct versions *versions, struct bytes key, struct scan_record record)
{
    record.key = key.bytes;
    record.key_bytes = key.length;
    scan_chunk_add(&versions->chunk, &record);
    versions->count++;
}

static void add_value(struct versions *versions, const struct tree_record *record)
{
    add(versions, record->key,
        (struct scan_record){.revision = record->revision,
                             .time_ms = versions->time_ms,
                             .value = record->value.bytes,
                             .value_bytes = record->value.length});
}

/* Adds what the change of the key has replaced, and that it deleted the key. */
static int add_change(struct versions *versions, struct change *change)
{
    int code = change->old_revision ? change_cursor_load(&versions->cursor, change) : 0;
    if (code)
        return code;
    if (change->old_revision)
        add_value(versions, &(struct tree_record){.key = change->key,
                                                  .revision = change->old_revision,
                                                  .value = change->old_value});
    versions->time_ms = change->time_ms;
    if (change->kind != WATCH_PUT)
        add(versions, change->key,
            (struct scan_record){.revision = change->revision,
                                 .time_ms = change->time_ms,
                                 .deletion = change->kind});
    return 0;
}

/* Returns CURSOR_END or an error. */
static int add_current(struct versions *versions, const struct view *view, struct bytes key)
{
    struct tree_record record;
    int code = past_load_current(view, key, &record);
    if (!code)
        add_value(versions, &record);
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
            code = add_change(versions, &change);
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
