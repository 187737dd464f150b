/* What a released command looks like, does and returns never changes: nodes of two releases
 * apply the same entries, and must get the same state (proto/README.md). So never change an
 * expected value here for a command that was released. Add a row for each new command. */
#include "tests/unit/storaged/fixture.h"

#include "proto/author.h"
#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/key_budget.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/once.h"
#include "proto/commands/token.h"
#include "proto/commands/txn.h"
#include "proto/commands/user.h"
#include "proto/commands/work.h"
#include "storaged/store/growth.h"

#include <stdio.h>

#define FIRST_LEASE 4096u /* of the GRANT in the fourth row */
#define LOCK_LEASE 7168u  /* of the first ACQUIRE */
/* The one that the next GRANT would get. */
#define CHOSEN_LEASE 19456u

/* ---- the commands, in the order in which they are applied ---- */

static void put_text(struct buffer *into, enum command_condition condition, const char *key,
                     struct key_lease lease)
{
    struct command command = {.operation = COMMAND_PUT,
                              .condition = condition,
                              .key = (const uint8_t *)key,
                              .key_bytes = strlen(key),
                              .value = (const uint8_t *)"value",
                              .value_bytes = 5,
                              .lease = lease};
    command_encode(into, &command);
}

static void build_put(struct buffer *into)
{
    put_text(into, COMMAND_ALWAYS, "a", (struct key_lease){0});
}

static void build_put_if_absent(struct buffer *into)
{
    put_text(into, COMMAND_IF_ABSENT, "a", (struct key_lease){0});
}

static void build_put_with_ttl(struct buffer *into)
{
    put_text(into, COMMAND_ALWAYS, "b", (struct key_lease){.ttl_ms = 5000});
}

static void build_grant(struct buffer *into)
{
    lease_grant_encode(into, &(struct lease_grant){7000});
}

/* The compare fails, because "a" does not exist. */
static void build_eval(struct buffer *into)
{
    const uint8_t *key = (const uint8_t *)"a";
    const struct eval_item items[] = {
        {EVAL_BEGIN},
        {EVAL_COMPARE, 0, eval_then(0), EVAL_VERSION, EVAL_GREATER, .key = key, .key_bytes = 1},
        {EVAL_DELETE, EVAL_HAS_END, eval_then(0), .key = key, .key_bytes = 1},
        {EVAL_PUT, EVAL_PREVIOUS, eval_else(0), .number = CHOSEN_LEASE, .key = key, .key_bytes = 1},
        {EVAL_RANGE, 0, eval_else(0), .key = key, .key_bytes = 1}};
    eval_put_head(into, &(struct eval_head){1, 2, 3, 4}, 5);
    for (unsigned i = 0; i < 5; i++)
        eval_put_item(into, &items[i]);
}

static void build_add_user(struct buffer *into)
{
    auth_change_encode(into, &(struct auth_change){AUTH_ADD_USER, .user = (const uint8_t *)"ann",
                                                   .user_bytes = 3});
}

static void build_compact(struct buffer *into)
{
    compact_encode(into, &(struct forget_before){10});
}

static void build_erase_history(struct buffer *into)
{
    erase_history_encode(into, &(struct erase_history){20, .compacts = true});
}

/* The second increment finds the key, and so ignores its TTL. */
static void build_increments(struct buffer *into)
{
    const uint8_t *key = (const uint8_t *)"n";
    const struct txn_operation thens[] = {
        {TXN_INCREMENT, key, (const uint8_t *)"5", 1, 1, {.ttl_ms = 3000}},
        {TXN_INCREMENT, key, (const uint8_t *)"-12", 1, 3, {.ttl_ms = 9000}}};
    txn_encode(into,
               &(struct txn_lists){.thens = thens, .thens_count = 2, .result_bytes_max = 1000});
}

static void build_increment_of_text(struct buffer *into)
{
    const struct txn_operation thens[] = {
        {TXN_PUT, (const uint8_t *)"n", (const uint8_t *)"07", 1, 2},
        {TXN_INCREMENT, (const uint8_t *)"n", (const uint8_t *)"1", 1, 1}};
    txn_encode(into,
               &(struct txn_lists){.thens = thens, .thens_count = 2, .result_bytes_max = 1000});
}

static void build_put_with_lease(struct buffer *into)
{
    put_text(into, COMMAND_ALWAYS, "c", (struct key_lease){.id = FIRST_LEASE});
}

static void build_revoke(struct buffer *into)
{
    lease_revoke_encode(into, &(struct lease_revoke){.id = FIRST_LEASE, .is_expired = true});
}

static void build_acquire(struct buffer *into)
{
    lock_command_encode(into, &(struct lock_command){.operation = COMMAND_ACQUIRE_LOCK,
                                                     .is_waiting = true,
                                                     .ttl_ms = 9000,
                                                     .name = (const uint8_t *)"lock",
                                                     .name_bytes = 4});
}

static void build_count_versions(struct buffer *into)
{
    count_versions_encode(into, &(struct count_versions){});
}

static void build_acquire_with_client(struct buffer *into)
{
    with_client_encode(into,
                       &(struct with_client){.client = (const uint8_t *)"ann", .client_bytes = 3});
    build_acquire(into);
}

static void build_release(struct buffer *into)
{
    lock_command_encode(into, &(struct lock_command){.operation = COMMAND_RELEASE_LOCK,
                                                     .lease = LOCK_LEASE,
                                                     .name = (const uint8_t *)"lock",
                                                     .name_bytes = 4});
}

static void build_txn(struct buffer *into)
{
    const struct txn_compare compares[] = {
        {.kind = TXN_EXISTS, .key = (const uint8_t *)"a", .key_bytes = 1},
        {.kind = TXN_ABSENT, .key = (const uint8_t *)"x", .key_bytes = 1},
        {.kind = TXN_REVISION, .key = (const uint8_t *)"a", .key_bytes = 1, .revision = 1},
    };
    const struct txn_operation thens[] = {
        {.kind = TXN_PUT, .key = (const uint8_t *)"d", .key_bytes = 1, .lease = {.ttl_ms = 3000}},
        {.kind = TXN_PUT, .key = (const uint8_t *)"e", .key_bytes = 1},
        {.kind = TXN_GET, .key = (const uint8_t *)"a", .key_bytes = 1},
        {.kind = TXN_DELETE, .key = (const uint8_t *)"b", .key_bytes = 1},
        {.kind = TXN_DELETE_RANGE, .key = (const uint8_t *)"e", .key_bytes = 1},
    };
    txn_encode(into, &(struct txn_lists){.compares = compares,
                                         .compares_count = 3,
                                         .thens = thens,
                                         .thens_count = 5,
                                         .result_bytes_max = 1000});
}

static void build_once(struct buffer *into)
{
    once_encode(into,
                &(struct once){.is_stored = true, .key = (const uint8_t *)"id", .key_bytes = 2});
    put_text(into, COMMAND_IF_PRESENT, "a", (struct key_lease){0});
}

static void build_forget(struct buffer *into)
{
    forget_encode(into, &(struct forget){12});
}

static void build_create_token(struct buffer *into)
{
    struct token token = {.rights = TOKEN_TOKENS,
                          .id = "token",
                          .prefixes_count = 1,
                          .prefixes = {{TOKEN_WRITE, (const uint8_t *)"a", 1}}};
    token_create_encode(into, &token);
}

static void build_delete_with_token(struct buffer *into)
{
    struct command command = {
        .operation = COMMAND_DELETE, .key = (const uint8_t *)"a", .key_bytes = 1};
    envelope_encode(into, &(struct envelope){.token = 14});
    command_encode(into, &command);
}

static void build_delete_token(struct buffer *into)
{
    envelope_encode(into, &(struct envelope){.token = TOKEN_ADMIN});
    token_delete_encode(into, &(struct token){.id = "token"});
}

static void build_grant_as(struct buffer *into)
{
    lease_grant_as_encode(into, &(struct lease_grant_as){.ttl_ms = 7000, .id = CHOSEN_LEASE});
}

static void build_put_again(struct buffer *into)
{
    put_text(into, COMMAND_ALWAYS, "d", (struct key_lease){0});
}

static void build_delete_again(struct buffer *into)
{
    struct command command = {
        .operation = COMMAND_DELETE, .key = (const uint8_t *)"d", .key_bytes = 1};
    command_encode(into, &command);
}

static void build_revoke_with_key_check(struct buffer *into)
{
    envelope_encode(into, &(struct envelope){.token = TOKEN_ADMIN});
    envelope_encode(into, &(struct envelope){.checks_keys = true});
    lease_revoke_encode(into, &(struct lease_revoke){.id = CHOSEN_LEASE});
}

static void build_save_deadlines(struct buffer *into)
{
    uint8_t deadline[LEASE_DEADLINE_BYTES];
    wire_store_u64(deadline, CHOSEN_LEASE + 1);
    wire_store_u64(deadline + 8, 7);
    save_deadlines_encode(into, &(struct save_deadlines){5, 28, deadline, sizeof(deadline)});
}

static void build_clear_deadline(struct buffer *into)
{
    clear_deadline_encode(into, &(struct clear_deadline){CHOSEN_LEASE + 1});
}

static void build_revoke_with_key_budget(struct buffer *into)
{
    envelope_encode(into, &(struct envelope){.key_budget = 262144});
    build_revoke_with_key_check(into);
}

static void build_revoke_with_short_keys(struct buffer *into)
{
    envelope_encode(into, &(struct envelope){.short_key_budget = 262144, .key_budget = 1024});
    build_revoke_with_key_check(into);
}

/* Its eight compares and operations take 64 steps, although the compares fail. */
static void build_txn_with_steps(struct buffer *into, uint32_t steps)
{
    envelope_encode(into, &(struct envelope){.work_limit = steps});
    build_txn(into);
}

static void build_txn_above_its_limit(struct buffer *into)
{
    build_txn_with_steps(into, 63);
}

static void build_txn_within_its_limit(struct buffer *into)
{
    build_txn_with_steps(into, 64);
}

static void build_compact_with_author(struct buffer *into)
{
    envelope_encode(into,
                    &(struct envelope){.author = (const uint8_t *)"admin", .author_bytes = 5});
    build_compact(into);
}

static void build_grant_with_seed(struct buffer *into)
{
    envelope_encode(into, &(struct envelope){.lease_seed = LEASE_SEEDED_ID_MAX / 2 + 0x1233});
    build_grant(into);
}

static void build_create_expiring_token(struct buffer *into)
{
    token_create_expiring_encode(
        into, &(struct expiring_token){TOKEN_LEASE_MIN + 1, 5000, {.hash = {1}, .id = "t"}});
}

static void build_change_token(struct buffer *into)
{
    envelope_encode(into, &(struct envelope){.token = TOKEN_ADMIN});
    token_change_encode(into, &(struct token){.rights = TOKEN_CLUSTER, .id = "t"});
}

static void build_expire_token(struct buffer *into)
{
    lease_revoke_encode(into, &(struct lease_revoke){TOKEN_LEASE_MIN + 1, .is_expired = true});
}

/* All in hexadecimal: the bytes of the command, its result in APPLIED, and the state hash after
 * it. */
static const struct row {
    void (*build)(struct buffer *into);
    const char *bytes, *result, *state_hash;
} rows[] = {
    {build_put, "0100000000000000000001000000610500000076616c7565", "0000010000000000000000",
     "29d62100b0a10e62766b01ebe915fdf4"},
    {build_put_if_absent, "0102000000000000000001000000610500000076616c7565",
     "0200010000000000000001", "29d62100b0a10e62766b01ebe915fdf4"},
    {build_put_with_ttl,
     "0400000000000000000001000000620500000076616c756500000000000000008813000000000000",
     "0000030000000000000000", "1e1eca3ed5b91d0dc7ee3e1222d568eb"},
    {build_grant, "05581b000000000000", "0000001000000000000000",
     "ac96eeabd330ea49e127666e416b67e7"},
    {build_put_with_lease,
     "0400000000000000000001000000630500000076616c756500100000000000000000000000000000",
     "0000050000000000000000", "ca36a15bedd9cbdb457b67a9e04f95c6"},
    {build_revoke, "06001000000000000001", "0000000000000000000001",
     "1e1eca3ed5b91d0dc7ee3e1222d568eb"},
    {build_acquire, "09012823000000000000040000006c6f636b", "0000001c00000000000000",
     "9732a29bdddc09528a7bb9bfa187cf7f"},
    {build_acquire, "09012823000000000000040000006c6f636b", "0000002000000000000001",
     "9765694bcf9edf73318d6546f9278e83"},
    {build_release, "0a00001c000000000000040000006c6f636b", "0000000000000000000001",
     "35db6ad57cf943aaa48e8a9255144fdc"},
    {build_txn,
     "03e803000003000000010000000000000000010000006100000000020000000000000000010000007800000000030"
     "10000000000000001000000610000000005000000050100000064000000000000000000000000b80b000000000000"
     "0101000000650000000003010000006100000000020100000062000000000401000000650000000000000000",
     "00000a000000000000000105000000010a00000000000000000000000000000000010a00000000000000000000000"
     "0000000000301000000000000000101000000610500000076616c7565020000000000000000010000000000000000"
     "040100000000000000010000000000000000",
     "353fafe1b2be19eb4a5e97d2609a86ad"},
    {build_once, "07010200000069640103000000000000000001000000610500000076616c7565",
     "00000b0000000000000000000b0000000000000001", "f99e3794c5f6cba82f0f4fd37a6100f0"},
    {build_once, "07010200000069640103000000000000000001000000610500000076616c7565",
     "00000b0000000000000000000b0000000000000001", "f99e3794c5f6cba82f0f4fd37a6100f0"},
    {build_forget, "080c00000000000000", "0000000000000000000000",
     "d9171ffb142e4eff74a5c56884ff4f9b"},
    {build_create_token,
     "0b00000000000000000000000000000000000000000000000000000000000000000805000000746f6b656e0100000"
     "0020100000061",
     "0000000000000000000000", "86c89f6cacdc56222ad59ada498e62ad"},
    {build_delete_with_token, "0d0e0000000000000002000000000000000000010000006100000000",
     "0000000000000000000001", "b9190e539acb13ac89226b593c139cca"},
    {build_delete_token, "0dffffffffffffffff0c05000000746f6b656e", "0000000000000000000001",
     "0c698de1021d0b89d4f295e7768489b8"},
    {build_grant_as, "0f581b000000000000004c000000000000", "0000004c00000000000000",
     "2032add4c0668d19587f0f1f2b8fd707"},
    {build_grant_as, "0f581b000000000000004c000000000000", "0200000000000000000001",
     "2032add4c0668d19587f0f1f2b8fd707"},
    {build_grant, "05581b000000000000", "0000014c00000000000000",
     "756add9f3c459613df696aab858966e1"},
    {build_count_versions, "0e", "0000000000000000000000", "3458b077c616b4701e8d452d40af1aaf"},
    {build_count_versions, "0e", "0000000000000000000001", "3458b077c616b4701e8d452d40af1aaf"},
    {build_put_again, "0100000000000000000001000000640500000076616c7565", "0000160000000000000001",
     "f226637a0325788201146c52d4422093"},
    {build_put_again, "0100000000000000000001000000640500000076616c7565", "0000170000000000000001",
     "5982b829ad302d6fb7cd93cc9c26d35f"},
    {build_delete_again, "02000000000000000000010000006400000000", "0000000000000000000001",
     "7e8fbc725879a5b5b7fb57279f86d660"},
    {build_compact, "100a00000000000000", "0000000000000000000000",
     "26c75b314b6df3ba62c048d58de33af7"},
    {build_compact, "100a00000000000000", "0c00000000000000000000",
     "26c75b314b6df3ba62c048d58de33af7"},
    {build_acquire_with_client, "1103000000616e6e09012823000000000000040000006c6f636b",
     "0000006c00000000000001", "174af7326594aeff9418bce72a7feb40"},
    {build_revoke_with_key_check, "0dffffffffffffffff1206004c00000000000000",
     "0000000000000000000001", "128cedc96ed11f900a23fcb98d1e40c5"},
    {build_save_deadlines,
     "1305000000000000001c0000000000000010000000014c0000000000000700000000000000",
     "0000000000000000000000", "bdecd8da5d32a0f0b0ffc14f64925fe1"},
    {build_clear_deadline, "14014c000000000000", "0000000000000000000000",
     "ed8c18f49f308b1697f13570e2e0428d"},
    {build_grant_as, "0f581b000000000000004c000000000000", "0000004c00000000000000",
     "f614a008a73845bf840cb4c96b4b76fa"},
    {build_eval,
     "150100000000000000020000000000000003000000000000000400000005000000010000000000000000000000000"
     "000000000000000000000000000000000000000000200010001040000000000000000000000000000000001000000"
     "610000000000000000050101000000000000000000000000000000000000000100000061000000000000000004020"
     "2000000004c0000000000000000000000000000010000006100000000000000000300020000000000000000000000"
     "000000000000000001000000610000000000000000",
     "000000002000000000000000000000000000000003000000000000000000000000000000010000000000000000000"
     "000000000000100000000000000",
     "ec616868e213511879139aa3698b578d"},
    {build_revoke_with_key_budget, "16000004000dffffffffffffffff1206004c00000000000000",
     "0000000000000000000001", "ed8c18f49f308b1697f13570e2e0428d"},
    {build_add_user, "190200000000000000000003000000616e6e0000000000000000000000000000000000",
     "0000000000000000000000", "fe98289e00026407c8abc1f950607293"},
    {build_txn_above_its_limit,
     "1e3f00000003e80300000300000001000000000000000001000000610000000002000000000000000001000000"
     "780000000003010000000000000001000000610000000005000000050100000064000000000000000000000000"
     "b80b00000000000001010000006500000000030100000061000000000201000000620000000004010000006500"
     "00000000000000",
     "0a00000000000000000000", "fe98289e00026407c8abc1f950607293"},
    {build_txn_within_its_limit,
     "1e4000000003e80300000300000001000000000000000001000000610000000002000000000000000001000000"
     "780000000003010000000000000001000000610000000005000000050100000064000000000000000000000000"
     "b80b00000000000001010000006500000000030100000061000000000201000000620000000004010000006500"
     "00000000000000",
     "000024000000000000000000000000", "fe98289e00026407c8abc1f950607293"},
    {build_compact_with_author, "1f0500000061646d696e100a00000000000000", "0c00000000000000000000",
     "fe98289e00026407c8abc1f950607293"},
    {build_grant_with_seed, "2132526352bfc6010005581b000000000000", "0000341200000000000000",
     "6ea68d31428c67bbd430d9c35fdd7a04"},
    {build_revoke_with_short_keys, "220000040016000400000dffffffffffffffff1206004c00000000000000",
     "1200000000000000000000", "6ea68d31428c67bbd430d9c35fdd7a04"},
    {build_erase_history, "23140000000000000001", "0000000000000000000000",
     "98a3b5204fda17f5a6e84483bcf29f81"},
    {build_increments,
     "24e80300000000000002000000"
     "06010000006e0100000035b80b000000000000"
     "06010000006e030000002d31322823000000000000"
     "00000000",
     "000029000000000000000102000000062900000000000000000000000001000000350629000000000000000100000"
     "000020000002d37",
     "1f352a9fc15dd2c6082264ff9b45404b"},
    {build_increment_of_text,
     "24e80300000000000002000000"
     "01010000006e020000003037"
     "06010000006e01000000310000000000000000"
     "00000000",
     "10002a000000000000000101000000060100000000000000000000000000000000",
     "1f352a9fc15dd2c6082264ff9b45404b"},
};
#define ROWS (sizeof(rows) / sizeof(*rows))

/* These begin with an empty store of a cluster that requires their release. */
static const struct row token_rows[] = {
    {build_create_expiring_token,
     "26010000000000008088130000000000000100000000000000000000000000000000000000000000000000000000"
     "00000000010000007400000000",
     "0000000000000000000000", "26d5777b56100eb4c2848d93a6e0b083"},
    {build_change_token,
     "0dffffffffffffffff27000000000000000000000000000000000000000000000000000000000000000004010000"
     "007400000000",
     "0000000000000000000001", "05259e069b7886d0b69cc5a3c60a656d"},
    {build_expire_token, "06010000000000008001", "0000000000000000000001",
     "d9fc7f3959e309b3f70689d1c73a3d71"},
};
#define TOKEN_ROWS (sizeof(token_rows) / sizeof(*token_rows))

/* ---- the test ---- */

static const char *hex(const uint8_t *bytes, size_t length)
{
    static char texts[3][2048];
    static unsigned next;
    char *text = texts[next++ % 3];
    ck_assert_uint_lt(2 * length, sizeof(texts[0]));
    text[0] = '\0';
    for (size_t i = 0; i < length; i++)
        sprintf(text + 2 * i, "%02x", bytes[i]);
    return text;
}

/* As storaged sends it. */
static const char *result_of(struct store *store, const struct command_result *result)
{
    uint8_t bytes[COMMAND_RESULT_BYTES];
    struct buffer into = {.bytes = bytes, .capacity = sizeof(bytes)};
    struct bytes txn_result = store_txn_result(store);
    if (txn_result.length)
        return hex(txn_result.bytes, txn_result.length);
    command_result_encode(&into, result);
    return hex(bytes, sizeof(bytes));
}

static const char *const audits[UINT8_MAX + 1] = {
#define COMMAND(name, number, since, audit) [number] = #audit,
#define WRAPPER(name, number, since)
#include "proto/commands/commands.def"
};

/* The quota, the audit log and a salvage must know of a command that creates a key. */
static void apply_as_declared(struct store *store, const struct apply_entry *entry,
                              struct command_result *ret_result)
{
    struct bytes bytes = {entry->data, entry->data_bytes};
    unsigned operation =
        command_operation_of(envelope_content(envelope_decode(bytes, &(struct envelope){0})));
    struct growth growth = growth_of(store, bytes);
    struct store_status before, after;
    store_fill_status(store, &before);
    ck_assert_int_eq(store_apply(store, entry, ret_result), 0);
    store_fill_status(store, &after);
    if (after.keys <= before.keys)
        return;
    ck_assert_msg(growth.adds_key, "command %u creates a key, but its measure has none", operation);
    ck_assert_msg(strcmp(audits[operation], "nothing") != 0,
                  "command %u creates a key, but is not audited", operation);
}

static void check_row(struct store *store, const struct row *row)
{
    struct buffer command = {0};
    struct command_result result;
    struct store_status status;
    row->build(&command);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = command.bytes, .data_bytes = command.length};
    apply_as_declared(store, &entry, &result);
    store_fill_status(store, &status);
    const char *bytes = hex(command.bytes, command.length);
    const char *returned = result_of(store, &result);
    const char *hash = hex(status.state_hash, sizeof(status.state_hash));
    ck_assert_msg(!strcmp(bytes, row->bytes) && !strcmp(returned, row->result) &&
                      !strcmp(hash, row->state_hash),
                  "entry %u is\n\"%s\",\n\"%s\",\n\"%s\"", (unsigned)store_applied_index(store),
                  bytes, returned, hash);
    buffer_free(&command);
}

START_TEST(test_commands_of_earlier_releases_do_the_same)
{
    enter_folder();
    struct store *store = open_store();
    for (unsigned i = 0; i < ROWS; i++) {
        check_row(store, &rows[i]);
        check_state(store);
    }
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_commands_for_tokens_do_the_same)
{
    enter_folder();
    struct store *store = open_store();
    store_assume_version(store, COMMAND_CHANGE_TOKEN_SINCE);
    for (unsigned i = 0; i < TOKEN_ROWS; i++) {
        check_row(store, &token_rows[i]);
        check_state(store);
    }
    store_close(store);
    leave_folder();
}
END_TEST

static const bool is_command[UINT8_MAX + 1] = {
#define COMMAND(name, number, since, audit) [number] = true,
#define WRAPPER(name, number, since) [number] = true,
#include "proto/commands/commands.def"
};

/* The row's command, or the command that is contained in it. */
static bool has_operation(const struct row *row, const char *operation)
{
    const char *with_token = "0d";
    return !strncmp(row->bytes, operation, 2) ||
           (!strncmp(row->bytes, with_token, 2) && !strncmp(row->bytes + 18, operation, 2));
}

START_TEST(test_commands_all_have_a_row)
{
    for (unsigned operation = 1; operation <= UINT8_MAX; operation++) {
        char begin[3];
        bool found = false;
        snprintf(begin, sizeof(begin), "%02x", operation);
        for (unsigned i = 0; i < ROWS; i++)
            found = found || has_operation(&rows[i], begin);
        for (unsigned i = 0; i < TOKEN_ROWS; i++)
            found = found || has_operation(&token_rows[i], begin);
        ck_assert_msg(found || !is_command[operation], "no row for command %u", operation);
    }
}
END_TEST

UNIT_MAIN("commands", test_commands_of_earlier_releases_do_the_same,
          test_commands_for_tokens_do_the_same, test_commands_all_have_a_row)
