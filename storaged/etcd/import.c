#include "storaged/etcd/import.h"

#include "common/file.h"
#include "common/progress.h"
#include "proto/commands/token.h"
#include "storaged/etcd/bolt.h"
#include "storaged/etcd/import_history.h"
#include "storaged/etcd/records.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/system.h"
#include "storaged/store/token_leases.h"

#include <errno.h>
#include <sys/param.h>

#define REVISION_MAX (UINT64_C(1) << 52) /* new lease ids are 1024 times as large */
/* Sorting a record of this size along with its key costs less than reading it again. */
constexpr size_t SORTED_MESSAGE_BYTES_MAX = 256;

struct import {
    struct bolt_reader *reader;
    struct bulk *bulk;
    struct refusals *refusals;
    struct imported result;
    struct sorter *changes; /* key -> struct place, then a short record; the newest one first */
    struct sorter *leases;  /* 'K' id -> struct lease_info, followed by 'K' id key for its keys */
    struct sorter *system;  /* the system records */
    struct import_history history;
    uint64_t changes_count, changes_done;
    uint64_t later;             /* the number of the change that `changes` has returned last */
    struct buffer key, message; /* the last ones */
    struct lease_info lease;    /* whose keys are being counted; id 0: none */
    bool has_deadlines, omits_values;
};

/* Our additions are outdated once etcd has worked with the file. */
static bool is_own(const struct import *import)
{
    return import->reader->transaction == BOLT_FIRST_TRANSACTION;
}

static int add_system(struct import *import, struct system_key key, uint64_t revision,
                      struct bytes value)
{
    return sorter_add(import->system, (struct sorter_item){system_bytes(&key), value, revision});
}

static int add_system_number(struct import *import, struct system_key key, uint64_t revision,
                             uint64_t number)
{
    uint8_t value[8];
    wire_store_u64(value, number);
    return add_system(import, key, revision, (struct bytes){value, sizeof(value)});
}

/* ---- reading the buckets ---- */

static int note_revision(struct import *import, struct bytes key, uint64_t offset)
{
    if (key.length != REVISION_KEY_BYTES || key.bytes[8] != '_' ||
        records_load_number(key.bytes) > REVISION_MAX)
        return bolt_damaged(import->reader, offset, "a revision is invalid, or above 2^52");
    import->result.revision = MAX(import->result.revision, records_load_number(key.bytes));
    return 0;
}

/* A compaction may have removed the last changes, if they were deletes. One that was interrupted counts,
 * too: etcd would complete it. */
static int read_meta(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    bool is_revision = !bytes_compare(entry->key, bytes_of_text(META_COMPACTED)) ||
                       !bytes_compare(entry->key, bytes_of_text(META_COMPACTING));
    int code = is_revision ? note_revision(import, entry->value, entry->offset) : 0;
    if (is_revision && !code)
        import->history.compacted =
            MAX(import->history.compacted, records_load_number(entry->value.bytes));
    return code;
}

static bool is_put_at(const struct field_value *fields, uint64_t revision)
{
    uint64_t created = fields[KV_CREATED].number, version = fields[KV_VERSION].number;
    return fields[KV_REVISION].number == revision && created && created <= revision && version &&
           version <= REVISION_MAX && (version > 1 || created == revision);
}

static int read_change(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    struct field_value fields[FIELDS_COUNT];
    struct bytes key = entry->key;
    bool is_delete = key.length == REVISION_KEY_BYTES + 1 && key.bytes[REVISION_KEY_BYTES] == 't';
    key.length -= is_delete;
    int code = note_revision(import, key, entry->offset);
    if (code || !entry->value.length) /* etcdutl's --bump-revision leaves an empty record */
        return code;
    if (!records_decode(entry->value, fields) || !fields[KV_KEY].bytes.length ||
        (!is_delete && !is_put_at(fields, records_load_number(key.bytes))))
        return bolt_damaged(import->reader, entry->offset, "the record of a key is invalid");
    progress_count("changes read", ++import->changes_count, 0);
    struct place place = {entry->offset, is_delete ? 0 : entry->value.length};
    import->message.length = 0;
    buffer_append(&import->message, &place, sizeof(place));
    if (place.length <= SORTED_MESSAGE_BYTES_MAX && !import->omits_values)
        buffer_append(&import->message, entry->value.bytes, place.length);
    return sorter_add(import->changes,
                      (struct sorter_item){fields[KV_KEY].bytes, buffer_bytes(&import->message),
                                           UINT64_MAX - import->changes_count});
}

/* The lease clock begins at 0, so a deadline is the remaining time. */
static int read_lease(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    struct field_value fields[FIELDS_COUNT];
    uint64_t id = entry->key.length == 8 ? records_load_number(entry->key.bytes) : 0;
    if (!records_decode(entry->value, fields) || !id || id != fields[LEASE_FIELD_ID].number)
        return bolt_damaged(import->reader, entry->offset, "the record of a lease is invalid");
    uint64_t ttl = MAX(fields[LEASE_FIELD_TTL].number, 1);
    uint64_t left =
        fields[is_own(import) ? LEASE_FIELD_OWN_REMAINING : LEASE_FIELD_REMAINING].number;
    if (ttl > LIMIT_TTL_MS_MAX / 1000)
        refusals_add_lease(import->refusals, REFUSAL_TTL, id, ttl, "seconds");
    if (++import->result.leases > LIMIT_LEASES_MAX)
        refusals_add_lease(import->refusals, REFUSAL_LEASES, id, ttl, "seconds");
    ttl = MIN(ttl, LIMIT_TTL_MS_MAX / 1000);
    struct lease_info lease = {
        .id = id, .ttl_ms = ttl * 1000, .deadline_ms = MIN(left, ttl) * 1000};
    struct system_key key = system_key_of('K', &id, NULL);
    import->has_deadlines = import->has_deadlines || left;
    return sorter_add(import->leases,
                      (struct sorter_item){system_bytes(&key), {(uint8_t *)&lease, sizeof(lease)}});
}

static int add_token(struct import *import, char kind, const struct bolt_entry *entry)
{
    struct token token;
    if (entry->key.length != 8 || token_decode(entry->value.bytes, entry->value.length, &token) ||
        import->result.tokens > LIMIT_TOKENS_MAX)
        return bolt_damaged(import->reader, entry->offset, "a token is invalid");
    uint64_t number = records_load_number(entry->key.bytes);
    return add_system(import, system_key_of(kind, &number, NULL), number, entry->value);
}

static int read_token(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    import->result.tokens++;
    return add_token(import, 'P', entry);
}

static int read_lease_owner(void *context, const struct bolt_entry *entry)
{
    return add_token(context, 'O', entry);
}

/* The lease clock begins at 0, so the time that is left is the deadline. */
static int read_token_lease(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    struct wire_reader value = wire_reader_of(entry->value.bytes, entry->value.length);
    uint64_t left_ms = wire_get_u64(&value);
    struct token token;
    if (entry->key.length != 8 || value.failed || value.left <= TOKEN_LEASE_HEAD_BYTES ||
        left_ms > INT64_MAX ||
        token_decode(value.at + TOKEN_LEASE_HEAD_BYTES, value.left - TOKEN_LEASE_HEAD_BYTES,
                     &token))
        return bolt_damaged(import->reader, entry->offset, "a token is invalid");
    uint64_t id = records_load_number(entry->key.bytes);
    import->has_deadlines = import->has_deadlines || left_ms;
    return add_system(import, system_key_of('X', &id, nullptr), id + left_ms,
                      (struct bytes){value.at, value.left});
}

static int read_buckets(struct import *import)
{
    static const struct {
        const char *name;
        bolt_visit_fn *read;
        bool is_own;
    } buckets[] = {{BUCKET_META, read_meta},
                   {BUCKET_LEASES, read_lease},
                   {BUCKET_KEYS, read_change},
                   {BUCKET_TOKENS, read_token, true},
                   {BUCKET_LEASE_OWNERS, read_lease_owner, true}};
    int code = 0;
    for (size_t i = 0; !code && i < sizeof(buckets) / sizeof(*buckets); i++)
        if (!buckets[i].is_own || is_own(import))
            code = bolt_walk(import->reader, buckets[i].name, buckets[i].read, import);
    if (!code && is_own(import)) /* release 0.10 has not written it */
        code = bolt_walk_if_present(import->reader, BUCKET_TOKEN_LEASES, read_token_lease, import);
    return code;
}

/* ---- keys ---- */

static bool fits(struct import *import, struct bytes key, struct bytes value)
{
    uint64_t before = import->refusals->total;
    if (key.length > LIMIT_KEY_BYTES_CAP)
        refusals_add(import->refusals, REFUSAL_KEY, key, key.length, "bytes");
    if (value.length > LIMIT_VALUE_BYTES_CAP)
        refusals_add(import->refusals, REFUSAL_VALUE, key, value.length, "bytes");
    return import->refusals->total == before;
}

/* `message` is empty unless the record was sorted along with its key. */
static int write_key(struct import *import, struct bytes key, struct place place,
                     struct bytes message)
{
    struct field_value fields[FIELDS_COUNT];
    int code = 0;
    if (!message.length) {
        code = bolt_read(import->reader, place.offset, place.length, &import->message);
        message = buffer_bytes(&import->message);
    }
    if (code)
        return code;
    if (!records_decode(message, fields) || bytes_compare(key, fields[KV_KEY].bytes) != 0)
        return bolt_damaged(import->reader, place.offset, "it has changed while it was read");
    if (!fits(import, key, fields[KV_VALUE].bytes))
        return 0;
    import->result.longest_key_bytes = MAX(import->result.longest_key_bytes, key.length);
    if (import->omits_values)
        fields[KV_VALUE].bytes.length = 0;
    struct tree_record record = record_of(key, fields[KV_REVISION].number, fields[KV_VALUE].bytes);
    record.origin = (struct origin){fields[KV_CREATED].number, fields[KV_VERSION].number};
    code = bulk_add(import->bulk, record);
    if (code || !fields[KV_LEASE].number)
        return code;
    struct system_key member = system_key_of('K', &fields[KV_LEASE].number, &key);
    return sorter_add(import->leases, (struct sorter_item){.key = system_bytes(&member),
                                                           .number = record.revision});
}

/* Without space, the links so far are given up. The history then begins after their changes. */
static int link_replaced(struct import *import, uint64_t number, struct bytes place)
{
    struct import_history *history = &import->history;
    int code =
        sorter_add(history->replaced, (struct sorter_item){.value = place, .number = number});
    if (!file_lacks_space(code))
        return code;
    sorter_free(history->replaced);
    history->replaced = records_new_sorter(history->directory);
    return 0;
}

/* The newest change of a key is its record. Each earlier one was replaced by the one before it here. */
static int sort_out(void *context, const struct sorter_item *change)
{
    struct import *import = context;
    struct place place;
    struct bytes placed = {change->value.bytes, sizeof(place)};
    struct bytes message = {placed.bytes + placed.length, change->value.length - placed.length};
    uint64_t later = import->later;
    progress_count("changes restored", ++import->changes_done, import->changes_count);
    import->later = UINT64_MAX - change->number;
    memcpy(&place, placed.bytes, sizeof(place));
    if (!bytes_compare(change->key, buffer_bytes(&import->key)))
        return place.length && !import->omits_values ? link_replaced(import, later, placed) : 0;
    import->key.length = 0;
    buffer_append(&import->key, change->key.bytes, change->key.length);
    return place.length ? write_key(import, change->key, place, message) : 0;
}

static int write_keys(struct import *import)
{
    return sorter_walk(import->changes, sort_out, import);
}

/* ---- system records (store/leases.h, store/lineage.h) ---- */

static int end_lease(struct import *import)
{
    uint8_t value[LEASE_HEAD_BYTES];
    if (!import->lease.id)
        return 0;
    if (import->lease.keys_count > LIMIT_BUDGET_KEYS_MAX)
        refusals_add_lease(import->refusals, REFUSAL_LEASE_KEYS, import->lease.id,
                           import->lease.keys_count, "keys");
    uint64_t revision = leases_encode(&import->lease, value);
    return add_system(import, system_key_of('L', &import->lease.id, NULL), revision,
                      (struct bytes){value, sizeof(value)});
}

static int join_lease(void *context, const struct sorter_item *item)
{
    struct import *import = context;
    uint64_t id = system_id_in(item->key);
    struct bytes key = {item->key.bytes + 9, item->key.length - 9};
    if (!key.length) {
        int code = end_lease(import);
        memcpy(&import->lease, item->value.bytes, sizeof(import->lease));
        return code;
    }
    if (id != import->lease.id) {
        refusals_add(import->refusals, REFUSAL_NO_LEASE, key, key.length, "bytes");
        return 0;
    }
    import->lease.keys_count++;
    int code = sorter_add(import->system, *item);
    return code ? code
                : add_system_number(import, system_key_of('A', NULL, &key), item->number, id);
}

static int add_leases(struct import *import)
{
    int code = sorter_walk(import->leases, join_lease, import);
    if (!code)
        code = end_lease(import);
    if (!code && import->result.leases)
        code = add_system_number(import, system_key_of('N', NULL, NULL), 0, import->result.leases);
    if (!code && import->has_deadlines)
        code =
            add_system_number(import, system_key_of('E', NULL, NULL), import->result.revision, 0);
    return code;
}

static int write_system_record(void *context, const struct sorter_item *item)
{
    struct import *import = context;
    if (item->key.bytes[0] == 'C')
        return lineage_begin_in_bulk(import->bulk, item->number, import->history.compacted);
    return bulk_add(import->bulk, record_of(item->key, item->number, item->value));
}

static int write_system(struct import *import)
{
    int code = add_system(import, system_key_of('C', NULL, NULL), import->result.revision,
                          (struct bytes){0});
    if (!code)
        code = bulk_next_tree(import->bulk);
    return code ? code : sorter_walk(import->system, write_system_record, import);
}

static int write_history(struct import *import)
{
    struct import_history *history = &import->history;
    history->changes_count = import->changes_count;
    history->revision = import->result.revision;
    int code = bulk_next_tree(import->bulk);
    if (!code && !import->omits_values && !import->refusals->total)
        code = import_history_write(history);
    import->result.history_begin = history->begin;
    import->result.history_cut_text = history->cut_text;
    return code;
}

int import_records(struct bolt_reader *reader, const char *directory, struct bulk *bulk,
                   bool omits_values, struct refusals *refusals, struct imported *ret_imported)
{
    static int (*const steps[])(struct import *) = {read_buckets, write_keys, add_leases,
                                                    write_system, write_history};
    struct import import = {.reader = reader,
                            .bulk = bulk,
                            .omits_values = omits_values,
                            .refusals = refusals,
                            .result.revision = 1, /* of an empty etcd */
                            .changes = records_new_sorter(directory),
                            .leases = records_new_sorter(directory),
                            .system = records_new_sorter(directory),
                            .history = {reader, bulk, directory, records_new_sorter(directory)}};
    int code = 0;
    reader->error->text[0] = '\0';
    for (size_t i = 0; !code && i < sizeof(steps) / sizeof(*steps); i++)
        code = steps[i](&import);
    if (code && !reader->error->text[0])
        code = error_set_errno(reader->error, code, "cannot write");
    sorter_free(import.changes);
    sorter_free(import.leases);
    sorter_free(import.system);
    sorter_free(import.history.replaced);
    buffer_free(&import.key);
    buffer_free(&import.message);
    *ret_imported = import.result;
    return code;
}
