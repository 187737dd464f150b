#include "storaged/etcd/export.h"

#include "common/sorter.h"
#include "proto/contracts/revisions.h"
#include "storaged/etcd/auth.h"
#include "storaged/etcd/bolt_writer.h"
#include "storaged/etcd/records.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/scouts.h"
#include "storaged/store/sha256.h"
#include "storaged/store/system.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/state_hash.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

/* A step ends at the first of these limits. */
#define STEP_RECORDS_MAX 4096u
#define STEP_BYTES_SOFT (256u << 10)

#define STEP_END (CURSOR_END + 1)

enum phase { SORTING, VERIFYING, COUNTING, WRITING, HASHING };

/* What is sorted with a key: enough to know the size of its record. */
struct summary {
    struct lineage lineage;
    uint64_t value_bytes;
};

struct exporter {
    const struct view *view;
    struct lease_clock clock;
    enum phase phase;
    size_t bucket;
    uint64_t position; /* records that were read in this phase or bucket */
    struct cursor cursor;
    uint8_t state_hash[STATE_HASH_BYTES]; /* of the records so far */
    struct lineages lineages;             /* valid during a step */
    struct sorter *keys;                  /* revision, key -> struct summary */
    struct buffer ahead;                  /* the next items of `keys`, which the scout needs */
    size_t ahead_at;
    uint64_t revision, change; /* of the last key */
    struct buffer message;
    struct bolt_writer writer;
    uint64_t pages;
    gnutls_hash_hd_t hash;
};

static struct bytes revision_key(uint64_t revision, uint64_t change,
                                 uint8_t into[REVISION_KEY_BYTES])
{
    records_store_number(into, revision);
    into[8] = '_';
    records_store_number(into + 9, change);
    return (struct bytes){into, REVISION_KEY_BYTES};
}

/* ---- keys ---- */

/* Here and below, a function handles the next record, or returns CURSOR_END. etcd ignores revision 0,
 * which a dump may contain. */
static int sort_key(struct exporter *exporter)
{
    struct cursor *cursor = &exporter->cursor;
    struct tree_record record;
    struct summary summary;
    uint8_t key[8 + LIMIT_STORED_KEY_BYTES_MAX];
    int code = exporter->position ? cursor_next(cursor) : cursor_first(cursor);
    if (!code)
        code = cursor_peek(cursor, &record);
    if (!code)
        code = lineage_read(&exporter->lineages, &record, &summary.lineage);
    if (code)
        return code;
    state_hash_add(exporter->state_hash, &record);
    summary.value_bytes = record.value.length;
    summary.lineage.created = MAX(summary.lineage.created, 1);
    records_store_number(key, MAX(record.revision, 1));
    memcpy(key + 8, record.key.bytes, record.key.length);
    return sorter_add(exporter->keys, (struct sorter_item){{key, 8 + record.key.length},
                                                           {(uint8_t *)&summary, sizeof(summary)}});
}

static int load_key(const struct view *view, struct bytes key, struct tree_record *ret_record)
{
    struct cursor cursor = cursor_of(view);
    int code = cursor_seek(&cursor, key, CURSOR_AT_OR_AFTER);
    if (!code)
        code = cursor_load(&cursor, ret_record);
    return code > 0 || (!code && bytes_compare(key, ret_record->key) != 0) ? -EIO : code;
}

/* Takes the items of one step from the sorter. */
static int read_ahead(struct exporter *exporter)
{
    struct sorter_item item;
    struct summary summary;
    int code = exporter->position ? 0 : sorter_rewind(exporter->keys);
    exporter->ahead.length = exporter->ahead_at = 0;
    for (size_t bytes = 0;
         !code && bytes < STEP_BYTES_SOFT && !(code = sorter_next(exporter->keys, &item));) {
        memcpy(&summary, item.value.bytes, sizeof(summary));
        wire_put_blob(&exporter->ahead, item.key.bytes, item.key.length);
        wire_put_bytes(&exporter->ahead, &summary, sizeof(summary));
        bytes += item.key.length + sizeof(summary) + summary.value_bytes;
    }
    return code < 0 ? code : 0;
}

/* Returns the revision and the key of the item at *at, and moves on. */
static struct bytes take_item(const struct buffer *ahead, size_t *at, struct summary *ret_summary)
{
    struct wire_reader reader = wire_reader_of(ahead->bytes + *at, ahead->length - *at);
    struct bytes item;
    item.bytes = wire_get_blob(&reader, 8 + LIMIT_STORED_KEY_BYTES_MAX, &item.length);
    memcpy(ret_summary, wire_get_bytes(&reader, sizeof(*ret_summary)), sizeof(*ret_summary));
    *at = ahead->length - reader.left;
    return item;
}

/* Also returns STEP_END, so that the pages of the next keys can be fetched. */
static int add_key(struct exporter *exporter)
{
    struct summary summary;
    uint8_t place[REVISION_KEY_BYTES];
    int code = 0;
    if (exporter->ahead_at == exporter->ahead.length) {
        code = read_ahead(exporter);
        return code ? code : exporter->ahead.length ? STEP_END : CURSOR_END;
    }
    struct bytes item = take_item(&exporter->ahead, &exporter->ahead_at, &summary);
    struct bytes key = {item.bytes + 8, item.length - 8};
    struct tree_record record = {.value.length = summary.value_bytes};
    code = exporter->phase == WRITING ? load_key(exporter->view, key, &record) : 0;
    if (code)
        return code;
    uint64_t revision = records_load_number(item.bytes);
    exporter->change =
        exporter->position && revision == exporter->revision ? exporter->change + 1 : 0;
    exporter->revision = revision;
    struct field_value fields[FIELDS_COUNT] = {
        [KV_KEY].bytes = key,
        [KV_CREATED].number = summary.lineage.created,
        [KV_REVISION].number = revision,
        [KV_VERSION].number = summary.lineage.version,
        [KV_VALUE].bytes = record.value,
        [KV_LEASE].number = summary.lineage.lease,
    };
    records_encode(&exporter->message, fields);
    bolt_add(&exporter->writer, revision_key(revision, exporter->change, place),
             buffer_bytes(&exporter->message));
    return 0;
}

/* etcd continues at its compacted revision. Clients may see later revisions here than that of the view,
 * so they are skipped as in any restore. etcd 3.6 needs the record of the voters, but not its content,
 * to detect the storage version. */
static int add_meta(struct exporter *exporter)
{
    uint8_t bytes[REVISION_KEY_BYTES];
    struct bytes revision =
        revision_key(view_state(exporter->view)->applied_index + REVISIONS_SKIPPED_MIN, 0, bytes);
    bolt_add(&exporter->writer, bytes_of_text(META_VOTERS), bytes_of_text("{}"));
    bolt_add(&exporter->writer, bytes_of_text(META_COMPACTED), revision);
    bolt_add(&exporter->writer, bytes_of_text(META_COMPACTING), revision);
    return CURSOR_END;
}

/* ---- system records ---- */

/* The state hash also covers the records that are not exported. */
static int verify_record(struct exporter *exporter)
{
    struct cursor *cursor = &exporter->cursor;
    struct tree_record record;
    int code = exporter->position ? cursor_next(cursor) : cursor_first(cursor);
    if (!code)
        code = cursor_peek(cursor, &record);
    if (!code)
        state_hash_add(exporter->state_hash, &record);
    if (code == CURSOR_END && !view_confirm_hash(exporter->view, exporter->state_hash))
        return -EBADMSG;
    return code;
}

static int add_auth(struct exporter *exporter)
{
    struct auth_state state;
    int code = users_state_in(exporter->view, &state);
    if (code)
        return code;
    uint8_t is_enabled = state.is_enabled, revision[8];
    records_store_number(revision, state.changes + 1);
    bolt_add(&exporter->writer, bytes_of_text(AUTH_ENABLED), (struct bytes){&is_enabled, 1});
    bolt_add(&exporter->writer, bytes_of_text(AUTH_REVISION), (struct bytes){revision, 8});
    return CURSOR_END;
}

static int encode_user(struct exporter *exporter, const struct tree_record *record)
{
    return auth_export_user(record, &exporter->message);
}

static int encode_role(struct exporter *exporter, const struct tree_record *record)
{
    return auth_export_role(record, &exporter->message);
}

/* 0: its deadline is not saved. */
static uint64_t left_ms_of(const struct exporter *exporter, struct lease_info lease)
{
    uint64_t now_ms = exporter->clock.time_ms;
    return lease.deadline_ms ? MAX(lease.deadline_ms, now_ms + 1) - now_ms : 0;
}

static int encode_lease(struct exporter *exporter, const struct tree_record *record)
{
    struct lease_info lease = leases_decode(record);
    uint64_t left_ms = left_ms_of(exporter, lease);
    struct field_value fields[FIELDS_COUNT] = {
        [LEASE_FIELD_ID].number = lease.id,
        [LEASE_FIELD_TTL].number = howmany(lease.ttl_ms, 1000),
        [LEASE_FIELD_OWN_REMAINING].number = howmany(left_ms, 1000),
    };
    records_encode(&exporter->message, fields);
    return 0;
}

static int copy_value(struct exporter *exporter, const struct tree_record *record)
{
    buffer_append(&exporter->message, record->value.bytes, record->value.length);
    return 0;
}

/* The time that is left precedes the value. */
static int encode_token_lease(struct exporter *exporter, const struct tree_record *record)
{
    wire_put_u64(&exporter->message, left_ms_of(exporter, leases_decode(record)));
    return copy_value(exporter, record);
}

/* In the order of their names. etcdutl needs the empty ones. */
static const struct bucket {
    const char *name;
    int (*add)(struct exporter *exporter);
    /* Or the system records with this letter, under the rest of their keys. */
    uint8_t kind;
    int (*encode)(struct exporter *exporter, const struct tree_record *record);
} buckets[] = {
    {"alarm"},
    {BUCKET_AUTH, add_auth},
    {BUCKET_ROLES, NULL, RECORD_ROLE, encode_role},
    {BUCKET_USERS, NULL, RECORD_USER, encode_user},
    {"cluster"},
    {BUCKET_LEASE_OWNERS, NULL, 'O', copy_value},
    {BUCKET_TOKEN_LEASES, NULL, 'X', encode_token_lease},
    {BUCKET_TOKENS, NULL, 'P', copy_value},
    {BUCKET_KEYS, add_key},
    {BUCKET_LEASES, NULL, 'L', encode_lease},
    {"members"},
    {"members_removed"},
    {BUCKET_META, add_meta},
};

static int add_system_record(struct exporter *exporter, const struct bucket *bucket)
{
    struct cursor *cursor = &exporter->cursor;
    struct tree_record record;
    int code = exporter->position
                   ? cursor_next(cursor)
                   : cursor_seek(cursor, (struct bytes){&bucket->kind, 1}, CURSOR_AT_OR_AFTER);
    if (!code)
        code = cursor_load(cursor, &record);
    if (code || record.key.bytes[0] != bucket->kind)
        return code ? code : CURSOR_END;
    exporter->message.length = 0;
    code = bucket->encode(exporter, &record);
    if (!code)
        bolt_add(&exporter->writer, (struct bytes){record.key.bytes + 1, record.key.length - 1},
                 buffer_bytes(&exporter->message));
    return code;
}

/* ---- steps ---- */

static int next_record(struct exporter *exporter)
{
    const struct bucket *bucket = &buckets[exporter->bucket];
    if (exporter->phase == SORTING)
        return sort_key(exporter);
    if (exporter->phase == VERIFYING)
        return verify_record(exporter);
    if (bucket->kind)
        return add_system_record(exporter, bucket);
    return bucket->add ? bucket->add(exporter) : CURSOR_END;
}

static void next_bucket(struct exporter *exporter, struct buffer *into)
{
    struct bolt_writer *writer = &exporter->writer;
    exporter->position = 0;
    exporter->cursor = cursor_of_tree(exporter->view, TREE_SYSTEM);
    if (exporter->phase >= COUNTING) {
        bolt_end_bucket(writer, buckets[exporter->bucket++].name);
        if (exporter->bucket < sizeof(buckets) / sizeof(*buckets))
            return;
        bolt_end(writer);
    }
    exporter->bucket = 0;
    exporter->pages = writer->pages;
    if (++exporter->phase == COUNTING || exporter->phase == WRITING)
        bolt_begin(writer, exporter->phase == WRITING ? into : NULL);
}

int export_step(struct exporter *exporter, struct buffer *into)
{
    size_t begin = into->length;
    if (exporter->phase == HASHING) {
        gnutls_hash_output(exporter->hash, buffer_reserve(into, SHA256_BYTES));
        into->length += SHA256_BYTES;
        return EXPORT_END;
    }
    if (view_is_expired(exporter->view))
        return -ESTALE;
    exporter->lineages = lineages_of_view(exporter->view);
    exporter->writer.out = exporter->phase == WRITING ? into : NULL;
    for (unsigned i = 0; i < STEP_RECORDS_MAX && into->length - begin < STEP_BYTES_SOFT &&
                         exporter->phase != HASHING;
         i++) {
        int code = next_record(exporter);
        if (code < 0)
            return code;
        if (code == STEP_END)
            break;
        exporter->position++;
        if (code == CURSOR_END)
            next_bucket(exporter, into);
    }
    if (into->length > begin)
        sha256_add(exporter->hash, into->bytes + begin, into->length - begin);
    return 0;
}

void export_scout_first(struct store *store)
{
    struct scout_range keys = {.direction = FORWARD, .records = STEP_RECORDS_MAX};
    scout_range(&store_trees(store)[TREE_KEYS], keys);
    scouts_lineages(&store_trees(store)[TREE_SYSTEM], keys);
}

void export_scout(const struct exporter *exporter)
{
    const struct tree *trees = view_state(exporter->view)->trees;
    struct scout_range keys = {.records = STEP_RECORDS_MAX};
    struct summary summary;
    if (view_is_expired(exporter->view))
        return;
    if (exporter->phase == SORTING && scout_range_from(exporter->cursor.tree, FORWARD, &keys)) {
        scout_range(&trees[TREE_KEYS], keys);
        scouts_lineages(&trees[TREE_SYSTEM], keys);
    }
    if (exporter->phase == VERIFYING && scout_range_from(exporter->cursor.tree, FORWARD, &keys))
        scout_range(&trees[TREE_SYSTEM], keys);
    for (size_t at = exporter->ahead_at;
         exporter->phase == WRITING && at < exporter->ahead.length;) {
        struct bytes item = take_item(&exporter->ahead, &at, &summary);
        scout_key(&trees[TREE_KEYS], (struct bytes){item.bytes + 8, item.length - 8}, true);
    }
}

uint64_t export_remaining_bytes(const struct exporter *exporter)
{
    return exporter->phase == WRITING ? (exporter->pages - exporter->writer.pages) * BOLT_PAGE_BYTES
                                      : 0;
}

int export_begin(struct exporter **ret_exporter, struct store *store, const struct view *view,
                 const char *directory)
{
    struct lease_clock clock;
    int code = leases_clock(store, &clock);
    if (code)
        return code;
    struct exporter *exporter = memory_new(sizeof(*exporter));
    *exporter = (struct exporter){.view = view,
                                  .clock = clock,
                                  .cursor = cursor_of(view),
                                  .keys = records_new_sorter(directory)};
    exporter->hash = sha256_begin();
    *ret_exporter = exporter;
    return 0;
}

void export_free(struct exporter *exporter)
{
    if (!exporter)
        return;
    sorter_free(exporter->keys);
    bolt_writer_free(&exporter->writer);
    buffer_free(&exporter->ahead);
    buffer_free(&exporter->message);
    gnutls_hash_deinit(exporter->hash, NULL);
    free(exporter);
}
