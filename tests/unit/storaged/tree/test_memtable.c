/* What only the memtable does. test_model and tests/search/crash compare stores with and without it. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/txn.h"
#include "storaged/offline/restore.h"
#include "storaged/store/view_chunks.h"
#include "storaged/tree/memtable.h"
#include "storaged/tree/position.h"

#include <errno.h>

#define KEYS 2000u
#define KEY_BYTES 8u
#define COPY_FILE DATADIR_STORE_PATH "/copy.db"

static struct store *open_large(void)
{
    struct store *store = open_store_without_history();
    store_use_memtable(store);
    return store;
}

static void put_number(struct store *store, uint32_t number, uint32_t seed)
{
    char key[KEY_BYTES + 1];
    snprintf(key, sizeof(key), "%08x", number * 2654435761u);
    fill_value(value, 100, seed);
    (void)put(store, key, KEY_BYTES, value, 100);
}

/* The size of the table depends on that of the store at the last checkpoint. */
static struct store *fill(void)
{
    struct store *store = open_large();
    for (uint32_t i = 0; i < KEYS; i++)
        put_number(store, i, i);
    checkpoint(store);
    for (uint32_t i = 0; i < KEYS; i += 20)
        put_number(store, i, i + 1);
    return store;
}

static uint64_t log_blocks(struct store *store)
{
    struct tree_position position = position_in(&store_trees(store)[TREE_SYSTEM]);
    struct tree_record record;
    uint64_t count = 0;
    for (int code = position_edge(&position, FORWARD); !code;
         code = position_step(&position, FORWARD), count++) {
        ck_assert_int_eq(position_peek(&position, &record), 0);
        ck_assert(memtable_is_log(record.key));
    }
    return count;
}

static void delete_all(struct store *store)
{
    const struct txn_operation all = {.kind = TXN_DELETE_RANGE};
    struct buffer bytes = {0};
    struct command_result result;
    txn_encode(&bytes,
               &(struct txn_lists){.thens = &all, .thens_count = 1, .result_bytes_max = 1000});
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    buffer_free(&bytes);
}

/* What storaged does without new entries. */
static void write_until_idle(struct store *store)
{
    for (unsigned commits = 0; store_has_changes(store); commits++) {
        while (store_compact_step(store, 64))
            ;
        checkpoint(store);
        ck_assert_uint_lt(commits, 40);
    }
}

/* One entry deletes all keys, and no other one follows. */
START_TEST(test_memtable_log_is_deleted_without_new_entries)
{
    enter_folder();
    struct store *store = open_large();
    for (uint32_t i = 0; i < 20 * KEYS; i++) {
        put_number(store, i % (8 * KEYS), i);
        if (i % (8 * KEYS) == 0)
            checkpoint(store);
    }
    delete_all(store);
    ck_assert_uint_gt(log_blocks(store), 1);
    write_until_idle(store);
    ck_assert_uint_le(log_blocks(store), 1);
    check_clean();
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_memtable_log_stays_small)
{
    enter_folder();
    struct store *store = fill();
    for (uint32_t i = 0; i < 100 * KEYS; i++) {
        put_number(store, i % 50, i);
        if (i % KEYS == 0)
            checkpoint(store);
    }
    ck_assert_uint_lt(log_blocks(store), 40); /* all values would fill 700 */
    checkpoint(store);
    check_clean();
    for (uint32_t i = 0; i < KEYS; i++) {
        char key[KEY_BYTES + 1];
        snprintf(key, sizeof(key), "%08x", i * 2654435761u);
        ck_assert(del(store, key, KEY_BYTES).existed);
    }
    for (unsigned i = 0; i < 10; i++)
        (void)del(store, "none", 4); /* each entry deletes some blocks */
    checkpoint(store);
    ck_assert_uint_le(log_blocks(store), 1);
    check_clean();
    store_close(store);
    leave_folder();
}
END_TEST

/* Other nodes and backups get all keys, but not the log. */
START_TEST(test_memtable_is_part_of_every_copy)
{
    struct restored restored;
    struct error error = {""};
    enter_folder();
    struct store *store = fill();
    struct view *view = store_borrow_view(store);
    ck_assert_uint_ne(view_state(view)->recent.root.number, 0);
    struct cursor log = cursor_of_tree(view, TREE_SYSTEM);
    ck_assert_uint_gt(log_blocks(store), 0);
    ck_assert_int_eq(cursor_first(&log), CURSOR_END);
    ck_assert_int_eq(cursor_last(&log), CURSOR_END);
    ck_assert_int_eq(cursor_seek(&log, (struct bytes){(const uint8_t *)"A", 1}, CURSOR_AFTER),
                     CURSOR_END);
    view_close(view);
    checkpoint(store);
    store_close(store);
    ck_assert_msg(restore_file(TREE_FILE, COPY_FILE, &restored, &error) == 0, "%s", error.text);
    ck_assert_uint_eq(restored.keys, KEYS);
    ck_assert_msg(tools_check(COPY_FILE, report, NULL, NULL, &error) == 0, "%s", error.text);
    ck_assert_int_eq(rename(COPY_FILE, TREE_FILE), 0);
    store = open_store();
    ck_assert_uint_eq(store_keys(store), KEYS);
    ck_assert_uint_eq(store_trees(store)[TREE_SYSTEM].root.number, 0);
    store_close(store);
    leave_folder();
}
END_TEST

/* Without its log, the store would return old values. */
START_TEST(test_memtable_damaged_log_is_refused)
{
    struct store *store = NULL;
    struct error error = {""};
    struct tree_record record;
    size_t length;
    enter_folder();
    store = fill();
    checkpoint(store);
    struct tree_position position = position_in(&store_trees(store)[TREE_SYSTEM]);
    ck_assert_int_eq(position_edge(&position, FORWARD), 0);
    ck_assert_int_eq(position_load(&position, &record), 0);
    uint8_t begin[64];
    memcpy(begin, record.value.bytes, sizeof(begin));
    store_close(store);
    uint8_t *bytes = read_file(&length), *at = memmem(bytes, length, begin, sizeof(begin));
    ck_assert_ptr_nonnull(at);
    at[20] ^= 1;
    write_file(bytes, length);
    ck_assert_int_eq(store_open(&store, TREE_FILE, &error), -EBADMSG);
    ck_assert_msg(strstr(error.text, "its value does not match the hash"), "%s", error.text);
    ck_assert_int_eq(tools_check(TREE_FILE, report, NULL, NULL, &error), -EBADMSG);
    free(bytes);
    leave_folder();
}
END_TEST

/* Releases before 0.3 can still read the file. */
START_TEST(test_memtable_needs_a_new_format)
{
    enter_folder();
    struct store *store = fill();
    ck_assert(pager_has_memtable(store_pager(store)));
    checkpoint(store);
    store_close(store);
    leave_folder();
    enter_folder();
    store = open_store();
    put_number(store, 1, 1);
    ck_assert(!pager_has_memtable(store_pager(store)));
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("memtable", test_memtable_log_stays_small,
          test_memtable_log_is_deleted_without_new_entries, test_memtable_is_part_of_every_copy,
          test_memtable_damaged_log_is_refused, test_memtable_needs_a_new_format)
