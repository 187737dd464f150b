#include "storaged/store/scouts.h"

#include "storaged/store/private.h"
#include "storaged/store/system.h"

#include <sys/param.h>

size_t scouts_key(struct store *store, struct bytes key, bool with_value, bool with_lineage)
{
    if (with_lineage && store->has_leased_keys && key.length <= LIMIT_KEY_BYTES_CAP)
        system_scout(store, 'A', NULL, &key);
    return scout_key(&store->trees[TREE_KEYS], key, with_value);
}

struct system_key scouts_lease_bound(struct bytes key, bool is_end)
{
    key.length = MIN(key.length, LIMIT_KEY_BYTES_CAP);
    return key.length ? system_key_of('A', NULL, &key)
                      : system_key_of(is_end ? 'B' : 'A', NULL, NULL);
}

void scouts_lineages(const struct tree *system, struct scout_range keys)
{
    struct system_key from = scouts_lease_bound(keys.from, keys.direction == BACKWARD);
    struct system_key until = scouts_lease_bound(keys.until, keys.direction == FORWARD);
    keys.from = system_bytes(&from);
    keys.until = system_bytes(&until);
    keys.bytes = keys.delimiter.length = 0;
    scout_range(system, keys);
}

uint64_t scouts_keys(struct store *store, struct scout_range keys)
{
    keys.records = scout_range(&store->trees[TREE_KEYS], keys);
    if (store->has_leased_keys)
        scouts_lineages(&store->trees[TREE_SYSTEM], keys);
    return keys.records;
}
