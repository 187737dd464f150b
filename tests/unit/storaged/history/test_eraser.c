/* An erasure leaves no replaced value up to its revision, and all later changes. */
#include "tests/unit/storaged/history/change_model.h"

#include "storaged/history/recent.h"

static struct command_result apply_command(struct store *store, struct buffer *command)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    buffer_free(command);
    list[++revisions] = (struct written){.key = 0};
    return result;
}

static unsigned erase(struct store *store, uint64_t revision)
{
    struct buffer command = {0};
    erase_history_encode(&command, &(struct erase_history){revision});
    return apply_command(store, &command).status;
}

/* What the records of the history occupy, and whether one of them contains the text. */
static uint64_t measure(struct store *store, const char *text, bool *ret_has_text)
{
    struct view *view = store_borrow_view(store);
    struct cursor cursor = cursor_of_tree(view, TREE_HISTORY);
    struct tree_record record;
    uint64_t bytes = 0;
    *ret_has_text = false;
    for (int code = cursor_first(&cursor); !code; code = cursor_next(&cursor)) {
        ck_assert_int_eq(cursor_load(&cursor, &record), 0);
        bytes += recorder_size_of(&record);
        *ret_has_text |= !!memmem(record.value.bytes, record.value.length, text, strlen(text));
    }
    view_close(view);
    return bytes;
}

static void check_gone(struct store *store, const char *text)
{
    bool has_text = false;
    uint64_t bytes = measure(store, text, &has_text);
    ck_assert(!has_text);
    ck_assert_uint_eq(recorder_bytes(&store->recorder), bytes);
}

START_TEST(test_eraser_keeps_what_follows_its_revision)
{
    random_state = 11;
    struct store *store = begin();
    for (uint64_t erased = 0; revisions < 6000;) {
        for (uint64_t count = random_next() % 300; count; count--)
            change_random_key(store);
        set_clock(store, revisions);
        erased += random_next() % (revisions - erased + 1);
        ck_assert_uint_eq(erase(store, erased), PROTO_STATUS_OK);
        if (random_next() % 3 == 0) {
            checkpoint(store);
            store = crash(store);
        }
        ck_assert_uint_eq(oldest(store), erased + 1);
        check_history(store);
        check_gone(store, "a text that no value has");
    }
    ck_assert_uint_eq(erase(store, revisions + 1), PROTO_STATUS_REFUSED);
    end(store);
}
END_TEST

#define DELETED_KEYS 3000u

/* The deletion fills many blocks, which have each of its values only once, or not at all. */
static void delete_secrets(struct store *store, size_t value_bytes)
{
    struct txn_operation all = {
        .kind = TXN_DELETE_RANGE, .key = (const uint8_t *)"s", .key_bytes = 1};
    struct buffer command = {0};
    memset(value, '.', value_bytes);
    memcpy(value, "secret", strlen("secret") + 1);
    for (unsigned i = 0; i < DELETED_KEYS; i++, revisions++) {
        char key[16];
        (void)put(store, key, (size_t)snprintf(key, sizeof(key), "s%u", i), value, value_bytes);
    }
    txn_encode(&command, &(struct txn_lists){.thens = &all,
                                             .thens_count = 1,
                                             .result_bytes_max = TXN_RESULT_BYTES_MAX});
    (void)apply_command(store, &command);
}

START_TEST(test_eraser_leaves_the_changes_of_its_revision_without_values)
{
    static const size_t sizes[] = {6, 900, 5000};
    for (unsigned i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        struct store *store = begin();
        struct change_cursor cursor;
        struct change change;
        bool has_secret = false;
        unsigned count = 0;
        delete_secrets(store, sizes[i]);
        uint64_t deletion = revisions;
        (void)measure(store, "secret", &has_secret);
        ck_assert(has_secret);
        for (unsigned again = 0; again < 2; again++)
            ck_assert_uint_eq(erase(store, deletion), PROTO_STATUS_OK);
        check_gone(store, "secret");
        ck_assert_uint_eq(history_oldest(store_history(store)), deletion);
        struct view *view = store_borrow_view(store);
        ck_assert(change_log_begins_compacted(view, (struct log_position){deletion, 0}));
        ck_assert(!change_log_begins_compacted(view, (struct log_position){deletion, 7}));
        ck_assert_int_eq(change_cursor_seek(&cursor, view, deletion, 0), 0);
        while (!change_cursor_next(&cursor, &change))
            ck_assert_uint_eq(change.ordinal, CHANGE_ORDINAL_ERASED | ++count);
        ck_assert_uint_eq(count, DELETED_KEYS);
        view_close(view);
        end(store);
    }
}
END_TEST

START_TEST(test_eraser_also_erases_a_history_that_was_given_up)
{
    struct store *store = begin();
    bool has_secret = true;
    delete_secrets(store, 900);
    store_limit_history(store, 0, 0);
    ck_assert_uint_eq(erase(store, ERASE_HISTORY_ALL), PROTO_STATUS_OK);
    (void)measure(store, "secret", &has_secret);
    ck_assert(!has_secret);
    settle(store);
    ck_assert_uint_eq(store_trees(store)[TREE_HISTORY].root.number, 0);
    end(store);
}
END_TEST

UNIT_MAIN("eraser", test_eraser_keeps_what_follows_its_revision,
          test_eraser_leaves_the_changes_of_its_revision_without_values,
          test_eraser_also_erases_a_history_that_was_given_up)
