/* Transactions of proto/commands/eval.h against a model. Their records must be the same whether they come from
 * the result, from a view or from the history. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/once.h"
#include "storaged/store/eval.h"

#include <errno.h>

#define KEYS 12u
#define OPERATIONS 8u
#define FRONT 99u

static const uint8_t names[] = "abcdefghijklm";
static struct caller caller;
static struct store *store;
static struct eval_readers readers;
static struct eval_result result;
static struct message_list outcomes;
static struct buffer command, reply;

/* ---- commands ---- */

static bool is_connected(void *context, uint64_t front)
{
    (void)context;
    return front == FRONT;
}

static void begin(void)
{
    caller_open(&caller);
    store = caller_store(&caller);
    if (getenv("CONURE_MEMTABLE"))
        store_use_memtable(store);
    readers =
        (struct eval_readers){true, caller.harness.storaged.readers.views, is_connected, NULL};
    eval_set_readers(store, &readers);
    count_versions_encode(&command, &(struct count_versions){});
    caller_apply(&caller, &command);
    random_state = 1;
    fill_value(value, sizeof(value), 1);
}

static void end(void)
{
    check_state(store);
    buffer_free(&command);
    buffer_free(&reply);
    caller_close(&caller);
}

/* Appends a transaction whose `then` branch has the items. */
static void encode(struct eval_head head, const struct eval_item *items, unsigned count)
{
    eval_put_head(&command, &head, count + 1);
    eval_put_item(&command, &(struct eval_item){.kind = EVAL_BEGIN});
    for (unsigned i = 0; i < count; i++) {
        struct eval_item item = items[i];
        item.branch = eval_then(0);
        eval_put_item(&command, &item);
    }
}

static void apply_encoded(void)
{
    struct apply_entry entry = {1, ENTRY_COMMAND, command.bytes, command.length};
    ck_assert_int_eq(store_apply(store, &entry, &(struct command_result){0}), 0);
    command.length = reply.length = 0;
    buffer_append(&reply, store_txn_result(store).bytes, store_txn_result(store).length);
}

static struct eval_outcome next_outcome(void)
{
    struct eval_outcome outcome;
    ck_assert(eval_result_next(&outcomes, &outcome));
    return outcome;
}

static unsigned run(struct eval_head head, const struct eval_item *items, unsigned count)
{
    encode(head, items, count);
    apply_encoded();
    struct wire_reader reader = wire_reader_of(reply.bytes, reply.length);
    ck_assert_int_eq(eval_result_decode(&reader, &result, &outcomes), 0);
    return result.status;
}

static struct eval_item item_of(enum eval_kind kind, unsigned key, unsigned flags)
{
    return (struct eval_item){
        .kind = (uint8_t)kind, .flags = (uint8_t)flags, .key = &names[key], .key_bytes = 1};
}

static struct eval_item random_item(void)
{
    static const size_t sizes[] = {0, 3, 900, 5000, sizeof(value)};
    static const uint8_t kinds[][2] = {{EVAL_PUT, EVAL_PREVIOUS},
                                       {EVAL_PUT, EVAL_PREVIOUS},
                                       {EVAL_PUT, EVAL_PREVIOUS},
                                       {EVAL_RANGE, EVAL_HAS_END},
                                       {EVAL_RANGE, 0},
                                       {EVAL_DELETE, EVAL_PREVIOUS},
                                       {EVAL_DELETE, EVAL_PREVIOUS | EVAL_HAS_END}};
    const uint8_t *kind = kinds[random_next() % 7];
    struct eval_item item = item_of(kind[0], (unsigned)(random_next() % KEYS), kind[1]);
    item.end = item.flags & EVAL_HAS_END ? &names[random_next() % (KEYS + 1)] : item.key + 1;
    item.end_bytes = 1;
    item.value = value;
    item.value_bytes = item.kind == EVAL_PUT ? sizes[random_next() % 5] : 0;
    return item;
}

/* ---- the model ---- */

static struct scan_record model[KEYS]; /* revision 0: absent */

/* Compares the records with the model from `key` on, and returns the key after the last one. */
static const uint8_t *check_chunk(const struct format *format, struct wire_reader reader,
                                  const uint8_t *key, struct scan_chunk_head *head)
{
    struct message_list list;
    struct scan_record found;
    ck_assert_int_eq(format_decode_list(&reader, format, head, &list), 0);
    ck_assert_uint_eq(head->status, PROTO_STATUS_OK);
    for (; format_next(&list, format->record, &found); key++) {
        for (; *key != *found.key; key++)
            ck_assert_uint_eq(model[key - names].revision, 0);
        const struct scan_record *expected = &model[key - names];
        ck_assert_uint_eq(found.revision, expected->revision);
        ck_assert_mem_eq(&found.lineage, &expected->lineage, sizeof(found.lineage));
        ck_assert_uint_eq(found.value_bytes, expected->value_bytes);
        ck_assert(!memcmp(found.value, value, found.value_bytes));
    }
    return key;
}

static const uint8_t *check_scan(const struct eval_item *item, uint32_t changes, uint64_t *scan)
{
    struct scan_chunk_head head;
    const uint8_t *key = item->key, after_key[2] = {*key};
    bool has_end = item->flags & EVAL_HAS_END;
    struct scan_open open = {.start = key,
                             .start_bytes = 1,
                             .end = has_end ? item->end : after_key,
                             .end_bytes = has_end ? 1 : 2,
                             .with_lineage = true,
                             .pins = true,
                             .scan = *scan,
                             .entry = {.index = result.entry, .changes = changes}};
    check_chunk(&scan_chunk_format,
                caller_call(&caller, PROTO_SCAN_OPEN, scan_open_message(&open), PROTO_SCAN_CHUNK),
                key, &head);
    *scan = head.scan;
    for (struct scan_next next = {*scan, 1, true}; head.scan; next.chunk++)
        key = check_chunk(
            &scan_chunk_format,
            caller_call(&caller, PROTO_SCAN_NEXT, scan_next_message(&next), PROTO_SCAN_CHUNK), key,
            &head);
    return key;
}

/* Returns the number of changed keys. */
static unsigned change_model(const struct eval_item *item)
{
    unsigned count = 0;
    for (const uint8_t *key = item->key; key < item->end && eval_is_write(item); key++) {
        struct scan_record *record = &model[key - names], old = *record;
        count += old.revision || item->kind == EVAL_PUT;
        *record = (struct scan_record){0};
        if (item->kind == EVAL_PUT)
            *record =
                (struct scan_record){.revision = result.entry,
                                     .value_bytes = item->value_bytes,
                                     .lineage = {old.revision ? old.lineage.created : result.entry,
                                                 old.lineage.version + 1, 0}};
    }
    return count;
}

/* Returns how many reads needed a scan. A compaction precedes it. */
static unsigned check_random_transaction(struct eval_head head)
{
    struct eval_item items[OPERATIONS];
    uint64_t scan = 0;
    unsigned scans = 0;
    for (unsigned i = 0; i < OPERATIONS; i++)
        items[i] = random_item();
    ck_assert_uint_eq(run(head, items, OPERATIONS), PROTO_STATUS_OK);
    ck_assert_uint_le(reply.length, EVAL_RESULT_HEAD_BYTES + (1 + OPERATIONS) * EVAL_OUTCOME_BYTES +
                                        head.records_bytes_max);
    ck_assert_uint_eq(next_outcome().count, 1);
    compact_encode(&command, &(struct forget_before){result.entry});
    caller_apply(&caller, &command);
    for (const struct eval_item *item = items; item < items + OPERATIONS; item++) {
        struct eval_outcome outcome = next_outcome();
        const uint8_t *key = outcome.chunk_bytes
                                 ? check_chunk(&eval_chunk_format,
                                               wire_reader_of(outcome.chunk, outcome.chunk_bytes),
                                               item->key, &(struct scan_chunk_head){0})
                                 : check_scan(item, outcome.changes, &scan);
        ck_assert(key == item->key || key <= item->end);
        for (; key < item->end; key++)
            ck_assert_uint_eq(model[key - names].revision, 0);
        ck_assert_uint_eq(outcome.count, change_model(item));
        scans += !outcome.chunk_bytes;
    }
    caller_call(&caller, PROTO_SCAN_CLOSE, scan_close_message(scan), PROTO_SCAN_CLOSED);
    return scans;
}

/* Returns the percentage of reads that needed a scan. */
static unsigned check_random(uint64_t front, uint32_t records_bytes_max)
{
    unsigned scans = 0, views = views_open(store_pager(store));
    for (unsigned i = 0; i < 100; i++)
        scans += check_random_transaction(
            (struct eval_head){.front = front, .records_bytes_max = records_bytes_max});
    ck_assert_uint_le(views_open(store_pager(store)), views);
    return scans / OPERATIONS;
}

/* ---- the tests ---- */

START_TEST(test_eval_needs_no_history)
{
    begin();
    store_limit_history(store, 0, 0);
    readers.has_proposer = false;
    ck_assert_uint_eq(check_random(FRONT, LIMIT_TXN_RECORDS_BYTES_MAX), 0);
    ck_assert_uint_gt(check_random(FRONT, 6000), 10);
    ck_assert_uint_eq(check_random(FRONT, 0), 100);
    end();
}
END_TEST

START_TEST(test_eval_without_a_view_reads_the_history)
{
    begin();
    ck_assert_uint_eq(check_random(FRONT + 1, LIMIT_TXN_RECORDS_BYTES_MAX), 0);
    ck_assert_uint_gt(check_random(FRONT + 1, 6000), 10);
    readers.has_proposer = false; /* as on a follower */
    ck_assert_uint_eq(check_random(FRONT + 1, LIMIT_TXN_RECORDS_BYTES_MAX), 100);
    end();
}
END_TEST

START_TEST(test_eval_views_that_nobody_claims_are_limited)
{
    struct eval_item range = item_of(EVAL_RANGE, 0, 0);
    begin();
    for (unsigned i = 0; i <= LIMIT_RESULT_VIEWS_MAX; i++)
        run((struct eval_head){.front = FRONT}, &range, 1);
    ck_assert_uint_eq(views_open(store_pager(store)), LIMIT_RESULT_VIEWS_MAX);
    check_random_transaction((struct eval_head){.front = FRONT});
    views_expire(store_pager(store), clock_monotonic_ms() + LIMIT_RESULT_VIEW_MS_MAX + 1);
    run((struct eval_head){.front = FRONT}, &range, 1);
    ck_assert_uint_eq(views_open(store_pager(store)), 1);
    end();
}
END_TEST

START_TEST(test_eval_refusals_change_nothing)
{
    static const struct {
        uint64_t number, oldest;
        unsigned kind, key, flags, status;
    } rows[] = {
        {0, 0, EVAL_PUT, 1, EVAL_KEEP_VALUE, PROTO_STATUS_NOT_FOUND},
        {0, 0, EVAL_PUT, 0, EVAL_KEEP_LEASE, PROTO_STATUS_NOT_FOUND}, /* deleted before */
        {7, 0, EVAL_PUT, 1, 0, PROTO_STATUS_NO_LEASE},
        {1, 0, EVAL_RANGE, 0, 0, PROTO_STATUS_GAP},
        {2, 3, EVAL_RANGE, 0, 0, PROTO_STATUS_GAP},
        {9, 0, EVAL_RANGE, 0, 0, PROTO_STATUS_REFUSED}, /* its own entry */
        {2, 2, EVAL_RANGE, 0, 0, PROTO_STATUS_OK},
    };
    begin();
    compact_encode(&command, &(struct forget_before){put(store, "a", 1, "", 0).revision});
    caller_apply(&caller, &command);
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct eval_item items[] = {item_of(EVAL_DELETE, 0, 0),
                                    item_of(rows[i].kind, rows[i].key, rows[i].flags)};
        items[1].number = rows[i].number;
        ck_assert_uint_eq(run((struct eval_head){.oldest = rows[i].oldest}, items, 2),
                          rows[i].status);
        ck_assert_uint_eq(store_keys(store), rows[i].status != PROTO_STATUS_OK);
    }
    end();
}
END_TEST

START_TEST(test_eval_work_is_limited)
{
    enum { COUNT = 1000, COMPARES = LIMIT_TXN_COMPARED_KEYS_MAX / COUNT };
    static struct eval_item items[COMPARES + 1];
    static char keys[COUNT][5];
    const struct eval_head head = {.records_bytes_max = LIMIT_TXN_RECORDS_BYTES_MAX};
    const unsigned kept = EVAL_BYTES_MAX / sizeof(value),
                   counted = LIMIT_SCAN_CHUNK_COUNT_MAX / COUNT;
    begin();
    for (unsigned i = 0; i < COUNT; i++) {
        (void)snprintf(keys[i], sizeof(keys[i]), "a%03u", i);
        put(store, keys[i], 4, value, i <= kept ? sizeof(value) : 0);
        items[i] = (struct eval_item){EVAL_PUT, EVAL_KEEP_VALUE, .key = (uint8_t *)keys[i],
                                      .key_bytes = 4};
    }
    ck_assert_uint_eq(run(head, items, kept), PROTO_STATUS_OK);
    ck_assert_uint_eq(run(head, items, kept + 1), PROTO_STATUS_TOO_LARGE);

    for (unsigned i = 0; i <= COMPARES; i++)
        items[i] = (struct eval_item){EVAL_COMPARE,           EVAL_HAS_END, .target = EVAL_MODIFIED,
                                      .orders = EVAL_GREATER, .key = names, .key_bytes = 1};
    ck_assert_uint_eq(run(head, items, COMPARES), PROTO_STATUS_OK);
    ck_assert_uint_eq(next_outcome().count, 1);
    ck_assert_uint_eq(run(head, items, COMPARES + 1), PROTO_STATUS_TOO_LARGE);
    ck_assert(result.compares_too_much);

    for (unsigned i = 0; i <= counted; i++)
        items[i] = item_of(EVAL_RANGE, 0, EVAL_HAS_END | EVAL_COUNT_ONLY);
    ck_assert_uint_eq(run(head, items, counted + 1), PROTO_STATUS_OK);
    next_outcome();
    for (unsigned i = 0; i <= counted; i++)
        ck_assert_int_eq(next_outcome().chunk_bytes > 0, i < counted);
    end();
}
END_TEST

/* It becomes part of the state, so it must be the same on all nodes. */
START_TEST(test_eval_stored_result_has_no_records)
{
    struct eval_item range = item_of(EVAL_RANGE, 0, 0);
    begin();
    once_encode(&command, &(struct once){.is_stored = true, .key = names, .key_bytes = 1});
    encode((struct eval_head){.front = FRONT, .records_bytes_max = 1000}, &range, 1);
    apply_encoded();
    ck_assert_uint_eq(reply.length,
                      ONCE_RESULT_HEAD_BYTES + EVAL_RESULT_HEAD_BYTES + 2 * EVAL_OUTCOME_BYTES);
    end();
}
END_TEST

START_TEST(test_eval_survives_damaged_commands)
{
    unsigned valid = 0;
    begin();
    for (unsigned round = 0; round < 20000; round++) {
        struct eval_item items[] = {
            item_of(EVAL_COMPARE, 0, EVAL_HAS_END), random_item(), {EVAL_BEGIN}, random_item()};
        struct eval eval;
        items[0].orders = EVAL_ANY_ORDER;
        items[1].value_bytes = items[3].value_bytes = 1;
        encode((struct eval_head){.front = FRONT, .records_bytes_max = 200}, items, 4);
        for (unsigned i = 0; i < 2; i++)
            command.bytes[1 + random_next() % (command.length - 1)] ^=
                (uint8_t)(1u << random_next() % 8);
        bool is_valid = eval_decode(command.bytes, command.length, &eval) != -EPROTO;
        apply_encoded();
        ck_assert_int_eq(reply.length > 0, is_valid);
        valid += is_valid;
    }
    ck_assert_uint_gt(valid, 1000);
    end();
}
END_TEST

UNIT_MAIN("eval", test_eval_needs_no_history, test_eval_without_a_view_reads_the_history,
          test_eval_views_that_nobody_claims_are_limited, test_eval_refusals_change_nothing,
          test_eval_work_is_limited, test_eval_stored_result_has_no_records,
          test_eval_survives_damaged_commands)
