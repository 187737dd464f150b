#include "storaged/history/key_list.h"

#include "common/buffer.h"

#include <stdlib.h>
#include <string.h>

#define BLOCK_ENTRIES_MAX 256u
constexpr unsigned PREFETCHED_AHEAD = 3;

/* Only the first `sorted` entries are in order. But except in the first block, no key is before the first. */
struct key_block {
    unsigned count, sorted;
    struct key_entry *entries[BLOCK_ENTRIES_MAX];
};

/* ---- searching ---- */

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

/* Returns the first of the sorted entries that is not before the key, or `sorted`. */
static unsigned search_slot(const struct key_block *block, struct bytes key)
{
    unsigned low = 0, high = block->sorted;
    while (low < high) {
        unsigned middle = low + (high - low) / 2;
        if (node_compare(block->entries[middle]->key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* A large list exceeds the processor's cache, so a search in a random block waits for the memory at each
 * comparison. If the new entries of a block are sorted together, each key is fetched only once. */
static struct key_block *sorted_block(const struct key_list *list, unsigned at)
{
    struct key_block *block = list->blocks[at];
    for (; block->sorted < block->count; block->sorted++) {
        struct key_entry *entry = block->entries[block->sorted];
        unsigned slot = search_slot(block, entry->key);
        memmove(block->entries + slot + 1, block->entries + slot,
                (block->sorted - slot) * sizeof(struct key_entry *));
        block->entries[slot] = entry;
    }
    return block;
}

/* The slot may follow the last one of its block. */
static struct key_place place_at(const struct key_list *list, unsigned block, unsigned slot)
{
    if (block < list->count && slot == list->blocks[block]->count)
        block++, slot = 0;
    if (block == list->count)
        return (struct key_place){.block = block};
    return (struct key_place){sorted_block(list, block)->entries[slot], block, slot};
}

static struct key_place place_before(const struct key_list *list, struct key_place place)
{
    if (place.slot)
        return place_at(list, place.block, place.slot - 1);
    if (!place.block)
        return (struct key_place){};
    return place_at(list, place.block - 1, list->blocks[place.block - 1]->count - 1);
}

struct key_place key_list_first_from(const struct key_list *list, struct bytes key)
{
    unsigned block = search_block(list, key);
    return place_at(list, block, list->count ? search_slot(sorted_block(list, block), key) : 0);
}

struct key_place key_list_last_before(const struct key_list *list, struct bytes key)
{
    return place_before(list, key.length ? key_list_first_from(list, key)
                                         : place_at(list, list->count, 0));
}

struct key_entry *key_list_find(const struct key_list *list, struct bytes key)
{
    struct key_entry *entry = key_list_first_from(list, key).entry;
    return entry && !node_compare(entry->key, key) ? entry : nullptr;
}

/* Neighbours are far apart in memory, but mostly have the same size. */
struct key_place key_list_next(const struct key_list *list, struct key_place place, bool is_reverse)
{
    const struct key_block *block = list->blocks[place.block];
    unsigned ahead = is_reverse ? place.slot - PREFETCHED_AHEAD : place.slot + PREFETCHED_AHEAD;
    size_t bytes =
        (size_t)(place.entry->key.bytes - (uint8_t *)place.entry) + place.entry->key.length;
    for (size_t at = 0; ahead < block->count && at < bytes + CACHE_LINE_BYTES;
         at += CACHE_LINE_BYTES)
        __builtin_prefetch((uint8_t *)block->entries[ahead] + at);
    return is_reverse ? place_before(list, place) : place_at(list, place.block, place.slot + 1);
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
    list->blocks[at]->count = list->blocks[at]->sorted = 0;
    list->count++;
}

static void split_block(struct key_list *list, unsigned at)
{
    insert_block(list, at + 1);
    struct key_block *left = sorted_block(list, at), *right = list->blocks[at + 1];
    right->sorted = right->count = left->count / 2;
    left->sorted = left->count -= right->count;
    memcpy(right->entries, left->entries + left->count, right->count * sizeof(struct key_entry *));
}

void key_list_insert(struct key_list *list, struct key_entry *entry)
{
    if (!list->count)
        insert_block(list, 0);
    unsigned at = search_block(list, entry->key);
    if (list->blocks[at]->count == BLOCK_ENTRIES_MAX) {
        split_block(list, at);
        at = search_block(list, entry->key);
    }
    struct key_block *block = list->blocks[at];
    block->entries[block->count++] = entry;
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
