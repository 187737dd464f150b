/* store_verify must find each kind of inconsistency, and nothing else. The store has records of all
 * kinds, which real commands have written. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/envelope.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "storaged/etcd/export.h"
#include "storaged/offline/restore.h"
#include "storaged/store/leases.h"
#include "storaged/store/lineage.h"
#include "storaged/store/live_size.h"
#include "storaged/store/private.h"
#include "storaged/store/shown_hash.h"
#include "storaged/store/system.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/pager_private.h"

#define TEXT(text) ((struct bytes){(const uint8_t *)(text), sizeof(text) - 1})
#define LEASE "\0\0\0\0\0\0\0\7"
#define OTHER "\0\0\0\0\0\0\0\10"
#define LEASE_VALUE "\7\0\0\0\0\0\0\0"

static struct store *store;
static struct buffer command, findings;
static uint64_t token; /* its number */

/* ---- the store ---- */

static void run_as(uint64_t client)
{
    struct buffer bytes = {0};
    struct command_result result;
    envelope_encode(&bytes, &(struct envelope){
                                .key_budget = KEY_BUDGET_MAX, .token = client, .lease_seed = 1000});
    buffer_append(&bytes, command.bytes, command.length);
    struct apply_entry entry = {1, ENTRY_COMMAND, bytes.bytes, bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    buffer_free(&bytes);
    buffer_free(&command);
}

static void put_leased(const char *key, struct key_lease lease)
{
    command_encode(&command, &(struct command){COMMAND_PUT, .key = (const uint8_t *)key,
                                               .key_bytes = strlen(key), .lease = lease});
    run_as(TOKEN_ADMIN);
}

static void add_users(void)
{
    static const enum auth_action actions[] = {AUTH_ADD_USER, AUTH_ADD_ROLE, AUTH_GRANT_ROLE,
                                               AUTH_ENABLE};
    for (unsigned i = 0; i < sizeof(actions) / sizeof(*actions); i++) {
        auth_change_encode(&command, &(struct auth_change){actions[i], .user = USER_ROOT.bytes,
                                                           .role = USER_ROOT.bytes, .user_bytes = 4,
                                                           .role_bytes = 4});
        run_as(TOKEN_ADMIN);
    }
}

static void add_leases(void)
{
    uint8_t deadline[LEASE_DEADLINE_BYTES] = {7, [8] = 99};
    lease_grant_as_encode(&command, &(struct lease_grant_as){.ttl_ms = 5000, .id = 7});
    run_as(token);
    put_leased("a", (struct key_lease){.id = 7});
    put_leased("b", (struct key_lease){.id = 7});
    put_leased("own", (struct key_lease){.ttl_ms = 5000});
    save_deadlines_encode(&command, &(struct save_deadlines){.deadlines = deadline,
                                                             .deadlines_bytes = sizeof(deadline)});
    run_as(TOKEN_ADMIN);
    for (unsigned i = 0; i < 2; i++) {
        lock_command_encode(&command, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                             .is_waiting = true,
                                                             .ttl_ms = 5000,
                                                             .name = (const uint8_t *)"x",
                                                             .name_bytes = 1});
        run_as(TOKEN_ADMIN);
    }
}

/* The origin of the first key is a separate record. */
static void begin(void)
{
    enter_folder();
    store = open_store();
    count_versions_encode(&command, &(struct count_versions){});
    run_as(TOKEN_ADMIN);
    for (unsigned i = 0; i < 2; i++)
        put_leased("twice", (struct key_lease){0});
    require_version(store, 10);
    compact_encode(&command, &(struct forget_before){2});
    run_as(TOKEN_ADMIN);
    once_encode(&command,
                &(struct once){.is_stored = true, .key = (const uint8_t *)"id", .key_bytes = 2});
    put_leased("once", (struct key_lease){0});
    token_create_encode(&command, &(struct token){.id = "token"});
    run_as(TOKEN_ADMIN);
    token = store_applied_index(store);
    add_users();
    add_leases();
    check_state(store);
}

static void end(void)
{
    store_close(store);
    buffer_free(&findings);
    leave_folder();
}

static void collect(void *context, const char *line)
{
    (void)context;
    buffer_printf(&findings, "%s\n", line);
}

static long verify(void)
{
    findings.length = 0;
    long count = store_verify(store, collect, NULL);
    buffer_append(&findings, "", 1);
    return count;
}

static void expect_finding(const char *text)
{
    ck_assert_msg(verify() > 0 && strstr((char *)findings.bytes, text), "no \"%s\" in \"%s\"", text,
                  findings.bytes);
}

/* ---- records ---- */

struct copy {
    struct system_key key;
    uint64_t revision;
    struct buffer value;
};

/* The first record at or after the key. */
static bool copy_record(struct bytes key, struct copy *copy)
{
    struct tree_record record;
    if (system_find(store, key, &record) || memtable_is_log(record.key))
        return false;
    *copy = (struct copy){.revision = record.revision};
    system_append(&copy->key, record.key.bytes, record.key.length);
    buffer_reserve(&copy->value, 1);
    buffer_append(&copy->value, record.value.bytes, record.value.length);
    return true;
}

static void put_back(struct copy *copy)
{
    ck_assert_int_eq(
        system_put(store, system_bytes(&copy->key), copy->revision, buffer_bytes(&copy->value)), 0);
    buffer_free(&copy->value);
    check_state(store);
}

/* Nothing refers to a record of the other kinds. */
START_TEST(test_verify_finds_each_missing_record)
{
    char kinds[32] = "";
    struct system_key at = system_key_of('A', NULL, NULL);
    begin();
    for (struct copy copy; copy_record(system_bytes(&at), &copy); put_back(&copy)) {
        char kind[] = {(char)copy.key.bytes[0], 0};
        ck_assert_int_eq(system_remove(store, system_bytes(&copy.key)), 0);
        ck_assert_msg(verify() > 0 || strstr("IJOTV", kind), "%s is not missed", kind);
        kinds[strlen(kinds)] = strstr(kinds, kind) ? '\0' : kind[0];
        at = copy.key;
        system_append(&at, "", 1);
    }
    ck_assert_str_eq(kinds, "ABCEIJKLNOPQRSTUVW");
    end();
}
END_TEST

/* No length may make a check read beyond a record. */
START_TEST(test_verify_survives_all_lengths)
{
    static const size_t lengths[] = {1, 2, 8, 9, 10, 11, 12, 13, 17, 264, 266, 1026, 1034, 1040};
    const size_t count = sizeof(lengths) / sizeof(*lengths);
    uint8_t key[LIMIT_STORED_KEY_BYTES_MAX];
    begin();
    memset(key, 0xff, sizeof(key));
    memset(value, 0xff, sizeof(value));
    for (key[0] = 'A'; key[0] <= 'Z'; key[0]++)
        for (size_t i = 0; i < count * count; i++) {
            struct bytes name = {key, lengths[i / count]};
            ck_assert_int_eq(
                system_put(store, name, 1, (struct bytes){value, lengths[i % count] - 1}), 0);
            ck_assert_int_ge(verify(), name.length == sizeof(key));
            ck_assert_int_eq(system_remove(store, name), 0);
        }
    end();
}
END_TEST

START_TEST(test_verify_names_wrong_records)
{
    const struct {
        struct bytes key, value;
        const char *finding;
    } rows[] = {
        {TEXT("Z\n\\"), TEXT(""), "system record Z\\x0a\\x5c: its kind is unknown"},
        {TEXT("Aa"), TEXT("short"), "Aa: its length is wrong"},
        {TEXT("C"), TEXT("half"), "C: its length is wrong"},
        {TEXT("Q\2x" LEASE), TEXT(""), "its length is wrong"},
        {TEXT("Agone"), TEXT(LEASE_VALUE), "Agone: its key is missing"},
        {TEXT("Aonce"), TEXT(OTHER), "Aonce: its lease is missing"},
        {TEXT("Aonce"), TEXT(LEASE_VALUE), "Aonce: its lease does not have the key"},
        {TEXT("Aown"), TEXT(LEASE_VALUE), "it is not the lease of exactly its own key"},
        {TEXT("K" OTHER "a"), TEXT(""), "a: its key does not have this lease"},
        {TEXT("L" LEASE), TEXT(OTHER "\3\0\0\0"), "\\x07: its number of keys is wrong"},
        {TEXT("N"), TEXT(LEASE_VALUE), "the stored number of leases is 7 instead of 4"},
        {TEXT("O" OTHER), TEXT("?"), "\\x08: its lease is missing"},
        {TEXT("P" OTHER), TEXT("?"), "\\x08: its value is invalid"},
        {TEXT("Q\1x" LEASE), TEXT(""), "\\x07: its lease does not have this lock"},
        {TEXT("Q\1x" LEASE), TEXT(""), "exactly the first lease of a queue must hold the lock"},
        {TEXT("W" LEASE), TEXT(OTHER "x"), "\\x07: it is not in the lock's queue"},
        {TEXT("W" OTHER), TEXT(OTHER "x"), "\\x08: its lease is missing"},
        {TEXT("Rother"), TEXT(""), "the stored number of roles is 1 instead of 2"},
        {TEXT("Uother"), TEXT("?"), "the stored number of users is 1 instead of 2"},
        {TEXT("Rroot"), TEXT("?"), "the stored size of users and roles"},
        {TEXT("S"), TEXT("?"), "S: its value is invalid"},
        {TEXT("Vgone"), TEXT(LEASE LEASE), "Vgone: its key is missing, or has another origin"},
        {TEXT("Vonce"), TEXT(LEASE LEASE), "Vonce: its key is missing, or has another origin"},
    };
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        begin();
        ck_assert_int_eq(system_put(store, rows[i].key, 7, rows[i].value), 0);
        expect_finding(rows[i].finding);
        end();
    }
}
END_TEST

START_TEST(test_records_survive_etcds_format)
{
    struct exporter *exporter;
    struct buffer snapshot = {0};
    struct restored restored;
    struct error error = {""};
    uint64_t leases;
    begin();
    struct view *view = store_borrow_view(store);
    int code = export_begin(&exporter, store, view, ".");
    while (!code)
        code = export_step(exporter, &snapshot);
    ck_assert_int_eq(code, EXPORT_END);
    export_free(exporter);
    view_close(view);
    store_close(store);
    write_file(snapshot.bytes, snapshot.length);
    buffer_free(&snapshot);
    ck_assert_int_eq(rename(TREE_FILE, "etcd.db"), 0);
    ck_assert_msg(!restore_file("etcd.db", TREE_FILE, &restored, &error), "%s", error.text);
    store = open_store();
    ck_assert(!leases_count(store, &leases) && leases == 4 && store->has_owned_leases);
    ck_assert_msg(!verify(), "%s", findings.bytes);
    end();
}
END_TEST

/* ---- derived facts ---- */

static void count_live_size(void)
{
    while (live_size_step(store))
        ;
}

START_TEST(test_verify_finds_each_wrong_fact)
{
    begin();
    count_live_size();
#define FACT(member)                                                                               \
    {                                                                                              \
#member, &store->member, sizeof(store->member)                                             \
    }
    const struct {
        const char *name;
        void *at;
        size_t bytes;
    } facts[] = {
        FACT(keys),
        FACT(state_hash),
        FACT(has_leased_keys),
        FACT(has_lease_clock),
        FACT(has_owned_leases),
        FACT(lease_id_max),
        FACT(locks_index),
        FACT(counts_versions),
        FACT(compacted),
        FACT(has_separate_origins),
        FACT(has_tokens),
        FACT(is_auth_enabled),
        FACT(tokens_index),
        FACT(version_min),
        FACT(names_expiry),
        FACT(may_write_origins),
        FACT(live_size.bytes),
    };
    for (unsigned i = 0; i < sizeof(facts) / sizeof(*facts); i++) {
        memcpy(value, facts[i].at, facts[i].bytes);
        memset(facts[i].at, 0, facts[i].bytes);
        expect_finding(facts[i].name);
        memcpy(facts[i].at, value, facts[i].bytes);
        check_state(store);
    }
    store->admitted_token = 1;
    expect_finding("admitted_token");
    end();
}
END_TEST

START_TEST(test_verify_completes_a_pending_count_only_for_itself)
{
    begin();
    for (unsigned i = 0; i < 2 * LIVE_SIZE_STEP_KEYS; i++) {
        snprintf((char *)value, sizeof(value), "key%u", i);
        put_leased((char *)value, (struct key_lease){0});
    }
    ck_assert(live_size_step(store));
    uint64_t counted = live_size_bytes(store);
    check_state(store);
    ck_assert(!live_size_is_complete(store) && live_size_bytes(store) == counted);
    store->live_size.bytes++;
    expect_finding("live_size.bytes");
    end();
}
END_TEST

static void replace_by(const char *path)
{
    struct pager *old;
    struct error error = {""};
    count_live_size();
    ck_assert_msg(!store_reopen(store, path, &old, &error), "%s", error.text);
    pager_close(old);
    ck_assert_msg(!verify(), "%s", findings.bytes);
}

static void set_clock(uint64_t time_ms)
{
    uint8_t time[8];
    wire_store_u64(time, time_ms);
    ck_assert_int_eq(store_apply(store, &(struct apply_entry){1, ENTRY_CLOCK, time, sizeof(time)},
                                 &(struct command_result){0}),
                     0);
}

/* Also those that store_verify cannot derive from the records. */
START_TEST(test_facts_follow_a_snapshot)
{
    uint8_t shown[2][STATE_HASH_BYTES];
    begin();
    set_clock(5000);
    put_leased("once", (struct key_lease){0});
    checkpoint(store);
    shown_hash_get(store, shown[0]);
    ck_assert_int_eq(rename(TREE_FILE, "full.db"), 0);
    store_close(store);

    store = open_store();
    token_create_encode(&command, &(struct token){.id = "other", .hash = {1}});
    run_as(TOKEN_ADMIN);
    shown_hash_get(store, shown[1]);
    replace_by("full.db");
    shown_hash_get(store, shown[1]);
    ck_assert_mem_eq(shown[0], shown[1], STATE_HASH_BYTES);
    ck_assert_uint_eq(store_clock_ms(store), 5000);

    while (!store->mark_index)
        put_leased("once", (struct key_lease){0});
    store->admitted_token = token;
    replace_by(TREE_FILE);
    ck_assert_uint_eq(store->mark_index, 0);
    ck_assert_ptr_null(history_at(store_history(store), history_find(store_history(store), 0, 0)));
    end();
}
END_TEST

/* ---- large and damaged stores ---- */

static void add_many_leases(unsigned count)
{
    char key[300];
    for (unsigned i = 0; i < count; i++) {
        snprintf(key, sizeof(key), "%0250u", i);
        put_leased(key, i % 4 ? (struct key_lease){.ttl_ms = 5000} : (struct key_lease){.id = 7});
    }
    checkpoint(store);
    store_close(store);
    store = open_store();
}

START_TEST(test_verify_takes_no_damaged_page_for_a_finding)
{
    size_t bytes;
    unsigned failures = 0;
    struct error error;
    begin();
    add_many_leases(60);
    store_close(store);
    uint8_t *file = read_file(&bytes);
    for (size_t at = (size_t)PAGE_METAS * PAGE_BYTES + 100; at < bytes; at += PAGE_BYTES) {
        if (!page_type(file + at - 100))
            continue;
        file[at] ^= 1;
        write_file(file, bytes);
        file[at] ^= 1;
        long code = tools_check_records(TREE_FILE, collect, NULL, &error);
        ck_assert_msg(!code || (code == -EBADMSG && strstr(error.text, "page")), "%ld", code);
        ck_assert_uint_eq(findings.length, 0);
        failures += code != 0;
        if (store_open(&store, TREE_FILE, &error))
            continue;
        ck_assert_int_le(store_verify(store, collect, NULL), code);
        ck_assert_uint_eq(findings.length, 0);
        store_close(store);
    }
    ck_assert_uint_gt(failures, 10);
    free(file);
    store = NULL;
    end();
}
END_TEST

static void require_few_pages(void *context, const char *line)
{
    (void)context, (void)line;
    ck_assert_uint_lt(pager_verified_pages(store->pager), 3 * PAGER_VERIFIED_PAGES_SOFT + 100);
}

/* The findings show the memory during the check. Each of its three passes may leave some pages. */
START_TEST(test_verify_releases_its_pages)
{
    begin();
    store_limit_history(store, 0, 0);
    add_many_leases(36000);
    ck_assert_uint_gt(freemap_used(pager_freemap(store->pager)), 4ul * PAGER_VERIFIED_PAGES_SOFT);
    ck_assert_int_eq(system_put(store, TEXT("M"), 1, TEXT("")), 0);
    store->keys++;
    ck_assert_int_eq(store_verify(store, require_few_pages, NULL), 2);
    end();
}
END_TEST

UNIT_MAIN("verify", test_verify_finds_each_missing_record, test_verify_survives_all_lengths,
          test_verify_names_wrong_records, test_records_survive_etcds_format,
          test_verify_finds_each_wrong_fact, test_verify_completes_a_pending_count_only_for_itself,
          test_facts_follow_a_snapshot, test_verify_takes_no_damaged_page_for_a_finding,
          test_verify_releases_its_pages)
