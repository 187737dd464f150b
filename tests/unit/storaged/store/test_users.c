/* A write that a front end has authorized is refused if the right ends before it is applied. */
#include "tests/unit/storaged/fixture.h"

#include "proto/commands/envelope.h"
#include "proto/commands/rights.h"
#include "storaged/store/users.h"

#define ANN .user = (const uint8_t *)"ann", .user_bytes = 3
#define APP .role = (const uint8_t *)"app", .role_bytes = 3
#define ROOT .user = (const uint8_t *)"root", .user_bytes = 4
#define ON_KEY(rights) .permission = {rights, (const uint8_t *)"k", NULL, 1, 0}

static struct store *store;

/* Frees the command. The number 0 is an anonymous client. */
static unsigned status_as(uint64_t number, struct buffer *command)
{
    struct buffer bytes = {0};
    struct command_result result;
    if (number)
        envelope_encode(&bytes, &(struct envelope){.token = number});
    buffer_append(&bytes, command->bytes, command->length);
    struct apply_entry entry = {1, ENTRY_COMMAND, bytes.bytes, bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    buffer_free(&bytes);
    buffer_free(command);
    check_state(store);
    return result.status;
}

static void change(struct auth_change what)
{
    struct buffer command = {0};
    auth_change_encode(&command, &what);
    ck_assert_uint_eq(status_as(TOKEN_ADMIN, &command), PROTO_STATUS_OK);
}

static unsigned put_as(uint64_t number)
{
    struct buffer command = {0};
    command_encode(&command,
                   &(struct command){COMMAND_PUT, .key = (const uint8_t *)"k", .key_bytes = 1});
    return status_as(number, &command);
}

/* Returns the number of a user who may write the key once auth is enabled. */
static uint64_t begin(void)
{
    struct bytes record;
    struct user user;
    store = open_store();
    change((struct auth_change){AUTH_ADD_USER, ROOT});
    change((struct auth_change){AUTH_GRANT_ROLE, ROOT, .role = USER_ROOT.bytes, .role_bytes = 4});
    change((struct auth_change){AUTH_ADD_ROLE, APP});
    change((struct auth_change){AUTH_GRANT_PERMISSION, APP, ON_KEY(TOKEN_WRITE)});
    change((struct auth_change){AUTH_ADD_USER, ANN});
    change((struct auth_change){AUTH_GRANT_ROLE, ANN, APP});
    ck_assert_int_eq(
        users_get(store, RECORD_USER, (struct bytes){(const uint8_t *)"ann", 3}, &record), 0);
    ck_assert_int_eq(user_decode(record.bytes, record.length, &user), 0);
    return user.number;
}

START_TEST(test_users_lose_pending_writes_only_with_a_right)
{
    static const struct {
        struct auth_change change;
        unsigned status;
    } rows[] = {
        {{AUTH_DISABLE}, PROTO_STATUS_NO_TOKEN},
        {{AUTH_DELETE_USER, ANN}, PROTO_STATUS_NO_TOKEN},
        {{AUTH_SET_PASSWORD, ANN}, PROTO_STATUS_NO_TOKEN},
        {{AUTH_REVOKE_ROLE, ANN, APP}, PROTO_STATUS_NO_TOKEN},
        {{AUTH_DELETE_ROLE, APP}, PROTO_STATUS_NO_TOKEN},
        {{AUTH_REVOKE_PERMISSION, APP, ON_KEY(0)}, PROTO_STATUS_NO_TOKEN},
        {{AUTH_GRANT_PERMISSION, APP, ON_KEY(TOKEN_READ)}, PROTO_STATUS_NO_TOKEN},
        {{AUTH_GRANT_PERMISSION, APP, ON_KEY(TOKEN_READ | TOKEN_WRITE)}, PROTO_STATUS_OK},
        {{AUTH_SET_PASSWORD, ROOT}, PROTO_STATUS_OK},
    };
    enter_folder();
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        uint64_t number = begin();
        change((struct auth_change){AUTH_ENABLE});
        ck_assert_uint_eq(put_as(number), PROTO_STATUS_OK);
        change(rows[i].change);
        ck_assert_msg(put_as(number) == rows[i].status, "row %u", i);
        store_close(store);
        ck_assert_int_eq(unlink(TREE_FILE), 0);
    }
    leave_folder();
}
END_TEST

START_TEST(test_users_enabling_locks_out_others_also_after_a_restart)
{
    enter_folder();
    uint64_t number = begin();
    ck_assert_uint_eq(put_as(0), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_as(USER_CERTIFIED), PROTO_STATUS_OK);
    change((struct auth_change){AUTH_ENABLE});
    for (unsigned round = 0; round < 2; round++) {
        ck_assert_uint_eq(put_as(USER_CERTIFIED), PROTO_STATUS_NO_TOKEN);
        ck_assert_uint_eq(put_as(0), PROTO_STATUS_NO_TOKEN);
        ck_assert_uint_eq(put_as(number), PROTO_STATUS_OK);
        checkpoint(store);
        store_close(store);
        store = open_store();
    }
    store_close(store);
    leave_folder();
}
END_TEST

static int get_record(void *context, enum user_record kind, struct bytes name,
                      struct bytes *ret_value)
{
    return users_get(context, kind, name, ret_value);
}

/* Older versions of etcd store such a permission, so a snapshot can have it. */
START_TEST(test_users_get_no_right_from_an_empty_key)
{
    struct rights rights;
    enter_folder();
    (void)begin();
    change((struct auth_change){AUTH_GRANT_PERMISSION, APP,
                                .permission = {TOKEN_READ, NULL, (const uint8_t *)"", 0, 1}});
    ck_assert_int_eq(
        rights_of_user((struct bytes){(const uint8_t *)"ann", 3}, get_record, NULL, store, &rights),
        0);
    struct key_span key = key_span_of_key((struct bytes){(const uint8_t *)"k", 1});
    ck_assert(rights_cover(&rights, TOKEN_WRITE, key));
    ck_assert(!rights_cover(&rights, TOKEN_READ, key));
    rights_free(&rights);
    store_close(store);
    leave_folder();
}
END_TEST

UNIT_MAIN("users", test_users_lose_pending_writes_only_with_a_right,
          test_users_get_no_right_from_an_empty_key,
          test_users_enabling_locks_out_others_also_after_a_restart)
