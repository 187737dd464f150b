/* Access tokens in the replicated state, and which commands are applied. */
#include "tests/unit/storaged/caller.h"

#include "proto/commands/envelope.h"
#include "proto/commands/eval.h"
#include "proto/commands/lease.h"
#include "proto/commands/once.h"
#include "proto/commands/token.h"
#include "proto/commands/txn.h"
#include "storaged/store/checkpointer.h"
#include "storaged/store/leases.h"
#include "storaged/store/private.h"
#include "storaged/store/shown_hash.h"
#include "storaged/store/system.h"
#include "storaged/store/token_leases.h"
#include "storaged/store/tokens.h"

#include <errno.h>

/* Appends the command to `bytes`, which it frees. `token` 0: the client has none. */
static struct command_result apply_with(struct store *store, uint64_t token, struct buffer *bytes)
{
    struct buffer whole = {0};
    struct command_result result;
    if (token)
        envelope_encode(&whole, &(struct envelope){.token = token});
    buffer_append(&whole, bytes->bytes, bytes->length);
    buffer_free(bytes);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = whole.bytes, .data_bytes = whole.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), 0);
    buffer_free(&whole);
    return result;
}

/* The token may write the keys that begin with `prefix`. Returns its number, or 0. */
static uint64_t create(struct store *store, uint64_t by, const char *id, const char *prefix)
{
    struct token token = {.prefixes_count = 1,
                          .prefixes = {{TOKEN_WRITE, (const uint8_t *)prefix, strlen(prefix)}}};
    struct buffer bytes = {0};
    snprintf(token.id, sizeof(token.id), "%s", id);
    token_create_encode(&bytes, &token);
    uint16_t status = apply_with(store, by, &bytes).status;
    return status == PROTO_STATUS_OK ? store_applied_index(store) : 0;
}

static uint16_t delete (struct store *store, uint64_t by, const char *id)
{
    struct buffer bytes = {0};
    struct token token = {0};
    strcpy(token.id, id);
    token_delete_encode(&bytes, &token);
    return apply_with(store, by, &bytes).status;
}

static uint16_t put_by(struct store *store, uint64_t token, const char *key, uint64_t lease,
                       uint64_t ttl_ms)
{
    struct command command = {.operation = COMMAND_PUT,
                              .key = (const uint8_t *)key,
                              .key_bytes = strlen(key),
                              .lease = {lease, ttl_ms}};
    struct buffer bytes = {0};
    command_encode(&bytes, &command);
    return apply_with(store, token, &bytes).status;
}

static uint64_t grant(struct store *store, uint64_t token)
{
    struct buffer bytes = {0};
    lease_grant_encode(&bytes, &(struct lease_grant){5000});
    return apply_with(store, token, &bytes).revision;
}

static uint16_t revoke_lease(struct store *store, uint64_t token, uint64_t id, bool is_expired)
{
    struct buffer bytes = {0};
    lease_revoke_encode(&bytes, &(struct lease_revoke){id, is_expired});
    return apply_with(store, token, &bytes).status;
}

static struct store_status status_of(struct store *store)
{
    struct store_status status;
    store_fill_status(store, &status);
    return status;
}

START_TEST(test_tokens_deleted_ones_change_nothing)
{
    enter_folder();
    struct store *store = open_store();
    struct store_status before = status_of(store);
    ck_assert_uint_eq(put_by(store, 0, "a", 0, 0), PROTO_STATUS_OK);
    uint64_t first = create(store, 0, "first", ""), second = create(store, first, "second", "");
    ck_assert(first && second);
    ck_assert_uint_eq(create(store, first, "first", ""), 0); /* the id is in use */
    ck_assert_uint_eq(put_by(store, first, "b", 0, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(delete (store, second, "first"), PROTO_STATUS_OK);
    struct store_status deleted = status_of(store);
    ck_assert_uint_eq(put_by(store, first, "c", 0, 0), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(put_by(store, 0, "c", 0, 0), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(put_by(store, 12345, "c", 0, 0), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(delete (store, first, "second"), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(delete (store, second, "first"), PROTO_STATUS_NOT_FOUND);
    struct store_status refused = status_of(store);
    ck_assert_mem_eq(refused.state_hash, deleted.state_hash, 16);
    ck_assert_uint_eq(delete (store, second, "second"), PROTO_STATUS_REFUSED); /* the last one */
    ck_assert_uint_eq(delete (store, TOKEN_ADMIN, "second"), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_by(store, second, "c", 0, 0), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(put_by(store, 0, "c", 0, 0), PROTO_STATUS_OK);
    for (unsigned i = 0; i < 3; i++)
        (void)del(store, &"abc"[i], 1);
    struct store_status after = status_of(store);
    ck_assert_mem_eq(after.state_hash, before.state_hash, 16); /* nothing is left */
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_tokens_survive_a_restart)
{
    enter_folder();
    struct store *store = open_store();
    uint64_t number = create(store, 0, "ci", "");
    uint64_t lease = grant(store, create(store, number, "app", "app/"));
    checkpoint(store);
    store_close(store);
    store = open_store();
    ck_assert_uint_eq(put_by(store, 0, "a", 0, 0), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(put_by(store, number, "a", 0, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(revoke_lease(store, number, lease, false), PROTO_STATUS_OK);
    ck_assert_uint_eq(delete (store, number, "app"), PROTO_STATUS_OK);
    ck_assert_uint_eq(delete (store, TOKEN_ADMIN, "ci"), PROTO_STATUS_OK);
    (void)del(store, "a", 1);
    struct store_status after = status_of(store);
    ck_assert_mem_eq(after.state_hash, (uint8_t[16]){0}, 16);
    store_close(store);
    check_clean();
    leave_folder();
}
END_TEST

/* A lease deletes its keys, so it may only be used with the rights of its creator. */
START_TEST(test_tokens_protect_leases)
{
    enter_folder();
    struct store *store = open_store();
    uint64_t old = grant(store, 0);
    uint64_t all = create(store, 0, "all", ""), app = create(store, all, "app", "app/"),
             same = create(store, all, "same", "app/"), part = create(store, all, "part", "app/x"),
             other = create(store, all, "other", "b");
    uint64_t lease = grant(store, app);
    const struct {
        uint64_t token;
        int code;
        unsigned status;
    } refused[] = {{part, STORE_FORBIDDEN, PROTO_STATUS_FORBIDDEN},
                   {other, STORE_FORBIDDEN, PROTO_STATUS_FORBIDDEN},
                   {0, STORE_NO_TOKEN, PROTO_STATUS_NO_TOKEN},
                   {999, STORE_NO_TOKEN, PROTO_STATUS_NO_TOKEN}};
    ck_assert_uint_eq(put_by(store, app, "app/1", lease, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_by(store, same, "app/2", lease, 0), PROTO_STATUS_OK);
    for (unsigned i = 0; i < 4; i++) {
        uint64_t token = refused[i].token;
        ck_assert_uint_eq(put_by(store, token, "b", lease, 0), refused[i].status);
        ck_assert_uint_eq(revoke_lease(store, token, lease, false), refused[i].status);
        ck_assert_uint_eq(revoke_lease(store, token, old, false), refused[i].status);
        ck_assert_int_eq(leases_check_token(store, token, lease), refused[i].code);
    }
    ck_assert_int_eq(leases_check_token(store, same, lease), 0);
    ck_assert_int_eq(leases_check_token(store, all, lease), 0);
    ck_assert_uint_eq(delete (store, all, "app"), PROTO_STATUS_OK);
    ck_assert_int_eq(leases_check_token(store, same, lease), 0); /* replacing a token is possible */
    ck_assert_uint_eq(revoke_lease(store, same, lease, false), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(store).keys, 0);
    ck_assert_uint_eq(revoke_lease(store, all, old, false), PROTO_STATUS_OK);
    /* The lease of a single key */
    ck_assert_uint_eq(put_by(store, same, "app/3", 0, 5000), PROTO_STATUS_OK);
    struct lease_info own;
    ck_assert_int_eq(leases_find(store, 0, &own), 0);
    ck_assert_uint_eq(revoke_lease(store, other, own.id, false), PROTO_STATUS_FORBIDDEN);
    ck_assert_uint_eq(revoke_lease(store, same, own.id, false), PROTO_STATUS_OK);
    store_close(store);
    leave_folder();
}
END_TEST

static uint16_t revoke_checked(struct store *store, uint64_t token, uint64_t id)
{
    struct buffer bytes = {0};
    envelope_encode(&bytes, &(struct envelope){.checks_keys = true});
    lease_revoke_encode(&bytes, &(struct lease_revoke){.id = id});
    return apply_with(store, token, &bytes).status;
}

START_TEST(test_tokens_protect_each_key_of_a_lease)
{
    static const char *const foreign[] = {"a", "app", "z"};
    enter_folder();
    struct store *store = open_store();
    uint64_t all = create(store, 0, "all", ""), app = create(store, all, "app", "app/");
    uint64_t lease = grant(store, app), next = grant(store, app);
    ck_assert_uint_eq(put_by(store, all, "b", next, 0), PROTO_STATUS_OK);
    for (unsigned i = 1; i < LIMIT_LEASE_KEYS_MAX; i++) {
        char key[16];
        snprintf(key, sizeof(key), "app/%u", i);
        ck_assert_uint_eq(put_by(store, app, key, lease, 0), PROTO_STATUS_OK);
    }
    for (unsigned i = 0; i < sizeof(foreign) / sizeof(*foreign); i++) {
        ck_assert_uint_eq(put_by(store, all, foreign[i], lease, 0), PROTO_STATUS_OK);
        struct store_status before = status_of(store);
        ck_assert_uint_eq(revoke_checked(store, app, lease), PROTO_STATUS_FORBIDDEN);
        struct store_status after = status_of(store);
        ck_assert_mem_eq(after.state_hash, before.state_hash, 16);
        ck_assert_uint_eq(put_by(store, all, foreign[i], 0, 0), PROTO_STATUS_OK);
    }
    ck_assert_uint_eq(revoke_checked(store, app, lease), PROTO_STATUS_OK);
    ck_assert_uint_eq(revoke_checked(store, app, lease), PROTO_STATUS_NO_LEASE);
    ck_assert_uint_eq(revoke_checked(store, 0, next), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(revoke_checked(store, app, next), PROTO_STATUS_FORBIDDEN);
    /* The command of release 0.3 keeps its meaning. */
    ck_assert_uint_eq(revoke_lease(store, app, next, false), PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(store).keys, 3);
    store_close(store);
    leave_folder();
}
END_TEST

/* The leader deletes expired leases and old results without a token. */
START_TEST(test_tokens_are_not_needed_by_the_cluster)
{
    struct buffer forget = {0};
    enter_folder();
    struct store *store = open_store();
    uint64_t number = create(store, 0, "ci", "");
    uint64_t lease = grant(store, number);
    ck_assert_uint_eq(put_by(store, number, "a", lease, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(revoke_lease(store, 0, lease, false), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(revoke_lease(store, 0, lease, true), PROTO_STATUS_OK);
    forget_encode(&forget, &(struct forget){1});
    ck_assert_uint_eq(apply_with(store, 0, &forget).status, PROTO_STATUS_OK);
    ck_assert_uint_eq(status_of(store).keys, 0);
    store_close(store);
    leave_folder();
}
END_TEST

static struct caller caller;

static unsigned ask_tokens(uint64_t known_version, uint64_t *ret_version, char ret_id[65])
{
    struct buffer body = {0};
    struct message_list list;
    struct tokens_head head;
    struct tokens_record record;
    struct token token;
    tokens_encode(&body, known_version);
    struct wire_reader answer = caller_call(&caller, PROTO_TOKENS, &body, PROTO_TOKENS_OK);
    buffer_free(&body);
    ck_assert_int_eq(tokens_ok_decode(&answer, &head, &list), 0);
    *ret_version = head.version;
    unsigned count = list.left;
    while (tokens_ok_next(&list, &record)) {
        ck_assert_int_eq(token_decode(record.token, record.token_bytes, &token), 0);
        strcpy(ret_id, token.id);
    }
    return count;
}

/* httpd learns that a token was deleted before it receives a later change. */
START_TEST(test_tokens_are_sent_when_they_change)
{
    char id[65] = "";
    uint64_t version;
    struct buffer body = {0};
    caller_open(&caller);
    struct store *store = caller_store(&caller);
    ck_assert_uint_eq(ask_tokens(0, &version, id), 0);
    ck_assert_uint_gt(version, 0);
    tokens_encode(&body, version);
    caller_send(&caller, PROTO_TOKENS, &body);
    (void)harness_put(&caller.harness, "a", 1, "v", 1);
    ck_assert(!caller.answer.is_there);
    (void)create(store, 0, "ci", "");
    uint64_t index = store_applied_index(store);
    (void)harness_put(&caller.harness, "a", 1, "v", 1);
    HARNESS_UNTIL(&caller.harness, caller.answer.is_there);
    buffer_free(&body);
    ck_assert_uint_eq(ask_tokens(version, &version, id), 1);
    ck_assert_uint_gt(version, index);
    ck_assert_str_eq(id, "ci");
    caller_close(&caller);
}
END_TEST

static bool shows_sum(struct store *store)
{
    uint8_t shown[STATE_HASH_BYTES];
    shown_hash_get(store, shown);
    return !memcmp(shown, store->state_hash, STATE_HASH_BYTES);
}

/* Release 0.4 shows the sum, so programs can compare all nodes until the upgrade is finished. */
START_TEST(test_tokens_give_the_state_hash_a_key_after_an_upgrade)
{
    uint8_t configuration[6] = {0}; /* no members, and the version that they need */
    struct apply_entry entry = {1, ENTRY_CONFIGURATION, configuration, sizeof(configuration)};
    enter_folder();
    struct store *store = open_store();
    ck_assert_uint_ne(create(store, TOKEN_ADMIN, "a", ""), 0);
    ck_assert(!shows_sum(store)); /* without a configuration, as after a restore */
    for (uint16_t version = 7; version <= 8; version++) {
        wire_store_u16(configuration + 4, version);
        ck_assert_int_eq(store_apply(store, &entry, &(struct command_result){0}), 0);
        ck_assert(shows_sum(store) == (version == 7));
    }
    ck_assert_uint_eq(delete (store, TOKEN_ADMIN, "a"), PROTO_STATUS_OK);
    ck_assert(shows_sum(store));
    store_close(store);
    leave_folder();
}
END_TEST

/* Clients compare nodes of different releases, so the result must stay that of release 0.5. */
START_TEST(test_tokens_give_the_released_state_hash)
{
    uint8_t shown[STATE_HASH_BYTES];
    enter_folder();
    struct store *store = open_store();
    ck_assert_uint_ne(create(store, TOKEN_ADMIN, "a", ""), 0);
    ck_assert_uint_ne(create(store, TOKEN_ADMIN, "b", ""), 0);
    memcpy(store->state_hash, "0123456789abcdef", STATE_HASH_BYTES);
    shown_hash_get(store, shown);
    ck_assert_mem_eq(shown, "\xb4\x56\x1f\x74\xbc\x27\xcf\x70\x69\xb7\xac\xcd\xb6\xad\xa6\xde",
                     sizeof(shown));
    store_close(store);
    leave_folder();
}
END_TEST

/* After a power loss, a node admits clients by its last checkpoint. */
START_TEST(test_tokens_are_checkpointed_at_once)
{
    struct loop *loop;
    struct worker *worker;
    enter_folder();
    struct store *store = open_store();
    ck_assert_int_eq(loop_new(&loop), 0);
    ck_assert_int_eq(worker_new(&worker, loop), 0);
    struct checkpointer *checkpointer = checkpointer_new(
        &(struct checkpointer_options){.loop = loop, .worker = worker, .store = store});
    ck_assert_uint_eq(put_by(store, 0, "key", 0, 0), PROTO_STATUS_OK);
    checkpointer_check(checkpointer);
    ck_assert(!store_checkpoint_is_open(store));
    ck_assert_uint_ne(create(store, TOKEN_ADMIN, "first", ""), 0);
    checkpointer_check(checkpointer);
    ck_assert(store_checkpoint_is_open(store));
    ck_assert_int_eq(checkpointer_finish(checkpointer), 0);
    worker_free(worker);
    store_close(store);
    loop_free(loop);
    leave_folder();
}
END_TEST

/* The page is intact. Without a reason, the next storaged would not wait for a repair. */
START_TEST(test_tokens_invalid_record_is_reported_as_damage)
{
    struct token token = {.id = "second"};
    struct buffer bytes = {0};
    struct command_result result;
    struct store_status status;
    enter_folder();
    struct store *store = open_store();
    uint64_t number = create(store, 0, "first", "a/");
    struct system_key key = system_key_of('P', &number, NULL);
    ck_assert_int_eq(system_put(store, system_bytes(&key), number, bytes_of_text("?")), 0);
    ck_assert_str_eq(store_damage(store), "");
    envelope_encode(&bytes, &(struct envelope){.token = number});
    token_delete_encode(&bytes, &token);
    struct apply_entry entry = {
        .term = 1, .kind = ENTRY_COMMAND, .data = bytes.bytes, .data_bytes = bytes.length};
    ck_assert_int_eq(store_apply(store, &entry, &result), -EBADMSG);
    ck_assert_str_eq(store_damage(store), TREE_FILE ": it contains an invalid record");
    store_fill_status(store, &status);
    ck_assert_uint_eq(status.health, PROTO_STATUS_DAMAGED);
    buffer_free(&bytes);
    store_close(store);
    leave_folder();
}
END_TEST

/* ---- changes and expiry ---- */

static constexpr uint64_t ITS_LEASE = TOKEN_LEASE_MIN + 7;

static struct store *open_current_store(void)
{
    enter_folder();
    struct store *store = open_store();
    store_assume_version(store, COMMAND_CHANGE_TOKEN_SINCE);
    return store;
}

/* Each letter of `rights` is one permission: 'r' and 'w' for the prefix "k", 'W' for all keys, 'c' for
 * the cluster and 't' for tokens. */
static uint16_t change(struct store *store, const char *id, const char *rights)
{
    struct token token = {.rights = (strchr(rights, 'c') ? TOKEN_CLUSTER : 0) |
                                    (strchr(rights, 't') ? TOKEN_TOKENS : 0)};
    struct buffer bytes = {};
    for (const char *each = rights; *each; each++)
        if (strchr("rwW", *each))
            token.prefixes[token.prefixes_count++] = (struct token_prefix){
                *each == 'r' ? TOKEN_READ : TOKEN_WRITE, (const uint8_t *)"k", *each != 'W'};
    (void)snprintf(token.id, sizeof(token.id), "%s", id);
    token_change_encode(&bytes, &token);
    return apply_with(store, TOKEN_ADMIN, &bytes).status;
}

static uint64_t create_expiring(struct store *store, const char *id, uint64_t lease)
{
    struct expiring_token command = {
        lease, 60000, {.hash = {[31] = 1}, .prefixes_count = 1, .prefixes = {{TOKEN_WRITE}}}};
    struct buffer bytes = {};
    (void)snprintf(command.token.id, sizeof(command.token.id), "%s", id);
    token_create_expiring_encode(&bytes, &command);
    return apply_with(store, TOKEN_ADMIN, &bytes).status ? 0 : store_applied_index(store);
}

static void encode_txn_with(struct buffer *into, uint8_t kind)
{
    bool has_value = kind == TXN_DELETE_RANGE || kind == TXN_INCREMENT;
    struct txn_operation operation = {kind, (const uint8_t *)"k1",
                                      (const uint8_t *)(kind == TXN_INCREMENT ? "10" : "l0"), 2,
                                      has_value ? 2 : 0};
    txn_encode(
        into, &(struct txn_lists){.elses = &operation, .elses_count = 1, .result_bytes_max = 1000});
}

static void encode_eval_with(struct buffer *into, uint8_t kind, uint8_t flags)
{
    eval_put_head(into, &(struct eval_head){}, 2);
    eval_put_item(into, &(struct eval_item){EVAL_BEGIN});
    eval_put_item(into, &(struct eval_item){kind, flags, eval_then(0), .key = (const uint8_t *)"k",
                                            .key_bytes = 1});
}

/* Encodes one of the commands, and returns the permissions that it needs. nullptr: there are no more. */
static const char *encode_needing(struct buffer *into, unsigned number)
{
    static const uint8_t key[] = "k";
    switch (number) {
    case 0:
        once_encode(into, &(struct once){.key = key, .key_bytes = 1});
        command_encode(into, &(struct command){COMMAND_DELETE, .key = key, .key_bytes = 1});
        return "w";
    case 1:
        lock_command_encode(into, &(struct lock_command){COMMAND_ACQUIRE_LOCK, .ttl_ms = 5000,
                                                         .name = key, .name_bytes = 1});
        return "w";
    case 2:
        encode_txn_with(into, TXN_GET);
        return "r";
    case 3:
        encode_txn_with(into, TXN_INCREMENT);
        return "rw";
    case 4:
        encode_txn_with(into, TXN_DELETE_RANGE);
        return "W";
    case 5:
        encode_eval_with(into, EVAL_COMPARE, 0);
        return "r";
    case 6:
        encode_eval_with(into, EVAL_PUT, EVAL_PREVIOUS);
        return "rw";
    case 7:
        encode_eval_with(into, EVAL_DELETE, EVAL_HAS_END);
        return "W";
    case 8:
        lease_grant_encode(into, &(struct lease_grant){5000});
        return "w";
    case 9:
        lease_revoke_encode(into, &(struct lease_revoke){});
        return "c";
    case 10:
        erase_history_encode(into, &(struct erase_history){ERASE_HISTORY_ALL});
        return "Wc";
    case 11:
        token_delete_encode(into, &(struct token){.id = "absent"});
        return "t";
    default:
        return nullptr;
    }
}

static bool is_forbidden(struct store *store, uint64_t token, unsigned number)
{
    struct buffer bytes = {};
    (void)encode_needing(&bytes, number);
    return apply_with(store, token, &bytes).status == PROTO_STATUS_FORBIDDEN;
}

/* A front end that lags sends what the token was allowed before. */
START_TEST(test_tokens_changed_ones_are_checked_when_applied)
{
    struct store *store = open_current_store();
    uint64_t token = create(store, 0, "app", "");
    struct buffer unused = {};
    const char *needed = nullptr;
    for (unsigned number = 0; (needed = encode_needing(&unused, number)); number++) {
        ck_assert_uint_eq(change(store, "app", needed), PROTO_STATUS_OK);
        ck_assert_msg(!is_forbidden(store, token, number), "command %u is refused", number);
        for (const char *lost = needed; *lost; lost++) {
            char rights[] = "rwWct";
            *strchr(rights, *lost) = '-';
            rights[2] = *lost == 'w' ? '-' : rights[2];
            ck_assert_uint_eq(change(store, "app", rights), PROTO_STATUS_OK);
            ck_assert_msg(is_forbidden(store, token, number), "%u needs no %c", number, *lost);
        }
    }
    buffer_free(&unused);
    check_state(store);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_tokens_leases_are_out_of_reach)
{
    struct store *store = open_current_store();
    struct buffer bytes = {};
    uint64_t token = create_expiring(store, "ci", ITS_LEASE);
    const uint64_t clients[] = {token, TOKEN_ADMIN};
    ck_assert_uint_eq(create_expiring(store, "same-lease", ITS_LEASE), 0);
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_uint_eq(revoke_lease(store, clients[i], ITS_LEASE, false), PROTO_STATUS_NO_LEASE);
        ck_assert_uint_eq(put_by(store, clients[i], "a", ITS_LEASE, 0), PROTO_STATUS_NO_LEASE);
        ck_assert_int_eq(leases_check_renewal(store, clients[i], ITS_LEASE, &(uint64_t){}),
                         STORE_NOT_FOUND);
    }
    lease_grant_as_encode(&bytes, &(struct lease_grant_as){1000, ITS_LEASE});
    ck_assert_uint_eq(apply_with(store, token, &bytes).status, PROTO_STATUS_CONDITION_FAILED);
    ck_assert_uint_eq(put_by(store, token, "a", 0, 0), PROTO_STATUS_OK);
    ck_assert_uint_eq(revoke_lease(store, 0, ITS_LEASE, true), PROTO_STATUS_OK);
    ck_assert_uint_eq(put_by(store, token, "a", 0, 0), PROTO_STATUS_NO_TOKEN);
    ck_assert_uint_eq(put_by(store, 0, "a", 0, 0), PROTO_STATUS_NO_TOKEN);
    check_state(store);
    store_close(store);
    leave_folder();
}
END_TEST

START_TEST(test_tokens_keep_their_deadline_and_take_it_along)
{
    struct store *store = open_current_store();
    struct buffer bytes = {};
    struct lease_info lease;
    uint8_t deadline[LEASE_DEADLINE_BYTES];
    (void)create_expiring(store, "ci", ITS_LEASE);
    wire_store_u64(deadline, ITS_LEASE);
    wire_store_u64(deadline + 8, 4321);
    save_deadlines_encode(&bytes, &(struct save_deadlines){5, 1, deadline, sizeof(deadline)});
    ck_assert_uint_eq(apply_with(store, 0, &bytes).status, PROTO_STATUS_OK);
    ck_assert_uint_eq(change(store, "ci", "r"), PROTO_STATUS_OK);
    ck_assert_int_eq(leases_find_any(store, 1, &lease), 0);
    ck_assert(lease.id == ITS_LEASE && lease.ttl_ms == 60000 && lease.deadline_ms == 4321);
    ck_assert_uint_eq(delete(store, TOKEN_ADMIN, "ci"), PROTO_STATUS_OK);
    ck_assert_int_eq(leases_find_any(store, 1, &lease), STORE_NOT_FOUND);
    ck_assert_uint_eq(revoke_lease(store, 0, ITS_LEASE, true), PROTO_STATUS_NO_LEASE);
    ck_assert(!tokens_are_required(store));
    store_close(store);
    leave_folder();
}
END_TEST

/* A salvage may lose either record of a token that expires, and adds its own token. */
START_TEST(test_tokens_without_a_secret_cannot_be_changed)
{
    struct store *store = open_current_store();
    struct buffer encoded = {};
    struct system_key salvage = system_key_of('P', &(uint64_t){TOKEN_SALVAGE}, nullptr);
    token_encode(&encoded, &(struct token){.id = TOKEN_SALVAGE_ID});
    ck_assert_int_eq(system_put(store, system_bytes(&salvage), 1, buffer_bytes(&encoded)), 0);
    ck_assert_uint_eq(change(store, TOKEN_SALVAGE_ID, "W"), PROTO_STATUS_NOT_FOUND);
    (void)create_expiring(store, "stub", ITS_LEASE);
    ck_assert_int_eq(token_leases_remove(store, ITS_LEASE), 0);
    ck_assert_uint_eq(change(store, "stub", "W"), PROTO_STATUS_NOT_FOUND);
    uint64_t number = create_expiring(store, "orphan", ITS_LEASE + 1);
    struct system_key orphan = system_key_of('P', &number, nullptr);
    ck_assert_int_eq(system_remove(store, system_bytes(&orphan)), 0);
    ck_assert_uint_eq(revoke_lease(store, 0, ITS_LEASE + 1, true), PROTO_STATUS_OK);
    ck_assert(!system_has(store, 'X'));
    buffer_free(&encoded);
    store_close(store);
    leave_folder();
}
END_TEST

/* It would let a watch continue after a change, so it must not know such a token. */
START_TEST(test_tokens_newer_ones_are_hidden_from_the_previous_release)
{
    uint64_t version = 0;
    char id[65];
    caller_open(&caller);
    store_assume_version(caller_store(&caller), COMMAND_CHANGE_TOKEN_SINCE);
    (void)create(caller_store(&caller), 0, "changed", "");
    ck_assert_uint_eq(change(caller_store(&caller), "changed", "r"), PROTO_STATUS_OK);
    (void)create_expiring(caller_store(&caller), "expiring", ITS_LEASE);
    ck_assert_uint_eq(ask_tokens(0, &version, id), 1);
    ck_assert_str_eq(id, "etcd users"); /* the placeholder */
    caller_close(&caller);
}
END_TEST

UNIT_MAIN("tokens", test_tokens_changed_ones_are_checked_when_applied,
          test_tokens_leases_are_out_of_reach, test_tokens_keep_their_deadline_and_take_it_along,
          test_tokens_without_a_secret_cannot_be_changed,
          test_tokens_newer_ones_are_hidden_from_the_previous_release,
          test_tokens_invalid_record_is_reported_as_damage, test_tokens_are_checkpointed_at_once,
          test_tokens_deleted_ones_change_nothing, test_tokens_survive_a_restart,
          test_tokens_protect_leases, test_tokens_protect_each_key_of_a_lease,
          test_tokens_are_not_needed_by_the_cluster, test_tokens_are_sent_when_they_change,
          test_tokens_give_the_released_state_hash,
          test_tokens_give_the_state_hash_a_key_after_an_upgrade)
