#include "tests/unit/storaged/fixture.h"

#include <endian.h>

/* Prints figures for information. */
START_TEST(test_tree_many_keys_and_reused_pages)
{
    enum { COUNT = 20000 };
    uint8_t key[16] = {0};
    enter_folder();
    memset(value, 'v', 100);
    struct store *store = open_store_without_history();
    random_state = 42;
    uint64_t before_us = clock_monotonic_us();
    for (unsigned i = 0; i < COUNT; i++) {
        wire_store_u64(key, i * 0x9e3779b97f4a7c15ull);
        (void)put(store, key, sizeof(key), value, 100);
        if (i % 4000 == 0)
            checkpoint(store);
    }
    checkpoint(store);
    uint64_t put_us = clock_monotonic_us() - before_us;
    before_us = clock_monotonic_us();
    for (unsigned i = 0; i < COUNT; i++) {
        struct tree_record record;
        wire_store_u64(key, i * 0x9e3779b97f4a7c15ull);
        ck_assert_int_eq(store_get(store, (struct bytes){key, sizeof(key)}, &record), 0);
    }
    uint64_t get_us = clock_monotonic_us() - before_us;
    struct store_status status;
    store_fill_status(store, &status);
    uint64_t full_bytes = status.file_bytes;
    fprintf(stderr, "%u keys: %.2f us a put, %.2f us a get, %.0f file bytes a key\n", COUNT,
            (double)put_us / (double)COUNT, (double)get_us / (double)COUNT,
            (double)full_bytes / (double)COUNT);
    for (unsigned round = 0; round < 5; round++) {
        for (unsigned i = 0; i < COUNT; i++) {
            wire_store_u64(key, i * 0x9e3779b97f4a7c15ull);
            (void)del(store, key, sizeof(key));
        }
        checkpoint(store);
        for (unsigned i = 0; i < COUNT; i++) {
            wire_store_u64(key, i * 0x9e3779b97f4a7c15ull);
            (void)put(store, key, sizeof(key), value, 100);
        }
        checkpoint(store);
    }
    store_fill_status(store, &status);
    ck_assert_uint_le(status.file_bytes, full_bytes * 5 / 2);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* Leaves with random keys are 80 % full, because a full leaf moves records to its neighbours before
 * it is split. Records that are too large for this can still be stored. */
START_TEST(test_tree_random_keys_fill_their_leaves)
{
    enum { COUNT = 30000 };
    uint8_t key[16] = {0};
    enter_folder();
    struct store *store = open_store_without_history();
    random_state = 43;
    for (unsigned i = 0; i < COUNT; i++) {
        wire_store_u64(key, random_next());
        (void)put(store, key, sizeof(key), value, 100);
    }
    struct store_status status;
    store_fill_status(store, &status);
    double record_bytes = LEAF_RECORD_BYTES + sizeof(key) + 100 + SLOT_BYTES;
    double pages = (double)(pager_pages(store_pager(store)) - PAGE_METAS);
    ck_assert_double_ge((double)COUNT * record_bytes / (pages * PAGE_CONTENT_BYTES), 0.75);
    for (unsigned i = 0; i < 3000; i++) {
        wire_store_u64(key, random_next());
        (void)put(store, key, 9 + random_next() % 8, value, random_next() % 2000);
    }
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* Every second number is a key. The next number to search is often near the last one. */
START_TEST(test_tree_search_near_finds_the_same)
{
    uint8_t key[4];
    struct tree_path near, path;
    unsigned number = 0, found = 0;
    random_state = 7;
    enter_folder();
    struct store *store = open_store_without_history();
    struct tree *tree = &store_trees(store)[TREE_KEYS];
    for (unsigned i = 0; i < 20000; i += 2) {
        wire_store_u32(key, htobe32(i));
        (void)put(store, key, sizeof(key), value, 50);
    }
    ck_assert_int_eq(tree_search(tree, (struct bytes){key, sizeof(key)}, &near), 0);
    for (unsigned i = 0; i < 20000; i++) {
        number = i % 50 ? number + (unsigned)(random_next() % 9) - 4 : (unsigned)random_next();
        wire_store_u32(key, htobe32(number % 20010));
        struct bytes searched = {key, sizeof(key)};
        ck_assert_int_eq(tree_search_near(tree, searched, &near), 0);
        ck_assert_int_eq(tree_search(tree, searched, &path), 0);
        if (near.found != path.found ||
            near.slots[tree->depth - 1] != path.slots[tree->depth - 1] ||
            near.refs[tree->depth - 1].number != path.refs[tree->depth - 1].number)
            ck_abort_msg("another place for %u", number);
        found += near.found;
    }
    ck_assert_uint_gt(found, 5000);
    store_close(store);
    leave_folder();
}
END_TEST

/* The trail is kept while the tree grows and shrinks, and while its pages are copied after a checkpoint,
 * so it is often wrong or leads nowhere. Long keys make the tree deep. */
START_TEST(test_tree_search_with_a_trail_finds_the_same)
{
    enum { KEYS = 3000, STEPS = 40000 };
    uint8_t key[900] = {0};
    struct bytes searched = {key, sizeof(key)};
    struct tree_trails trails = {0};
    unsigned number = 0, depth_max = 0;
    random_state = 8;
    enter_folder();
    struct store *store = open_store_without_history();
    for (unsigned i = 0; i < STEPS; i++) {
        struct tree plain = store_trees(store)[TREE_KEYS], guided = plain;
        struct tree_path expected, path;
        guided.trails = &trails;
        number = i % 50 ? number + (unsigned)(random_next() % 5) - 1 : (unsigned)random_next();
        wire_store_u32(key + sizeof(key) - 4, htobe32(number % KEYS));
        ck_assert_int_eq(tree_search(&guided, searched, &path), 0);
        ck_assert_int_eq(tree_search(&plain, searched, &expected), 0);
        if (path.found != expected.found ||
            memcmp(path.slots, expected.slots, plain.depth * sizeof(*path.slots)) ||
            memcmp(path.refs, expected.refs, plain.depth * sizeof(*path.refs)))
            ck_abort_msg("another place in step %u", i);
        depth_max = plain.depth > depth_max ? plain.depth : depth_max;
        if (i % (STEPS / 2) < STEPS / 8)
            (void)put(store, key, sizeof(key), value, 1);
        else
            (void)del(store, key, sizeof(key));
        if (i % 1000 == 0)
            checkpoint(store);
    }
    ck_assert_uint_gt(depth_max, 4);
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("tree", test_tree_many_keys_and_reused_pages, test_tree_random_keys_fill_their_leaves,
          test_tree_search_near_finds_the_same, test_tree_search_with_a_trail_finds_the_same)
