/* With any one page damaged, a start or a command fails, or has the same result and state as without
 * the damage. After a failure, the store writes nothing. */
#include "tests/unit/storaged/fixture.h"

#include "common/crc32c.h"
#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/txn.h"
#include "proto/commands/user.h"
#include "proto/hello.h"
#include "storaged/store/private.h"
#include "storaged/store/shown_hash.h"

#include <errno.h>

/* Names are long, so that each kind of record has pages of its own. */
enum { RECORDS = 24, NAME_BYTES = 250, SHARED_LEASE = 1, COMMANDS_MAX = 128 };
#define HISTORY_BYTES (6ull * PAGE_BYTES)
#define FAILED 0u

static struct store *store;
static uint64_t limited_token, lock_owner;
static struct buffer commands[COMMANDS_MAX];
static unsigned commands_count;
static bool is_collected[UINT8_MAX + 1];

/* The store is opened thousands of times, and its name need not be durable. */
int skip_sync(int fd) __asm__("__wrap_fsync");
int skip_sync(int fd)
{
    (void)fd;
    return 0;
}

/* ---- commands ---- */

/* Valid until several others have been made. */
static const uint8_t *name_of(unsigned number)
{
    static uint8_t names[8][NAME_BYTES];
    static unsigned next;
    uint8_t *name = names[next++ % 8];
    memset(name, '.', NAME_BYTES);
    name[0] = (uint8_t)('0' + number);
    return name;
}

static struct command put_of(unsigned number, struct key_lease lease)
{
    return (struct command){.operation = COMMAND_PUT,
                            .key = name_of(number),
                            .key_bytes = NAME_BYTES,
                            .value = value,
                            .value_bytes = number % 16 == 2 ? PAGE_BYTES : 100,
                            .lease = lease};
}

static void encode_put(struct buffer *into, unsigned number, struct key_lease lease)
{
    struct command command = put_of(number, lease);
    command_encode(into, &command);
}

static void encode_delete(struct buffer *into, unsigned number)
{
    command_encode(into, &(struct command){.operation = COMMAND_DELETE,
                                           .key = name_of(number),
                                           .key_bytes = NAME_BYTES});
}

static void encode_once(struct buffer *into, unsigned number)
{
    once_encode(into, &(struct once){.is_stored = true, .key = name_of(number), .key_bytes = 128});
    encode_put(into, 0, (struct key_lease){0});
}

static void encode_lock(struct buffer *into, uint8_t operation, unsigned number, uint64_t lease)
{
    struct lock_command command = {.operation = operation,
                                   .is_waiting = !lease,
                                   .lease = lease ? lease : LIMIT_TTL_MS_MAX, /* or ttl_ms */
                                   .name = name_of(number),
                                   .name_bytes = NAME_BYTES};
    lock_command_encode(into, &command);
}

static void encode_lock_with_client(struct buffer *into, unsigned number)
{
    with_client_encode(into, &(struct with_client){.client = name_of(0), .client_bytes = 3});
    encode_lock(into, COMMAND_ACQUIRE_LOCK, number, 0);
}

static void encode_token(struct buffer *into, unsigned number)
{
    token_create_encode(into, &(struct token){.hash = {(uint8_t)(1 + number)},
                                              .id = {(char)('a' + number)},
                                              .prefixes_count = 1,
                                              .prefixes = {{TOKEN_WRITE, name_of(1), NAME_BYTES}}});
}

static void encode_auth(struct buffer *into, enum auth_action action, struct bytes name)
{
    auth_change_encode(into,
                       &(struct auth_change){action, .user = name.bytes, .role = name.bytes,
                                             .user_bytes = name.length, .role_bytes = name.length});
}

static void encode_deadline(struct buffer *into, uint64_t lease)
{
    uint8_t deadline[LEASE_DEADLINE_BYTES];
    wire_store_u64(deadline, lease);
    wire_store_u64(deadline + 8, LIMIT_TTL_MS_MAX);
    save_deadlines_encode(into,
                          &(struct save_deadlines){1, UINT32_MAX, deadline, sizeof(deadline)});
}

static void encode_txn(struct buffer *into, unsigned first, unsigned end)
{
    struct txn_compare compare = {.kind = TXN_EXISTS, .key = name_of(end), .key_bytes = NAME_BYTES};
    struct txn_operation operation = {.kind = TXN_DELETE_RANGE,
                                      .key = name_of(first),
                                      .key_bytes = NAME_BYTES,
                                      .value = name_of(end),
                                      .value_bytes = NAME_BYTES};
    txn_encode(into,
               &(struct txn_lists){&compare, &operation, NULL, 1, 1, 0, TXN_RESULT_BYTES_MAX});
}

/* The key does not exist yet. */
static void encode_increment(struct buffer *into, unsigned number)
{
    struct txn_operation operation = {TXN_INCREMENT,
                                      name_of(number),
                                      (const uint8_t *)"1",
                                      NAME_BYTES - 1,
                                      1,
                                      {.ttl_ms = LIMIT_TTL_MS_MAX}};
    txn_encode(into,
               &(struct txn_lists){nullptr, &operation, nullptr, 0, 1, 0, TXN_RESULT_BYTES_MAX});
}

static void encode_eval(struct buffer *into, unsigned first, unsigned end)
{
    struct eval_item item = {.kind = EVAL_DELETE,
                             .flags = EVAL_HAS_END | EVAL_PREVIOUS,
                             .branch = eval_then(0),
                             .key = name_of(first),
                             .key_bytes = NAME_BYTES,
                             .end = name_of(end),
                             .end_bytes = NAME_BYTES};
    eval_put_head(into, &(struct eval_head){.records_bytes_max = LIMIT_TXN_RECORDS_BYTES_MAX}, 2);
    eval_put_item(into, &(struct eval_item){EVAL_BEGIN});
    eval_put_item(into, &item);
}

static struct buffer *begin_command(uint64_t token)
{
    struct buffer *command = &commands[commands_count];
    command->length = 0;
    envelope_encode(command, &(struct envelope){.token = token, .lease_seed = 1000});
    return command;
}

static int apply_bytes(const struct buffer *command, struct command_result *ret_result)
{
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length};
    return store_apply(store, &entry, ret_result);
}

static uint64_t prepare(void)
{
    struct command_result result;
    ck_assert_int_eq(apply_bytes(&commands[commands_count], &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    return result.revision;
}

#define PREPARE(token, encode, ...) (encode(begin_command(token), __VA_ARGS__), prepare())

#define COLLECT(encode, ...)                                                                       \
    do {                                                                                           \
        struct buffer *command = begin_command(token);                                             \
        size_t at = command->length;                                                               \
        encode(command, __VA_ARGS__);                                                              \
        is_collected[command->bytes[at]] = true;                                                   \
        ck_assert_uint_lt(++commands_count, COMMANDS_MAX);                                         \
    } while (0)

/* Of the keys, a third has no lease, a third has its own one, and a third shares one. */
static void collect_commands(uint64_t token)
{
    for (unsigned number = 0; number < 3; number++) {
        COLLECT(encode_put, number, (struct key_lease){0});
        COLLECT(encode_delete, 3 * RECORDS - 1 - number);
    }
    COLLECT(encode_put, 1, (struct key_lease){.id = SHARED_LEASE});
    COLLECT(encode_put, 1, (struct key_lease){.ttl_ms = LIMIT_TTL_MS_MAX});
    COLLECT(count_versions_encode, &(struct count_versions){});
    COLLECT(compact_encode, &(struct forget_before){2});
    COLLECT(erase_history_encode, &(struct erase_history){ERASE_HISTORY_ALL, true});
    COLLECT(encode_txn, 10, 30);
    COLLECT(encode_eval, 30, 50);
    COLLECT(lease_grant_encode, &(struct lease_grant){LIMIT_TTL_MS_MAX});
    COLLECT(lease_grant_as_encode, &(struct lease_grant_as){LIMIT_TTL_MS_MAX, SHARED_LEASE});
    COLLECT(lease_revoke_encode, &(struct lease_revoke){SHARED_LEASE, false});
    COLLECT(encode_deadline, lock_owner);
    COLLECT(clear_deadline_encode, &(struct clear_deadline){SHARED_LEASE});
    COLLECT(encode_lock, COMMAND_ACQUIRE_LOCK, 0, 0);
    COLLECT(encode_lock, COMMAND_RELEASE_LOCK, 0, lock_owner);
    COLLECT(encode_lock_with_client, RECORDS);
    COLLECT(encode_once, RECORDS / 2);
    COLLECT(encode_once, RECORDS);
    COLLECT(forget_encode, &(struct forget){UINT32_MAX});
    COLLECT(encode_increment, 1);
    COLLECT(encode_token, RECORDS);
    COLLECT(token_create_expiring_encode,
            &(struct expiring_token){TOKEN_LEASE_MIN + 1, LIMIT_TTL_MS_MAX, {.id = "new"}});
    COLLECT(token_change_encode, &(struct token){.id = "expiring"});
    COLLECT(lease_revoke_encode, &(struct lease_revoke){TOKEN_LEASE_MIN, .is_expired = true});
    COLLECT(token_delete_encode, &(struct token){.id = "a"});
    COLLECT(encode_auth, AUTH_DELETE_ROLE, (struct bytes){name_of(1), NAME_BYTES});
#define COMMAND(name, ...) ck_assert_msg(is_collected[COMMAND_##name], "no command is " #name);
#define WRAPPER(...)
#include "proto/commands/commands.def"
}

/* ---- the store ---- */

static void secure_store(void)
{
    for (unsigned i = 0; i <= RECORDS; i++) {
        struct bytes name = i ? (struct bytes){name_of(i), NAME_BYTES} : USER_ROOT;
        (void)PREPARE(TOKEN_ADMIN, encode_auth, AUTH_ADD_USER, name);
        (void)PREPARE(TOKEN_ADMIN, encode_auth, AUTH_ADD_ROLE, name);
        (void)PREPARE(TOKEN_ADMIN, encode_auth, AUTH_GRANT_ROLE, name);
    }
    (void)PREPARE(TOKEN_ADMIN, encode_auth, AUTH_ENABLE, USER_ROOT);
    (void)PREPARE(TOKEN_ADMIN, token_create_expiring_encode,
                  &(struct expiring_token){TOKEN_LEASE_MIN, LIMIT_TTL_MS_MAX, {.id = "expiring"}});
    for (unsigned i = 0; i < RECORDS; i++) {
        (void)PREPARE(TOKEN_ADMIN, encode_token, i);
        limited_token = store_applied_index(store);
        (void)PREPARE(limited_token, lease_grant_encode, &(struct lease_grant){LIMIT_TTL_MS_MAX});
    }
}

/* Both meta pages get the last state, because raftd would otherwise have to replay the difference. */
static uint64_t create_store(bool is_secure)
{
    enter_folder();
    store = open_store();
    store_limit_history(store, HISTORY_BYTES, 0);
    require_version(store, MESSAGES_VERSION);
    (void)PREPARE(0, count_versions_encode, &(struct count_versions){});
    (void)PREPARE(0, compact_encode, &(struct forget_before){2});
    (void)PREPARE(0, lease_grant_as_encode, &(struct lease_grant_as){LIMIT_TTL_MS_MAX, 1});
    (void)PREPARE(0, encode_deadline, SHARED_LEASE);
    lock_owner = PREPARE(0, encode_lock, COMMAND_ACQUIRE_LOCK, 0, 0);
    for (unsigned i = 0; i < RECORDS; i++) {
        (void)PREPARE(0, encode_put, 3 * i, (struct key_lease){0});
        (void)PREPARE(0, encode_put, 3 * i + 1, (struct key_lease){.ttl_ms = LIMIT_TTL_MS_MAX});
        (void)PREPARE(0, encode_put, 3 * i + 2, (struct key_lease){.id = SHARED_LEASE});
        (void)PREPARE(0, encode_lock, COMMAND_ACQUIRE_LOCK, i, 0);
        (void)PREPARE(0, encode_once, i);
    }
    if (is_secure)
        secure_store();
    checkpoint(store);
    store_note_change(store);
    checkpoint(store);
    uint64_t pages = pager_pages(store_pager(store));
    store_close(store);
    return pages;
}

static void reopen(void)
{
    store = open_store();
    store_limit_history(store, HISTORY_BYTES, 0);
}

static void free_commands(void)
{
    for (unsigned i = 0; i <= commands_count; i++)
        buffer_free(&commands[i]);
    leave_folder();
}

/* All that later entries and replies depend on. Never FAILED. */
static uint64_t digest_of(struct command_result result)
{
    struct bytes answer = store_txn_result(store);
    const uint64_t facts[] = {crc32c(0, store->state_hash, sizeof(store->state_hash)),
                              crc32c(0, answer.bytes, answer.length),
                              result.status,
                              result.revision,
                              result.existed,
                              store->applied_index,
                              store->keys,
                              store->recorder.clock_ms,
                              store->has_leased_keys,
                              store->has_lease_clock,
                              store->lease_id_max,
                              store->counts_versions,
                              store->compacted,
                              store->has_separate_origins,
                              store->is_auth_enabled,
                              store->has_tokens,
                              store->has_owned_leases,
                              store->recorder.is_on};
    return 1ull + crc32c(0, facts, sizeof(facts));
}

static void check_nothing_is_written(void)
{
    uint64_t index = store_applied_index(store);
    struct command_result result;
    ck_assert(!store_checkpoint_begin(store));
    ck_assert_int_eq(store_apply(store, &(struct apply_entry){.term = 1}, &result), -EBADMSG);
    ck_assert_uint_eq(store_applied_index(store), index);
}

/* The page goes bad after the start, and is good again after the command. A second flip would not
 * ensure that, because pager_spill writes the newest meta page again. */
static uint64_t try_command(const struct buffer *command, const uint64_t *page)
{
    struct command_result result;
    uint8_t good[PAGE_BYTES];
    int fd = open(TREE_FILE, O_RDWR);
    reopen();
    if (page) {
        ck_assert_int_eq(pread(fd, good, PAGE_BYTES, (off_t)(*page * PAGE_BYTES)), PAGE_BYTES);
        flip_bit(store, *page);
    }
    struct pager_task task = pager_begin_task(store->pager);
    int code = apply_bytes(command, &result);
    ck_assert_int_eq(code, pager_end_task(task, 0)); /* also if its guess would have been right */
    if (page)
        ck_assert_int_eq(pwrite(fd, good, PAGE_BYTES, (off_t)(*page * PAGE_BYTES)), PAGE_BYTES);
    close(fd);
    uint64_t digest = code ? FAILED : digest_of(result);
    if (code)
        check_nothing_is_written();
    store_close(store);
    return digest;
}

static uint64_t try_start(void)
{
    struct error error = {""};
    int code = store_open(&store, TREE_FILE, &error);
    if (code) {
        ck_assert_int_eq(code, -EBADMSG);
        ck_assert_msg(strstr(error.text, "page"), "%s", error.text);
        return FAILED;
    }
    uint64_t digest = digest_of((struct command_result){0}) + recorder_bytes(&store->recorder);
    store_close(store);
    return digest;
}

/* ---- tests ---- */

static void check_starts(uint64_t pages)
{
    uint64_t expected = try_start(), failures = 0;
    for (uint64_t page = 0; page < pages; page++) {
        flip_bit(NULL, page);
        uint64_t digest = try_start();
        flip_bit(NULL, page);
        ck_assert_msg(digest == expected || digest == FAILED, "start, page %u", (unsigned)page);
        failures += digest == FAILED;
    }
    ck_assert(failures > 0 && failures < pages / 2);
}

static void check_commands(uint64_t pages)
{
    for (unsigned i = 0; i < commands_count; i++) {
        uint64_t expected = try_command(&commands[i], NULL);
        ck_assert_uint_ne(expected, FAILED);
        for (uint64_t page = 0; page < pages; page++) {
            uint64_t digest = try_command(&commands[i], &page);
            ck_assert_msg(digest == expected || digest == FAILED, "command %u, page %u", i,
                          (unsigned)page);
        }
    }
    free_commands();
}

START_TEST(test_open_store_makes_no_guess)
{
    uint64_t pages = create_store(false);
    check_starts(pages);
    collect_commands(0);
    check_commands(pages);
}
END_TEST

START_TEST(test_store_with_tokens_and_users_makes_no_guess)
{
    uint64_t pages = create_store(true);
    check_starts(pages);
    collect_commands(limited_token);
    collect_commands(USER_NUMBER_MIN + 1);
    check_commands(pages);
}
END_TEST

/* Without a token left, the entry looks for one among the pages of other records. */
START_TEST(test_deleting_the_last_token_makes_no_guess)
{
    uint64_t token = TOKEN_ADMIN;
    (void)create_store(false);
    reopen();
    (void)PREPARE(TOKEN_ADMIN, encode_token, 0);
    checkpoint(store);
    uint64_t pages = pager_pages(store_pager(store));
    store_close(store);
    COLLECT(token_delete_encode, &(struct token){.id = "a"});
    COLLECT(encode_txn, 0, 3 * RECORDS - 1);
    check_commands(pages);
}
END_TEST

START_TEST(test_key_of_the_shown_hash_is_not_derived_from_a_part)
{
    uint8_t expected[STATE_HASH_BYTES], shown[STATE_HASH_BYTES], none[STATE_HASH_BYTES] = {0};
    uint64_t pages = create_store(true), failures = 0;
    reopen();
    shown_hash_get(store, expected);
    for (uint64_t page = 0; page < pages; page++) {
        store_forget_rights(store);
        flip_bit(store, page);
        shown_hash_get(store, shown);
        failures += memcmp(shown, expected, sizeof(shown)) != 0;
        ck_assert(!memcmp(shown, expected, sizeof(shown)) || !memcmp(shown, none, sizeof(shown)));
        flip_bit(store, page);
        shown_hash_get(store, shown);
        ck_assert_mem_eq(shown, expected, sizeof(shown));
    }
    ck_assert_uint_gt(failures, 0);
    store_close(store);
    free_commands();
}
END_TEST

/* The failure may come between a block and its values. */
START_TEST(test_failed_deletion_of_old_history_is_not_written)
{
    uint64_t pages = create_store(false), failures = 0;
    size_t length;
    uint8_t *file = read_file(&length);
    for (uint64_t page = 0; page < pages; page++) {
        write_file(file, length);
        reopen();
        store_shrink(store);
        flip_bit(store, page);
        while (recorder_bytes(&store->recorder) && store_compact_step(store, 1))
            ;
        flip_bit(store, page);
        if (recorder_bytes(&store->recorder)) {
            check_nothing_is_written();
            failures++;
        }
        store_close(store);
    }
    ck_assert_uint_gt(failures, 0);
    free(file);
    free_commands();
}
END_TEST

/* Leaves beside the bad one are split and merged, and reads of its keys fail in between. */
START_TEST(test_bad_leaf_concerns_only_its_own_keys)
{
    struct tree_path path;
    struct tree_record record;
    bool is_lost[3 * RECORDS];
    unsigned lost = 0;
    without_memtable();
    enter_folder();
    store = open_store();
    for (unsigned i = 0; i < 3 * RECORDS; i++)
        (void)put(store, name_of(i), NAME_BYTES, value, 100);
    checkpoint(store);
    struct tree *keys = &store->trees[TREE_KEYS];
    ck_assert_int_eq(tree_search(keys, (struct bytes){name_of(RECORDS), NAME_BYTES}, &path), 0);
    uint64_t leaf = path.refs[keys->depth - 1].number;
    store_close(store);
    flip_bit(NULL, leaf);
    store = open_store();
    for (unsigned i = 0; i < 3 * RECORDS; i++) {
        is_lost[i] = store_get(store, (struct bytes){name_of(i), NAME_BYTES}, &record) == -EBADMSG;
        lost += is_lost[i];
        if (!is_lost[i])
            (void)put(store, name_of(i), NAME_BYTES, value, 700);
    }
    for (unsigned i = 0; i < 3 * RECORDS; i++)
        ck_assert(is_lost[i] || del(store, name_of(i), NAME_BYTES).existed);
    ck_assert(lost > 0 && lost < RECORDS);
    checkpoint(store);
    ck_assert_uint_eq(store_durable_index(store), store_applied_index(store));
    flip_bit(store, leaf);
    for (unsigned i = 0; i < 3 * RECORDS; i++)
        ck_assert(del(store, name_of(i), NAME_BYTES).existed == is_lost[i]);
    checkpoint(store);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

UNIT_MAIN("failed_reads", test_open_store_makes_no_guess,
          test_store_with_tokens_and_users_makes_no_guess,
          test_deleting_the_last_token_makes_no_guess,
          test_key_of_the_shown_hash_is_not_derived_from_a_part,
          test_failed_deletion_of_old_history_is_not_written,
          test_bad_leaf_concerns_only_its_own_keys)
