/* Create revisions and versions, as system records and in the records of the keys, and the
 * migration between them. A store that stays in the format of 0.3 provides the expected hashes. */
#include "tests/unit/storaged/harness.h"

#include "storaged/offline/restore.h"
#include "storaged/store/lineage.h"
#include "storaged/store/system.h"

#define KEYS 400u
#define ENTRIES 6000u
#define OLD_RELEASE 6u
#define NEW_RELEASE 7u

static struct {
    struct origin origin;
    uint64_t revision;
    size_t value_bytes;
} expected[KEYS];

static struct bytes key_of(unsigned number)
{
    static uint8_t key[LIMIT_KEY_BYTES_CAP];
    wire_store_u16(key, htobe16((uint16_t)number));
    return (struct bytes){key, number % 50 ? 2 + number % 20 : sizeof(key)};
}

static size_t inline_bytes_max(unsigned number)
{
    return RECORD_BYTES_MAX - LEAF_RECORD_BYTES - key_of(number).length;
}

static void write_key(struct store *store, unsigned number, size_t value_bytes)
{
    struct bytes key = key_of(number);
    fill_value(value, value_bytes, number);
    expected[number].revision = put(store, key.bytes, key.length, value, value_bytes).revision;
    expected[number].value_bytes = value_bytes;
    if (!expected[number].origin.version++)
        expected[number].origin.created = expected[number].revision;
}

/* Many values are just too large for a leaf, or just not. */
static void change_key(struct store *store)
{
    unsigned number = random_next() % 8 ? (unsigned)(random_next() % KEYS) : 0;
    size_t sizes[] = {0,
                      20,
                      100,
                      9000,
                      inline_bytes_max(number),
                      inline_bytes_max(number) + 3 - random_next() % 12};
    if (!number || random_next() % 10) {
        write_key(store, number, sizes[random_next() % (sizeof(sizes) / sizeof(*sizes))]);
        return;
    }
    (void)del(store, key_of(number).bytes, key_of(number).length);
    expected[number].origin = (struct origin){0};
}

static void check_keys(struct store *store)
{
    struct lineages lineages = lineages_now(store);
    for (unsigned i = 0; i < KEYS; i++) {
        struct tree_record record;
        struct lineage found;
        int code = store_get(store, key_of(i), &record);
        ck_assert_int_eq(code, expected[i].origin.version ? 0 : STORE_NOT_FOUND);
        if (code)
            continue;
        fill_value(value, expected[i].value_bytes, i);
        ck_assert(!node_compare(record.value, (struct bytes){value, expected[i].value_bytes}));
        ck_assert_uint_eq(record.revision, expected[i].revision);
        ck_assert_int_eq(lineage_read(&lineages, &record, &found), 0);
        ck_assert_uint_eq(found.created, expected[i].origin.created);
        ck_assert_uint_eq(found.version, expected[i].origin.version);
    }
}

static void begin_counting(struct store *store, uint16_t release)
{
    struct command_result result;
    const uint8_t command = COMMAND_COUNT_VERSIONS;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = &command, .data_bytes = 1};
    require_version(store, release);
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    memset(expected, 0, sizeof(expected));
    random_state = 7;
}

/* Afterwards the store has origins of both kinds. */
static void begin_migration(struct store *store)
{
    begin_counting(store, OLD_RELEASE);
    for (unsigned i = 0; i < 4 * KEYS; i++) {
        if (i == 7 * KEYS / 2)
            require_version(store, NEW_RELEASE);
        change_key(store);
    }
    ck_assert(system_has(store, ORIGIN_SYSTEM_KEY) && pager_has_origins(store_pager(store)));
}

static struct store *restart(struct store *store)
{
    checkpoint(store);
    store_close(store);
    check_clean();
    return open_store();
}

/* What the checkpointer does in an idle store. */
static void settle(struct store *store)
{
    while (store_has_changes(store)) {
        checkpoint(store);
        while (store_compact_step(store, 8))
            ;
    }
}

static uint64_t hash_of(struct store *store)
{
    struct applied_head head;
    store_fill_applied(store, &head);
    return wire_load_u64(head.state_hash) ^ wire_load_u64(head.state_hash + 8);
}

static void run_upgrade(uint16_t from, uint16_t to, uint64_t hashes[ENTRIES])
{
    enter_folder();
    struct store *store = open_store();
    begin_counting(store, from);
    for (unsigned i = 0; i < ENTRIES; i++) {
        if (i == ENTRIES / 2) {
            ck_assert(pager_has_origins(store_pager(store)) == (from == NEW_RELEASE));
            require_version(store, to);
        }
        change_key(store);
        if (i % 4 == 0 && lineage_is_migrating(store))
            ck_assert_int_eq(lineage_migrate(store, 1), 0);
        if (i % 440 == 0) {
            store = restart(store);
            check_keys(store);
        }
        hashes[i] = hash_of(store);
    }
    settle(store);
    store = restart(store);
    check_keys(store);
    ck_assert(pager_has_origins(store_pager(store)) == (to == NEW_RELEASE));
    ck_assert(system_has(store, ORIGIN_SYSTEM_KEY) == (to != NEW_RELEASE));
    store_close(store);
    leave_folder();
}

START_TEST(test_origins_have_the_same_hash_in_all_formats)
{
    static uint64_t old[ENTRIES], found[ENTRIES];
    static const uint16_t releases[] = {0, OLD_RELEASE, NEW_RELEASE};
    run_upgrade(OLD_RELEASE, OLD_RELEASE, old);
    for (unsigned i = 0; i < sizeof(releases) / sizeof(*releases); i++) {
        run_upgrade(releases[i], NEW_RELEASE, found);
        ck_assert(!memcmp(old, found, sizeof(old)));
    }
}
END_TEST

START_TEST(test_origins_migrate_in_steps_without_writes)
{
    enter_folder();
    struct store *store = open_store();
    begin_migration(store);
    uint64_t hash = hash_of(store);
    store = restart(store);
    ck_assert_uint_eq(pager_dirty_bytes(store_pager(store)), 0); /* opening migrates nothing */
    unsigned steps = 0;
    for (; store_has_changes(store) && lineage_is_migrating(store); steps++) {
        checkpoint(store);
        (void)store_compact_step(store, 8);
        ck_assert_uint_le(pager_dirty_bytes(store_pager(store)) / PAGE_BYTES, 24);
    }
    ck_assert_uint_gt(steps, 12);
    store = restart(store);
    ck_assert(!system_has(store, ORIGIN_SYSTEM_KEY));
    ck_assert_uint_eq(hash_of(store), hash);
    check_keys(store);
    store_close(store);
    leave_folder();
}
END_TEST

/* The receiver does not know yet which release the cluster requires. */
START_TEST(test_origins_reach_a_new_node_while_they_migrate)
{
    struct harness harness;
    struct capture *capture = memory_new_zeroed(1, sizeof(*capture));
    enter_folder();
    harness_open(&harness);
    begin_migration(harness.storaged.store);
    struct snapshot_opened opened = harness_open_snapshot(&harness, UINT32_MAX);
    capture_head(&harness, &opened, capture);
    while (lineage_is_migrating(harness.storaged.store))
        ck_assert_int_eq(lineage_migrate(harness.storaged.store, 8), 0);
    capture_chunks(&harness, opened.view, 0, capture);
    capture_check(capture);
    harness_close(&harness);
    ck_assert_int_eq(unlink(TREE_FILE), 0);
    harness_open(&harness);
    harness_install(&harness, capture);
    harness_check_is(&harness, capture);
    check_keys(harness.storaged.store);
    ck_assert(pager_has_origins(store_pager(harness.storaged.store)));
    ck_assert(lineage_is_migrating(harness.storaged.store));
    harness_close(&harness);
    check_clean();
    capture_free(capture);
    leave_folder();
}
END_TEST

static struct store *restore_from(const char *source)
{
    struct restored restored;
    struct error error = {""};
    (void)unlink(TREE_FILE);
    ck_assert_msg(!restore_file(source, TREE_FILE, &restored, &error), "%s", error.text);
    check_clean();
    struct store *store = open_store();
    check_keys(store);
    return store;
}

START_TEST(test_origins_are_restored_from_a_store_and_a_dump)
{
    struct error error = {""};
    enter_folder();
    struct store *store = open_store();
    begin_migration(store);
    uint64_t hash = hash_of(store);
    store_close(restart(store));
    FILE *dump = fopen("dump", "we");
    ck_assert_int_eq(tools_dump(TREE_FILE, dump, &error), 0);
    ck_assert_int_eq(fclose(dump), 0);
    ck_assert_int_eq(rename(TREE_FILE, "store/copy"), 0);
    store = restore_from("store/copy");
    ck_assert_uint_eq(hash_of(store), hash);
    store_close(store);
    store = restore_from("dump");
    for (unsigned i = 0; i < KEYS; i++)
        change_key(store);
    check_keys(store);
    ck_assert(!system_has(store, ORIGIN_SYSTEM_KEY));
    store_close(restart(store));
    leave_folder();
}
END_TEST

START_TEST(test_origins_in_a_dump_must_be_possible)
{
    static const char *const members[] = {
        "\"version\":2",
        "\"create_revision\":2",
        "\"create_revision\":6,\"version\":2",
        "\"create_revision\":4,\"version\":1",
        "\"create_revision\":4,\"version\":9223372036854775808",
    };
    enter_folder();
    for (unsigned i = 0; i < sizeof(members) / sizeof(*members); i++) {
        struct buffer text = {0};
        struct error error = {""};
        buffer_printf(&text, "{\"key\":\"a\",\"value\":\"\",\"revision\":5,%s}\n", members[i]);
        FILE *in = fmemopen(text.bytes, text.length, "r");
        ck_assert_int_eq(restore_dump(TREE_FILE, in, &error), TOOLS_FAILED);
        ck_assert_msg(strstr(error.text, "must be"), "%s", error.text);
        (void)fclose(in);
        buffer_free(&text);
    }
    leave_folder();
}
END_TEST

START_TEST(test_origins_are_absent_without_counting)
{
    enter_folder();
    struct store *store = open_store();
    require_version(store, NEW_RELEASE);
    write_key(store, 1, 10);
    write_key(store, 1, 10);
    settle(store);
    ck_assert(!pager_has_origins(store_pager(store)) && !system_has(store, ORIGIN_SYSTEM_KEY));
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_origins_format_golden)
{
    static const uint8_t golden[] = {1, 0x20, 7,   0,    0, 0, 0, 9, 0, 0,
                                     0, 0,    'k', 0x0a, 3, 2, 1, 5, 4, 'v'};
    uint8_t page[PAGE_BYTES] = {0};
    struct tree_record record =
        record_of((struct bytes){golden + 12, 1}, 9u << 24, (struct bytes){golden + 19, 1});
    record.origin = (struct origin){0x010203, 0x0405};
    page_begin(page, PAGE_LEAF, 2, 1, 0);
    uint8_t *at = node_insert(page, 0, record_bytes(&record), record.key);
    record_write(at, &record, (struct page_ref){0});
    ck_assert_mem_eq(at, golden, sizeof(golden));
    ck_assert(node_is_sound(page));
    at[13] += 2; /* the origin ends after the record */
    ck_assert(!node_is_sound(page));
    for (unsigned bit = 0; bit < 64; bit++) {
        struct origin origin = {UINT64_MAX >> bit, 1ull << bit};
        origin_encode(page, origin);
        struct origin found = origin_decode(page);
        ck_assert_uint_eq(origin_bytes_at(page), origin_bytes(origin));
        ck_assert_mem_eq(&found, &origin, sizeof(origin));
    }
}
END_TEST

UNIT_MAIN("origins", test_origins_have_the_same_hash_in_all_formats,
          test_origins_migrate_in_steps_without_writes,
          test_origins_reach_a_new_node_while_they_migrate,
          test_origins_are_restored_from_a_store_and_a_dump,
          test_origins_in_a_dump_must_be_possible, test_origins_are_absent_without_counting,
          test_origins_format_golden)
