#include "storaged/store/tokens.h"

#include "proto/commands/lease.h"
#include "proto/commands/once.h"
#include "proto/commands/work.h"
#include "proto/message.h"
#include "storaged/store/client_rights.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"

#include <errno.h>
#include <string.h>

/* ---- records ---- */

int tokens_next(struct store *store, uint64_t number, struct tree_record *ret_record)
{
    struct system_key key = system_key_of('P', &number, NULL);
    int code = system_find(store, system_bytes(&key), ret_record);
    return !code && ret_record->key.bytes[0] != 'P' ? STORE_NOT_FOUND : code;
}

static int token_get(struct store *store, char kind, uint64_t number, struct token *ret_token)
{
    struct system_key key = system_key_of(kind, &number, NULL);
    struct tree_record record;
    int code = system_get(store, system_bytes(&key), &record);
    if (!code && token_decode(record.value.bytes, record.value.length, ret_token))
        return -EBADMSG;
    return code;
}

static int token_put(struct store *store, char kind, uint64_t number, const struct token *token)
{
    struct system_key key = system_key_of(kind, &number, NULL);
    struct buffer value = {0};
    token_encode(&value, token);
    int code =
        system_put(store, system_bytes(&key), number, (struct bytes){value.bytes, value.length});
    buffer_free(&value);
    return code;
}

/* ---- commands ---- */

/* Finds the token with this id, and counts all tokens. */
static int find_id(struct apply *apply, const char *id, uint64_t *ret_number, unsigned *ret_count)
{
    struct tree_record record;
    struct token token;
    uint64_t next = 0;
    int code;
    *ret_number = *ret_count = 0;
    while (!(code = tokens_next(apply->store, next, &record))) {
        next = system_id_in(record.key) + 1;
        store_note_progress(apply->store);
        code = apply_spend(apply, WORK_OF_OPERATION + record.value.length / WORK_COPIED_BYTES);
        if (code)
            return code;
        if (token_decode(record.value.bytes, record.value.length, &token))
            return -EBADMSG;
        if (!strcmp(token.id, id))
            *ret_number = next - 1;
        ++*ret_count;
    }
    return code < 0 ? code : 0;
}

static void on_change(struct store *store, uint64_t index)
{
    store->tokens_index = index;
    store->admitted_token = 0;
    store_forget_rights(store);
    store->has_tokens = system_has(store, 'P');
}

static int apply_create(struct apply *apply, const struct token *token)
{
    uint64_t number;
    unsigned count;
    int code = find_id(apply, token->id, &number, &count);
    apply->result.existed = number != 0;
    if (apply->result.existed)
        apply->result.status = PROTO_STATUS_CONDITION_FAILED;
    else if (count >= LIMIT_TOKENS_MAX)
        apply->result.status = PROTO_STATUS_TOO_LARGE;
    if (code || apply->result.status != PROTO_STATUS_OK)
        return code;
    code = token_put(apply->store, 'P', apply->index, token);
    on_change(apply->store, apply->index);
    return code;
}

/* Only an administrator may delete the last token, because afterwards no client needs one. */
static int apply_delete(struct apply *apply, const struct token *token)
{
    uint64_t number;
    unsigned count;
    int code = find_id(apply, token->id, &number, &count);
    apply->result.existed = number != 0;
    if (!apply->result.existed)
        apply->result.status = PROTO_STATUS_NOT_FOUND;
    else if (count == 1 && apply->token != TOKEN_ADMIN)
        apply->result.status = PROTO_STATUS_REFUSED;
    if (code || apply->result.status != PROTO_STATUS_OK)
        return code;
    struct system_key key = system_key_of('P', &number, NULL);
    code = system_remove(apply->store, system_bytes(&key));
    on_change(apply->store, apply->index);
    return code;
}

COMMAND_HANDLER(CREATE_TOKEN, token, token_create_decode, apply_create,
                NO_SCOUT("administrators rarely change tokens"), PUTS_NO_KEY);
COMMAND_HANDLER(DELETE_TOKEN, token, token_delete_decode, apply_delete,
                NO_SCOUT("administrators rarely change tokens"), PUTS_NO_KEY);

/* ---- whether a command may be applied ---- */

/* The leader itself deletes expired leases and old results (storaged/serve/expiry.c). A front end
 * needs no token to let storaged count versions, or to log a user in. */
static bool is_by_cluster(struct bytes command)
{
    struct lease_revoke revoke;
    struct forget forget;
    struct save_deadlines save;
    struct clear_deadline clear;
    struct auth_change auth;
    return (!lease_revoke_decode(command.bytes, command.length, &revoke) && revoke.is_expired) ||
           !forget_decode(command.bytes, command.length, &forget) ||
           !save_deadlines_decode(command.bytes, command.length, &save) ||
           !clear_deadline_decode(command.bytes, command.length, &clear) ||
           (!auth_change_decode(command.bytes, command.length, &auth) &&
            auth.action == AUTH_LOG_IN) ||
           !count_versions_decode(command.bytes, command.length, &(struct count_versions){});
}

static int check_number(struct store *store, uint64_t number, uint16_t *ret_status)
{
    if (number == TOKEN_ADMIN || number == store->admitted_token)
        return 0;
    int code = client_exists(store, number);
    if (code)
        *ret_status = PROTO_STATUS_NO_TOKEN;
    else
        store->admitted_token = number;
    return code < 0 ? code : 0;
}

bool tokens_are_required(const struct store *store)
{
    return store->has_tokens || store->is_auth_enabled;
}

int tokens_admit(struct apply *apply, struct bytes command)
{
    if (apply->token)
        return check_number(apply->store, apply->token, &apply->result.status);
    if (tokens_are_required(apply->store) && !is_by_cluster(command))
        apply->result.status = PROTO_STATUS_NO_TOKEN;
    return 0;
}

/* ---- leases ---- */

static bool may_write_all(const struct token *token)
{
    for (unsigned i = 0; i < token->prefixes_count; i++)
        if (token->prefixes[i].right == TOKEN_WRITE && !token->prefixes[i].prefix_bytes)
            return true;
    return false;
}

int tokens_on_lease_created(struct apply *apply, uint64_t lease)
{
    struct token token;
    if (!apply->token || apply->token == TOKEN_ADMIN || user_is_number(apply->token))
        return 0;
    int code = token_get(apply->store, 'P', apply->token, &token);
    if (code || may_write_all(&token))
        return code;
    memset(token.hash, 0, sizeof(token.hash));
    strcpy(token.id, "-");
    apply->store->has_owned_leases = true;
    return token_put(apply->store, 'O', lease, &token);
}

int tokens_on_lease_deleted(struct store *store, uint64_t lease)
{
    struct system_key key = system_key_of('O', &lease, NULL);
    if (!store->has_owned_leases)
        return 0;
    int code = system_remove(store, system_bytes(&key));
    return code < 0 ? code : 0;
}

uint16_t tokens_status(int code)
{
    return code == STORE_FORBIDDEN  ? PROTO_STATUS_FORBIDDEN
           : code == STORE_NO_TOKEN ? PROTO_STATUS_NO_TOKEN
                                    : PROTO_STATUS_OK;
}
