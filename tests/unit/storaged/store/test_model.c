/* Compares the store with a sorted array during random histories of conditional puts and deletes,
 * with checkpoints in parallel, restarts and open views. After each entry, the result is compared
 * and the tree is verified in memory. The seed is printed first; CONURE_TEST_SEED selects another
 * one, and 0 a new one. CONURE_MODEL_ENTRIES is the length of the long history, and
 * CONURE_MODEL_HISTORIES the number of short ones. */
#include "tests/unit/storaged/fixture.h"

#include "common/entropy.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/pager_private.h"

#include <errno.h>

#define KEYS 260u
#define VIEWS 3u

struct row {
    uint8_t key[LIMIT_KEY_BYTES_CAP];
    size_t key_bytes;
    uint64_t revision; /* 0: the key does not exist */
    size_t value_bytes;
};

/* The content that a view must have as long as it is open. */
struct expected_view {
    struct view *view;
    uint64_t revision[KEYS];
    size_t value_bytes[KEYS];
};

/* The sizes and the mix of steps of one history. */
static struct mix {
    unsigned keys, wave;
    unsigned large_one_in, checkpoint_one_in, view_one_in, restart_one_in;
} mix;

static struct row rows[KEYS]; /* in the order of the keys */
static struct expected_view expected_view[VIEWS];
static uint64_t entries_wanted;
static uint64_t states, states_with_memtable; /* that were verified */

static int compare_rows(const void *a, const void *b)
{
    const struct row *x = a, *y = b;
    return node_compare((struct bytes){x->key, x->key_bytes}, (struct bytes){y->key, y->key_bytes});
}

/* Short and long keys with long common prefixes; some are prefixes of others. */
static void rows_make(void)
{
    memset(rows, 0, sizeof(rows));
    for (unsigned i = 0; i < KEYS; i++) {
        size_t lead = i % 5 == 0 ? 300 + random_next() % 700 : random_next() % 30;
        memset(rows[i].key, 'a' + (int)(i % 2), lead);
        rows[i].key[lead] = (uint8_t)(i >> 6);
        rows[i].key[lead + 1] = (uint8_t)(i << 2);
        rows[i].key_bytes = lead + 2 + i % 3;
    }
    qsort(rows, KEYS, sizeof(*rows), compare_rows);
}

/* ---- one entry ---- */

static size_t random_bytes(void)
{
    switch (random_next() % mix.large_one_in) {
    case 0:
        return 0;
    case 1:
        /* Near the size at which a value goes to an overflow run. */
        return 1500 + random_next() % 1000;
    case 2:
        return random_next() % 20000;
    default:
        return random_next() % 300;
    }
}

static bool condition_holds(const struct command *command, const struct row *row)
{
    switch (command->condition) {
    case COMMAND_IF_REVISION:
        return row->revision && row->revision == command->revision;
    case COMMAND_IF_ABSENT:
        return !row->revision;
    case COMMAND_IF_PRESENT:
        return row->revision;
    default:
        return true;
    }
}

static void entry_apply(struct store *store)
{
    struct row *row = &rows[random_next() % mix.keys * KEYS / mix.keys];
    bool full = entries_wanted / mix.wave % 2; /* the tree grows and shrinks alternately */
    bool delete = random_next() % 10 < (full ? 7 : 2);
    uint64_t index = store_applied_index(store) + 1;
    struct command command = {.operation = delete ? COMMAND_DELETE : COMMAND_PUT,
                              .key = row->key,
                              .key_bytes = row->key_bytes,
                              .value = value,
                              .value_bytes = delete ? 0 : random_bytes()};
    if (random_next() % 3 == 0)
        command.condition = (enum command_condition)(random_next() % 4);
    if (command.condition == COMMAND_IF_REVISION)
        command.revision = random_next() % 4 ? row->revision : index - 1;
    fill_value(value, command.value_bytes, (uint32_t)index);
    struct command_result result = apply(store, &command);
    bool holds = condition_holds(&command, row);
    ck_assert_int_eq(result.existed, row->revision != 0);
    ck_assert_uint_eq(result.status, holds ? PROTO_STATUS_OK : PROTO_STATUS_CONDITION_FAILED);
    if (holds) {
        row->revision = delete ? 0 : index;
        row->value_bytes = command.value_bytes;
    }
    ck_assert_uint_eq(result.revision, row->revision);
}

/* ---- comparing ---- */

static void verify_now(struct store *store)
{
    struct store_status status;
    struct meta meta = {.free_map = store_pager(store)->free_map};
    store_fill_status(store, &status);
    for (unsigned i = 0; i < KEYS; i++)
        meta.keys += rows[i].revision != 0;
    ck_assert_uint_eq(status.keys, meta.keys);
    memcpy(meta.state_hash, status.state_hash, sizeof(meta.state_hash));
    struct view *view = store_borrow_view(store);
    ck_assert_int_eq(verify_view(view, &meta, report, NULL, NULL), 0);
    states++;
    states_with_memtable += view_state(view)->recent.root.number != 0;
    view_close(view);
}

static void assert_record(const struct tree_record *record, unsigned i, uint64_t revision,
                          size_t value_bytes)
{
    ck_assert_uint_eq(record->key.length, rows[i].key_bytes);
    ck_assert_mem_eq(record->key.bytes, rows[i].key, rows[i].key_bytes);
    ck_assert_uint_eq(record->revision, revision);
    ck_assert_uint_eq(record->value.length, value_bytes);
    fill_value(value, value_bytes, (uint32_t)revision);
    if (value_bytes)
        ck_assert_mem_eq(record->value.bytes, value, value_bytes);
}

static void compare_get(unsigned i, int code, const struct tree_record *record)
{
    ck_assert_int_eq(code, rows[i].revision ? 0 : STORE_NOT_FOUND);
    if (!code)
        assert_record(record, i, rows[i].revision, rows[i].value_bytes);
}

static void compare_gets(struct store *store)
{
    struct memtable_load loads[MEMTABLE_LOADS_MAX];
    for (unsigned i = 0; i < KEYS; i++) {
        struct tree_record record;
        struct bytes key = {rows[i].key, rows[i].key_bytes};
        int code = store_get(store, key, &record);
        compare_get(i, code, &record);
    }
    for (unsigned first = 0, count = 1; first < KEYS; first += count) {
        count = 1 + first % MEMTABLE_LOADS_MAX;
        count = count < KEYS - first ? count : KEYS - first;
        for (unsigned i = 0; i < count; i++)
            loads[i].key = (struct bytes){rows[first + i].key, rows[first + i].key_bytes};
        store_get_many(store, loads, count, SIZE_MAX);
        for (unsigned i = 0; i < count; i++)
            compare_get(first + i,
                        loads[i].code || loads[i].found ? loads[i].code : STORE_NOT_FOUND,
                        &loads[i].record);
    }
}

struct walk {
    unsigned next;
};

static int walk_record(void *context, const struct tree_record *record)
{
    struct walk *walk = context;
    while (walk->next < KEYS && !rows[walk->next].revision)
        walk->next++;
    ck_assert_uint_lt(walk->next, KEYS);
    assert_record(record, walk->next, rows[walk->next].revision, rows[walk->next].value_bytes);
    walk->next++;
    return 0;
}

static void compare_walk(struct store *store)
{
    struct walk walk = {0};
    struct view *view = store_borrow_view(store);
    ck_assert_int_eq(cursor_walk(view, TREE_KEYS, walk_record, &walk), 0);
    view_close(view);
    while (walk.next < KEYS)
        ck_assert_uint_eq(rows[walk.next++].revision, 0);
}

static void compare_view(const struct expected_view *view)
{
    struct cursor cursor = cursor_of(view->view);
    struct tree_record record;
    int forward = cursor_first(&cursor);
    for (unsigned i = 0; i < KEYS; i++) {
        if (!view->revision[i])
            continue;
        ck_assert_int_eq(forward, 0);
        ck_assert_int_eq(cursor_load(&cursor, &record), 0);
        assert_record(&record, i, view->revision[i], view->value_bytes[i]);
        forward = cursor_next(&cursor);
    }
    ck_assert_int_eq(forward, CURSOR_END);
    int backward = cursor_last(&cursor);
    for (unsigned i = KEYS; i-- > 0;) {
        if (!view->revision[i])
            continue;
        ck_assert_int_eq(backward, 0);
        ck_assert_int_eq(cursor_load(&cursor, &record), 0);
        assert_record(&record, i, view->revision[i], view->value_bytes[i]);
        backward = cursor_previous(&cursor);
    }
    ck_assert_int_eq(backward, CURSOR_END);
}

/* ---- views, checkpoints and restarts ---- */

static void view_turn(struct store *store)
{
    struct expected_view *view = &expected_view[random_next() % VIEWS];
    if (view->view) {
        compare_view(view);
        if (random_next() % 3 == 0) {
            view_close(view->view);
            view->view = NULL;
        }
        return;
    }
    ck_assert_int_eq(store_view(store, UINT64_MAX, &view->view), 0);
    for (unsigned i = 0; i < KEYS; i++) {
        view->revision[i] = rows[i].revision;
        view->value_bytes[i] = rows[i].value_bytes;
    }
}

static void checkpoint_turn(struct store *store)
{
    if (!store_checkpoint_is_open(store)) {
        (void)store_checkpoint_begin(store);
        return;
    }
    ck_assert_int_eq(store_checkpoint_write(store), 0);
    while (!store_checkpoint_end_step(store, 5))
        ;
    check_clean();
}

/* A small history, because the whole file is verified after each entry. */
static struct store *open_model_store(void)
{
    struct store *store = open_store();
    store_limit_history(store, 100000, 0);
    return store;
}

/* Everything is written first, because tests/search/crash tests what a crash loses. */
static struct store *reopen(struct store *store)
{
    for (unsigned i = 0; i < VIEWS; i++)
        if (expected_view[i].view) {
            view_close(expected_view[i].view);
            expected_view[i].view = NULL;
        }
    if (store_checkpoint_is_open(store))
        checkpoint_turn(store);
    checkpoint(store);
    store_close(store);
    check_clean();
    return open_model_store();
}

static struct store *model_turn(struct store *store)
{
    entry_apply(store);
    verify_now(store);
    if (random_next() % mix.checkpoint_one_in == 0)
        checkpoint_turn(store);
    if (random_next() % mix.view_one_in == 0)
        view_turn(store);
    if (random_next() % 60 == 0) {
        compare_gets(store);
        compare_walk(store);
        check_state(store);
    }
    if (random_next() % mix.restart_one_in == 0)
        store = reopen(store);
    verify_now(store);
    return store;
}

static uint64_t number_from(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

/* Sets the seed, and returns the number in this variable. */
static uint64_t begin(const char *variable, uint64_t otherwise)
{
    uint64_t seed = number_from("CONURE_TEST_SEED", 1), count = number_from(variable, otherwise);
    if (seed == 0)
        seed = entropy_number();
    fprintf(stderr, "replay: CONURE_TEST_SEED=%llu %s=%llu\n", (unsigned long long)seed, variable,
            (unsigned long long)count);
    random_state = seed * 0x9E3779B97F4A7C15ull | 1;
    ck_assert_uint_gt(count, 0);
    return count;
}

static void run_history(uint64_t entries)
{
    rows_make();
    struct store *store = open_model_store();
    for (entries_wanted = entries; entries_wanted > 0; entries_wanted--)
        store = model_turn(store);
    store = reopen(store);
    compare_gets(store);
    store_close(store);
    ck_assert_int_eq(unlink(TREE_FILE), 0);
}

START_TEST(test_model_matches_the_store_after_a_long_run)
{
    mix = (struct mix){.keys = KEYS,
                       .wave = 300,
                       .large_one_in = 12,
                       .checkpoint_one_in = 12,
                       .view_one_in = 25,
                       .restart_one_in = 400};
    enter_folder();
    run_history(begin("CONURE_MODEL_ENTRIES", 6000));
    if (getenv("CONURE_MEMTABLE"))
        ck_assert_uint_gt(states_with_memtable, states / 2);
    leave_folder();
}
END_TEST

START_TEST(test_model_matches_the_store_in_short_histories)
{
    enter_folder();
    for (uint64_t left = begin("CONURE_MODEL_HISTORIES", 100); left > 0; left--) {
        mix.keys = KEYS >> random_next() % 8;
        mix.wave = 4u << random_next() % 5;
        mix.large_one_in = 3u << random_next() % 4;
        mix.checkpoint_one_in = 2u << random_next() % 4;
        mix.view_one_in = 2u << random_next() % 4;
        mix.restart_one_in = 8u << random_next() % 5;
        run_history(4u << random_next() % 6);
    }
    leave_folder();
}
END_TEST

UNIT_MAIN("model", test_model_matches_the_store_after_a_long_run,
          test_model_matches_the_store_in_short_histories)
