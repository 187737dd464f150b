#include "storaged/etcd/import_history.h"

#include "common/clock.h"
#include "common/file.h"
#include "common/progress.h"
#include "proto/reads/watch.h"
#include "storaged/etcd/records.h"
#include "storaged/history/recorder.h"

#include <assert.h>
#include <errno.h>
#include <sys/param.h>

#define SPACE_CHECK_BYTES (1u << 20) /* between two looks at the free space */

struct writer {
    struct import_history *history;
    uint64_t time_ms; /* of all changes: without a time, they would never reach history_max_age */
    uint64_t number;  /* of the current change */
    struct sorter_item link; /* the next of history->replaced; number 0: none */
    struct buffer old, block;
    struct change_key key; /* of the block */
    struct change_place last;
    uint64_t written_bytes, checked_bytes;
};

/* ---- blocks ---- */

static void begin_block(struct writer *writer, uint64_t revision, uint32_t ordinal)
{
    writer->key = change_key_of(revision, ordinal);
    writer->last = change_place_of(writer->key.bytes);
    writer->block.length = 0;
    wire_put_u64(&writer->block, writer->written_bytes);
}

/* The history leaves as much space as in a running store. */
static int add_record(struct writer *writer, struct bytes key, uint64_t revision,
                      struct bytes value)
{
    struct tree_record record = record_of(key, revision, value);
    uint64_t free_bytes;
    record.is_plain = record.is_overflow;
    writer->written_bytes += recorder_size_of(&record);
    if (writer->written_bytes >= writer->checked_bytes + SPACE_CHECK_BYTES) {
        writer->checked_bytes = writer->written_bytes;
        if (!file_free_bytes("import.space", writer->history->directory, &free_bytes) &&
            free_bytes < LIMIT_DISK_HISTORY_BYTES + value.length)
            return -ENOSPC;
    }
    int code = bulk_add(writer->history->bulk, record);
    assert(code != BULK_OUT_OF_ORDER); /* bolt_walk has checked the order of the revisions */
    return code;
}

static int end_block(struct writer *writer)
{
    struct bytes block = buffer_bytes(&writer->block);
    writer->block.length = 0;
    return block.length ? add_record(writer, (struct bytes){writer->key.bytes, CHANGE_KEY_BYTES},
                                     writer->last.revision, block)
                        : 0;
}

/* A large value ends the block, because it must follow that in the tree. */
static int add_change(struct writer *writer, struct change *change)
{
    change->ordinal = change->revision == writer->last.revision ? writer->last.ordinal + 1 : 1;
    if (writer->block.length && change_write(&writer->block, &writer->last, change))
        return 0;
    int code = writer->block.length > CHANGE_BLOCK_HEADER_BYTES ? end_block(writer) : 0;
    if (!writer->block.length)
        begin_block(writer, change->revision, change->ordinal);
    if (code || change_write(&writer->block, &writer->last, change))
        return code;
    struct change_key key = change_key_of(change->revision, change->ordinal);
    struct bytes value = change->old_value;
    change->old_value.bytes = NULL;
    (void)change_write(&writer->block, &writer->last, change);
    code = end_block(writer);
    return code ? code
                : add_record(writer, (struct bytes){key.bytes, CHANGE_VALUE_KEY_BYTES},
                             change->old_revision, value);
}

static int begin_after(struct writer *writer, uint64_t revision, const char *why)
{
    writer->history->begin = revision + 1;
    writer->history->cut_text = why;
    writer->written_bytes = writer->checked_bytes = 0;
    begin_block(writer, revision + 1, 1);
    return bulk_drop_history(writer->history->bulk);
}

/* ---- changes ---- */

static int next_link(struct writer *writer)
{
    int code = sorter_next(writer->history->replaced, &writer->link);
    writer->link.number = code ? 0 : writer->link.number;
    return MIN(code, 0);
}

static int load_replaced(struct writer *writer, struct change *change)
{
    struct field_value old[FIELDS_COUNT];
    struct place place;
    memcpy(&place, writer->link.value.bytes, sizeof(place));
    int code = bolt_read(writer->history->reader, place.offset, place.length, &writer->old);
    if (code)
        return code;
    if (!records_decode(buffer_bytes(&writer->old), old))
        return bolt_damaged(writer->history->reader, place.offset,
                            "it has changed while it was read");
    change->old_revision = old[KV_REVISION].number;
    change->old_value = old[KV_VALUE].bytes;
    change->old_lineage = (struct lineage){.created = old[KV_CREATED].number,
                                           .version = old[KV_VERSION].number,
                                           .lease = old[KV_LEASE].number};
    return next_link(writer);
}

/* An event gets its version and create revision from the replaced record. */
static bool follows_replaced(const struct change *change, const struct field_value *kv)
{
    const struct lineage *old = &change->old_lineage;
    if (change->kind == WATCH_DELETE)
        return old->version;
    return kv[KV_VERSION].number == old->version + 1 &&
           (!old->version || kv[KV_CREATED].number == old->created);
}

static int on_entry(void *context, const struct bolt_entry *entry)
{
    struct writer *writer = context;
    struct import_history *history = writer->history;
    struct field_value kv[FIELDS_COUNT];
    if (!entry->value.length)
        return 0;
    if (entry->key.length < REVISION_KEY_BYTES || !records_decode(entry->value, kv))
        return bolt_damaged(history->reader, entry->offset, "it has changed while it was read");
    progress_count("changes checked for the history", ++writer->number, history->changes_count);
    struct change change = {.revision = records_load_number(entry->key.bytes),
                            .kind =
                                entry->key.length > REVISION_KEY_BYTES ? WATCH_DELETE : WATCH_PUT,
                            .time_ms = writer->time_ms,
                            .key = kv[KV_KEY].bytes};
    int code = writer->link.number == writer->number ? load_replaced(writer, &change) : 0;
    if (code || change.revision < history->begin)
        return code;
    if (change.key.length > LIMIT_KEY_BYTES_CAP || change.old_value.length > LIMIT_VALUE_BYTES_CAP)
        return begin_after(writer, change.revision, "a former key or value exceeds a limit");
    bool is_compacted = change.revision == history->compacted && !change.old_revision;
    if (is_compacted && kv[KV_VERSION].number > 1 && change.kind == WATCH_PUT) {
        change.old_revision = kv[KV_CREATED].number; /* no client sees it */
        change.old_lineage = (struct lineage){.created = kv[KV_CREATED].number,
                                              .version = kv[KV_VERSION].number - 1};
    }
    if (!is_compacted && !follows_replaced(&change, kv))
        return begin_after(writer, change.revision, "an earlier record of a key is missing");
    code = add_change(writer, &change);
    return file_lacks_space(code) ? begin_after(writer, change.revision, "the disk is too small")
                                  : code;
}

int import_history_write(struct import_history *history)
{
    struct writer writer = {.history = history, .time_ms = clock_wall_ms()};
    /* etcd's first change is revision 2. Without any, a watch must be able to resume there. */
    history->begin = history->compacted ? history->compacted : history->revision > 1 ? 1 : 2;
    begin_block(&writer, history->begin, history->compacted ? CHANGE_ORDINAL_COMPACTED : 1);
    int code = sorter_rewind(history->replaced);
    code = code ? code : next_link(&writer);
    code = code ? code : bolt_walk(history->reader, BUCKET_KEYS, on_entry, &writer);
    if (!code && file_lacks_space(code = end_block(&writer))) {
        code = begin_after(&writer, history->revision, "the disk is too small");
        code = code ? code : end_block(&writer);
    }
    buffer_free(&writer.old);
    buffer_free(&writer.block);
    return code;
}
