#include "tests/unit/storaged/harness.h"

#include "proto/commands/txn.h"

/* ---- creating and applying transactions ---- */

#define COUNT(list) ((uint32_t)(sizeof(list) / sizeof(*(list))))
#define TEXT(text) (const uint8_t *)(text), .key_bytes = strlen(text)
#define BYTES(text) (const uint8_t *)(text), .value_bytes = strlen(text)
#define PUT(key_text, value_text)                                                                  \
    {                                                                                              \
        .kind = TXN_PUT, .key = TEXT(key_text), .value = BYTES(value_text)                         \
    }
#define DELETE(key_text)                                                                           \
    {                                                                                              \
        .kind = TXN_DELETE, .key = TEXT(key_text)                                                  \
    }
#define GET(key_text)                                                                              \
    {                                                                                              \
        .kind = TXN_GET, .key = TEXT(key_text)                                                     \
    }

#define DELETE_RANGE(start_text, end_text)                                                         \
    {                                                                                              \
        .kind = TXN_DELETE_RANGE, .key = TEXT(start_text), .value = BYTES(end_text)                \
    }

#define INCREMENT(key_text, amount_text)                                                           \
    {.kind = TXN_INCREMENT, .key = TEXT(key_text), .value = BYTES(amount_text)}

static struct txn_result_head head;
static struct message_list results;

static int apply_bytes(struct store *store, const struct buffer *bytes)
{
    struct command_result result;
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes->bytes, .data_bytes = bytes->length};
    int code = store_apply(store, &entry, &result);
    struct bytes answer = store_txn_result(store);
    if (!code)
        ck_assert_int_eq(
            txn_result_decode(&(struct wire_reader){answer.bytes, answer.length, false}, &head,
                              &results),
            0);
    return code;
}

static int apply_txn(struct store *store, const struct txn_lists *lists)
{
    struct buffer bytes = {0};
    struct txn_lists whole = *lists;
    if (!whole.result_bytes_max)
        whole.result_bytes_max = TXN_RESULT_BYTES_MAX;
    txn_encode(&bytes, &whole);
    int code = apply_bytes(store, &bytes);
    buffer_free(&bytes);
    return code;
}

static struct txn_result_record next_result(void)
{
    struct txn_result_record record;
    ck_assert(txn_result_next(&results, &record));
    return record;
}

static void assert_get(const char *key, const char *expected, uint64_t revision)
{
    struct txn_result_record record = next_result();
    ck_assert_uint_eq(record.kind, TXN_GET);
    ck_assert_uint_eq(record.key_bytes, strlen(key));
    ck_assert_mem_eq(record.key, key, strlen(key));
    ck_assert_int_eq(record.existed, expected != NULL);
    ck_assert_uint_eq(record.revision, revision);
    ck_assert_uint_eq(record.value_bytes, expected ? strlen(expected) : 0);
    if (record.value_bytes)
        ck_assert_mem_eq(record.value, expected, record.value_bytes);
}

static void assert_write(uint8_t kind, uint64_t revision, bool existed)
{
    struct txn_result_record record = next_result();
    ck_assert_uint_eq(record.kind, kind);
    ck_assert_uint_eq(record.revision, revision);
    ck_assert_int_eq(record.existed, existed);
    ck_assert_uint_eq(record.key_bytes + record.value_bytes, 0);
}

/* ---- tests ---- */

START_TEST(test_transaction_compares)
{
    const struct {
        struct txn_compare compare;
        bool holds;
    } cases[] = {
        {{.kind = TXN_EXISTS, .key = TEXT("a")}, true},
        {{.kind = TXN_EXISTS, .key = TEXT("x")}, false},
        {{.kind = TXN_ABSENT, .key = TEXT("a")}, false},
        {{.kind = TXN_ABSENT, .key = TEXT("x")}, true},
        {{.kind = TXN_REVISION, .key = TEXT("a"), .revision = 1}, true},
        {{.kind = TXN_REVISION, .key = TEXT("a"), .revision = 2}, false},
        {{.kind = TXN_REVISION, .key = TEXT("a"), .revision = 0}, false},
        {{.kind = TXN_REVISION, .key = TEXT("x"), .revision = 0}, true},
        {{.kind = TXN_REVISION, .key = TEXT("x"), .revision = 1}, false},
        {{.kind = TXN_VALUE, .key = TEXT("a"), .value = BYTES("one")}, true},
        {{.kind = TXN_VALUE, .key = TEXT("a"), .value = BYTES("on")}, false},
        {{.kind = TXN_VALUE, .key = TEXT("a"), .value = BYTES("onf")}, false},
        {{.kind = TXN_VALUE, .key = TEXT("x"), .value = BYTES("")}, false},
        {{.kind = TXN_VALUE, .key = TEXT("empty"), .value = BYTES("")}, true},
    };
    const struct txn_operation thens[] = {GET("a")};
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "a", 1, "one", 3);
    (void)put(store, "empty", 5, "", 0);
    uint64_t index = 2;
    for (unsigned i = 0; i < COUNT(cases); i++) {
        struct txn_lists lists = {
            .compares = &cases[i].compare, .compares_count = 1, .thens = thens, .thens_count = 1};
        ck_assert_int_eq(apply_txn(store, &lists), 0);
        ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
        ck_assert_uint_eq(head.index, ++index);
        ck_assert_msg(head.succeeded == cases[i].holds, "case %u", i);
        ck_assert_uint_eq(results.left, cases[i].holds);
    }
    const struct txn_compare both[] = {{.kind = TXN_EXISTS, .key = TEXT("a")},
                                       {.kind = TXN_EXISTS, .key = TEXT("x")}};
    struct txn_lists lists = {.compares = both, .compares_count = 2};
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    ck_assert(!head.succeeded);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_transaction_operations_see_what_was_done_before_them)
{
    const struct txn_operation thens[] = {
        GET("k"),        PUT("k", "first"), GET("k"),         PUT("k", "second"),
        GET("k"),        DELETE("k"),       GET("k"),         DELETE("k"),
        PUT("n", "new"), DELETE("old"),     PUT("same", "2"), GET("same"),
    };
    struct txn_lists lists = {.thens = thens, .thens_count = COUNT(thens)};
    struct tree_record record;
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "old", 3, "1", 1);
    (void)put(store, "same", 4, "1", 1);
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    ck_assert(head.succeeded);
    assert_get("k", NULL, 0);
    assert_write(TXN_PUT, 3, false);
    assert_get("k", "first", 3);
    assert_write(TXN_PUT, 3, true);
    assert_get("k", "second", 3);
    assert_write(TXN_DELETE, 0, true);
    assert_get("k", NULL, 0);
    assert_write(TXN_DELETE, 0, false);
    assert_write(TXN_PUT, 3, false);
    assert_write(TXN_DELETE, 0, true);
    assert_write(TXN_PUT, 3, true);
    assert_get("same", "2", 3);
    ck_assert_uint_eq(results.left, 0);
    ck_assert_int_eq(store_get(store, (struct bytes){(const uint8_t *)"k", 1}, &record),
                     STORE_NOT_FOUND);
    struct store_status status;
    store_fill_status(store, &status);
    ck_assert_uint_eq(status.keys, 2);
    ck_assert_uint_eq(status.applied_index, 3);
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

START_TEST(test_transaction_that_does_not_succeed_runs_the_else_list)
{
    const struct txn_compare compare = {.kind = TXN_EXISTS, .key = TEXT("x")};
    const struct txn_operation thens[] = {PUT("then", "1")}, elses[] = {PUT("else", "1"), GET("x")};
    struct txn_lists lists = {.compares = &compare,
                              .compares_count = 1,
                              .thens = thens,
                              .thens_count = 1,
                              .elses = elses,
                              .elses_count = 2};
    struct tree_record record;
    enter_folder();
    struct store *store = open_store();
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    ck_assert(!head.succeeded);
    assert_write(TXN_PUT, 1, false);
    assert_get("x", NULL, 0);
    ck_assert_int_eq(store_get(store, (struct bytes){(const uint8_t *)"then", 4}, &record),
                     STORE_NOT_FOUND);
    ck_assert_int_eq(store_get(store, (struct bytes){(const uint8_t *)"else", 4}, &record), 0);
    store_close(store);
    leave_folder();
}
END_TEST

/* The size limit is exact, also if a get reads a value that the same transaction has written. */
START_TEST(test_transaction_with_a_too_large_result_changes_nothing)
{
    const struct txn_operation thens[] = {PUT("k", "12345"), GET("k"),         GET("stored"),
                                          GET("none"),       DELETE("stored"), GET("stored")};
    uint32_t bytes = TXN_RESULT_HEAD_BYTES + 6 * TXN_RESULT_RECORD_BYTES + 1 + 5 + 6 + 3 + 4 + 6;
    struct txn_lists lists = {
        .thens = thens, .thens_count = COUNT(thens), .result_bytes_max = bytes - 1};
    struct store_status before, after;
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "stored", 6, "abc", 3);
    store_fill_status(store, &before);
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_TOO_LARGE);
    ck_assert_uint_eq(results.left, 0);
    store_fill_status(store, &after);
    ck_assert_mem_eq(before.state_hash, after.state_hash, sizeof(after.state_hash));
    /* It counts as an applied entry. */
    ck_assert_uint_eq(after.applied_index, before.applied_index + 1);
    lists.result_bytes_max = bytes;
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(store_txn_result(store).length, bytes);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_transaction_that_is_invalid_is_applied_without_a_change)
{
    const struct txn_compare compare = {.kind = TXN_VALUE, .key = TEXT("a"), .value = BYTES("v")};
    const struct txn_operation thens[] = {PUT("k", "v"), GET("k")};
    struct txn_lists lists = {.compares = &compare,
                              .compares_count = 1,
                              .thens = thens,
                              .thens_count = 2,
                              .result_bytes_max = 1000};
    struct buffer good = {0}, bad = {0};
    enter_folder();
    struct store *store = open_store();
    txn_encode(&good, &lists);
    for (size_t cut = 1; cut < good.length; cut++) {
        bad.length = 0;
        buffer_append(&bad, good.bytes, cut);
        ck_assert_int_eq(apply_bytes(store, &bad), 0);
        ck_assert_uint_eq(head.status, PROTO_STATUS_BAD_REQUEST);
    }
    random_state = 5;
    for (unsigned i = 0; i < 5000; i++) {
        bad.length = 0;
        buffer_append(&bad, good.bytes, good.length);
        bad.bytes[1 + random_next() % (bad.length - 1)] = (uint8_t)random_next();
        ck_assert_int_eq(apply_bytes(store, &bad), 0);
    }
    ck_assert_uint_eq(store_applied_index(store), good.length - 1 + 5000);
    buffer_free(&good);
    buffer_free(&bad);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- deleting ranges ---- */

static uint64_t keys_of(struct store *store)
{
    struct store_status status;
    store_fill_status(store, &status);
    return status.keys;
}

START_TEST(test_transaction_deletes_ranges)
{
    const char *const names[] = {"a", "b/1", "b/2", "c", "d"};
    const struct txn_operation thens[] = {
        PUT("b/3", "x"),     DELETE_RANGE("b/", "b0"), GET("b/2"),
        PUT("b/1", "again"), DELETE_RANGE("x", "y"),   DELETE_RANGE("c", "")};
    struct txn_lists lists = {.thens = thens, .thens_count = COUNT(thens)};
    enter_folder();
    struct store *store = open_store();
    for (unsigned i = 0; i < COUNT(names); i++)
        (void)put(store, names[i], strlen(names[i]), "v", 1);
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_OK);
    assert_write(TXN_PUT, 6, false);
    assert_write(TXN_DELETE_RANGE, 3, true);
    assert_get("b/2", NULL, 0);
    assert_write(TXN_PUT, 6, false);
    assert_write(TXN_DELETE_RANGE, 0, false);
    assert_write(TXN_DELETE_RANGE, 2, true);
    ck_assert_uint_eq(keys_of(store), 2);
    const struct txn_operation everything[] = {DELETE_RANGE("", "")};
    lists = (struct txn_lists){.thens = everything, .thens_count = 1};
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    assert_write(TXN_DELETE_RANGE, 2, true);
    ck_assert_uint_eq(keys_of(store), 0);
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* The keys fill several groups and many pages, and all of them are in the history. */
START_TEST(test_transaction_deletes_ranges_up_to_the_limit)
{
    const struct txn_operation thens[] = {DELETE_RANGE("k", "l")};
    struct txn_lists lists = {.thens = thens, .thens_count = 1};
    char key[201];
    enter_folder();
    struct store *store = open_store();
    (void)put(store, "a", 1, "", 0);
    (void)put(store, "z", 1, "", 0);
    for (unsigned i = 0; i <= LIMIT_TXN_DELETED_KEYS_MAX; i++) {
        snprintf(key, sizeof(key), "k%0199u", i);
        (void)put(store, key, 200, "value", 5);
    }
    checkpoint(store);
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_TOO_LARGE);
    ck_assert_uint_eq(keys_of(store), LIMIT_TXN_DELETED_KEYS_MAX + 3);
    const struct txn_operation last[] = {{.kind = TXN_DELETE, .key = TEXT(key)}};
    struct txn_lists one = {.thens = last, .thens_count = 1};
    ck_assert_int_eq(apply_txn(store, &one), 0);
    ck_assert_int_eq(apply_txn(store, &lists), 0);
    assert_write(TXN_DELETE_RANGE, LIMIT_TXN_DELETED_KEYS_MAX, true);
    ck_assert_uint_eq(keys_of(store), 2);
    uint64_t index = store_applied_index(store);
    const struct history *history = store_history(store);
    ck_assert_uint_eq(history_find(history, index + 1, 0) - history_find(history, index, 0),
                      LIMIT_TXN_DELETED_KEYS_MAX);
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* ---- comparing with an array ---- */

#define KEYS 40u

static struct {
    bool exists;
    uint64_t revision;
    unsigned value;
} now[KEYS];

static char keys[KEYS][8], values[1000][8];

static void random_operations(struct txn_operation *operations, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        const char *key = keys[random_next() % KEYS], *bytes = values[random_next() % 1000];
        operations[i] = (struct txn_operation){.kind = (uint8_t)(TXN_PUT + random_next() % 4),
                                               .key = TEXT(key)};
        if (operations[i].kind == TXN_DELETE_RANGE)
            bytes = keys[random_next() % KEYS];
        if (operations[i].kind == TXN_PUT || operations[i].kind == TXN_DELETE_RANGE) {
            operations[i].value = (const uint8_t *)bytes;
            operations[i].value_bytes = strlen(bytes);
        }
    }
}

static void check_range(unsigned first, unsigned end)
{
    uint64_t count = 0;
    for (unsigned i = first; i < end; i++) {
        count += now[i].exists;
        now[i].exists = false;
    }
    assert_write(TXN_DELETE_RANGE, count, count > 0);
}

static void check_operation(const struct txn_operation *operation, uint64_t index)
{
    unsigned i = (unsigned)atoi((const char *)operation->key + 1);
    char text[8];
    snprintf(text, sizeof(text), "%u", now[i].value);
    if (operation->kind == TXN_GET) {
        assert_get(keys[i], now[i].exists ? text : NULL, now[i].exists ? now[i].revision : 0);
        return;
    }
    if (operation->kind == TXN_DELETE_RANGE) {
        check_range(i, (unsigned)atoi((const char *)operation->value + 1));
        return;
    }
    bool puts = operation->kind == TXN_PUT;
    assert_write(operation->kind, puts ? index : 0, now[i].exists);
    now[i].exists = puts;
    now[i].revision = index;
    if (puts)
        now[i].value = (unsigned)atoi((const char *)operation->value);
}

/* Applies the same entries to two stores, one of which is closed and opened in between. */
START_TEST(test_transaction_random_runs_match_the_model)
{
    enter_folder();
    struct store *store = open_store();
    random_state = 4711;
    for (unsigned i = 0; i < KEYS; i++)
        snprintf(keys[i], sizeof(keys[i]), "k%02u", i);
    for (unsigned i = 0; i < 1000; i++)
        snprintf(values[i], sizeof(values[i]), "%u", i);
    for (unsigned round = 0; round < 2000; round++) {
        struct txn_operation thens[20], elses[20];
        unsigned place = (unsigned)(random_next() % KEYS);
        struct txn_compare compare = {
            .kind = TXN_REVISION,
            .key = TEXT(keys[place]),
            .revision = random_next() % 2 && now[place].exists ? now[place].revision : 0};
        struct txn_lists lists = {.compares = &compare,
                                  .compares_count = 1,
                                  .thens = thens,
                                  .thens_count = (uint32_t)(random_next() % 20),
                                  .elses = elses,
                                  .elses_count = (uint32_t)(random_next() % 20)};
        random_operations(thens, lists.thens_count);
        random_operations(elses, lists.elses_count);
        bool holds = compare.revision == (now[place].exists ? now[place].revision : 0);
        uint64_t index = store_applied_index(store) + 1;
        ck_assert_int_eq(apply_txn(store, &lists), 0);
        ck_assert_int_eq(head.succeeded, holds);
        for (uint32_t i = 0; i < (holds ? lists.thens_count : lists.elses_count); i++)
            check_operation(holds ? &thens[i] : &elses[i], index);
        ck_assert_uint_eq(results.left, 0);
        if (round % 200 == 0) {
            check_state(store);
            checkpoint(store);
            store_close(store);
            store = open_store();
        }
    }
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* ---- a damaged page ---- */

static void fill(struct store *store)
{
    char key[16];
    for (unsigned i = 0; i < 2000; i++) {
        snprintf(key, sizeof(key), "key%05u", i);
        (void)put(store, key, 8, "a value of some length", 22);
    }
}

/* If a transaction finds a damaged page, its first changes must never reach the disk. */
START_TEST(test_transaction_on_a_damaged_page_is_not_checkpointed)
{
    without_memtable();
    const struct txn_operation thens[] = {PUT("key00001", "changed"), PUT("key01500", "changed")};
    struct txn_lists lists = {.thens = thens, .thens_count = 2};
    struct tree_record record;
    size_t bytes;
    enter_folder();
    struct store *store = open_store();
    fill(store);
    checkpoint(store);
    store_close(store);
    uint8_t *file = read_file(&bytes);
    uint8_t *at = memmem(file, bytes, "key01500", 8);
    ck_assert_ptr_nonnull(at);
    while (at) { /* also in branches and free pages */
        uint8_t *page = file + (size_t)(at - file) / PAGE_BYTES * PAGE_BYTES;
        if (page[PAGE_BYTES - 1] != 0x5a)
            page[PAGE_BYTES - 1] ^= 0xff;
        at = memmem(at + 8, bytes - (size_t)(at + 8 - file), "key01500", 8);
    }
    write_file(file, bytes);
    free(file);
    store = open_store();
    uint64_t applied_index = store_applied_index(store);
    (void)put(store, "key00000", 8, "x", 1); /* changes that a checkpoint would write */
    ck_assert_int_eq(apply_txn(store, &lists), -EBADMSG);
    ck_assert_ptr_nonnull(strstr(store_damage(store), "page"));
    ck_assert_uint_eq(store_applied_index(store), applied_index + 1);
    ck_assert(!store_checkpoint_begin(store));
    store_close(store);
    store = open_store();
    ck_assert_uint_eq(store_applied_index(store), applied_index);
    ck_assert_int_eq(store_get(store, (struct bytes){(const uint8_t *)"key00001", 8}, &record), 0);
    ck_assert_uint_eq(record.value.length, 22);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- over the bus ---- */

/* Results that do not fit one reply are sent in several; no entry is skipped or applied twice. */
START_TEST(test_transaction_large_results_need_several_answers)
{
    enum { ENTRIES = 40 };
    static struct harness harness;
    const struct txn_operation thens[] = {PUT("count", "x"), GET("large")};
    struct txn_lists lists = {
        .thens = thens, .thens_count = 2, .result_bytes_max = TXN_RESULT_BYTES_MAX};
    struct buffer command = {0};
    uint32_t done = 0, answers = 0;
    enter_folder();
    harness_open(&harness);
    (void)harness_put(&harness, "large", 5, value, 40000);
    txn_encode(&command, &lists);
    while (done < ENTRIES) {
        struct buffer apply = {0};
        struct answer answer;
        struct applied_head applied;
        struct message_list list;
        struct apply_entry entry = {
            .term = 1, .kind = ENTRY_COMMAND, .data = command.bytes, .data_bytes = command.length};
        uint64_t first_index = store_applied_index(harness.storaged.store) + 1;
        apply_begin(&apply, &(struct apply_head){first_index});
        for (uint32_t i = done; i < ENTRIES; i++)
            apply_add(&apply, &entry);
        harness_request(&harness, PROTO_APPLY, &apply, &answer);
        struct wire_reader body = answer_body(&answer, PROTO_APPLIED);
        ck_assert_uint_le(body.left, LIMIT_APPLIED_BYTES_SOFT + 41000);
        ck_assert_int_eq(applied_decode(&body, &applied, &list), 0);
        ck_assert_uint_eq(applied.status, PROTO_STATUS_OK);
        ck_assert_uint_ge(list.left, 1);
        ck_assert_uint_eq(applied.applied_index, first_index + list.left - 1);
        done += list.left;
        answers++;
        answer_free(&answer);
    }
    ck_assert_uint_eq(done, ENTRIES);
    ck_assert_uint_ge(answers, 5);
    buffer_free(&command);
    harness_close(&harness);
    check_clean();
    leave_folder();
}
END_TEST

static void assert_value(uint8_t kind, const char *expected, bool existed)
{
    struct txn_result_record record = next_result();
    ck_assert_uint_eq(record.kind, kind);
    ck_assert_int_eq(record.existed, existed);
    ck_assert_int_eq(
        bytes_compare((struct bytes){record.value, record.value_bytes}, bytes_of_text(expected)),
        0);
}

static void apply_list(struct store *store, const struct txn_operation *list, uint32_t count)
{
    ck_assert_int_eq(apply_txn(store, &(struct txn_lists){.thens = list, .thens_count = count}), 0);
}

START_TEST(test_transaction_increments_see_what_was_done_before_them)
{
    const struct txn_operation list[] = {INCREMENT("n", "9"), INCREMENT("n", "1"), GET("n"),
                                         PUT("n", "-3"),      INCREMENT("n", "3"), PUT("n", "text"),
                                         DELETE("n"),         INCREMENT("n", "-1")};
    enter_folder();
    struct store *store = open_store();
    apply_list(store, list, COUNT(list));
    assert_value(TXN_INCREMENT, "9", false);
    assert_value(TXN_INCREMENT, "10", true);
    assert_get("n", "10", 1);
    assert_write(TXN_PUT, 1, true);
    assert_value(TXN_INCREMENT, "0", true);
    assert_write(TXN_PUT, 1, true);
    assert_write(TXN_DELETE, 0, true);
    assert_value(TXN_INCREMENT, "-1", false);
    check_state(store);
    store_close(store);
    leave_folder();
}
END_TEST

/* Each value is tried when it is stored, and when the same transaction writes it. */
START_TEST(test_transaction_increments_only_counters_within_their_range)
{
    static const struct {
        const char *value, *amount;
        const char *sum; /* nullptr: it is refused */
        bool overflows;
    } cases[] = {{"9223372036854775806", "1", "9223372036854775807"},
                 {"-1", "-9223372036854775807", "-9223372036854775808"},
                 {"9223372036854775807", "-9223372036854775808", "-1"},
                 {"0", "0", "0"},
                 {"9223372036854775807", "1", nullptr, true},
                 {"-1", "-9223372036854775808", nullptr, true},
                 {"9223372036854775808", "-1"},
                 {"-9223372036854775809", "1"},
                 {"18446744073709551617", "1"},
                 {"100000000000000000000", "1"},
                 {"", "1"},
                 {"-", "1"},
                 {"-0", "1"},
                 {"00", "1"},
                 {"07", "1"},
                 {"+7", "1"},
                 {"7\n", "1"},
                 {" 7", "1"},
                 {"7.0", "1"},
                 {"1e3", "1"},
                 {"--7", "1"}};
    enter_folder();
    struct store *store = open_store();
    for (unsigned i = 0; i < 2 * COUNT(cases); i++) {
        auto each = cases[i / 2];
        const struct txn_operation list[] = {PUT("n", each.value), INCREMENT("other", "1"),
                                             INCREMENT("n", each.amount)};
        struct store_status before, after;
        uint32_t stored = i % 2;
        apply_list(store, list, stored);
        store_fill_status(store, &before);
        apply_list(store, list + stored, COUNT(list) - stored);
        store_fill_status(store, &after);
        ck_assert_msg(head.status == (each.sum ? PROTO_STATUS_OK : PROTO_STATUS_REFUSED), "%s",
                      each.value);
        while (each.sum && results.left > 1)
            (void)next_result();
        if (!each.sum)
            ck_assert_mem_eq(before.state_hash, after.state_hash, sizeof(after.state_hash));
        assert_value(TXN_INCREMENT,
                     each.sum         ? each.sum
                     : each.overflows ? each.value
                                      : "",
                     each.sum);
    }
    store_close(store);
    leave_folder();
}
END_TEST

/* The previous release treats an increment in a TXN as invalid, so this one must, too. */
START_TEST(test_transaction_increments_need_their_own_command)
{
    const struct txn_operation list[] = {INCREMENT("n", "1"), DELETE_RANGE("a", "z")};
    struct buffer bytes = {};
    enter_folder();
    struct store *store = open_store();
    apply_list(store, list, COUNT(list));
    ck_assert_uint_eq(head.status, PROTO_STATUS_BAD_REQUEST);
    txn_encode(&bytes,
               &(struct txn_lists){.thens = list, .thens_count = 1, .result_bytes_max = 100});
    bytes.bytes[0] = COMMAND_TXN;
    ck_assert_int_eq(apply_bytes(store, &bytes), 0);
    ck_assert_uint_eq(head.status, PROTO_STATUS_BAD_REQUEST);
    buffer_free(&bytes);
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("transaction", test_transaction_compares,
          test_transaction_increments_see_what_was_done_before_them,
          test_transaction_increments_only_counters_within_their_range,
          test_transaction_increments_need_their_own_command,
          test_transaction_operations_see_what_was_done_before_them,
          test_transaction_that_does_not_succeed_runs_the_else_list,
          test_transaction_with_a_too_large_result_changes_nothing,
          test_transaction_that_is_invalid_is_applied_without_a_change,
          test_transaction_deletes_ranges, test_transaction_deletes_ranges_up_to_the_limit,
          test_transaction_random_runs_match_the_model,
          test_transaction_on_a_damaged_page_is_not_checkpointed,
          test_transaction_large_results_need_several_answers)
