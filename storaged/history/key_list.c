#include "storaged/history/key_list.h"

#include "common/buffer.h"

#include <stdlib.h>
#include <string.h>

#define BLOCK_ENTRIES_MAX 256u

struct key_block {
    unsigned count;
    struct key_entry *entries[BLOCK_ENTRIES_MAX];
};

/* ---- searching ---- */

struct place {
    unsigned block, slot;
    bool is_found;
};

/* Returns the last block that begins at or before the key, or the first one. */
static unsigned search_block(const struct key_list *list, struct bytes key)
{
    unsigned low = 0, high = list->count;
    while (low + 1 < high) {
        unsigned middle = low + (high - low) / 2;
        if (node_compare(list->blocks[middle]->entries[0]->key, key) <= 0)
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* Returns the place of the first key >= `key` in its block, which can be after the last one. The list
 * must not be empty. */
static struct place search(const struct key_list *list, struct bytes key)
{
    struct place place = {.block = search_block(list, key)};
    const struct key_block *block = list->blocks[place.block];
    unsigned high = block->count;
    while (place.slot < high) {
        unsigned middle = place.slot + (high - place.slot) / 2;
        int order = node_compare(block->entries[middle]->key, key);
        if (order < 0)
            place.slot = middle + 1;
        else
            high = middle;
        place.is_found = place.is_found || order == 0;
    }
    return place;
}

struct key_entry *key_list_find(const struct key_list *list, struct bytes key)
{
    struct place place = {.is_found = false};
    if (list->count)
        place = search(list, key);
    return place.is_found ? list->blocks[place.block]->entries[place.slot] : NULL;
}

struct key_entry *key_list_first_from(const struct key_list *list, struct bytes key)
{
    if (!list->count)
        return NULL;
    struct place place = search(list, key);
    if (place.slot < list->blocks[place.block]->count)
        return list->blocks[place.block]->entries[place.slot];
    return place.block + 1 < list->count ? list->blocks[place.block + 1]->entries[0] : NULL;
}

static struct key_entry *last_of(const struct key_block *block)
{
    return block->entries[block->count - 1];
}

struct key_entry *key_list_last_before(const struct key_list *list, struct bytes key)
{
    if (!list->count || !key.length)
        return list->count ? last_of(list->blocks[list->count - 1]) : NULL;
    struct place place = search(list, key);
    if (place.slot)
        return list->blocks[place.block]->entries[place.slot - 1];
    return place.block ? last_of(list->blocks[place.block - 1]) : NULL;
}

/* ---- changing ---- */

static void insert_block(struct key_list *list, unsigned at)
{
    if (list->count == list->capacity) {
        list->capacity = list->capacity ? 2 * list->capacity : 4;
        list->blocks = memory_resize(list->blocks, list->capacity * sizeof(struct key_block *));
    }
    memmove(list->blocks + at + 1, list->blocks + at,
            (list->count - at) * sizeof(struct key_block *));
    list->blocks[at] = memory_new(sizeof(struct key_block));
    list->blocks[at]->count = 0;
    list->count++;
}

static void split_block(struct key_list *list, unsigned at)
{
    insert_block(list, at + 1);
    struct key_block *left = list->blocks[at], *right = list->blocks[at + 1];
    right->count = left->count / 2;
    left->count -= right->count;
    memcpy(right->entries, left->entries + left->count, right->count * sizeof(struct key_entry *));
}

void key_list_insert(struct key_list *list, struct key_entry *entry)
{
    if (!list->count)
        insert_block(list, 0);
    struct place place = search(list, entry->key);
    if (list->blocks[place.block]->count == BLOCK_ENTRIES_MAX) {
        split_block(list, place.block);
        place = search(list, entry->key);
    }
    struct key_block *block = list->blocks[place.block];
    memmove(block->entries + place.slot + 1, block->entries + place.slot,
            (block->count - place.slot) * sizeof(struct key_entry *));
    block->entries[place.slot] = entry;
    block->count++;
    list->entries++;
    list->bytes += entry->key.length + entry->extra_bytes;
}

static void remove_blocks(struct key_list *list, unsigned from, unsigned count)
{
    for (unsigned i = from; i < from + count; i++) {
        for (unsigned k = 0; k < list->blocks[i]->count; k++) {
            struct key_entry *entry = list->blocks[i]->entries[k];
            list->bytes -= entry->key.length + entry->extra_bytes;
            free(entry);
        }
        list->entries -= list->blocks[i]->count;
        free(list->blocks[i]);
    }
    list->count -= count;
    if (list->count > from)
        memmove(list->blocks + from, list->blocks + from + count,
                (list->count - from) * sizeof(struct key_block *));
}

void key_list_remove_half(struct key_list *list, bool first)
{
    unsigned half = list->count / 2;
    remove_blocks(list, first ? 0 : list->count - half, half);
}

void key_list_free(struct key_list *list)
{
    remove_blocks(list, 0, list->count);
    free(list->blocks);
    *list = (struct key_list){0};
}
