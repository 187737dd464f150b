/* The latest changes of the keys, in memory, for a store with many keys. Owner: storaged.
 *
 * If random keys of a large tree change, nearly every change needs another leaf. For 100 bytes, a
 * checkpoint would then write a page of 4 KiB, somewhere in the file. So the changes are collected
 * in a second tree, which is only in memory, and a commit contains them as blocks of a log. When
 * this table is full, its records move to the tree of the keys, in the order of the keys, and round
 * after round: by then, several of them belong to each leaf, and neighbouring leaves are written
 * side by side. LSM trees work in the same way.
 *
 * A record in the table hides that of the same key in the tree. Deletes and large values go to the
 * tree at once. So does every change while the table has no memory left. Old pages that views hold
 * count as its memory.
 *
 * The blocks of the log are records of the system tree, after all others: their key is '~' and a
 * number. They are no part of the replicated state, because each node has others. A block is
 * deleted when all its changes have reached the tree. memtable_open reads the log.
 *
 * Errors as in tree.h. */
#pragma once

#include "common/buffer.h"
#include "storaged/tree/key_filter.h"
#include "storaged/tree/tree.h"

#define MEMTABLE_LOG_KEY '~'

struct memtable {
    struct tree table;        /* without a pager before it is used for the first time */
    struct key_filter filter; /* has all keys of the table, and some that have moved since */
    struct tree *keys, *log;
    bool is_open;        /* new changes go into the table; otherwise to the tree at once */
    uint64_t bytes_max;  /* of memory */
    uint64_t changes;    /* puts and removes so far */
    struct buffer block; /* the end of the log, which is not in the file yet */
    uint64_t first_block, next_block;
    uint64_t needed_block; /* the blocks before it can be deleted */
    uint64_t round_block;  /* the block that was next when the current round began */
    uint8_t moved[LIMIT_STORED_KEY_BYTES_MAX]; /* the last key that has moved in this round */
    size_t moved_bytes;
};

/* Reads the log. The trees are those of the store. -EBADMSG with a text. */
int memtable_open(struct memtable *memtable, struct tree *keys, struct tree *log,
                  struct error *error);
void memtable_free(struct memtable *memtable);
static inline bool memtable_is_log(struct bytes system_key)
{
    return system_key.length && system_key.bytes[0] == MEMTABLE_LOG_KEY;
}

/* The place of a key. */
struct memtable_path {
    struct tree_path recent, tree;
    bool found;     /* the key exists */
    bool is_recent; /* it is in the table */
    bool has_run;   /* the tree has a large value for it */
};

int memtable_search(struct memtable *memtable, struct bytes key, struct memtable_path *path);
/* As tree_peek and tree_load, for a key that exists. */
int memtable_peek(struct memtable *memtable, const struct memtable_path *path,
                  struct tree_record *ret_record);
int memtable_load(struct memtable *memtable, const struct memtable_path *path,
                  struct tree_record *ret_record);

/* Searches and loads up to MEMTABLE_LOADS_MAX keys at once, which is several times faster in a large
 * tree (tree_search_many). Once the values exceed `bytes_soft`, no further ones are loaded. */
#define MEMTABLE_LOADS_MAX 16u
struct memtable_load {
    struct bytes key;
    int code; /* -EBADMSG: a page is damaged; -EAGAIN: it was not loaded */
    bool found;
    struct tree_record record; /* if it was found */
};
void memtable_load_many(struct memtable *memtable, struct memtable_load *loads, unsigned count,
                        size_t bytes_soft);

static inline bool memtable_has_records(const struct memtable *memtable)
{
    return memtable->table.root.number > 0;
}

/* As tree_put and tree_remove. */
int memtable_put(struct memtable *memtable, struct memtable_path *path,
                 const struct tree_record *record);
int memtable_remove(struct memtable *memtable, struct memtable_path *path, struct bytes key);
/* Adds an origin to an existing record, which goes to the tree at once. A large value stays in its
 * run. `key` must not point into a page. */
int memtable_set_origin(struct memtable *memtable, struct memtable_path *path, struct bytes key,
                        struct origin origin);

/* If the table is nearly full, moves up to MEMTABLE_MOVED_RECORDS records to the tree. */
#define MEMTABLE_MOVED_RECORDS 16u
int memtable_settle(struct memtable *memtable);
/* The scout (scout.h) for changing so many keys, and for the calls of memtable_settle after that. */
void memtable_scout(const struct memtable *memtable, uint64_t keys);
/* Whether memtable_settle has nothing to do. */
bool memtable_is_settled(const struct memtable *memtable);
/* Writes the end of the log. Must be called before each commit. */
int memtable_flush(struct memtable *memtable);
