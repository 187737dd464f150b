/* Work limits (proto/commands/work.h), and the shortcuts that keep the work of a command low. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/once.h"
#include "proto/commands/rights.h"
#include "proto/commands/txn.h"
#include "proto/commands/work.h"
#include "storaged/store/leases.h"
#include "storaged/store/private.h"

#include <errno.h>

#define TEXT(text) (const uint8_t *)(text)
#define ANN .user = TEXT("ann"), .user_bytes = 3
#define APP .role = TEXT("app"), .role_bytes = 3
#define ROOT .user = TEXT("root"), .user_bytes = 4
#define KEYS 1000u
#define LEASE 7u
#define ROLE_STEPS (KEYS * 14 / 16)           /* for the bytes of its permissions */
#define RIGHTS_STEPS (1 + 4 + 1 + ROLE_STEPS) /* Ann's record, and the role */

static struct store *store;
static struct buffer command;
static struct command_result result;

/* Applies `command`, and keeps it. The limit 0 is none. */
static unsigned status_with(uint32_t limit, uint64_t client)
{
    struct buffer bytes = {0};
    if (limit)
        envelope_encode(&bytes, &(struct envelope){.work_limit = limit});
    envelope_encode(&bytes, &(struct envelope){.key_budget = KEY_BUDGET_MAX});
    envelope_encode(&bytes, &(struct envelope){.token = client});
    buffer_append(&bytes, command.bytes, command.length);
    ck_assert_int_eq(store_apply(store,
                                 &(struct apply_entry){1, ENTRY_COMMAND, bytes.bytes, bytes.length},
                                 &result),
                     0);
    buffer_free(&bytes);
    return store_txn_result(store).length ? wire_load_u16(store_txn_result(store).bytes)
                                          : result.status;
}

static unsigned run_as(uint64_t client)
{
    unsigned status = status_with(0, client);
    buffer_free(&command);
    return status;
}

static void run(void)
{
    ck_assert_uint_eq(run_as(TOKEN_ADMIN), PROTO_STATUS_OK);
}

static void grant(uint64_t id)
{
    lease_grant_as_encode(&command, &(struct lease_grant_as){.ttl_ms = 5000, .id = id});
    run();
}

static void encode_put(struct bytes key, uint64_t lease)
{
    command_encode(&command, &(struct command){COMMAND_PUT, .key = key.bytes,
                                               .key_bytes = key.length, .lease.id = lease});
}

static void change(struct auth_change what)
{
    auth_change_encode(&command, &what);
    run();
}

static uint64_t number_of_ann(void)
{
    struct bytes record;
    struct user user;
    ck_assert_int_eq(users_get(store, RECORD_USER, (struct bytes){TEXT("ann"), 3}, &record), 0);
    ck_assert_int_eq(user_decode(record.bytes, record.length, &user), 0);
    return user.number;
}

static void begin(void)
{
    enter_folder();
    store = open_store();
    random_state = 1;
    change((struct auth_change){AUTH_ADD_USER, ROOT});
    change((struct auth_change){AUTH_GRANT_ROLE, ROOT, .role = TEXT("root"), .role_bytes = 4});
    change((struct auth_change){AUTH_ADD_ROLE, APP});
    change((struct auth_change){AUTH_ADD_USER, ANN});
    change((struct auth_change){AUTH_GRANT_ROLE, ANN, APP});
    change((struct auth_change){AUTH_ENABLE});
}

static void end(void)
{
    store_close(store);
    leave_folder();
}

/* ---- limits ---- */

/* KEYS keys in one lease, and the large value "v". Ann may write each of the former. */
static void fill(void)
{
    char key[8];
    grant(LEASE);
    for (unsigned i = 0; i < KEYS; i++) {
        snprintf(key, sizeof(key), "k%04u", i);
        encode_put((struct bytes){TEXT(key), 5}, LEASE);
        run();
        change((struct auth_change){AUTH_GRANT_PERMISSION, APP,
                                    .permission = {TOKEN_WRITE, TEXT(key), NULL, 5, 0}});
    }
    command_encode(&command, &(struct command){COMMAND_PUT, .key = TEXT("v"), .key_bytes = 1,
                                               .value = value, .value_bytes = 40 << 10});
    run();
}

static void encode_eval(struct eval_item item)
{
    item.branch = eval_then(0);
    eval_put_head(&command, &(struct eval_head){0}, 3);
    eval_put_item(&command, &(struct eval_item){.kind = EVAL_BEGIN});
    eval_put_item(&command, &item);
    eval_put_item(&command, &(struct eval_item){EVAL_PUT, 0, eval_then(0), .key = TEXT("done"),
                                                .key_bytes = 4});
}

#define ALL_KEYS                                                                                   \
    .flags = EVAL_HAS_END, .key = TEXT("k"), .key_bytes = 1, .end = TEXT("l"), .end_bytes = 1
#define LARGE .key = TEXT("v"), .key_bytes = 1

static void build_range_compare(void)
{
    encode_eval((struct eval_item){EVAL_COMPARE, .orders = EVAL_ANY_ORDER, ALL_KEYS});
}

static void build_value_compare(void)
{
    encode_eval(
        (struct eval_item){EVAL_COMPARE, .target = EVAL_VALUE, .orders = EVAL_ANY_ORDER, LARGE});
}

static void build_kept_value(void)
{
    encode_eval((struct eval_item){EVAL_PUT, EVAL_KEEP_VALUE, LARGE});
}

static void build_delete(void)
{
    encode_eval((struct eval_item){EVAL_DELETE, ALL_KEYS});
}

/* A refusal must not be stored as the result for this key. */
static void build_delete_once(void)
{
    once_encode(&command, &(struct once){.is_stored = true, .key = TEXT("id"), .key_bytes = 2});
    build_delete();
}

static void build_get(void)
{
    txn_encode(&command,
               &(struct txn_lists){
                   .thens = (struct txn_operation[]){{TXN_GET, LARGE},
                                                     {TXN_PUT, TEXT("done"), .key_bytes = 4}},
                   .thens_count = 2,
                   .result_bytes_max = 1 << 20});
}

static void build_revoke(void)
{
    lease_revoke_encode(&command, &(struct lease_revoke){.id = LEASE});
}

static void build_leased_put(void)
{
    encode_put((struct bytes){TEXT("k0000"), 5}, LEASE);
}

static void build_delete_role(void)
{
    auth_change_encode(&command, &(struct auth_change){AUTH_DELETE_ROLE, APP});
}

static void assert_refused(uint32_t limit, uint64_t client)
{
    struct store_status before, after;
    store_fill_status(store, &before);
    ck_assert_msg(status_with(limit, client) == PROTO_STATUS_AGAIN, "%u steps suffice", limit);
    store_fill_status(store, &after);
    ck_assert_mem_eq(before.state_hash, after.state_hash, sizeof(after.state_hash));
}

/* The steps decide results, so they never change for a release. They are the same whether the rights
 * are in memory or not. */
START_TEST(test_work_above_the_limit_changes_nothing)
{
    static const struct {
        void (*build)(void);
        uint32_t steps;
        bool is_by_user;
    } rows[] = {
        {build_range_compare, 16 + KEYS},
        {build_value_compare, 16 + 40},
        {build_kept_value, 16 + 80},
        {build_delete, 16 + 4 * KEYS},
        {build_delete_once, 16 + 4 * KEYS},
        {build_get, 16 + 80},
        {build_revoke, 4 * KEYS},
        {build_revoke, RIGHTS_STEPS + 8 * KEYS, true},
        {build_leased_put, RIGHTS_STEPS + 4 * KEYS, true},
        {build_delete_role, ROLE_STEPS + 2 * 16 + (ROLE_STEPS + 10)},
    };
    for (unsigned i = 0; i < 2 * sizeof(rows) / sizeof(*rows); i++) {
        struct store_status before, after;
        begin();
        fill();
        uint64_t client = rows[i / 2].is_by_user ? number_of_ann() : TOKEN_ADMIN;
        rows[i / 2].build();
        assert_refused(1, client);
        assert_refused(rows[i / 2].steps - 1, client);
        assert_refused(rows[i / 2].steps - 1, client);
        if (i % 2) {
            checkpoint(store);
            store_close(store);
            store = open_store();
        }
        store_fill_status(store, &before);
        ck_assert_msg(status_with(rows[i / 2].steps, client) == PROTO_STATUS_OK, "row %u", i / 2);
        store_fill_status(store, &after);
        ck_assert_mem_ne(before.state_hash, after.state_hash, sizeof(after.state_hash));
        buffer_free(&command);
        end();
    }
}
END_TEST

static void check_growth(void *context)
{
    struct stat status;
    off_t *last_bytes = context;
    ck_assert_int_eq(stat(TREE_FILE, &status), 0);
    ck_assert_int_le(status.st_size - *last_bytes, 100 << 20);
    *last_bytes = status.st_size;
}

START_TEST(test_work_file_grows_in_steps_for_a_large_delete)
{
    off_t bytes = 0;
    begin();
    store_on_progress(store, check_growth, &bytes);
    ck_assert_int_eq(store_reserve_leaves(store, (256 << 20) / PAGE_BYTES), 0);
    check_growth(&bytes);
    ck_assert_int_ge(bytes, 256 << 20);
    end();
}
END_TEST

/* ---- rights ---- */

#define LETTERS 3u

/* Keys of one or two of the bytes 0, 1 and 255, or of the greatest length. Ends may be one byte longer. */
static struct bytes random_key(uint8_t into[LIMIT_KEY_BYTES_CAP + 1], bool is_end)
{
    static const uint8_t letters[LETTERS] = {0, 1, 255};
    size_t length = 1 + random_next() % 2;
    if (random_next() % 4 == 0)
        length = LIMIT_KEY_BYTES_CAP + (is_end ? random_next() % 2 : 0);
    memset(into, letters[random_next() % LETTERS], length);
    into[length - 1] = letters[random_next() % LETTERS];
    return (struct bytes){into, length};
}

static bool is_zero(struct bytes key)
{
    return key.length == 1 && !key.bytes[0];
}

static bool allows(const struct permission *list, unsigned count, struct bytes key)
{
    for (const struct permission *each = list; each < list + count; each++) {
        struct bytes end = {each->end, each->end_bytes};
        int order = bytes_compare(key, (struct bytes){each->key, each->key_bytes});
        if (each->rights & TOKEN_WRITE &&
            (end.length ? order >= 0 && (is_zero(end) || bytes_compare(key, end) < 0) : !order))
            return true;
    }
    return false;
}

static struct permission grant_at_random(uint8_t bytes[2][LIMIT_KEY_BYTES_CAP + 1], unsigned role)
{
    uint8_t name = (uint8_t)('a' + role);
    struct bytes key = random_key(bytes[0], false), end = random_key(bytes[1], true);
    struct permission permission = {(uint8_t)(1 + random_next() % 3), key.bytes, end.bytes,
                                    key.length, random_next() % 3 ? end.length : 0};
    change((struct auth_change){AUTH_ADD_ROLE, .role = &name, .role_bytes = 1});
    change((struct auth_change){AUTH_GRANT_ROLE, ANN, .role = &name, .role_bytes = 1});
    change((struct auth_change){AUTH_GRANT_PERMISSION, .role = &name, .role_bytes = 1,
                                .permission = permission});
    return permission;
}

/* The check skips from span to span. The model looks at each key and each permission. */
START_TEST(test_work_user_needs_the_right_for_each_key_of_a_lease)
{
    static uint8_t bytes[8][2][LIMIT_KEY_BYTES_CAP + 1], key[LIMIT_KEY_BYTES_CAP + 1];
    struct permission permissions[8];
    unsigned verdicts[2] = {0};
    uint64_t lease = 0;
    begin();
    for (unsigned round = 0; round < 300; round++) {
        unsigned count = 0;
        while (count < 8) {
            permissions[count] = grant_at_random(bytes[count], count);
            count++;
            bool is_allowed = true;
            grant(++lease);
            for (uint64_t left = 1 + random_next() % 4; left > 0; left--) {
                struct bytes each = random_key(key, false);
                is_allowed = is_allowed && allows(permissions, count, each);
                encode_put(each, lease);
                run();
            }
            ck_assert_int_eq(leases_check_renewal(store, number_of_ann(), lease, &(uint64_t){0}),
                             is_allowed ? 0 : STORE_FORBIDDEN);
            lease_revoke_encode(&command, &(struct lease_revoke){.id = lease});
            ck_assert_uint_eq(run_as(number_of_ann()),
                              is_allowed ? PROTO_STATUS_OK : PROTO_STATUS_FORBIDDEN);
            verdicts[is_allowed]++;
        }
        for (unsigned role = 0; role < count; role++)
            change((struct auth_change){AUTH_DELETE_ROLE, .role = &(uint8_t){(uint8_t)('a' + role)},
                                        .role_bytes = 1});
    }
    ck_assert_uint_gt(verdicts[false], 300);
    ck_assert_uint_gt(verdicts[true], 300);
    end();
}
END_TEST

/* ---- renewals ---- */

/* Returns the steps of the check. */
static uint64_t renew_as_ann(int expected, uint64_t steps_before)
{
    uint64_t steps = steps_before;
    ck_assert_int_eq(leases_check_renewal(store, number_of_ann(), LEASE, &steps), expected);
    return steps - steps_before;
}

START_TEST(test_work_renewals_are_checked_once_for_each_change)
{
    const struct bytes other = {TEXT("other"), 5};
    const struct permission permission = {TOKEN_WRITE, other.bytes, NULL, other.length, 0};
    begin();
    fill();
    ck_assert_uint_eq(renew_as_ann(0, 0), RIGHTS_STEPS + KEYS * WORK_OF_CHECKED_SPAN);
    ck_assert_uint_eq(renew_as_ann(0, 0), 0);
    for (unsigned round = 0; round < 2; round++) {
        encode_put(other, LEASE);
        run();
        ck_assert_uint_eq(renew_as_ann(STORE_FORBIDDEN, 0), KEYS * WORK_OF_CHECKED_SPAN);
        ck_assert_uint_eq(renew_as_ann(STORE_FORBIDDEN, 0), 0);
        encode_put(other, 0);
        if (round) {
            buffer_free(&command);
            auth_change_encode(&command, &(struct auth_change){AUTH_GRANT_PERMISSION, APP,
                                                               .permission = permission});
        }
        run();
        ck_assert_uint_gt(renew_as_ann(0, 0), 0);
    }
    uint64_t old_number = number_of_ann();
    change((struct auth_change){AUTH_REVOKE_PERMISSION, APP, .permission = permission});
    ck_assert_int_eq(leases_check_renewal(store, old_number, LEASE, &(uint64_t){0}),
                     STORE_NO_TOKEN);
    (void)renew_as_ann(STORE_FORBIDDEN, 0);
    end();
}
END_TEST

START_TEST(test_work_of_the_renewals_in_one_call_is_limited)
{
    begin();
    fill();
    ck_assert_uint_lt(renew_as_ann(-E2BIG, WORK_LIGHT_MAX + 1), RIGHTS_STEPS + 1);
    (void)renew_as_ann(0, WORK_LIGHT_MAX);
    (void)renew_as_ann(0, WORK_LIGHT_MAX + 1);
    encode_put((struct bytes){TEXT("k0000"), 5}, 0);
    run();
    ck_assert_uint_eq(renew_as_ann(-E2BIG, WORK_LIGHT_MAX + 1), WORK_PLAIN + WORK_OF_CHECKED_SPAN);
    /* With one permission for all keys of the lease, their number does not matter. */
    change((struct auth_change){AUTH_GRANT_PERMISSION, APP,
                                .permission = {TOKEN_WRITE, TEXT("k"), TEXT("l"), 1, 1}});
    (void)renew_as_ann(0, 0);
    encode_put((struct bytes){TEXT("k0000"), 5}, LEASE);
    run();
    ck_assert_uint_eq(renew_as_ann(0, WORK_LIGHT_MAX + 1), WORK_OF_CHECKED_SPAN);
    end();
}
END_TEST

/* ---- ids of leases ---- */

START_TEST(test_work_new_lease_gets_the_first_free_id)
{
    static const unsigned lengths[] = {0, 1, 2, 3, 7, 8, 9, 127, 1023, 1024, 1500};
    begin();
    for (unsigned i = 0; i < sizeof(lengths) / sizeof(*lengths); i++) {
        /* All these ids are taken, and the one after the gap. */
        uint64_t first = (store_applied_index(store) + lengths[i] + 2) * LIMIT_TXN_OPERATIONS_MAX;
        for (unsigned taken = 0; taken < lengths[i]; taken++)
            grant(first + taken);
        grant(first + lengths[i] + 1);
        lease_grant_encode(&command, &(struct lease_grant){5000});
        run();
        ck_assert_uint_eq(result.revision, first + lengths[i]);
    }
    end();
}
END_TEST

UNIT_MAIN("work", test_work_above_the_limit_changes_nothing,
          test_work_file_grows_in_steps_for_a_large_delete,
          test_work_user_needs_the_right_for_each_key_of_a_lease,
          test_work_renewals_are_checked_once_for_each_change,
          test_work_of_the_renewals_in_one_call_is_limited,
          test_work_new_lease_gets_the_first_free_id)
