#include "storaged/store/system.h"

#include "storaged/store/private.h"
#include "storaged/tree/scout.h"

#include <endian.h>
#include <string.h>

int system_get(struct store *store, struct bytes key, struct tree_record *ret_record)
{
    struct tree *tree = &store->trees[TREE_SYSTEM];
    struct tree_path path;
    int code = tree_search(tree, key, &path);
    if (code)
        return code;
    return path.found ? tree_load(tree, &path, ret_record) : STORE_NOT_FOUND;
}

static int find_in(const struct tree *system, struct bytes key, struct tree_record *ret_record)
{
    struct tree_position position = position_in(system);
    int code = position_seek(&position, key, CURSOR_AT_OR_AFTER);
    if (!code)
        code = position_load(&position, ret_record);
    return code == CURSOR_END ? STORE_NOT_FOUND : code;
}

int system_find(struct store *store, struct bytes key, struct tree_record *ret_record)
{
    return find_in(&store->trees[TREE_SYSTEM], key, ret_record);
}

bool system_has_in(const struct tree *system, char kind)
{
    struct tree_record record;
    int code = find_in(system, (struct bytes){(const uint8_t *)&kind, 1}, &record);
    return code < 0 || (!code && record.key.bytes[0] == (uint8_t)kind);
}

bool system_has(struct store *store, char kind)
{
    return system_has_in(&store->trees[TREE_SYSTEM], kind);
}

uint64_t system_last_id(struct store *store, char kind)
{
    struct system_key next = system_key_of((char)(kind + 1), NULL, NULL);
    struct tree_position position = position_in(&store->trees[TREE_SYSTEM]);
    struct tree_record record;
    int code = position_seek(&position, system_bytes(&next), CURSOR_BEFORE);
    if (!code)
        code = position_peek(&position, &record);
    if (code < 0)
        return UINT64_MAX;
    return code || record.key.bytes[0] != (uint8_t)kind ? 0 : system_id_in(record.key);
}

static int forget_old(struct store *store, struct tree_path *path)
{
    struct tree_record old;
    int code = tree_peek(&store->trees[TREE_SYSTEM], path, &old);
    if (!code)
        state_hash_subtract(store->state_hash, &old);
    return code;
}

int system_put(struct store *store, struct bytes key, uint64_t revision, struct bytes value)
{
    struct tree_record record = record_of(key, revision, value);
    struct tree *tree = &store->trees[TREE_SYSTEM];
    struct tree_path path;
    tree_begin(tree);
    int code = tree_search(tree, key, &path);
    if (!code && path.found)
        code = forget_old(store, &path);
    if (!code)
        code = tree_put(tree, &path, &record);
    if (!code)
        state_hash_add(store->state_hash, &record);
    return code;
}

int system_remove(struct store *store, struct bytes key)
{
    struct tree *tree = &store->trees[TREE_SYSTEM];
    struct tree_path path;
    int code = tree_search(tree, key, &path);
    if (!code && !path.found)
        return STORE_NOT_FOUND;
    if (!code)
        code = forget_old(store, &path);
    if (!code)
        code = tree_remove(tree, &path);
    if (!code)
        tree_end(tree);
    return code;
}

void system_scout(struct store *store, char kind, const uint64_t *id, const struct bytes *key)
{
    struct system_key own = system_key_of(kind, id, key);
    scout_key(&store->trees[TREE_SYSTEM], system_bytes(&own), true);
}

/* ---- keys ---- */

struct bytes system_bytes(const struct system_key *key)
{
    return (struct bytes){key->bytes, key->length};
}

uint64_t system_id_in(struct bytes system_key)
{
    uint64_t ordered;
    memcpy(&ordered, system_key.bytes + 1, sizeof(ordered));
    return be64toh(ordered);
}
