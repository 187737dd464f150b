/* A sorted list of keys in memory, for up to some 100,000 keys. It consists of blocks, so that
 * inserting a key moves only a few others. Owner: storaged. */
#pragma once

#include "storaged/tree/node.h"

/* The first member of what the list contains, which is allocated with malloc and also holds the key. */
struct key_entry {
    struct bytes key;
    size_t extra_bytes; /* that count like the key */
};

struct key_block;

struct key_list {
    struct key_block **blocks; /* none of them is empty */
    unsigned count, capacity;
    size_t entries, bytes; /* in all blocks; the bytes of keys and `extra_bytes` */
};

/* It is valid until the list changes. */
struct key_place {
    struct key_entry *entry; /* nullptr: there is no such key */
    unsigned block, slot;
};

/* Returns nullptr if there is no such key. */
struct key_entry *key_list_find(const struct key_list *list, struct bytes key);
struct key_place key_list_first_from(const struct key_list *list, struct bytes key);
/* An empty key stands for the end. */
struct key_place key_list_last_before(const struct key_list *list, struct bytes key);
/* The neighbour of a place that has an entry. */
struct key_place key_list_next(const struct key_list *list, struct key_place place,
                               bool is_reverse);

/* The list must not contain the key yet. */
void key_list_insert(struct key_list *list, struct key_entry *entry);
/* Removes the first or the last half of the blocks, and frees their entries. */
void key_list_remove_half(struct key_list *list, bool first);
void key_list_free(struct key_list *list);
