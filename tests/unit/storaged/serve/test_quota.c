#include "tests/unit/storaged/harness.h"

#include "proto/raft/quota.h"
#include "storaged/store/live_size.h"
#include "storaged/store/private.h"

#define KEYS (6 * LIVE_SIZE_STEP_KEYS)

static struct harness harness;
static size_t sizes[KEYS]; /* with the key; 0: it does not exist */
static uint64_t total;

static void set(struct store *store, uint32_t number, size_t size)
{
    uint32_t key = htobe32(number);
    if (size)
        (void)put(store, &key, sizeof(key), value, size - sizeof(key));
    else
        (void)del(store, &key, sizeof(key));
    total = total - sizes[number] + size;
    sizes[number] = size;
}

static void change(struct store *store, uint32_t number)
{
    static const size_t choices[] = {0, 4, 30, 100, 700, 5000};
    set(store, number % KEYS, choices[random_next() % (sizeof(choices) / sizeof(*choices))]);
}

static struct store *open_filled(void)
{
    enter_folder();
    struct store *store = open_store();
    for (uint32_t i = 0; i < KEYS; i++)
        set(store, i, 100);
    checkpoint(store);
    return store;
}

START_TEST(test_count_is_exact_although_keys_change_meanwhile)
{
    struct store *store = open_filled();
    const struct live_size *size = &store->live_size;
    unsigned steps = 0;
    for (bool has_more = true; has_more; steps++) {
        ck_assert_uint_le(steps, KEYS / LIVE_SIZE_STEP_KEYS);
        has_more = live_size_step(store);
        for (unsigned i = 0; i < 300; i++)
            change(store, (uint32_t)random_next());
        for (uint32_t i = 0; i < 3; i++)
            change(store, be32toh(wire_load_u32(size->last)) - 1 + i);
        ck_assert_uint_le(size->bytes, total);
        ck_assert_uint_ge(live_size_bound(store), total);
    }
    ck_assert_uint_ge(steps, 5);
    ck_assert(size->is_complete);
    ck_assert_uint_eq(size->bytes, total);
    store_close(store);
    leave_folder();
}
END_TEST

static void send_check(uint32_t number, unsigned copies, struct answer *ret_answer)
{
    struct buffer body = {0}, command = {0};
    uint32_t key = htobe32(number);
    command_encode(&command, &(struct command){.operation = COMMAND_PUT,
                                               .key = (const uint8_t *)&key,
                                               .key_bytes = sizeof(key)});
    quota_check_begin(&body, &(struct quota_check){0});
    while (copies--)
        quota_check_add(&body, &(struct propose_record){false, command.bytes, command.length});
    harness_request(&harness, PROTO_QUOTA_CHECK, &body, ret_answer);
    buffer_free(&command);
}

static uint8_t verdict_on_put(uint32_t number)
{
    struct answer answer;
    struct quota_checked reply;
    send_check(number, LIMIT_BATCH_RECORDS_MAX, &answer);
    struct wire_reader body = answer_body(&answer, PROTO_QUOTA_CHECKED);
    ck_assert_int_eq(quota_checked_decode(&body, &reply), 0);
    ck_assert_uint_eq(reply.verdicts_bytes, LIMIT_BATCH_RECORDS_MAX);
    uint8_t verdict = reply.verdicts[LIMIT_BATCH_RECORDS_MAX - 1];
    answer_free(&answer);
    return verdict;
}

static bool make_no_progress(void *store)
{
    return store != NULL;
}

static void count_all(void)
{
    WAIT_UNTIL(!harness.storaged.quota.count.is_queued, (void)harness_status(&harness));
    ck_assert(harness_status(&harness).quota.is_counted);
    ck_assert_uint_eq(harness_status(&harness).quota.used_bytes, total);
}

START_TEST(test_verdicts_before_and_after_the_count)
{
    store_close(open_filled());
    const struct {
        uint64_t quota;
        uint8_t before, after;
    } rows[] = {{1, PROTO_STATUS_OVER_QUOTA, PROTO_STATUS_OVER_QUOTA},
                {total, PROTO_STATUS_BUSY, PROTO_STATUS_OVER_QUOTA},
                {total + 1, PROTO_STATUS_BUSY, PROTO_STATUS_OK},
                {10 * total, PROTO_STATUS_OK, PROTO_STATUS_OK}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        harness_open(&harness);
        quota_start(&harness.storaged.quota, rows[i].quota);
        harness.storaged.quota.count.fn = make_no_progress;
        ck_assert_uint_eq(verdict_on_put(KEYS), rows[i].before);
        ck_assert_uint_eq(verdict_on_put(KEYS - 1), PROTO_STATUS_OK);
        ck_assert(harness_status(&harness).quota.needs_checks == (rows[i].before != 0));
        quota_start(&harness.storaged.quota, rows[i].quota);
        count_all();
        ck_assert_uint_eq(verdict_on_put(KEYS), rows[i].after);
        ck_assert(harness_status(&harness).quota.needs_checks == (rows[i].after != 0));
        harness_close(&harness);
    }
    leave_folder();
}
END_TEST

START_TEST(test_a_snapshot_is_counted_again)
{
    struct answer answer;
    store_close(open_filled());
    harness_open(&harness);
    struct capture *capture = capture_new(&harness);
    quota_start(&harness.storaged.quota, total);
    count_all();
    (void)put(harness.storaged.store, "later", 5, value, 9);
    harness_install(&harness, capture);
    count_all();
    send_check(0, LIMIT_BATCH_RECORDS_MAX + 1, &answer);
    ck_assert_uint_eq(answer.type, PROTO_REFUSED);
    answer_free(&answer);
    capture_free(capture);
    harness_close(&harness);
    leave_folder();
}
END_TEST

UNIT_MAIN("quota", test_count_is_exact_although_keys_change_meanwhile,
          test_verdicts_before_and_after_the_count, test_a_snapshot_is_counted_again)
