#include "storaged/store/verify.h"

#include "proto/commands/once.h"
#include "storaged/store/client_rights.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/live_size.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/store/token_leases.h"
#include "storaged/tree/cursor.h"

#include <ctype.h>
#include <sys/param.h>

#define ID ((size_t)8)
#define KEY LIMIT_KEY_BYTES_CAP
#define LOCK LIMIT_LOCK_NAME_BYTES_MAX
#define NAME USER_NAME_BYTES_MAX

struct check {
    const struct view *view;
    verify_report_fn *report;
    void *context;
    long findings;
    int code;             /* of a read that has failed */
    struct bytes subject; /* the key of the record that is being checked */
    struct tally {
        uint64_t records, bytes, newest; /* the last is a revision */
    } of[UINT8_MAX + 1], keys;
    uint64_t last_lease, stored_leases, compacted;
    struct auth_state auth;
    uint8_t state_hash[STATE_HASH_BYTES];
};

/* ---- findings ---- */

static void report_line(struct check *check, struct buffer *line)
{
    buffer_append(line, "", 1);
    check->findings++;
    check->report(check->context, (const char *)line->bytes);
    buffer_free(line);
}

static void require(struct check *check, bool holds, const char *otherwise)
{
    struct buffer line = {0};
    if (holds || check->code)
        return;
    buffer_printf(&line, "system record ");
    for (size_t i = 0; i < check->subject.length; i++) {
        uint8_t byte = check->subject.bytes[i];
        buffer_printf(&line, isgraph(byte) && byte != '\\' ? "%c" : "\\x%02x", byte);
    }
    buffer_printf(&line, ": %s", otherwise);
    report_line(check, &line);
}

struct fact {
    const char *name;
    uint64_t stated, actual;
    bool is_bound; /* it may be greater */
};

static void compare(struct check *check, const struct fact *facts, size_t count)
{
    for (const struct fact *fact = facts; fact < facts + count && !check->code; fact++) {
        struct buffer line = {0};
        if (fact->stated == fact->actual || (fact->is_bound && fact->stated > fact->actual))
            continue;
        buffer_printf(&line, "%s is %llu instead of %s%llu", fact->name,
                      (unsigned long long)fact->stated, fact->is_bound ? "at least " : "",
                      (unsigned long long)fact->actual);
        report_line(check, &line);
    }
}

/* ---- following links ---- */

static bool is_well_formed(const struct tree_record *record);

static bool succeeds(struct check *check, int code)
{
    check->code = code < 0 ? code : check->code;
    return !code;
}

static bool is_same(struct bytes a, struct bytes b)
{
    return !bytes_compare(a, b);
}

static struct bytes after(struct bytes bytes, size_t skipped)
{
    return (struct bytes){bytes.bytes + skipped, bytes.length - skipped};
}

/* The first record at or after `key`. A large value of a key is not read. */
static bool seek(struct check *check, enum tree_kind tree, struct bytes key,
                 struct tree_record *ret_record)
{
    struct cursor cursor = cursor_of_tree(check->view, tree);
    return succeeds(check, cursor_seek(&cursor, key, CURSOR_AT_OR_AFTER)) &&
           succeeds(check, (tree == TREE_KEYS ? cursor_peek : cursor_load)(&cursor, ret_record));
}

static bool find_key(struct check *check, struct bytes key, struct tree_record *ret_record)
{
    return seek(check, TREE_KEYS, key, ret_record) && is_same(ret_record->key, key);
}

/* A record with a wrong length counts as missing. */
static bool find(struct check *check, struct system_key key, struct tree_record *ret_record)
{
    return seek(check, TREE_SYSTEM, system_bytes(&key), ret_record) &&
           is_same(ret_record->key, system_bytes(&key)) && is_well_formed(ret_record);
}

static bool has(struct check *check, char kind, const uint64_t *id, const struct bytes *name)
{
    return find(check, system_key_of(kind, id, name), &(struct tree_record){0});
}

/* ---- leases and locks ---- */

static bool is_leased(struct check *check, struct bytes key, uint64_t id)
{
    struct tree_record owner;
    return find(check, system_key_of('A', NULL, &key), &owner) &&
           wire_load_u64(owner.value.bytes) == id;
}

static void check_leased_key(struct check *check, const struct tree_record *record)
{
    struct bytes key = after(record->key, 1);
    uint64_t id = wire_load_u64(record->value.bytes);
    struct tree_record lease;
    require(check, find_key(check, key, &(struct tree_record){0}), "its key is missing");
    if (!find(check, system_key_of('L', &id, NULL), &lease))
        require(check, false, "its lease is missing");
    else
        require(check,
                is_same(after(lease.value, LEASE_HEAD_BYTES), key) || has(check, 'K', &id, &key),
                "its lease does not have the key");
}

static void check_key_of_lease(struct check *check, const struct tree_record *record)
{
    require(check, is_leased(check, after(record->key, 1 + ID), system_id_in(record->key)),
            "its key does not have this lease");
}

static uint64_t count_keys_of(struct check *check, uint64_t id)
{
    struct system_key first = system_key_of('K', &id, NULL);
    struct system_key end = id == UINT64_MAX ? system_key_of('K' + 1, NULL, NULL)
                                             : system_key_of('K', &(uint64_t){id + 1}, NULL);
    struct cursor cursor = cursor_of_tree(check->view, TREE_SYSTEM);
    uint64_t count = 0, kept = pager_verified_pages(view_pager(check->view));
    int code = cursor_seek(&cursor, system_bytes(&first), CURSOR_AT_OR_AFTER);
    for (; succeeds(check, code); pager_trim_verified(view_pager(check->view), kept))
        code = cursor_count(&cursor, system_bytes(&end), 1, &count);
    return count;
}

static void check_lease(struct check *check, const struct tree_record *record)
{
    struct lease_info lease = leases_decode(record);
    struct bytes own_key = after(record->value, LEASE_HEAD_BYTES);
    uint64_t keys = count_keys_of(check, lease.id);
    check->last_lease = lease.id;
    require(check, lease.keys_count == keys + (own_key.length > 0), "its number of keys is wrong");
    require(check, !own_key.length || (!keys && is_leased(check, own_key, lease.id)),
            "it is not the lease of exactly its own key");
    require(check, !lease.deadline_ms || check->of['E'].records, "the lease clock is missing");
}

static void note_lease_count(struct check *check, const struct tree_record *record)
{
    check->stored_leases = wire_load_u64(record->value.bytes);
    require(check, check->stored_leases, "it must not exist without leases");
}

static void check_queued(struct check *check, const struct tree_record *record)
{
    struct bytes queue = {record->key.bytes, record->key.length - ID}, name = after(queue, 2);
    uint64_t id = system_id_in(after(record->key, queue.length - 1));
    struct tree_record lock, first;
    if (!find(check, system_key_of('W', &id, NULL), &lock) || !is_same(after(lock.value, ID), name))
        require(check, false, "its lease does not have this lock");
    else if (seek(check, TREE_SYSTEM, queue, &first))
        require(check, is_same(first.key, record->key) == (wire_load_u64(lock.value.bytes) != 0),
                "exactly the first lease of a queue must hold the lock");
}

static void check_lock(struct check *check, const struct tree_record *record)
{
    uint64_t id = system_id_in(record->key);
    struct bytes name = after(record->value, ID);
    struct system_key queued =
        system_key_of('Q', NULL, &(struct bytes){&(uint8_t){(uint8_t)name.length}, 1});
    system_append(&queued, name.bytes, name.length);
    system_append_id(&queued, id);
    require(check, has(check, 'L', &id, NULL), "its lease is missing");
    require(check, find(check, queued, &(struct tree_record){0}), "it is not in the lock's queue");
}

/* ---- tokens and users ---- */

static void check_token(struct check *check, const struct tree_record *record)
{
    struct token token;
    require(check, !token_decode(record->value.bytes, record->value.length, &token),
            "its value is invalid");
}

static void check_owner(struct check *check, const struct tree_record *record)
{
    check_token(check, record);
    require(check, has(check, 'L', &(uint64_t){system_id_in(record->key)}, NULL),
            "its lease is missing");
}

/* It may outlive its token (tokens_expire). */
static void check_token_lease(struct check *check, const struct tree_record *record)
{
    struct token_lease lease = token_leases_decode(record);
    check_token(check, &(struct tree_record){.value = lease.token});
    require(check, !lease.info.deadline_ms || check->of['E'].records, "the lease clock is missing");
}

static void note_auth(struct check *check, const struct tree_record *record)
{
    require(check, !auth_state_decode(record->value.bytes, record->value.length, &check->auth),
            "its value is invalid");
}

/* ---- versions ---- */

static void note_counting(struct check *check, const struct tree_record *record)
{
    check->compacted = record->value.length ? wire_load_u64(record->value.bytes) : 0;
}

/* Otherwise lineage_migrate would never end. */
static void check_origin(struct check *check, const struct tree_record *record)
{
    struct tree_record key;
    require(check, find_key(check, after(record->key, 1), &key) && !key.origin.version,
            "its key is missing, or has another origin");
    require(check, check->of['C'].records, "versions are not counted");
}

/* ---- all records ---- */

/* The lengths of keys exclude the letter. A 'J' may outlive its queue (locks.c). */
static const struct kind {
    size_t key_min, key_max, value_min, value_max;
    void (*check)(struct check *check, const struct tree_record *record); /* may be NULL */
} kinds[UINT8_MAX + 1] = {
    ['A'] = {1, KEY, ID, ID, check_leased_key},
    ['B'] = {ID, ID, 1, NAME},
    ['C'] = {0, 0, 0, ID, note_counting},
    ['E'] = {0, 0, ID, ID},
    ['I'] = {1, ONCE_KEY_BYTES_MAX, ID + 1, SIZE_MAX},
    ['J'] = {1, LOCK, 0, 0},
    ['K'] = {ID + 1, ID + KEY, 0, 0, check_key_of_lease},
    ['L'] = {ID, ID, LEASE_HEAD_BYTES, LEASE_HEAD_BYTES + KEY, check_lease},
    ['N'] = {0, 0, ID, ID, note_lease_count},
    ['O'] = {ID, ID, 1, SIZE_MAX, check_owner},
    ['P'] = {ID, ID, 1, SIZE_MAX, check_token},
    ['Q'] = {2 + ID, 1 + LOCK + ID, 0, LIMIT_LOCK_CLIENT_BYTES_MAX, check_queued},
    ['R'] = {1, NAME, 0, SIZE_MAX},
    ['S'] = {0, 0, 1, SIZE_MAX, note_auth},
    ['T'] = {ID, ID, 1, ONCE_KEY_BYTES_MAX},
    ['U'] = {1, NAME, 1, SIZE_MAX},
    ['V'] = {1, KEY, ORIGIN_SYSTEM_VALUE_BYTES, ORIGIN_SYSTEM_VALUE_BYTES, check_origin},
    ['W'] = {ID, ID, ID + 1, ID + LOCK, check_lock},
    ['X'] = {ID, ID, TOKEN_LEASE_HEAD_BYTES + 1, SIZE_MAX, check_token_lease},
};

static bool is_known(const struct kind *kind)
{
    return kind->key_max || kind->value_max;
}

static bool is_well_formed(const struct tree_record *record)
{
    uint8_t letter = record->key.bytes[0];
    const struct kind *kind = &kinds[letter];
    size_t key = record->key.length - 1, value = record->value.length;
    return is_known(kind) && key >= kind->key_min && key <= kind->key_max &&
           value >= kind->value_min && value <= kind->value_max &&
           (letter != 'C' || value % ID == 0) &&
           (letter != 'Q' || key == 1 + record->key.bytes[1] + ID);
}

static void add_to(struct check *check, struct tally *tally, const struct tree_record *record)
{
    tally->records++;
    tally->bytes += record->key.length + record->value.length;
    tally->newest = MAX(tally->newest, record->revision);
    state_hash_add(check->state_hash, record);
}

static int check_record(void *context, const struct tree_record *record)
{
    struct check *check = context;
    const struct kind *kind = &kinds[record->key.bytes[0]];
    check->subject = record->key;
    add_to(check, &check->of[record->key.bytes[0]], record);
    if (!is_well_formed(record))
        require(check, false, is_known(kind) ? "its length is wrong" : "its kind is unknown");
    else if (kind->check)
        kind->check(check, record);
    return check->code;
}

static void check_records(struct check *check)
{
    const struct tally *of = check->of;
    uint64_t user_bytes = 0;
    check->code = cursor_walk(check->view, TREE_SYSTEM, check_record, check);
    for (const char *kind = "BRU"; *kind; kind++)
        user_bytes += of[(uint8_t)*kind].bytes - of[(uint8_t)*kind].records;
    const struct fact counts[] = {
        {"the stored number of leases", check->stored_leases, of['L'].records},
        {"the stored number of users", check->auth.users, of[RECORD_USER].records},
        {"the stored number of roles", check->auth.roles, of[RECORD_ROLE].records},
        {"the stored size of users and roles", check->auth.bytes, user_bytes},
    };
    compare(check, counts, sizeof(counts) / sizeof(*counts));
}

long store_verify_records(const struct view *view, verify_report_fn *report, void *context)
{
    struct check check = {.view = view, .report = report, .context = context};
    check_records(&check);
    return check.code ? check.code : check.findings;
}

/* ---- what the store has derived ---- */

static int add_key(void *context, const struct tree_record *record)
{
    struct check *check = context;
    add_to(check, &check->keys, record);
    return 0;
}

/* Completes the count, and returns its result. The store continues where it was. */
static struct live_size final_live_size(struct check *check, struct store *store)
{
    struct pager_task task = pager_begin_task(store->pager);
    struct live_size before = store->live_size;
    uint64_t steps = check->keys.records / LIVE_SIZE_STEP_KEYS + 1;
    uint64_t kept = pager_verified_pages(store->pager);
    while (steps-- && !store->live_size.is_complete && live_size_step(store))
        pager_trim_verified(store->pager, kept);
    struct live_size result = store->live_size;
    store->live_size = before;
    succeeds(check, pager_end_task(task, 0));
    return result;
}

/* A store without a configuration keeps the version that it had, or was told (store_assume_version). */
static void check_facts(struct check *check, struct store *store)
{
    const struct tally *of = check->of;
    struct live_size size = final_live_size(check, store);
    uint64_t token = store->admitted_token, index = store->applied_index;
    bool has_token = token && succeeds(check, client_exists(store, token));
    uint16_t version = store->configuration_bytes
                           ? apply_version_min(store->configuration, store->configuration_bytes)
                           : store->version_min;
    const struct fact facts[] = {
        {"keys", store->keys, check->keys.records},
        {"the correctness of state_hash",
         !memcmp(store->state_hash, check->state_hash, STATE_HASH_BYTES), true},
        {"has_leased_keys", store->has_leased_keys, of['A'].records > 0},
        {"has_lease_clock", store->has_lease_clock, of['E'].records > 0},
        {"has_owned_leases", store->has_owned_leases, of['O'].records > 0, .is_bound = true},
        {"lease_id_max", store->lease_id_max, check->last_lease, .is_bound = true},
        {"locks_index", store->locks_index, MIN(of['W'].newest, index), .is_bound = true},
        {"counts_versions", store->counts_versions, of['C'].records > 0},
        {"compacted", store->compacted, check->compacted},
        {"has_separate_origins", store->has_separate_origins, of['V'].records > 0,
         .is_bound = true},
        {"has_tokens", store->has_tokens, of['P'].records > 0},
        {"is_auth_enabled", store->is_auth_enabled, check->auth.is_enabled},
        {"tokens_index", store->tokens_index, MIN(MAX(of['P'].newest, of['S'].newest), index),
         .is_bound = true},
        {"admitted_token", token, has_token ? token : 0},
        {"version_min", store->version_min, version},
        {"names_expiry", store->names_expiry, version >= COMMAND_WITH_AUTHOR_SINCE},
        {"may_write_origins", store->may_write_origins,
         store->configuration_bytes && version >= ORIGINS_SINCE,
         .is_bound = !store->configuration_bytes || pager_has_origins(store->pager)},
        {"live_size.is_complete after its last step", size.is_complete, true},
        {"live_size.bytes after its last step", size.bytes, check->keys.bytes},
    };
    compare(check, facts, sizeof(facts) / sizeof(*facts));
}

long store_verify(struct store *store, verify_report_fn *report, void *context)
{
    struct view *view = store_borrow_view(store);
    struct check check = {.view = view, .report = report, .context = context};
    check_records(&check);
    if (!check.code)
        check.code = cursor_walk(view, TREE_KEYS, add_key, &check);
    view_close(view);
    if (!check.code)
        check_facts(&check, store);
    return check.code ? check.code : check.findings;
}
