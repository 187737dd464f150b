/* When leaves merge, and what a merge may cost. */
#include "tests/unit/storaged/fixture.h"

#include "storaged/store/private.h"

#include <endian.h>

enum { KEYS = 6000, THIRD_BYTES = 1100 /* three such values fill a leaf */ };

static struct store *store;
static bool is_cold;

bool is_cached(const struct pager *pager, uint64_t number,
               uint64_t pages) __asm__("__wrap_pager_is_cached");
bool is_cached(const struct pager *pager, uint64_t number, uint64_t pages)
{
    (void)pager, (void)number, (void)pages;
    return !is_cold;
}

/* 0 bytes: deletes the key. */
static void set(uint32_t number, size_t bytes)
{
    uint32_t key = htobe32(number);
    (void)(bytes ? put(store, &key, sizeof(key), value, bytes) : del(store, &key, sizeof(key)));
}

static uint32_t scattered(uint32_t number)
{
    return number * 2654435761u * (2 * number + 1);
}

static uint64_t used_pages(void)
{
    return freemap_used(pager_freemap(store->pager));
}

static void begin(size_t bytes)
{
    enter_folder();
    store = open_store_without_history();
    for (uint32_t i = 0; i < KEYS; i++)
        set(scattered(i), bytes);
    checkpoint(store);
}

static void end(void)
{
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}

static void check_filled(uint64_t bytes, uint64_t percent)
{
    uint64_t record_bytes = LEAF_RECORD_BYTES + sizeof(uint32_t) + bytes + SLOT_BYTES;
    ck_assert_uint_ge(100 * store->keys * record_bytes / (used_pages() * PAGE_BYTES), percent);
}

START_TEST(test_balance_leaves_stay_filled_after_scattered_deletes)
{
    for (size_t bytes = 200; bytes <= 2000; bytes += 300) {
        begin(bytes);
        for (uint32_t i = 0; i < KEYS; i++)
            if (i % 5)
                set(scattered(i), 0);
        check_filled(bytes, 50);
        end();
    }
}
END_TEST

START_TEST(test_balance_leaves_stay_filled_if_values_shrink)
{
    begin(THIRD_BYTES);
    for (uint32_t i = 0; i < KEYS; i++)
        set(scattered(i), 100);
    check_filled(100, 50);
    end();
}
END_TEST

START_TEST(test_balance_delete_does_not_undo_the_split_of_a_put)
{
    unsigned splits = 0;
    begin(THIRD_BYTES);
    for (uint32_t i = KEYS; i < KEYS + 1000; i++) {
        uint64_t before = used_pages();
        set(scattered(i), THIRD_BYTES);
        bool has_split = used_pages() > before;
        set(scattered(i), 0);
        splits += has_split && used_pages() > before;
    }
    ck_assert_uint_gt(splits, 100); /* except where the key had a leaf of its own */
    end();
}
END_TEST

/* store_reserve provides for one leaf, and a scout fetches one. */
START_TEST(test_balance_early_merge_needs_no_further_page_and_no_disk)
{
    begin(200);
    uint64_t before = used_pages();
    for (uint32_t i = 0; i < KEYS / 2; i++) {
        struct tree *tree = &store->trees[TREE_KEYS];
        struct tree_path path;
        uint32_t key = htobe32(scattered(i));
        if (i % 100 == 0)
            checkpoint(store);
        pager_expire_verified(store->pager, (uint64_t)i * PAGER_VERIFIED_MS);
        ck_assert_int_eq(tree_search(tree, (struct bytes){(uint8_t *)&key, sizeof(key)}, &path), 0);
        const uint8_t *leaf = pager_read(store->pager, path.refs[tree->depth - 1], PAGE_LEAF);
        is_cold = i % 2 && node_used_bytes(leaf) > PAGE_BYTES / 3;
        uint64_t path_pages = pager_verified_pages(store->pager);
        uint64_t dirty = pager_dirty_bytes(store->pager), used = used_pages();
        set(scattered(i), 0);
        ck_assert_uint_le(pager_dirty_bytes(store->pager), dirty + path_pages * PAGE_BYTES);
        if (is_cold && used_pages() == used)
            ck_assert_uint_eq(pager_verified_pages(store->pager), path_pages);
    }
    is_cold = false;
    ck_assert_uint_lt(used_pages(), before / 4 * 3);
    end();
}
END_TEST

UNIT_MAIN("balance", test_balance_leaves_stay_filled_after_scattered_deletes,
          test_balance_leaves_stay_filled_if_values_shrink,
          test_balance_delete_does_not_undo_the_split_of_a_put,
          test_balance_early_merge_needs_no_further_page_and_no_disk)
