#include "storaged/history/recorder.h"

#include "common/wire.h"
#include "storaged/tree/scout.h"

#include <sys/param.h>

/* ---- records of the history tree ---- */

uint64_t recorder_size_of(const struct tree_record *record)
{
    uint64_t run = record->is_overflow ? record_run_pages(record) : 0;
    return record_bytes(record) + SLOT_BYTES + run * PAGE_BYTES;
}

int recorder_put(struct recorder *recorder, const struct tree_record *record)
{
    struct tree_path path;
    pager_expect_long_life(recorder->tree->pager, true);
    tree_begin(recorder->tree);
    int code = tree_search(recorder->tree, record->key, &path);
    recorder->written_bytes += recorder_size_of(record);
    if (!code)
        code = tree_put(recorder->tree, &path, record);
    pager_expect_long_life(recorder->tree->pager, false);
    return code;
}

/* ---- blocks ---- */

/* The block begins with this change or a later one. */
static void begin_block(struct recorder *recorder, uint64_t revision, uint32_t ordinal)
{
    recorder->key = change_key_of(revision, ordinal);
    recorder->last = change_place_of(recorder->key.bytes);
    recorder->block.length = 0;
    wire_put_u64(&recorder->block, recorder->written_bytes);
    recorder->is_changed = false;
    recorder->begun_ms = recorder->clock_bytes = 0;
    recorder->block_bytes = recorder->values_bytes = recorder->copied_bytes = 0;
}

static int put_clock(struct recorder *recorder)
{
    struct change_key key = recorder->key;
    uint8_t time[sizeof(recorder->clock_ms)];
    key.bytes[CHANGE_KEY_BYTES] = CHANGE_KEY_CLOCK;
    wire_store_u64(time, recorder->clock_ms);
    struct tree_record record =
        record_of((struct bytes){key.bytes, CHANGE_VALUE_KEY_BYTES}, recorder->last.revision,
                  (struct bytes){time, sizeof(time)});
    recorder->written_bytes -= recorder->clock_bytes;
    recorder->clock_bytes = recorder_size_of(&record);
    recorder->has_new_clock = false;
    return recorder_put(recorder, &record);
}

/* Without a block, the tree would not tell where the history begins. */
int recorder_flush(struct recorder *recorder)
{
    if (!recorder->is_on || (!recorder->is_changed && recorder->tree->root.number))
        return 0;
    struct tree_record record =
        record_of((struct bytes){recorder->key.bytes, CHANGE_KEY_BYTES}, recorder->last.revision,
                  (struct bytes){recorder->block.bytes, recorder->block.length});
    recorder->written_bytes -= recorder->block_bytes; /* of the record that is being replaced */
    recorder->block_bytes = recorder_size_of(&record);
    recorder->is_changed = false;
    int code = recorder_put(recorder, &record);
    return !code && recorder->has_new_clock ? put_clock(recorder) : code;
}

/* Deletes old changes up to twice as fast as new ones are written. An overflow run counts when it is
 * put, not when it moves here: only then does it take space, and only the put declares work for its
 * size (invariant 24). So deletes of large values may leave the history above its limit, until later
 * puts or store_compact_step trim it. */
static int begin_next_block(struct recorder *recorder, const struct change *change)
{
    int code = recorder_flush(recorder);
    uint64_t written_bytes = recorder->block_bytes + recorder->copied_bytes;
    begin_block(recorder, change->revision, change->ordinal);
    if (!code)
        code = recorder_trim(recorder, change->time_ms, 2 * written_bytes);
    return code < 0 ? code : 0;
}

/* ---- adding changes ---- */

static int put_value(struct recorder *recorder, const struct change *change,
                     const struct tree_record *old)
{
    struct change_key key = change_key_of(change->revision, change->ordinal);
    struct bytes key_bytes = {key.bytes, CHANGE_VALUE_KEY_BYTES};
    struct tree_record record = *old;
    if (old->is_overflow)
        record.key = key_bytes;
    else
        record = record_of(key_bytes, old->revision, old->value);
    recorder->values_bytes += recorder_size_of(&record);
    recorder->copied_bytes += old->is_overflow ? record_bytes(&record) : recorder_size_of(&record);
    return recorder_put(recorder, &record);
}

static int put_author(struct recorder *recorder, struct change *change)
{
    struct bytes name = {change->author, change->author_bytes};
    bool is_new;
    change->author_id = author_cache_id(&recorder->authors, name, change->revision, &is_new);
    if (!is_new)
        return 0;
    pager_begin_authors(recorder->tree->pager);
    struct author_key key = author_key_of(change->author_id);
    struct tree_record record =
        record_of((struct bytes){key.bytes, AUTHOR_KEY_BYTES}, change->author_id, name);
    recorder->values_bytes += recorder_size_of(&record);
    recorder->copied_bytes += recorder_size_of(&record);
    return recorder_put(recorder, &record);
}

/* Whether the newest block ends before a change at this time, even if that would fit. */
static bool must_end_block(const struct recorder *recorder, uint64_t time_ms)
{
    if (MAX(recorder->values_bytes, recorder->copied_bytes) > RECORDER_VALUES_BYTES_SOFT)
        return true;
    return recorder->age_ms_max && recorder->begun_ms &&
           time_ms > recorder->begun_ms + recorder->age_ms_max / RECORDER_BLOCKS_PER_AGE;
}

int recorder_add(struct recorder *recorder, const struct change *change,
                 const struct tree_record *old, size_t value_bytes)
{
    struct change added = *change;
    recorder->has_new_clock = false;
    int code = added.author_bytes ? put_author(recorder, &added) : 0;
    if (code)
        return code;
    added.ordinal = change->revision == recorder->last.revision ? recorder->last.ordinal + 1 : 1;
    if (old) {
        added.old_revision = old->revision;
        added.old_value = old->value;
    }
    if (record_value_overflows(change->key.length, value_bytes))
        recorder->copied_bytes += (uint64_t)page_run_of_bytes(value_bytes) * PAGE_BYTES;
    if (must_end_block(recorder, added.time_ms) ||
        !change_write(&recorder->block, &recorder->last, &added)) {
        code = begin_next_block(recorder, &added);
        if (!code && !change_write(&recorder->block, &recorder->last, &added)) {
            added.old_value.bytes = NULL;
            (void)change_write(&recorder->block, &recorder->last, &added);
        }
    }
    recorder->is_changed = true;
    if (!recorder->begun_ms)
        recorder->begun_ms = added.time_ms;
    if (!code && added.old_value.length && !added.old_value.bytes)
        code = put_value(recorder, &added, old);
    return code;
}

/* ---- beginning and ending ---- */

/* The key is greater than that of any change. */
int recorder_stop(struct recorder *recorder)
{
    static const uint8_t key[CHANGE_KEY_BYTES] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff,
                                                  0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    uint8_t value[CHANGE_BLOCK_HEADER_BYTES];
    recorder->is_on = false;
    author_cache_clear(&recorder->authors);
    if (!recorder->tree->root.number)
        return 0;
    wire_store_u64(value, recorder->written_bytes);
    struct tree_record record =
        record_of((struct bytes){key, sizeof(key)}, 0, (struct bytes){value, sizeof(value)});
    return recorder_put(recorder, &record);
}

int recorder_begin_entry(struct recorder *recorder, uint64_t index, bool has_space)
{
    bool may_record = recorder->bytes_max && has_space;
    if (may_record == recorder->is_on)
        return 0;
    if (!may_record)
        return recorder_stop(recorder);
    if (!recorder->tree->root.number) {
        begin_block(recorder, index, 1);
        recorder->is_on = true;
    }
    return 0;
}

int recorder_end_block(struct recorder *recorder, uint64_t index)
{
    int code = recorder_flush(recorder);
    begin_block(recorder, index, 1);
    recorder->is_changed = recorder->has_new_clock = true;
    return code;
}

/* The times within a block never decrease, so the latest one is that to continue with. */
int recorder_set_clock(struct recorder *recorder, uint64_t index, uint64_t time_ms)
{
    int code = time_ms < recorder->clock_ms ? recorder_end_block(recorder, index) : 0;
    if (time_ms != recorder->clock_ms)
        recorder->is_changed = recorder->has_new_clock = true;
    recorder->clock_ms = time_ms;
    return code;
}

/* ---- deleting ---- */

/* Finds the next block with changes after the one at `position`. */
static bool peek_next_block(struct tree_position position, struct tree_record *ret_block)
{
    while (!position_step(&position, FORWARD) && !position_peek(&position, ret_block))
        if (ret_block->key.length == CHANGE_KEY_BYTES &&
            ret_block->value.length > CHANGE_BLOCK_HEADER_BYTES)
            return true;
    return false;
}

/* Returns 0 if the time is unknown, or the block is empty. */
static uint64_t time_of_first_change(const struct recorder *recorder,
                                     const struct tree_record *block)
{
    struct change_place place = change_place_of(block->key.bytes);
    struct change first;
    size_t at = CHANGE_BLOCK_HEADER_BYTES;
    return change_read(block->value, &at, &place, &first)
               ? 0
               : change_written_by(&first, recorder->bound);
}

/* Whether the history still reaches back by age_ms_max without the block at `at`. The age of its own
 * changes does not tell: the last one's revision was current until the next block began, and a read
 * at a time in between needs that change to find it. */
static bool is_too_old(const struct recorder *recorder, const struct tree_position *at,
                       const struct tree_record *block, uint64_t now_ms)
{
    struct tree_record next;
    if (!recorder->age_ms_max ||
        time_of_first_change(recorder, block) + recorder->age_ms_max >= now_ms ||
        !peek_next_block(*at, &next))
        return false;
    uint64_t end_ms = time_of_first_change(recorder, &next);
    return end_ms && end_ms + recorder->age_ms_max < now_ms;
}

uint64_t recorder_kept_bytes(const struct recorder *recorder)
{
    return MIN(recorder->bytes_max, recorder->space_bytes);
}

uint64_t recorder_limit_bytes(const struct recorder *recorder)
{
    uint64_t uncompacted = MIN(recorder->uncompacted_bytes_max, recorder->uncompacted_space_bytes);
    return MIN(MAX(recorder->bytes_max, uncompacted), recorder->space_bytes);
}

/* Whether compacted changes are deleted. */
static bool is_large(const struct recorder *recorder)
{
    return recorder_bytes(recorder) > recorder_kept_bytes(recorder);
}

/* Whether the history still reaches back to the compacted revision without the block at `at`. That
 * depends on where the next block begins, because many revisions change no key. */
static bool is_compacted(const struct recorder *recorder, const struct tree_position *at,
                         const struct tree_record *block)
{
    struct tree_record next;
    return block->revision < *recorder->compacted && peek_next_block(*at, &next) &&
           change_place_of(next.key.bytes).revision <= *recorder->compacted;
}

enum fate { KEEP, RELEASE, DROP /* although etcd's clients may need it */ };

static enum fate fate_of(const struct recorder *recorder, const struct tree_position *at,
                         const struct tree_record *block, uint64_t now_ms)
{
    if (!recorder->is_on)
        return is_compacted(recorder, at, block) ? RELEASE : DROP;
    if (!memcmp(block->key.bytes, recorder->key.bytes, CHANGE_KEY_BYTES))
        return KEEP; /* the newest block */
    if (is_too_old(recorder, at, block, now_ms) ||
        (is_large(recorder) && is_compacted(recorder, at, block)))
        return RELEASE;
    return recorder_bytes(recorder) > recorder_limit_bytes(recorder) ? DROP : KEEP;
}

int recorder_peek_first(const struct recorder *recorder, struct tree_position *ret_position,
                        struct tree_record *ret_record)
{
    *ret_position = position_in(recorder->tree);
    int code = position_seek(ret_position, change_blocks_begin(), CURSOR_AT_OR_AFTER);
    return code ? code : position_peek(ret_position, ret_record);
}

int recorder_remove_at(struct recorder *recorder, struct tree_position *position)
{
    recorder->on_deleted(recorder->context);
    position->path.found = true;
    int code = tree_remove(recorder->tree, &position->path);
    if (!code)
        tree_end(recorder->tree);
    return code;
}

/* Deletes the oldest name of an author, if no change can have its id. Adds its size to *bytes. Returns 0
 * if it did, 1 if not, or -EBADMSG. */
static int delete_author(struct recorder *recorder, uint64_t *bytes)
{
    struct tree_position position = position_in(recorder->tree), first;
    struct tree_record name, block = {.key = {recorder->key.bytes, CHANGE_KEY_BYTES}};
    int code = position_edge(&position, FORWARD);
    if (!code)
        code = position_peek(&position, &name);
    if (code || name.key.length != AUTHOR_KEY_BYTES)
        return code ? code : 1;
    code = recorder_peek_first(recorder, &first, &block);
    if (code < 0)
        return code;
    if (recorder->is_on &&
        name.revision + AUTHORS_WINDOW >= change_place_of(block.key.bytes).revision)
        return 1;
    *bytes += recorder_size_of(&name);
    return recorder_remove_at(recorder, &position);
}

/* The same for the first block and its values, if it exceeds a limit. */
static int delete_block(struct recorder *recorder, uint64_t now_ms, uint64_t *bytes)
{
    struct tree_position position;
    struct tree_record record;
    int code = recorder_peek_first(recorder, &position, &record);
    if (code)
        return code;
    enum fate fate = fate_of(recorder, &position, &record, now_ms);
    if (fate == KEEP)
        return 1;
    do {
        recorder->deleted_bytes += recorder_size_of(&record);
        recorder->dropped_bytes += fate == DROP ? recorder_size_of(&record) : 0;
        *bytes += recorder_size_of(&record);
        code = recorder_remove_at(recorder, &position);
        if (!code)
            code = recorder_peek_first(recorder, &position, &record);
    } while (!code && record.key.length == CHANGE_VALUE_KEY_BYTES);
    if (!code && change_is_block(&record))
        recorder->deleted_bytes = wire_load_u64(record.value.bytes);
    if (code == 1) {
        recorder->deleted_bytes = recorder->written_bytes;
        recorder->is_changed = true; /* names alone do not tell where the history begins */
    }
    return code < 0 ? code : 0;
}

static bool may_exceed_limit(const struct recorder *recorder)
{
    return !recorder->is_on || recorder->age_ms_max || is_large(recorder);
}

/* The newest block must be in the tree, because its values would otherwise seem to belong to the
 * block before it. */
int recorder_trim(struct recorder *recorder, uint64_t now_ms, uint64_t bytes)
{
    if (!may_exceed_limit(recorder))
        return 1;
    int code = recorder_flush(recorder);
    for (uint64_t deleted = 0; !code && deleted < bytes;) {
        code = delete_author(recorder, &deleted);
        if (code == 1)
            code = may_exceed_limit(recorder) ? delete_block(recorder, now_ms, &deleted) : 1;
    }
    return code;
}

void recorder_scout(const struct recorder *recorder, uint64_t records)
{
    scout_range(recorder->tree, (struct scout_range){.direction = BACKWARD, .records = 1});
    if (!may_exceed_limit(recorder))
        return;
    struct scout_range oldest = {.direction = FORWARD, .records = 1};
    scout_range(recorder->tree, oldest);
    oldest.from = change_blocks_begin();
    oldest.records = records;
    scout_range(recorder->tree, oldest);
}

/* ---- opening ---- */

static uint64_t time_of_last_change(struct bytes block, struct change_place place)
{
    struct change change;
    size_t at = CHANGE_BLOCK_HEADER_BYTES;
    while (!change_read(block, &at, &place, &change))
        ;
    return place.time_ms;
}

static bool is_clock(const struct tree_record *record)
{
    return record->key.length == CHANGE_VALUE_KEY_BYTES &&
           record->key.bytes[CHANGE_KEY_BYTES] == CHANGE_KEY_CLOCK &&
           record->value.length == sizeof(uint64_t);
}

/* Determines the sizes, the time, and whether the history is complete. Returns 0, 1 if the records are not
 * valid, or -EBADMSG. */
static int read_ends(struct recorder *recorder)
{
    struct tree_position position;
    struct tree_record record;
    int code = recorder_peek_first(recorder, &position, &record);
    if (code || !change_is_block(&record))
        return code ? code : 1;
    recorder->deleted_bytes = wire_load_u64(record.value.bytes);
    code = position_edge(&position, BACKWARD);
    while (!code && !(code = position_peek(&position, &record))) {
        recorder->written_bytes += recorder_size_of(&record);
        if (record.key.length == CHANGE_KEY_BYTES)
            break;
        if (is_clock(&record))
            recorder->clock_ms = wire_load_u64(record.value.bytes);
        code = position_step(&position, BACKWARD); /* the last block has values */
    }
    if (code || !change_is_block(&record))
        return code ? code : 1;
    recorder->written_bytes += wire_load_u64(record.value.bytes);
    struct change_place place = change_place_of(record.key.bytes);
    recorder->is_on = place.revision != UINT64_MAX;
    recorder->clock_ms = MAX(recorder->clock_ms, time_of_last_change(record.value, place));
    return 0;
}

int recorder_open(struct recorder *recorder, struct tree *tree, uint64_t applied)
{
    recorder->tree = tree;
    recorder->is_on = false;
    recorder->written_bytes = recorder->deleted_bytes = recorder->clock_ms = 0;
    recorder->has_new_clock = false;
    recorder->bound = (struct time_bound){0};
    author_cache_clear(&recorder->authors);
    int code = tree->root.number ? read_ends(recorder) : 0;
    begin_block(recorder, applied + 1, 1);
    return code == 1 ? recorder_stop(recorder) : code;
}

void recorder_free(struct recorder *recorder)
{
    buffer_free(&recorder->block);
    author_cache_free(&recorder->authors);
}
