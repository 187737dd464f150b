#include "storaged/history/eraser.h"

#include "common/wire.h"

#include <errno.h>

struct eraser {
    struct recorder *recorder;
    uint64_t revision;
    struct buffer old;     /* a block that was removed */
    struct buffer block;   /* what is put back */
    struct change_key key; /* of `block` */
    struct change_place last;
};

static struct bytes block_key(const struct change_key *key)
{
    return (struct bytes){key->bytes, CHANGE_KEY_BYTES};
}

static void begin_block(struct eraser *eraser, uint64_t revision, uint32_t ordinal)
{
    eraser->key = change_key_of(revision, ordinal);
    eraser->last = change_place_of(eraser->key.bytes);
    eraser->block.length = 0;
    wire_put_u64(&eraser->block, 0);
}

/* The block takes the place of deleted records, so that the history still ends at written_bytes. */
static int put_block(struct eraser *eraser)
{
    struct recorder *recorder = eraser->recorder;
    struct tree_record record =
        record_of(block_key(&eraser->key), eraser->last.revision, buffer_bytes(&eraser->block));
    recorder->written_bytes -= recorder_size_of(&record);
    recorder->deleted_bytes -= recorder_size_of(&record);
    wire_store_u64(eraser->block.bytes, recorder->deleted_bytes);
    return recorder_put(recorder, &record);
}

/* Puts back the changes of the old block, which begins at `from`, that have a revision from `first` to
 * `last`. They fit one block, because they need no byte that the old block did not have. For that, a
 * replaced value becomes one byte, and is then the same as the one before. */
static int put_changes(struct eraser *eraser, struct change_place from, uint64_t first,
                       uint64_t last)
{
    struct change change;
    size_t at = CHANGE_BLOCK_HEADER_BYTES;
    bool has_begun = false;
    int code;
    while (!(code = change_read(buffer_bytes(&eraser->old), &at, &from, &change))) {
        if (change.revision < first || change.revision > last)
            continue;
        if (change.revision == eraser->revision) {
            change.ordinal |= CHANGE_ORDINAL_ERASED;
            change.old_value = (struct bytes){(const uint8_t *)"", change.old_value.length > 0};
        }
        if (!has_begun)
            begin_block(eraser, change.revision, change.ordinal);
        has_begun = true;
        if (!change_write(&eraser->block, &eraser->last, &change))
            return -EBADMSG;
    }
    return code < 0 ? code : has_begun ? put_block(eraser) : 0;
}

static int erase_record(struct eraser *eraser, struct tree_position *position,
                        const struct tree_record *record)
{
    struct recorder *recorder = eraser->recorder;
    struct change_place from = change_place_of(record->key.bytes);
    bool has_rest = change_is_block(record) && record->revision >= eraser->revision;
    if (change_is_block(record) && from.revision < eraser->revision)
        recorder->deleted_bytes = wire_load_u64(record->value.bytes);
    recorder->deleted_bytes += recorder_size_of(record);
    eraser->old.length = 0;
    if (has_rest)
        buffer_append(&eraser->old, record->value.bytes, record->value.length);
    int code = recorder_remove_at(recorder, position);
    if (!code && has_rest)
        code = put_changes(eraser, from, eraser->revision + 1, UINT64_MAX);
    if (!code && has_rest)
        code = put_changes(eraser, from, eraser->revision, eraser->revision);
    return code;
}

/* The first block tells where the history begins, and its size. So it is written even without changes. */
static int put_first_block(struct eraser *eraser)
{
    struct tree_position position;
    struct tree_record first;
    int code = recorder_peek_first(eraser->recorder, &position, &first);
    begin_block(eraser, eraser->revision, CHANGE_ORDINAL_ERASED | 1);
    if (!code && !node_compare(first.key, block_key(&eraser->key))) {
        eraser->block.length = 0;
        buffer_append(&eraser->block, first.value.bytes, first.value.length);
        eraser->recorder->deleted_bytes += recorder_size_of(&first);
    }
    return code < 0 ? code : put_block(eraser);
}

/* Returns 1 if the first record does not precede the key. */
static int peek_before(const struct recorder *recorder, struct change_key key,
                       struct tree_position *ret_position, struct tree_record *ret_record)
{
    int code = recorder_peek_first(recorder, ret_position, ret_record);
    return code ? code : node_compare(ret_record->key, block_key(&key)) >= 0;
}

/* An incomplete history is being deleted anyway, so it needs no first block. */
int eraser_run(struct recorder *recorder, uint64_t revision, uint64_t index,
               void (*on_step)(void *context))
{
    struct eraser eraser = {.recorder = recorder, .revision = revision};
    struct change_key end = change_key_of(revision, CHANGE_ORDINAL_ERASED);
    struct tree_position position;
    struct tree_record record;
    int code = recorder_end_block(recorder, index);
    if (!code)
        code = peek_before(recorder, change_key_of(revision, 2), &position, &record);
    bool has_revision = !code && recorder->is_on;
    while (code >= 0 && !(code = peek_before(recorder, end, &position, &record))) {
        code = erase_record(&eraser, &position, &record);
        on_step(recorder->context);
    }
    if (code == 1)
        code = has_revision ? put_first_block(&eraser) : 0;
    buffer_free(&eraser.old);
    buffer_free(&eraser.block);
    return code;
}
