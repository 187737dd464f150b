#include "storaged/store/lineage.h"

#include "proto/message.h"
#include "proto/reads/watch.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/tree/cursor.h"

#include <errno.h>

/* Limits a step of the migration in pages that have changed already. */
#define MIGRATED_RECORDS_PER_PAGE 8u

/* ---- reading ---- */

struct lineages lineages_now(struct store *store)
{
    return (struct lineages){.system = store->trees[TREE_SYSTEM],
                             .leases.exists = store->has_leased_keys,
                             .versions.exists = store->has_separate_origins};
}

struct lineages lineages_of_view(const struct view *view)
{
    struct tree system = view_state(view)->trees[TREE_SYSTEM];
    return (struct lineages){.system = system,
                             .leases.exists = system_has_in(&system, 'A'),
                             .versions.exists = system_has_in(&system, ORIGIN_SYSTEM_KEY)};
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

static struct origin origin_in(const struct tree_record *separate)
{
    return (struct origin){.created = wire_load_u64(separate->value.bytes),
                           .version = wire_load_u64(separate->value.bytes + 8)};
}

int lineage_read_origin(struct lineages *lineages, const struct tree_record *record,
                        struct origin *ret_origin)
{
    struct tree_record separate;
    if (record->origin.version) {
        *ret_origin = record->origin;
        return 0;
    }
    int code =
        read_record(lineages, &lineages->versions, ORIGIN_SYSTEM_KEY, record->key, &separate);
    *ret_origin = code ? (struct origin){record->revision, 1} : origin_in(&separate);
    return code < 0 ? code : 0;
}

int lineage_read(struct lineages *lineages, const struct tree_record *record,
                 struct lineage *ret_lineage)
{
    struct origin origin;
    int code = lineage_read_origin(lineages, record, &origin);
    *ret_lineage = (struct lineage){.created = origin.created, .version = origin.version};
    return code ? code : read_lease(lineages, record->key, &ret_lineage->lease);
}

/* ---- counting ---- */

/* result.existed: storaged counts already. */
static int apply_count_versions(struct apply *apply, const struct count_versions *command)
{
    struct store *store = apply->store;
    struct system_key key = system_key_of('C', NULL, NULL);
    (void)command;
    apply->result.existed = store->counts_versions;
    store->counts_versions = true;
    return apply->result.existed
               ? 0
               : system_put(store, system_bytes(&key), apply->index, (struct bytes){0});
}

COMMAND_HANDLER(COUNT_VERSIONS, count_versions, count_versions_decode, apply_count_versions,
                NO_SCOUT("it needs one leaf, once"), PUTS_NO_KEY);

int lineage_begin_in_bulk(struct bulk *bulk, uint64_t index, uint64_t compacted)
{
    struct system_key key = system_key_of('C', NULL, NULL);
    uint8_t value[8];
    wire_store_u64(value, compacted);
    return bulk_add(bulk, record_of(system_bytes(&key), index,
                                    (struct bytes){value, compacted ? sizeof(value) : 0}));
}

int lineage_compact(struct apply *apply, const struct forget_before *compact)
{
    struct store *store = apply->store;
    struct system_key key = system_key_of('C', NULL, NULL);
    uint8_t value[8];
    apply->result.status = compact->revision <= store->compacted ? PROTO_STATUS_GAP
                           : compact->revision >= apply->index   ? PROTO_STATUS_REFUSED
                                                                 : PROTO_STATUS_OK;
    if (apply->result.status)
        return 0;
    store->counts_versions = true;
    store->compacted = compact->revision;
    wire_store_u64(value, compact->revision);
    return system_put(store, system_bytes(&key), apply->index,
                      (struct bytes){value, sizeof(value)});
}

COMMAND_HANDLER(COMPACT, forget_before, compact_decode, lineage_compact,
                NO_SCOUT("it needs one leaf, every few minutes"), PUTS_NO_KEY);

void lineage_open(struct store *store)
{
    struct system_key key = system_key_of('C', NULL, NULL);
    struct tree_record record;
    store->counts_versions = system_has(store, 'C');
    store->has_separate_origins = system_has(store, ORIGIN_SYSTEM_KEY);
    store->compacted = 0;
    if (store->counts_versions && !system_get(store, system_bytes(&key), &record) &&
        record.value.length == sizeof(uint64_t))
        store->compacted = wire_load_u64(record.value.bytes);
}

uint64_t lineage_oldest(const struct store *store)
{
    return store->compacted;
}

/* Without counting, the history needs the lineage only for its lease. */
static int read_replaced(struct store *store, const struct tree_record *old,
                         struct lineage *ret_lineage)
{
    struct lineages lineages = lineages_now(store);
    int code = lineage_read(&lineages, old, ret_lineage);
    if (!store->counts_versions && !ret_lineage->lease)
        *ret_lineage = (struct lineage){0};
    return code;
}

static int put_separate(struct store *store, const struct change *change, struct origin origin)
{
    struct system_key own = system_key_of(ORIGIN_SYSTEM_KEY, NULL, &change->key);
    uint8_t value[ORIGIN_SYSTEM_VALUE_BYTES];
    wire_store_u64(value, origin.created);
    wire_store_u64(value + 8, origin.version);
    store->has_separate_origins = true;
    return system_put(store, system_bytes(&own), change->revision,
                      (struct bytes){value, sizeof(value)});
}

static int remove_separate(struct store *store, struct bytes key)
{
    struct system_key own = system_key_of(ORIGIN_SYSTEM_KEY, NULL, &key);
    return system_remove(store, system_bytes(&own));
}

int lineage_count(struct store *store, const struct tree_record *old, struct change *change,
                  struct origin *ret_origin)
{
    struct lineage *replaced = &change->old_lineage;
    bool is_needed = old->revision && (store->counts_versions || store->has_leased_keys);
    int code = is_needed ? read_replaced(store, old, replaced) : 0;
    *ret_origin = (struct origin){0};
    if (code || !store->counts_versions)
        return code;
    if (change->kind == WATCH_PUT) {
        struct origin origin = {.created = old->revision ? replaced->created : change->revision,
                                .version = replaced->version + 1};
        if (!store->may_write_origins)
            return origin.version > 1 ? put_separate(store, change, origin) : 0;
        *ret_origin = origin;
    }
    return replaced->version > 1 && !old->origin.version ? remove_separate(store, change->key) : 0;
}

/* ---- migration ---- */

bool lineage_is_separate(const struct store *store)
{
    return store->counts_versions && (store->has_separate_origins || !store->may_write_origins);
}

bool lineage_is_migrating(const struct store *store)
{
    return store->has_separate_origins && store->may_write_origins;
}

/* Nothing changes before the pages of the key have been read. */
static int migrate_record(struct store *store, const struct tree_record *separate)
{
    uint8_t copy[LIMIT_STORED_KEY_BYTES_MAX];
    struct bytes key = {copy, separate->key.length - 1};
    struct memtable_path path;
    if (key.length > LIMIT_KEY_BYTES_CAP || separate->value.length != ORIGIN_SYSTEM_VALUE_BYTES)
        return -EBADMSG;
    memcpy(copy, separate->key.bytes + 1, key.length);
    if (memtable_search(&store->memtable, key, &path) || !path.found)
        return -EBADMSG;
    struct pager_task task = pager_begin_task(store->pager);
    state_hash_add(store->state_hash, separate); /* the origin counts the same */
    int code = memtable_set_origin(&store->memtable, &path, key, origin_in(separate));
    if (!code)
        code = remove_separate(store, key);
    return store_end_change(store, task, code ? -EBADMSG : 0);
}

/* The remaining separate origins are all that is needed to continue after a crash. */
int lineage_migrate(struct store *store, unsigned pages)
{
    struct system_key first = system_key_of(ORIGIN_SYSTEM_KEY, NULL, NULL);
    uint64_t until_bytes = pager_dirty_bytes(store->pager) + (uint64_t)pages * PAGE_BYTES;
    unsigned records = pages * MIGRATED_RECORDS_PER_PAGE;
    int code = 0;
    while (!code && records-- > 0 && pager_dirty_bytes(store->pager) < until_bytes) {
        struct tree_record separate;
        code = system_find(store, system_bytes(&first), &separate);
        if (code == STORE_NOT_FOUND || (!code && separate.key.bytes[0] != ORIGIN_SYSTEM_KEY)) {
            store->has_separate_origins = false;
            return 0;
        }
        if (!code)
            code = migrate_record(store, &separate);
    }
    return code;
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
