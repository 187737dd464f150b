#include "tests/unit/storaged/fixture.h"

#include "storaged/store/private.h"
#include "storaged/tree/scout.h"

#include <endian.h>

static double file_pages(void)
{
    struct stat status;
    ck_assert_int_eq(stat(TREE_FILE, &status), 0);
    return (double)status.st_size / PAGE_BYTES;
}

/* Does what storaged does without new entries: checkpoints and compaction while there is something
 * to do. */
static void write_until_idle(struct store *store)
{
    unsigned commits = 0;
    while (store_has_changes(store)) {
        while (store_compact_step(store, 3))
            ;
        checkpoint(store);
        ck_assert_uint_lt(++commits, 40); /* it must end at some point */
    }
}

static void fill(struct store *store, unsigned keys)
{
    memset(value, 'v', sizeof(value));
    for (unsigned i = 0; i < keys; i++) {
        uint32_t key = i * 2654435761u;
        (void)put(store, &key, sizeof(key), value, i % 35 == 0 ? 20000 : 200);
        if (i % 3000 == 0)
            checkpoint(store);
    }
}

/* Every tenth key remains, spread over the whole file, and so do some overflow runs. */
START_TEST(test_compact_file_shrinks_after_mass_deletes)
{
    enum { KEYS = 20000 };
    struct store_status before, after;
    enter_folder();
    struct store *store = open_store_without_history();
    fill(store, KEYS);
    write_until_idle(store);
    double full = file_pages();
    for (unsigned i = 0; i < KEYS; i++) {
        uint32_t key = i * 2654435761u;
        if (i % 10)
            (void)del(store, &key, sizeof(key));
    }
    store_fill_status(store, &before);
    write_until_idle(store);
    check_clean();
    store_fill_status(store, &after);
    ck_assert_mem_eq(before.state_hash, after.state_hash, 16);
    ck_assert_msg(file_pages() < full / 2, "%.0f of %.0f pages", file_pages(), full);
    for (unsigned i = 0; i < KEYS; i++) {
        uint32_t key = i * 2654435761u;
        struct tree_record record;
        int code = store_get(store, (struct bytes){(uint8_t *)&key, sizeof(key)}, &record);
        ck_assert_int_eq(code, i % 10 ? STORE_NOT_FOUND : 0);
        if (!code)
            ck_assert_uint_eq(record.value.length, i % 35 == 0 ? 20000 : 200);
    }
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

static uint64_t longest_cut_bytes;

static int note_cut(int fd, uint64_t bytes)
{
    uint64_t length_bytes = (uint64_t)file_pages() * PAGE_BYTES;
    if (length_bytes > bytes + longest_cut_bytes)
        longest_cut_bytes = length_bytes - bytes;
    return file_layer_system.resize(fd, bytes);
}

START_TEST(test_compact_truncates_in_steps)
{
    struct file_layer layer = file_layer_system;
    layer.resize = note_cut;
    enter_folder();
    struct store *store = open_store_without_history();
    ck_assert_int_eq(store_reserve(store, 100 << 20, 1), 0);
    (void)put(store, "a", 1, "b", 1);
    file_layer = &layer;
    write_until_idle(store);
    file_layer = &file_layer_system;
    ck_assert_uint_eq(longest_cut_bytes, 32 << 20);
    ck_assert(file_pages() < 1000);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* A round in a large file needs more checkpoints than usually follow the last entry. */
START_TEST(test_compact_finishes_a_round_of_many_commits)
{
    enum { KEYS = 20000 };
    enter_folder();
    struct store *store = open_store_without_history();
    fill(store, KEYS);
    write_until_idle(store);
    double full = file_pages();
    for (unsigned i = 0; i < KEYS; i++) {
        uint32_t key = i * 2654435761u;
        if (i % 10)
            (void)del(store, &key, sizeof(key));
    }
    unsigned commits = 0;
    for (; store_has_changes(store); commits++) {
        (void)store_compact_step(store, 1);
        checkpoint(store);
        ck_assert_uint_lt(commits, 2000);
    }
    ck_assert_uint_gt(commits, 40);
    check_clean();
    ck_assert_msg(file_pages() < full / 2, "%.0f of %.0f pages", file_pages(), full);
    store_close(store);
    leave_folder();
}
END_TEST

/* Pages of an open view do not move. They do after it has been closed. */
START_TEST(test_compact_does_not_disturb_writes_and_views)
{
    struct view *view;
    enter_folder();
    struct store *store = open_store_without_history();
    fill(store, 10000);
    write_until_idle(store);
    double full = file_pages();
    ck_assert_int_eq(store_view(store, 1000, &view), 0);
    for (unsigned i = 0; i < 10000; i++) {
        uint32_t key = i * 2654435761u;
        (void)del(store, &key, sizeof(key));
        if (i % 7 == 0)
            (void)put(store, &i, sizeof(i), "new", 3);
        if (i % 20 == 0)
            (void)store_compact_step(store, 2);
        if (i % 1000 == 0)
            checkpoint(store);
    }
    write_until_idle(store);
    check_clean();
    ck_assert(!view_is_expired(view));
    view_close(view);
    for (unsigned i = 0; i < 60; i++) {
        (void)put(store, "last", 4, &i, sizeof(i));
        while (store_compact_step(store, 64))
            ;
        checkpoint(store);
    }
    check_clean();
    ck_assert_msg(file_pages() < full / 4, "%.0f of %.0f pages", file_pages(), full);
    store_close(store);
    leave_folder();
}
END_TEST

/* If rounds do not make the file shorter, the intervals between them grow. When writes stop,
 * another round begins at once. */
START_TEST(test_compact_useless_rounds_delay_the_next_one)
{
    struct view *view;
    enter_folder();
    struct store *store = open_store_without_history();
    fill(store, 10000);
    write_until_idle(store);
    double full = file_pages();
    ck_assert_int_eq(store_view(store, 1000, &view), 0);
    for (unsigned i = 0; i < 10000; i++) {
        uint32_t key = i * 2654435761u;
        (void)del(store, &key, sizeof(key));
    }
    for (unsigned i = 0; i < 200; i++) { /* the view holds the pages at the end of the file */
        (void)put(store, "busy", 4, &i, sizeof(i));
        while (store_compact_step(store, 64))
            ;
        checkpoint(store);
    }
    ck_assert_msg(file_pages() > full / 2, "%.0f of %.0f pages", file_pages(), full);
    view_close(view);
    (void)put(store, "last", 4, "", 0);
    write_until_idle(store);
    check_clean();
    ck_assert_msg(file_pages() < full / 4, "%.0f of %.0f pages", file_pages(), full);
    store_close(store);
    leave_folder();
}
END_TEST

/* Leaves the first half of the file free, and checks each step and checkpoint that fills it. */
static void check_bounds(uint32_t keys, size_t bytes, unsigned step_pages_max)
{
    enum { LEAVES = 8 };
    struct scout scout = {0};
    without_memtable();
    enter_folder();
    struct store *store = open_store_without_history();
    for (uint32_t i = 0; i < keys; i++)
        (void)put(store, &(uint32_t){htobe32(i)}, sizeof(i), value, bytes);
    checkpoint(store);
    uint64_t full = pager_pages(store->pager), step_bytes = (uint64_t)step_pages_max * PAGE_BYTES;
    for (uint32_t i = 0; i < keys / 2; i++)
        (void)del(store, &(uint32_t){htobe32(i)}, sizeof(i));
    for (checkpoint(store); store_has_changes(store); checkpoint(store)) {
        for (bool has_more = true; has_more;) {
            uint64_t before = pager_dirty_bytes(store->pager);
            scout_begin(&scout, store->pager, UINT32_MAX);
            store_scout_compact_step(store, LEAVES);
            scout_end(&scout, store->pager);
            if (!scout.missing.length)
                ck_assert_uint_le(scout.pages, step_pages_max);
            scout_forget(&scout);
            has_more = store_compact_step(store, LEAVES);
            ck_assert_uint_le(pager_dirty_bytes(store->pager), before + step_bytes);
        }
        ck_assert_uint_le(pager_dirty_bytes(store->pager), STORE_MOVED_BYTES_SOFT + step_bytes);
    }
    ck_assert_uint_le(pager_pages(store->pager), full / 2 + full / 64 + 64);
    buffer_free(&scout.missing);
    store_close(store);
    check_clean();
    leave_folder();
}

START_TEST(test_compact_scouts_only_the_leaves_of_a_step)
{
    check_bounds(40000, 200, 20);
}
END_TEST

START_TEST(test_compact_moves_large_values_in_small_steps_and_checkpoints)
{
    check_bounds(500, sizeof(value), 2 * COMPACT_STEP_PAGES_SOFT + 50);
}
END_TEST

UNIT_MAIN("compact", test_compact_scouts_only_the_leaves_of_a_step,
          test_compact_moves_large_values_in_small_steps_and_checkpoints,
          test_compact_file_shrinks_after_mass_deletes, test_compact_truncates_in_steps,
          test_compact_finishes_a_round_of_many_commits,
          test_compact_does_not_disturb_writes_and_views,
          test_compact_useless_rounds_delay_the_next_one)
