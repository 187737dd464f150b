#include "tests/unit/storaged/harness.h"

#include "storaged/store/system.h"

/* The system tree in checkpoints, in the file, and in snapshots. */

#define RECORDS 2000u
#define META_FREE_MAP 112u
#define META_SYSTEM_ROOT 4048u

static struct harness harness;

/* One key in ten has the greatest length. No module uses the letter "s". */
static struct bytes key_of(unsigned i)
{
    static uint8_t key[LIMIT_STORED_KEY_BYTES_MAX];
    memset(key, 's', sizeof(key));
    wire_store_u32(key + 1, i);
    return (struct bytes){key, i % 10 ? 9 : sizeof(key)};
}

static struct bytes value_of(unsigned i, uint32_t seed)
{
    size_t bytes = i == 7 ? 9000 : i % 50;
    fill_value(value, bytes, i + seed);
    return (struct bytes){value, bytes};
}

/* Writes all records as part of the next entry. */
static void put_records(struct store *store, uint32_t seed)
{
    uint64_t revision = store_applied_index(store) + 1;
    for (unsigned i = 0; i < RECORDS; i++)
        ck_assert_int_eq(system_put(store, key_of(i), revision, value_of(i, seed)), 0);
    (void)put(store, "key", 3, "value", 5);
}

static void remove_records(struct store *store)
{
    for (unsigned i = 0; i < RECORDS; i++)
        ck_assert_int_eq(system_remove(store, key_of(i)), 0);
    ck_assert_int_eq(system_remove(store, key_of(0)), STORE_NOT_FOUND);
    (void)put(store, "key", 3, "value", 5);
}

static void check_records(struct store *store, uint32_t seed)
{
    for (unsigned i = 0; i < RECORDS; i++) {
        struct tree_record record;
        ck_assert_int_eq(system_get(store, key_of(i), &record), 0);
        struct bytes expected = value_of(i, seed);
        ck_assert_uint_eq(record.value.length, expected.length);
        if (expected.length)
            ck_assert_mem_eq(record.value.bytes, expected.bytes, expected.length);
    }
}

/* Returns the number of the page to which the newest meta page refers at this offset. */
static uint64_t page_of_meta(size_t offset)
{
    size_t length;
    uint8_t *bytes = read_file(&length);
    bool second = wire_load_u64(bytes + PAGE_BYTES + 16) > wire_load_u64(bytes + 16);
    uint64_t page = wire_load_u64(bytes + second * PAGE_BYTES + offset);
    free(bytes);
    return page;
}

static struct store *reopen(struct store *store)
{
    checkpoint(store);
    store_close(store);
    check_pages();
    return open_store();
}

START_TEST(test_system_records_survive_a_restart)
{
    without_memtable();
    struct store_status without, before, after;
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "key", 3, "value", 5);
    store = reopen(store);
    ck_assert_uint_eq(store_trees(store)[TREE_SYSTEM].root.number, 0);
    ck_assert_uint_eq(page_of_meta(META_SYSTEM_ROOT), 0);
    store_fill_status(store, &without);
    put_records(store, 1);
    store_fill_status(store, &before);
    store = reopen(store);
    store_fill_status(store, &after);
    ck_assert_mem_eq(before.state_hash, after.state_hash, 16);
    ck_assert_uint_eq(after.keys, 1);
    check_records(store, 1);
    put_records(store, 2);
    store = reopen(store);
    check_records(store, 2);

    /* Without records, the file and the state hash are as if there had never been any. */
    (void)del(store, "key", 3);
    remove_records(store);
    ck_assert_uint_eq(store_trees(store)[TREE_SYSTEM].root.number, 0);
    store = reopen(store);
    ck_assert_uint_eq(store_trees(store)[TREE_SYSTEM].root.number, 0);
    ck_assert_uint_eq(page_of_meta(META_SYSTEM_ROOT), 0);
    store_fill_status(store, &after);
    uint8_t expected[16] = {0};
    struct tree_record record =
        record_of((struct bytes){(const uint8_t *)"key", 3}, after.applied_index,
                  (struct bytes){(const uint8_t *)"value", 5});
    state_hash_add(expected, &record);
    ck_assert_mem_eq(after.state_hash, expected, 16);
    store_close(store);
    leave_folder();
}
END_TEST

static void ignore(void *context, const char *line)
{
    (void)context;
    (void)line;
}

/* The check finds a damaged page. If it is the root, the commit before is used. */
START_TEST(test_system_damaged_page_is_found)
{
    struct error error = {""};
    struct tree_record record;
    size_t length;
    enter_folder();
    struct store *store = open_store();
    put_records(store, 1);
    checkpoint(store);
    put_records(store, 2);
    store_close(reopen(store));
    uint64_t root = page_of_meta(META_SYSTEM_ROOT);
    uint8_t *bytes = read_file(&length);
    uint64_t child = branch_child(bytes + root * PAGE_BYTES, 0).number;
    free(bytes);

    flip_bit(NULL, child);
    ck_assert_int_gt(tools_check(TREE_FILE, ignore, NULL, NULL, &error), 0);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EBADMSG);
    flip_bit(NULL, child);
    store = open_store();
    ck_assert_uint_eq(store_applied_index(store), 2);
    flip_bit(store, child);
    ck_assert_int_eq(system_get(store, key_of(0), &record), -EBADMSG);
    store_close(store);

    flip_bit(NULL, child); /* restores it */
    check_pages();
    flip_bit(NULL, root);
    store = open_store();
    ck_assert_uint_eq(store_applied_index(store), 1);
    check_records(store, 1);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_system_pages_stay_in_use_if_the_free_map_is_lost)
{
    enter_folder();
    struct store *store = open_store();
    put_records(store, 1);
    store_close(reopen(store));
    flip_bit(NULL, page_of_meta(META_FREE_MAP));
    store = open_store();
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < 1000; i++)
            (void)put(store, &i, sizeof(i), "value", 5);
        checkpoint(store);
        check_pages();
    }
    store = reopen(store);
    check_records(store, 1);
    store_close(store);
    leave_folder();
}
END_TEST

/* The system records are at the end of the file when the keys before them are deleted. */
START_TEST(test_system_pages_do_not_prevent_truncation)
{
    enum { KEYS = 500, PAGES = KEYS * 5 };
    enter_folder();
    struct store *store = open_store_without_history();
    for (unsigned i = 0; i < KEYS; i++)
        (void)put(store, &i, sizeof(i), value, 5 * PAGE_BYTES - PAGE_HEADER_BYTES);
    checkpoint(store);
    put_records(store, 1);
    checkpoint(store);
    ck_assert_uint_gt(page_of_meta(META_SYSTEM_ROOT), PAGES);
    for (unsigned i = 0; i < KEYS; i++)
        (void)del(store, &i, sizeof(i));
    while (store_has_changes(store)) {
        while (store_compact_step(store, 3))
            ;
        checkpoint(store);
    }
    struct stat status;
    ck_assert_int_eq(stat(TREE_FILE, &status), 0);
    ck_assert_int_lt(status.st_size, PAGES / 2 * PAGE_BYTES);
    store = reopen(store);
    check_records(store, 1);
    store_close(store);
    leave_folder();
}
END_TEST

/* Records that change while the snapshot is being read are sent as they were before. */
static struct capture *capture_records(unsigned keys)
{
    struct capture *capture = memory_new_zeroed(1, sizeof(*capture));
    enter_folder();
    harness_open(&harness);
    struct store *store = harness.storaged.store;
    if (keys)
        fill_store(store, keys, 1);
    put_records(store, 1);
    if (!keys)
        (void)del(store, "key", 3);
    struct snapshot_opened opened = harness_open_snapshot(&harness, 60000);
    capture_head(&harness, &opened, capture);
    put_records(store, 2);
    remove_records(store);
    capture_chunks(&harness, opened.view, 0, capture);
    harness_close_snapshot(&harness, opened.view);
    harness_close(&harness);
    leave_folder();
    return capture;
}

START_TEST(test_system_records_are_in_snapshots)
{
    for (unsigned keys = 0; keys <= 3000; keys += 3000) {
        struct capture *capture = capture_records(keys);
        enter_folder();
        harness_open(&harness);
        harness_install(&harness, capture);
        harness_check_is(&harness, capture);
        check_pages();
        check_records(harness.storaged.store, 1);
        put_records(harness.storaged.store, 2);
        harness_close(&harness);
        check_pages();
        struct store *store = open_store();
        check_records(store, 2);
        store_close(store);
        leave_folder();
        capture_free(capture);
    }
}
END_TEST

UNIT_MAIN("system", test_system_records_survive_a_restart, test_system_damaged_page_is_found,
          test_system_pages_stay_in_use_if_the_free_map_is_lost,
          test_system_pages_do_not_prevent_truncation, test_system_records_are_in_snapshots)
