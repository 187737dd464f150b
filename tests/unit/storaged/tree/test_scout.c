/* Under a scout, any read of a page can fail. Each test lets the scout run out of checks at every
 * read in turn. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/txn.h"
#include "proto/commands/work.h"
#include "storaged/tree/cursor.h"
#include "storaged/tree/scout.h"

#include <errno.h>

#define KEYS 120u
#define KEY_BYTES 600u /* few fit in a page, so the trees have three levels */

static struct store *store;
static uint64_t lease;

static struct bytes key_of(unsigned number, uint8_t key[KEY_BYTES])
{
    memset(key, 'k', KEY_BYTES);
    key[KEY_BYTES - 1] = (uint8_t)number;
    return (struct bytes){key, KEY_BYTES};
}

static struct apply_entry entry_of(const struct buffer *command)
{
    return (struct apply_entry){
        .term = 1, .kind = ENTRY_COMMAND, .data = command->bytes, .data_bytes = command->length};
}

/* Frees the command. Returns the revision, or the id of the lease. */
static uint64_t apply_command(struct buffer *command)
{
    struct command_result result;
    struct apply_entry entry = entry_of(command);
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    ck_assert_uint_eq(result.status, PROTO_STATUS_OK);
    buffer_free(command);
    return result.revision;
}

static void encode_put(struct buffer *command, unsigned number)
{
    uint8_t key[KEY_BYTES];
    struct txn_operation operation = {.kind = TXN_PUT,
                                      .key = key_of(number, key).bytes,
                                      .key_bytes = KEY_BYTES,
                                      .lease = {.id = lease}};
    txn_encode(command, &(struct txn_lists){.thens = &operation,
                                            .thens_count = 1,
                                            .result_bytes_max = TXN_RESULT_BYTES_MAX});
}

/* A scout checks only pages of the file, so the store is opened again. */
static void open_with_leased_keys(void)
{
    struct buffer command = {0};
    enter_folder();
    store = open_store();
    lease_grant_encode(&command, &(struct lease_grant){60000});
    lease = apply_command(&command);
    for (unsigned number = 0; number < KEYS; number++) {
        encode_put(&command, number);
        (void)apply_command(&command);
    }
    checkpoint(store);
    store_close(store);
    store = open_store();
}

static void close_undamaged(void)
{
    ck_assert_str_eq(store_damage(store), "");
    store_close(store);
    leave_folder();
}

static void begin_with_checks(struct scout *scout, unsigned checks)
{
    *scout = (struct scout){.checks = 0};
    scout_begin(scout, store_pager(store), UINT64_MAX);
    scout->checks = SCOUT_CHECKS_MAX - checks;
}

/* Returns whether the checks were enough. */
static bool end(struct scout *scout)
{
    scout_end(scout, store_pager(store));
    buffer_free(&scout->missing);
    return scout->checks <= SCOUT_CHECKS_MAX;
}

START_TEST(test_scout_seek_fails_at_any_read)
{
    uint8_t key[KEY_BYTES];
    struct scout scout;
    struct view *view;
    open_with_leased_keys();
    ck_assert_int_eq(store_view(store, 1, &view), 0);
    for (unsigned number = 1; number + 1 < KEYS; number++) {
        for (enum cursor_position where = CURSOR_BEFORE; where <= CURSOR_AFTER; where++) {
            bool is_enough = false;
            for (unsigned checks = 0; !is_enough; checks++) {
                struct cursor cursor = cursor_of(view);
                begin_with_checks(&scout, checks);
                int code = cursor_seek(&cursor, key_of(number, key), where);
                is_enough = end(&scout);
                ck_assert_int_eq(code, is_enough ? 0 : -EBADMSG);
            }
        }
    }
    view_close(view);
    close_undamaged();
}
END_TEST

/* Frees the command. Returns how many attempts it took. */
static unsigned scout_with_ever_more_checks(struct buffer *command)
{
    struct buffer body = {0};
    struct apply_entry entry = entry_of(command);
    struct apply_head head = {1};
    struct message_list entries;
    struct scout scout;
    apply_begin(&body, &head);
    apply_add(&body, &entry);
    struct wire_reader reader = wire_reader_of(body.bytes, body.length);
    ck_assert_int_eq(apply_decode(&reader, &head, &entries), 0);
    unsigned checks = 0;
    do {
        begin_with_checks(&scout, checks++);
        store_scout_entries(store, entries);
    } while (!end(&scout));
    ck_assert_uint_gt(checks, 1);
    buffer_free(&body);
    buffer_free(command);
    return checks;
}

START_TEST(test_scout_of_an_entry_ends_at_any_read)
{
    struct buffer command = {0};
    open_with_leased_keys();
    encode_put(&command, KEYS / 2);
    scout_with_ever_more_checks(&command);
    lease_revoke_encode(&command, &(struct lease_revoke){.id = lease});
    scout_with_ever_more_checks(&command);
    close_undamaged();
}
END_TEST

static unsigned checks_of_revoke(uint32_t work_limit)
{
    struct buffer command = {0};
    envelope_encode(&command, &(struct envelope){.work_limit = work_limit});
    lease_revoke_encode(&command, &(struct lease_revoke){.id = lease});
    return scout_with_ever_more_checks(&command);
}

START_TEST(test_scout_of_a_refused_revoke_needs_no_keys)
{
    const uint32_t work = KEYS * WORK_OF_DELETED_KEY, few = 10;
    open_with_leased_keys();
    ck_assert_uint_gt(checks_of_revoke(work), few);
    ck_assert_uint_le(checks_of_revoke(work - 1), few);
    close_undamaged();
}
END_TEST

UNIT_MAIN("scout", test_scout_of_a_refused_revoke_needs_no_keys, test_scout_seek_fails_at_any_read,
          test_scout_of_an_entry_ends_at_any_read)
