/* The kind of scan that sends the versions of one key, the oldest first: the records that the changes of
 * the key have replaced, the changes that deleted it, and the current record. */
#include "storaged/serve/scan/scan.h"

#include "storaged/history/authors.h"
#include "storaged/history/past.h"

#include <assert.h>
#include <errno.h>

/* Changes of any key that are read at once, which takes less than 100 microseconds. */
#define READ_CHANGES_MAX 512u

struct versions {
    struct change_cursor cursor;
    bool has_begun;
    uint64_t time_ms;    /* of the last change of the key that was read; 0: there was none */
    uint64_t author_id;  /* of that change */
    struct buffer chunk; /* it collects the versions of several steps */
};

static struct bytes key_of(const struct scan *scan)
{
    return bound_bytes(&scan->range.span.start);
}

static void versions_free(struct scan *scan)
{
    struct versions *versions = scan->state;
    buffer_free(&versions->chunk);
}

/* The version was made by the last change that was read. */
static int add(struct scan *scan, uint64_t revision, struct bytes value, uint8_t deletion)
{
    struct versions *versions = scan->state;
    struct bytes author;
    int code = authors_load(scan->view, versions->author_id, &author);
    scan_chunk_add(&versions->chunk, &(struct scan_record){.revision = revision,
                                                           .deletion = deletion,
                                                           .time_ms = versions->time_ms,
                                                           .key = key_of(scan).bytes,
                                                           .key_bytes = key_of(scan).length,
                                                           .value = value.bytes,
                                                           .value_bytes = value.length,
                                                           .author = author.bytes,
                                                           .author_bytes = author.length});
    scan->keys++;
    return code;
}

/* Adds what the change of the key has replaced, and that it deleted the key. */
static int add_change(struct scan *scan, struct change *change)
{
    struct versions *versions = scan->state;
    int code = change->old_revision ? change_cursor_load(&versions->cursor, change) : 0;
    if (!code && change->old_revision)
        code = add(scan, change->old_revision, change->old_value, 0);
    versions->time_ms = change->time_ms;
    versions->author_id = change->author_id;
    if (code || change->kind == WATCH_PUT)
        return code;
    return add(scan, change->revision, (struct bytes){0}, change->kind);
}

/* Returns CURSOR_END or an error. */
static int add_current(struct scan *scan)
{
    struct tree_record record;
    int code = past_load_current(scan->view, key_of(scan), &record);
    if (!code)
        code = add(scan, record.revision, record.value, 0);
    return code < 0 ? code : CURSOR_END;
}

static bool is_full(const struct versions *versions)
{
    return versions->chunk.length >= LIMIT_SCAN_CHUNK_BYTES_SOFT;
}

/* Returns CURSOR_END after the last change. */
static int read_changes(struct scan *scan, struct versions *versions)
{
    struct change change;
    int code = 0;
    if (!versions->has_begun)
        code = change_cursor_seek(&versions->cursor, scan->view, change_log_oldest(scan->view), 0);
    versions->has_begun = true;
    assert(versions->cursor.block.view == scan->view);
    for (unsigned i = 0; !code && i < READ_CHANGES_MAX && !is_full(versions); i++) {
        code = change_cursor_next(&versions->cursor, &change);
        if (!code && node_compare(change.key, key_of(scan)) == 0)
            code = add_change(scan, &change);
    }
    return code;
}

static int versions_step(struct scan *scan, struct buffer *chunk)
{
    struct versions *versions = scan->state;
    if (!versions->chunk.length)
        scan_chunk_begin(&versions->chunk, NULL);
    int code = read_changes(scan, versions);
    if (code == CURSOR_END)
        code = add_current(scan);
    if (!code && !is_full(versions) && !scan->is_due)
        return -EAGAIN;
    chunk->length = 0;
    buffer_append(chunk, versions->chunk.bytes, versions->chunk.length);
    versions->chunk.length = 0;
    return code;
}

static void versions_scout(const struct scan *scan, const struct view *view)
{
    const struct versions *versions = scan->state;
    struct log_position at = {versions->cursor.last.revision, versions->cursor.last.ordinal};
    if (!versions->has_begun)
        (void)change_log_oldest(view);
    if (change_log_scout(view, &at, READ_CHANGES_MAX, key_of(scan)) < READ_CHANGES_MAX)
        scout_key(&view_state(view)->trees[TREE_KEYS], key_of(scan), true);
}

const struct scan_kind scan_of_versions = {.view = SCAN_VIEW_RETAINED,
                                           .view_of_past = SCAN_VIEW_RETAINED,
                                           .state_bytes = sizeof(struct versions),
                                           .step = versions_step,
                                           .scout = versions_scout,
                                           .free = versions_free};
