#include "storaged/store/lineage.h"

#include "proto/message.h"
#include "proto/watch.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/tree/cursor.h"

#define VALUE_BYTES 16u

/* ---- reading ---- */

struct lineages lineages_now(struct store *store)
{
    return (struct lineages){.system = store->trees[TREE_SYSTEM],
                             .leases.exists = store->has_leased_keys,
                             .versions.exists = store->counts_versions};
}

struct lineages lineages_of_view(const struct view *view)
{
    struct tree system = view_state(view)->trees[TREE_SYSTEM];
    return (struct lineages){.system = system,
                             .leases.exists = system_has_in(&system, 'A'),
                             .versions.exists = system_has_in(&system, 'V')};
}

/* STORE_NOT_FOUND: the key has no such record. */
static int read_record(struct lineages *lineages, struct lineages_kind *kind, char letter,
                       struct bytes key, struct tree_record *ret_record)
{
    struct tree *system = &lineages->system;
    if (!kind->exists)
        return STORE_NOT_FOUND;
    struct system_key own = system_key_of(letter, NULL, &key);
    int code =
        (kind->has_path ? tree_search_near : tree_search)(system, system_bytes(&own), &kind->path);
    kind->has_path = !code;
    if (code)
        return code;
    return kind->path.found ? tree_load(system, &kind->path, ret_record) : STORE_NOT_FOUND;
}

static int read_lease(struct lineages *lineages, struct bytes key, uint64_t *ret_lease)
{
    struct tree_record record;
    int code = read_record(lineages, &lineages->leases, 'A', key, &record);
    if (!code)
        *ret_lease = wire_load_u64(record.value.bytes);
    return code < 0 ? code : 0;
}

static int read_version(struct lineages *lineages, struct bytes key, struct lineage *lineage)
{
    struct tree_record record;
    int code = read_record(lineages, &lineages->versions, 'V', key, &record);
    if (!code) {
        lineage->created = wire_load_u64(record.value.bytes);
        lineage->version = wire_load_u64(record.value.bytes + 8);
    }
    return code < 0 ? code : 0;
}

int lineage_read(struct lineages *lineages, const struct tree_record *record,
                 struct lineage *ret_lineage)
{
    *ret_lineage = (struct lineage){.created = record->revision, .version = 1};
    int code = read_version(lineages, record->key, ret_lineage);
    return code ? code : read_lease(lineages, record->key, &ret_lineage->lease);
}

/* ---- counting ---- */

int lineage_begin(struct store *store, uint64_t index, struct command_result *result)
{
    struct system_key key = system_key_of('C', NULL, NULL);
    result->existed = store->counts_versions;
    store->counts_versions = true;
    return result->existed ? 0 : system_put(store, system_bytes(&key), index, (struct bytes){0});
}

int lineage_compact(struct store *store, uint64_t revision, uint64_t index,
                    struct command_result *result)
{
    struct system_key key = system_key_of('C', NULL, NULL);
    uint8_t value[8];
    result->status = revision <= store->compacted ? PROTO_STATUS_GAP
                     : revision >= index          ? PROTO_STATUS_REFUSED
                                                  : PROTO_STATUS_OK;
    if (result->status)
        return 0;
    store->counts_versions = true;
    store->compacted = revision;
    wire_store_u64(value, revision);
    return system_put(store, system_bytes(&key), index, (struct bytes){value, sizeof(value)});
}

void lineage_open(struct store *store)
{
    struct system_key key = system_key_of('C', NULL, NULL);
    struct tree_record record;
    store->counts_versions = system_has(store, 'C');
    store->compacted = 0;
    if (store->counts_versions && !system_get(store, system_bytes(&key), &record) &&
        record.value.length == sizeof(uint64_t))
        store->compacted = wire_load_u64(record.value.bytes);
}

uint64_t lineage_oldest(const struct store *store)
{
    return store->compacted;
}

int lineage_before_change(struct store *store, struct change *change)
{
    struct lineage *old = &change->old_lineage;
    if (!change->old_revision || (!store->counts_versions && !store->has_leased_keys))
        return 0;
    struct lineages lineages = lineages_now(store);
    struct tree_record record = {.key = change->key, .revision = change->old_revision};
    return store->counts_versions ? lineage_read(&lineages, &record, old)
                                  : read_lease(&lineages, change->key, &old->lease);
}

int lineage_after_change(struct store *store, const struct change *change)
{
    struct system_key own = system_key_of('V', NULL, &change->key);
    const struct lineage *old = &change->old_lineage;
    uint8_t value[VALUE_BYTES];
    if (!store->counts_versions)
        return 0;
    if (change->kind != WATCH_PUT)
        return old->version > 1 ? system_remove(store, system_bytes(&own)) : 0;
    if (!old->version)
        return 0; /* the first write has no record */
    wire_store_u64(value, old->created);
    wire_store_u64(value + 8, old->version + 1);
    return system_put(store, system_bytes(&own), change->revision,
                      (struct bytes){value, sizeof(value)});
}

/* ---- events ---- */

void lineage_describe(struct watch_change *event, uint64_t old_revision,
                      const struct lineage *old_lineage, uint64_t lease)
{
    struct lineage *old = &event->replaced_lineage;
    event->replaced_revision = old_revision;
    if (old_revision)
        *old = lineage_of_replaced(*old_lineage, old_revision);
    if (event->kind == WATCH_PUT)
        event->lineage = (struct lineage){.created = old_revision ? old->created : event->index,
                                          .version = old->version + 1,
                                          .lease = lease};
}
