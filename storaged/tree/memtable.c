#include "storaged/tree/memtable.h"

#include "storaged/tree/page_loader.h"
#include "storaged/tree/pager.h"
#include "storaged/tree/scout.h"
#include "storaged/tree/view.h"

#include <assert.h>
#include <endian.h>
#include <errno.h>

/* A block fills contiguous pages that are written at once. */
#define BLOCK_BYTES (FREEMAP_CLUSTER_PAGES * PAGE_BYTES)
#define DELETED_BLOCKS 16u /* in one step */
#define LOADED_BLOCKS 128u /* that a start reads from the disk at once */
/* The log contains records that have moved to the tree since, and several versions of a record. */
#define LOG_SHARE 3u
/* Records move until this part of the memory is free for the next entry. */
#define SPARE_SHARE 32u
#define RELEASED_PAGES 64u /* of closed views, in one step */

enum operation {
    OPERATION_PUT = 1, /* key, revision, value: the record is in the table */
    OPERATION_REMOVE,  /* key: no more */
    OPERATION_MOVE,    /* two keys: those after the first one, up to the second one (empty: to the
                        * end), are in the tree now */
    OPERATION_PUT_ORIGIN, /* as OPERATION_PUT, with an origin after the key */
};

/* ---- the log ---- */

struct log_key {
    uint8_t bytes[1 + sizeof(uint64_t)];
};

static struct log_key log_key_of(uint64_t block)
{
    struct log_key key = {{MEMTABLE_LOG_KEY}};
    uint64_t ordered = htobe64(block);
    memcpy(key.bytes + 1, &ordered, sizeof(ordered));
    return key;
}

static uint64_t block_of(struct bytes key)
{
    uint64_t ordered;
    memcpy(&ordered, key.bytes + 1, sizeof(ordered));
    return be64toh(ordered);
}

int memtable_flush(struct memtable *memtable)
{
    struct log_key key = log_key_of(memtable->next_block);
    struct buffer *block = &memtable->block;
    struct tree_path path;
    if (!block->length)
        return 0;
    struct tree_record record = record_of((struct bytes){key.bytes, sizeof(key)}, 0,
                                          (struct bytes){block->bytes, block->length});
    pager_begin_memtable(memtable->log->pager);
    tree_begin(memtable->log);
    int code = tree_search(memtable->log, record.key, &path);
    if (!code)
        code = tree_put(memtable->log, &path, &record);
    block->length = 0;
    memtable->next_block++;
    return code;
}

static void put_key(struct buffer *block, struct bytes key)
{
    wire_put_u16(block, (uint16_t)key.length);
    wire_put_bytes(block, key.bytes, key.length);
}

/* Begins a new block if an operation of this size does not fit. */
static int log_begin(struct memtable *memtable, enum operation operation, struct bytes key,
                     size_t more)
{
    struct buffer *block = &memtable->block;
    bool fits = block->length + 1 + 2 + key.length + more <= BLOCK_BYTES;
    int code = fits ? 0 : memtable_flush(memtable);
    wire_put_u8(block, (uint8_t)operation);
    put_key(block, key);
    return code;
}

static int log_put(struct memtable *memtable, const struct tree_record *record)
{
    size_t origin = origin_bytes(record->origin);
    int code = log_begin(memtable, origin ? OPERATION_PUT_ORIGIN : OPERATION_PUT, record->key,
                         origin + 8 + sizeof(uint32_t) + record->value.length);
    if (origin) {
        origin_encode(buffer_reserve(&memtable->block, origin), record->origin);
        memtable->block.length += origin;
    }
    wire_put_u64(&memtable->block, record->revision);
    wire_put_blob(&memtable->block, record->value.bytes, record->value.length);
    return code;
}

static int log_move(struct memtable *memtable, struct bytes after, struct bytes until)
{
    int code = log_begin(memtable, OPERATION_MOVE, after, 2 + until.length);
    put_key(&memtable->block, until);
    return code;
}

/* Deletes blocks whose changes are all in the tree. */
static int log_trim(struct memtable *memtable)
{
    int code = 0;
    for (unsigned i = 0; i < DELETED_BLOCKS && !code; i++) {
        if (memtable->first_block == memtable->needed_block)
            return 0;
        struct log_key key = log_key_of(memtable->first_block);
        struct tree_path path;
        code = tree_search(memtable->log, (struct bytes){key.bytes, sizeof(key)}, &path);
        if (!code && path.found)
            code = tree_remove(memtable->log, &path);
        memtable->first_block++;
    }
    if (!code)
        tree_end(memtable->log);
    return code;
}

/* ---- the table ---- */

static uint64_t table_bytes(const struct memtable *memtable)
{
    return memtable->table.pager ? pager_dirty_bytes(memtable->table.pager) : 0;
}

/* `path` is the result of a search in the table, unless that is empty. */
static int table_put(struct memtable *memtable, struct tree_path *path,
                     const struct tree_record *record)
{
    struct tree *table = &memtable->table;
    int code = 0;
    if (!table->root.number) {
        table->pager = pager_memory(memtable->keys->pager);
        tree_begin(table);
        code = tree_search(table, record->key, path);
    }
    uint64_t hash = key_filter_hash(record->key);
    key_filter_prefetch(&memtable->filter, hash);
    if (!code)
        code = tree_put(table, path, record);
    key_filter_add(&memtable->filter, hash);
    return code;
}

static int table_remove(struct memtable *memtable, struct tree_path *path)
{
    int code = tree_remove(&memtable->table, path);
    if (!code)
        tree_end(&memtable->table);
    return code;
}

/* Removes the records after `after` up to `until`. */
static int table_remove_range(struct memtable *memtable, struct bytes after, struct bytes until)
{
    for (;;) {
        struct tree_position position = position_in(&memtable->table);
        struct tree_record record;
        int code = position_seek(&position, after, CURSOR_AFTER);
        if (!code)
            code = position_peek(&position, &record);
        if (code)
            return code == CURSOR_END ? 0 : code;
        if (until.length && node_compare(record.key, until) > 0)
            return 0;
        position.path.found = true;
        code = table_remove(memtable, &position.path);
        if (code)
            return code;
    }
}

/* ---- reading ---- */

int memtable_search(struct memtable *memtable, struct bytes key, struct memtable_path *path)
{
    struct tree *table = &memtable->table;
    struct tree_record record;
    path->has_run = false;
    path->recent.found = false;
    int code = table->root.number
                   ? tree_search_both((struct tree *[]){table, memtable->keys}, key,
                                      (struct tree_path *[]){&path->recent, &path->tree})
                   : tree_search(memtable->keys, key, &path->tree);
    path->is_recent = path->recent.found;
    path->found = path->is_recent || path->tree.found;
    if (code || path->is_recent || !path->found)
        return code;
    code = tree_peek(memtable->keys, &path->tree, &record);
    path->has_run = record.is_overflow;
    return code;
}

int memtable_peek(struct memtable *memtable, const struct memtable_path *path,
                  struct tree_record *ret_record)
{
    return path->is_recent ? tree_peek(&memtable->table, &path->recent, ret_record)
                           : tree_peek(memtable->keys, &path->tree, ret_record);
}

int memtable_load(struct memtable *memtable, const struct memtable_path *path,
                  struct tree_record *ret_record)
{
    return path->is_recent ? memtable_peek(memtable, path, ret_record)
                           : tree_load(memtable->keys, &path->tree, ret_record);
}

/* Those of the loads that are searched in the same tree. */
struct group {
    struct tree_search searches[MEMTABLE_LOADS_MAX];
    struct memtable_load *loads[MEMTABLE_LOADS_MAX];
    unsigned count;
};

static void group_add(struct group *group, struct memtable_load *load)
{
    group->searches[group->count].key = load->key;
    group->loads[group->count++] = load;
}

static void group_load(struct group *group, struct tree *tree, size_t bytes_soft)
{
    size_t bytes = 0;
    tree_search_many(tree, group->searches, group->count);
    for (unsigned i = 0; i < group->count; i++) {
        const struct tree_search *search = &group->searches[i];
        struct memtable_load *load = group->loads[i];
        load->code = search->code;
        load->found = !search->code && search->path.found;
        if (load->found)
            load->code =
                bytes > bytes_soft ? -EAGAIN : tree_load(tree, &search->path, &load->record);
        if (load->found && !load->code)
            bytes += load->record.value.length;
    }
}

void memtable_load_many(struct memtable *memtable, struct memtable_load *loads, unsigned count,
                        size_t bytes_soft)
{
    struct group recent, others;
    uint64_t hashes[MEMTABLE_LOADS_MAX];
    recent.count = others.count = 0;
    assert(count <= MEMTABLE_LOADS_MAX);
    for (unsigned i = 0; i < count && memtable_has_records(memtable); i++) {
        hashes[i] = key_filter_hash(loads[i].key);
        key_filter_prefetch(&memtable->filter, hashes[i]);
    }
    for (unsigned i = 0; i < count; i++) {
        bool may_be_recent =
            memtable_has_records(memtable) && key_filter_may_have(&memtable->filter, hashes[i]);
        group_add(may_be_recent ? &recent : &others, &loads[i]);
    }
    group_load(&recent, &memtable->table, SIZE_MAX); /* it has no large values */
    for (unsigned i = 0; i < recent.count; i++)
        if (!recent.loads[i]->code && !recent.loads[i]->found)
            group_add(&others, recent.loads[i]);
    group_load(&others, memtable->keys, bytes_soft);
}

/* ---- changes ---- */

/* The table does not have the key any more, and `path->tree` is its place in the tree. */
static int leave_table(struct memtable *memtable, struct memtable_path *path, struct bytes key)
{
    int code = 0;
    if (path->is_recent) {
        code = log_begin(memtable, OPERATION_REMOVE, key, 0);
        if (!code)
            code = table_remove(memtable, &path->recent);
    }
    return code;
}

int memtable_put(struct memtable *memtable, struct memtable_path *path,
                 const struct tree_record *record)
{
    bool has_space = table_bytes(memtable) < memtable->bytes_max;
    memtable->changes++;
    if (record->origin.version)
        pager_begin_origins(memtable->keys->pager);
    if (memtable->is_open && has_space && !record->is_overflow && !path->has_run) {
        int code = log_put(memtable, record);
        return code ? code : table_put(memtable, &path->recent, record);
    }
    int code = leave_table(memtable, path, record->key);
    return code ? code : tree_put(memtable->keys, &path->tree, record);
}

int memtable_set_origin(struct memtable *memtable, struct memtable_path *path, struct bytes key,
                        struct origin origin)
{
    uint8_t value[RECORD_BYTES_MAX];
    struct tree_record record;
    int code = memtable_peek(memtable, path, &record);
    if (code)
        return code;
    record.key = key;
    record.origin = origin;
    if (record.is_overflow)
        code = tree_take_run(memtable->keys, &path->tree, &record.run);
    else /* its page is about to change */
        record.value.bytes = memcpy(value, record.value.bytes, record.value.length);
    pager_begin_origins(memtable->keys->pager);
    if (!code)
        code = leave_table(memtable, path, key);
    return code ? code : tree_put(memtable->keys, &path->tree, &record);
}

int memtable_remove(struct memtable *memtable, struct memtable_path *path, struct bytes key)
{
    memtable->changes++;
    int code = leave_table(memtable, path, key);
    return code || !path->tree.found ? code : tree_remove(memtable->keys, &path->tree);
}

/* ---- moving records to the tree ---- */

/* The round is over: all changes that were in the table when it began are in the tree. */
static void begin_round(struct memtable *memtable)
{
    memtable->moved_bytes = 0;
    memtable->needed_block = memtable->round_block;
    memtable->round_block = memtable->next_block;
    key_filter_forget(&memtable->filter);
}

static int move_some(struct memtable *memtable)
{
    struct tree_position position = position_in(&memtable->table);
    struct bytes after = {memtable->moved, memtable->moved_bytes};
    uint8_t last[LIMIT_STORED_KEY_BYTES_MAX];
    struct bytes until = {last, 0};
    struct tree_path path;
    int code = position_seek(&position, after, CURSOR_AFTER);
    for (unsigned i = 0; i < MEMTABLE_MOVED_RECORDS && !code; i++) {
        struct tree_record record;
        code = position_peek(&position, &record);
        if (!code)
            code = (i ? tree_search_near : tree_search)(memtable->keys, record.key, &path);
        if (!code)
            code = tree_put(memtable->keys, &path, &record);
        if (code)
            return code;
        until.length = record.key.length;
        memcpy(last, record.key.bytes, record.key.length);
        code = position_step(&position, FORWARD);
    }
    if (code < 0)
        return code;
    bool is_end = code == CURSOR_END;
    if (is_end)
        until.length = 0;
    code = log_move(memtable, after, until);
    if (!code)
        code = table_remove_range(memtable, after, until);
    memcpy(memtable->moved, last, until.length);
    memtable->moved_bytes = until.length;
    if (is_end)
        begin_round(memtable);
    return code;
}

/* After many deletes, a long log for a small table would keep the file from shrinking. */
static bool is_too_large(const struct memtable *memtable)
{
    uint64_t log_bytes = (memtable->next_block - memtable->first_block) * BLOCK_BYTES;
    return table_bytes(memtable) > memtable->bytes_max - memtable->bytes_max / SPARE_SHARE ||
           log_bytes > LOG_SHARE * memtable->bytes_max ||
           (log_bytes > memtable->bytes_max + LOG_SHARE * (BLOCK_BYTES + table_bytes(memtable)));
}

int memtable_settle(struct memtable *memtable)
{
    int code = 0;
    if (memtable->table.pager)
        (void)views_release(memtable->table.pager, RELEASED_PAGES);
    if (!memtable_has_records(memtable))
        memtable->needed_block = memtable->round_block = memtable->next_block;
    else if (is_too_large(memtable))
        code = move_some(memtable);
    return code ? code : log_trim(memtable);
}

/* The keys that move next are far apart in the tree. */
void memtable_scout(const struct memtable *memtable, uint64_t keys)
{
    struct tree_position next = position_in(&memtable->table);
    struct tree_record record;
    if (!memtable_has_records(memtable))
        return;
    scout_range(memtable->log, (struct scout_range){.direction = BACKWARD, .records = 1});
    if (table_bytes(memtable) < memtable->bytes_max / 4 * 3 && !is_too_large(memtable))
        return;
    int code =
        position_seek(&next, (struct bytes){memtable->moved, memtable->moved_bytes}, CURSOR_AFTER);
    for (keys += MEMTABLE_MOVED_RECORDS; !code && keys && !position_peek(&next, &record); keys--) {
        scout_key(memtable->keys, record.key, false);
        code = position_step(&next, FORWARD);
    }
}

bool memtable_is_settled(const struct memtable *memtable)
{
    return memtable->first_block == memtable->needed_block &&
           (memtable_has_records(memtable) ? !is_too_large(memtable)
                                           : memtable->first_block == memtable->next_block);
}

/* ---- opening ---- */

/* Where the round of moving records is at some place in the log. */
struct progress {
    uint64_t rounds;
    uint8_t moved[LIMIT_STORED_KEY_BYTES_MAX];
    size_t moved_bytes;
};

struct replay {
    struct memtable *memtable;
    struct progress now, begin, end;
    bool is_counting; /* only determines `begin` and `end` */
    bool has_begun;
};

static struct bytes moved_of(const struct progress *progress)
{
    return (struct bytes){progress->moved, progress->moved_bytes};
}

static void set_moved(struct progress *progress, struct bytes key)
{
    progress->moved_bytes = key.length;
    if (key.length)
        memcpy(progress->moved, key.bytes, key.length);
}

/* A record is moved later if the round comes to its key again. */
static bool is_moved_later(const struct replay *replay, struct bytes key)
{
    uint64_t round = replay->now.rounds + (node_compare(key, moved_of(&replay->now)) <= 0);
    return round < replay->end.rounds ||
           (round == replay->end.rounds && node_compare(key, moved_of(&replay->end)) <= 0);
}

static struct bytes get_key(struct wire_reader *reader)
{
    size_t length = wire_get_u16(reader);
    const uint8_t *bytes = wire_get_bytes(reader, length);
    reader->failed = reader->failed || length > LIMIT_STORED_KEY_BYTES_MAX;
    return (struct bytes){bytes, bytes ? length : 0};
}

static int replay_record(struct replay *replay, struct wire_reader *reader, struct bytes key,
                         struct origin origin)
{
    struct tree *table = &replay->memtable->table;
    struct tree_path path;
    struct bytes value;
    uint64_t revision = wire_get_u64(reader);
    value.bytes = wire_get_blob(reader, RECORD_BYTES_MAX, &value.length);
    if (reader->failed || !key.length || record_value_overflows(key.length, value.length))
        return -EBADMSG;
    if (replay->is_counting || is_moved_later(replay, key))
        return 0;
    struct tree_record record = record_of(key, revision, value);
    record.origin = origin;
    int code = table->root.number ? tree_search(table, key, &path) : 0;
    return code ? code : table_put(replay->memtable, &path, &record);
}

static int replay_put(struct replay *replay, struct wire_reader *reader, struct bytes key)
{
    return replay_record(replay, reader, key, (struct origin){0});
}

static int replay_put_origin(struct replay *replay, struct wire_reader *reader, struct bytes key)
{
    const uint8_t *at = reader->left ? wire_get_bytes(reader, origin_bytes_at(reader->at)) : NULL;
    return at ? replay_record(replay, reader, key, origin_decode(at)) : -EBADMSG;
}

static int replay_remove(struct replay *replay, struct wire_reader *reader, struct bytes key)
{
    struct tree *table = &replay->memtable->table;
    struct tree_path path;
    int code = table->root.number && !reader->failed ? tree_search(table, key, &path) : CURSOR_END;
    if (code == CURSOR_END || (!code && !path.found))
        return 0;
    return code ? code : table_remove(replay->memtable, &path);
}

static int replay_move(struct replay *replay, struct wire_reader *reader, struct bytes after)
{
    struct bytes until = get_key(reader);
    if (!replay->has_begun)
        set_moved(&replay->begin, after);
    replay->has_begun = true;
    set_moved(&replay->now, until);
    if (until.length || reader->failed)
        return 0;
    replay->now.rounds++;
    if (!replay->is_counting)
        begin_round(replay->memtable);
    return 0;
}

static int replay_block(struct replay *replay, struct bytes block)
{
    static int (*const operations[])(struct replay *, struct wire_reader *,
                                     struct bytes) = {[OPERATION_PUT] = replay_put,
                                                      [OPERATION_REMOVE] = replay_remove,
                                                      [OPERATION_MOVE] = replay_move,
                                                      [OPERATION_PUT_ORIGIN] = replay_put_origin};
    struct wire_reader reader = wire_reader_of(block.bytes, block.length);
    int code = 0;
    while (!code && reader.left && !reader.failed) {
        uint8_t operation = wire_get_u8(&reader);
        struct bytes key = get_key(&reader);
        bool is_known = operation >= OPERATION_PUT && operation <= OPERATION_PUT_ORIGIN;
        code = is_known ? operations[operation](replay, &reader, key) : -EBADMSG;
    }
    return code || wire_finished(&reader) ? code : -EBADMSG;
}

/* The blocks are scattered over the file, so the kernel's readahead would mostly read other pages. */
static void load_blocks(const struct memtable *memtable, uint64_t first)
{
    struct log_key from = log_key_of(first);
    page_load_range(memtable->log, (struct scout_range){.from = {from.bytes, sizeof(from)},
                                                        .direction = FORWARD,
                                                        .records = LOADED_BLOCKS,
                                                        .bytes = 2 * LOADED_BLOCKS * BLOCK_BYTES});
}

/* Calls replay_block for each block. */
static int replay_all(struct replay *replay)
{
    struct memtable *memtable = replay->memtable;
    struct tree_position position = position_in(memtable->log);
    struct log_key first = log_key_of(0);
    struct tree_record record;
    uint64_t kept = pager_verified_pages(memtable->log->pager);
    int code =
        position_seek(&position, (struct bytes){first.bytes, sizeof(first)}, CURSOR_AT_OR_AFTER);
    for (uint64_t count = 0; !code; count++) {
        if (count % LOADED_BLOCKS == 0)
            load_blocks(memtable, count ? memtable->next_block : 0);
        code = position_load(&position, &record);
        if (code || !memtable_is_log(record.key))
            break;
        if (record.key.length != sizeof(first))
            return -EBADMSG;
        uint64_t block = block_of(record.key);
        if (!count)
            memtable->first_block = memtable->needed_block = memtable->round_block = block;
        else if (block != memtable->next_block)
            return -EBADMSG;
        memtable->next_block = block;
        code = replay_block(replay, record.value);
        memtable->next_block++;
        pager_trim_verified(memtable->log->pager, kept);
        if (!code)
            code = position_step(&position, FORWARD);
    }
    return code == CURSOR_END ? 0 : code;
}

/* First determines how far the records were moved, so that only those which are still in the table
 * are put there. */
int memtable_open(struct memtable *memtable, struct tree *keys, struct tree *log,
                  struct error *error)
{
    struct replay replay = {.memtable = memtable, .is_counting = true};
    *memtable = (struct memtable){.keys = keys, .log = log};
    int code = pager_has_memtable(keys->pager) ? replay_all(&replay) : 0;
    replay.end = replay.now;
    replay.now = replay.begin;
    replay.is_counting = false;
    if (!code && memtable->next_block > memtable->first_block)
        code = replay_all(&replay);
    if (code) {
        const char *damage = pager_damage(keys->pager);
        return error_set(error, code, "%s is damaged: %s", pager_path(keys->pager),
                         damage[0] ? damage : "the log of its latest changes is not valid");
    }
    memtable->moved_bytes = replay.end.moved_bytes;
    memcpy(memtable->moved, replay.end.moved, memtable->moved_bytes);
    return 0;
}

void memtable_free(struct memtable *memtable)
{
    buffer_free(&memtable->block);
    key_filter_free(&memtable->filter);
}
