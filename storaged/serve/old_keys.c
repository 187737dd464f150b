#include "storaged/serve/old_keys.h"

#include "proto/message.h"
#include "storaged/history/past.h"
#include "storaged/history/range.h"

/* About a millisecond. The last key may take as long again. */
#define COST_SOFT (512 * PAST_SEEK_COST)
#define CHECK_COST (4 * PAST_SEEK_COST)

static bool is_available(struct old_keys *keys, uint64_t revision)
{
    if (revision == keys->available)
        return true;
    if (revision > store_applied_index(keys->store) ||
        (keys->lineages && revision < lineage_oldest(keys->store)))
        return false;
    keys->cost += CHECK_COST;
    struct pager_task task = pager_begin_task(store_pager(keys->store));
    if (pager_end_task(task, range_oldest_instead(keys->view, revision) != 0))
        return false;
    keys->available = revision;
    return true;
}

static int find(struct old_keys *keys, const struct read_key *key, struct tree_record *ret_record,
                struct lineage *ret_lineage)
{
    struct change change;
    int code = past_find(keys->view, (struct bytes){key->key, key->key_bytes}, key->at, &change,
                         ret_record, &keys->cost);
    if (code == PAST_IS_CURRENT)
        return keys->lineages ? lineage_read(keys->lineages, ret_record, ret_lineage) : 0;
    if (code)
        return code;
    keys->cost += PAST_SEEK_COST;
    if (keys->lineages)
        *ret_lineage = lineage_of_replaced(change.old_lineage, change.old_revision);
    return past_load(keys->view, change.revision, change.ordinal, ret_record);
}

bool old_keys_read(struct old_keys *keys, const struct read_key *key,
                   struct read_record *ret_record)
{
    struct tree_record record;
    struct lineage lineage = {0};
    if (!keys->view)
        keys->view = store_borrow_view(keys->store);
    if (keys->cost >= COST_SOFT || !is_available(keys, key->at) ||
        find(keys, key, &record, &lineage))
        return false;
    *ret_record = (struct read_record){.status = PROTO_STATUS_OK,
                                       .revision = record.revision,
                                       .value = record.value.bytes,
                                       .value_bytes = record.value.length,
                                       .lineage = lineage};
    return true;
}

void old_keys_end(struct old_keys *keys)
{
    view_close(keys->view);
}
