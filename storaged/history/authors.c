#include "storaged/history/authors.h"

#include "common/crc32c.h"
#include "proto/author.h"
#include "storaged/tree/cursor.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define SLOTS ((size_t)2 * AUTHORS_CACHED_MAX) /* a power of two */

struct author_slot {
    uint64_t id; /* 0: the slot is free */
    uint32_t name_at, name_bytes;
};

struct author_key author_key_of(uint64_t id)
{
    struct author_key key = {{0}};
    wire_store_u64(key.bytes + 8, htobe64(id));
    return key;
}

int authors_load(const struct view *view, uint64_t id, struct bytes *ret_name)
{
    *ret_name = (struct bytes){0};
    if (!id)
        return 0;
    struct author_key key = author_key_of(id);
    struct bytes wanted = {key.bytes, sizeof(key.bytes)};
    struct cursor cursor = cursor_of_tree(view, TREE_HISTORY);
    struct tree_record record;
    int code = cursor_seek(&cursor, wanted, CURSOR_AT_OR_AFTER);
    if (!code)
        code = cursor_peek(&cursor, &record);
    if (code || node_compare(record.key, wanted) != 0)
        return code < 0 ? code : 0;
    if (record.is_overflow || record.value.length > AUTHOR_BYTES_MAX)
        return -EBADMSG;
    *ret_name = record.value;
    return 0;
}

/* The slot of the name, or a free one for it. */
static struct author_slot *find_slot(const struct author_cache *cache, struct bytes name)
{
    for (uint32_t at = crc32c(0, name.bytes, name.length);; at++) {
        struct author_slot *slot = &cache->slots[at % SLOTS];
        if (!slot->id || (slot->name_bytes == name.length &&
                          !memcmp(cache->names.bytes + slot->name_at, name.bytes, name.length)))
            return slot;
    }
}

uint64_t author_cache_id(struct author_cache *cache, struct bytes name, uint64_t revision,
                         bool *ret_is_new)
{
    if (!cache->slots)
        cache->slots = memory_new_zeroed(SLOTS, sizeof(*cache->slots));
    if (cache->count > AUTHORS_CACHED_MAX)
        author_cache_clear(cache);
    struct author_slot *slot = find_slot(cache, name);
    if (!slot->id) {
        slot->name_at = (uint32_t)cache->names.length;
        slot->name_bytes = (uint32_t)name.length;
        buffer_append(&cache->names, name.bytes, name.length);
        cache->count++;
    }
    *ret_is_new = !slot->id || revision - slot->id > AUTHORS_WINDOW;
    if (*ret_is_new)
        slot->id = revision;
    return slot->id;
}

void author_cache_clear(struct author_cache *cache)
{
    if (cache->count)
        memset(cache->slots, 0, SLOTS * sizeof(*cache->slots));
    cache->count = 0;
    cache->names.length = 0;
}

void author_cache_free(struct author_cache *cache)
{
    free(cache->slots);
    buffer_free(&cache->names);
    *cache = (struct author_cache){0};
}
