#include "storaged/store/tokens.h"

#include "common/logger.h"
#include "proto/commands/envelope.h"
#include "proto/commands/lease.h"
#include "proto/commands/once.h"
#include "proto/commands/work.h"
#include "proto/message.h"
#include "storaged/store/client_rights.h"
#include "storaged/store/command_rights.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/store/token_leases.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

/* ---- records ---- */

int tokens_next(struct store *store, uint64_t number, struct tree_record *ret_record)
{
    struct system_key key = system_key_of('P', &number, NULL);
    int code = system_find(store, system_bytes(&key), ret_record);
    return !code && ret_record->key.bytes[0] != 'P' ? STORE_NOT_FOUND : code;
}

bool tokens_may_change(const struct store *store)
{
    return store->version_min >= COMMAND_CHANGE_TOKEN_SINCE;
}

static bool is_changed(const struct store *store, const struct tree_record *record)
{
    uint64_t number = system_id_in(record->key);
    return record->revision != number && number != TOKEN_SALVAGE && tokens_may_change(store);
}

/* The lease that a stub names (token_leases.h); 0: the token has a real hash. */
static uint64_t lease_in(struct bytes token)
{
    static const uint8_t zeros[TOKEN_HASH_BYTES - sizeof(uint64_t)];
    return token.length >= TOKEN_HASH_BYTES &&
                   !memcmp(token.bytes + sizeof(uint64_t), zeros, sizeof(zeros))
               ? wire_load_u64(token.bytes)
               : 0;
}

int tokens_resolve(struct store *store, const struct tree_record *record,
                   struct stored_token *ret_token)
{
    struct token_lease lease;
    *ret_token = (struct stored_token){.number = system_id_in(record->key),
                                       .is_changed = is_changed(store, record),
                                       .value = record->value};
    int code = token_leases_get(store, lease_in(record->value), &lease);
    if (!code && lease.number == ret_token->number) {
        ret_token->lease = lease.info;
        ret_token->value = lease.token;
    }
    return code < 0 ? code : 0;
}

static int get_record(struct store *store, char kind, uint64_t id, struct tree_record *ret_record)
{
    struct system_key key = system_key_of(kind, &id, nullptr);
    return system_get(store, system_bytes(&key), ret_record);
}

int tokens_get(struct store *store, uint64_t number, struct stored_token *ret_token)
{
    struct tree_record record;
    int code = get_record(store, 'P', number, &record);
    return code ? code : tokens_resolve(store, &record, ret_token);
}

static int decode(struct bytes value, struct token *ret_token)
{
    return token_decode(value.bytes, value.length, ret_token) ? -EBADMSG : 0;
}

static int put_record(struct store *store, struct system_key key, uint64_t revision,
                      const struct token *token)
{
    struct buffer value = {};
    token_encode(&value, token);
    int code = system_put(store, system_bytes(&key), revision, buffer_bytes(&value));
    buffer_free(&value);
    return code;
}

static struct token with_only_id(const char *id)
{
    struct token token = {};
    (void)snprintf(token.id, sizeof(token.id), "%s", id);
    return token;
}

void tokens_on_change(struct store *store, uint64_t index)
{
    store->tokens_index = index;
    store->admitted_token = 0;
    store_forget_rights(store);
    store->has_tokens = system_has(store, 'P');
}

/* `place` has the number and the lease. */
static int token_put(struct apply *apply, const struct stored_token *place,
                     const struct token *token)
{
    struct token stub = with_only_id(token->id);
    int code = 0;
    if (place->lease.id) {
        struct buffer value = {};
        wire_store_u64(stub.hash, place->lease.id);
        token_encode(&value, token);
        code = token_leases_put(
            apply->store, &(struct token_lease){place->lease, place->number, buffer_bytes(&value)});
        buffer_free(&value);
    }
    if (!code)
        code = put_record(apply->store, system_key_of('P', &place->number, nullptr), apply->index,
                          place->lease.id ? &stub : token);
    tokens_on_change(apply->store, apply->index);
    return code;
}

static int token_remove(struct apply *apply, const struct stored_token *token)
{
    struct system_key key = system_key_of('P', &token->number, nullptr);
    int code = system_remove(apply->store, system_bytes(&key));
    if (!code && token->lease.id)
        code = token_leases_remove(apply->store, token->lease.id);
    tokens_on_change(apply->store, apply->index);
    return code;
}

/* ---- commands ---- */

struct search {
    struct stored_token found; /* number 0: no token has the id. The value is not valid. */
    uint8_t hash[TOKEN_HASH_BYTES];
    unsigned count;        /* of all tokens */
    uint8_t others_rights; /* that any token with another id has */
};

static int find_id(struct apply *apply, const char *id, struct search *ret_search)
{
    struct tree_record record;
    struct stored_token each = {};
    struct token token;
    int code = 0;
    *ret_search = (struct search){};
    for (uint64_t next = 0; !(code = tokens_next(apply->store, next, &record));
         next = each.number + 1) {
        store_note_progress(apply->store);
        code = tokens_resolve(apply->store, &record, &each);
        if (!code)
            code = apply_spend(apply, WORK_OF_OPERATION + each.value.length / WORK_COPIED_BYTES);
        if (!code)
            code = decode(each.value, &token);
        if (code)
            return code;
        if (strcmp(token.id, id) != 0) {
            ret_search->others_rights |= token.rights;
        } else {
            ret_search->found = each;
            memcpy(ret_search->hash, token.hash, sizeof(token.hash));
        }
        ret_search->count++;
    }
    apply->result.existed = ret_search->found.number != 0;
    return code < 0 ? code : 0;
}

/* A new token takes the place of an expired one with its id. */
static int create(struct apply *apply, const struct token *token, struct lease_info lease)
{
    struct search search;
    int code = find_id(apply, token->id, &search);
    bool replaces = search.found.number == TOKEN_EXPIRED && tokens_may_change(apply->store);
    if (apply->result.existed && !replaces)
        apply->result.status = PROTO_STATUS_CONDITION_FAILED;
    else if (search.count - replaces >= LIMIT_TOKENS_MAX)
        apply->result.status = PROTO_STATUS_TOO_LARGE;
    if (code || apply->result.status != PROTO_STATUS_OK)
        return code;
    if (replaces)
        code = token_remove(apply, &search.found);
    if (!code)
        code = token_put(apply, &(struct stored_token){apply->index, .lease = lease}, token);
    if (!code && lease.id)
        store_tell_lease(apply->store, lease.id, lease.ttl_ms);
    return code;
}

static int apply_create(struct apply *apply, const struct token *token)
{
    return create(apply, token, (struct lease_info){});
}

static int apply_create_expiring(struct apply *apply, const struct expiring_token *command)
{
    struct tree_record other;
    int code = get_record(apply->store, 'L', command->lease, &other);
    if (code == STORE_NOT_FOUND)
        code = get_record(apply->store, 'X', command->lease, &other);
    if (code == STORE_NOT_FOUND)
        return create(apply, &command->token, (struct lease_info){command->lease, command->ttl_ms});
    apply->result.status = PROTO_STATUS_BUSY;
    return code;
}

/* A limited certificate with its name would get the rights of a token without a secret. */
static int apply_change(struct apply *apply, const struct token *token)
{
    struct search search;
    int code = find_id(apply, token->id, &search);
    uint64_t number = search.found.number;
    bool is_stub = lease_in((struct bytes){search.hash, sizeof(search.hash)}) >= TOKEN_LEASE_MIN;
    if (!number || number == TOKEN_EXPIRED || number == TOKEN_SALVAGE || is_stub)
        apply->result.status = PROTO_STATUS_NOT_FOUND;
    else if (number == apply->token && !((token->rights | search.others_rights) & TOKEN_TOKENS))
        apply->result.status = PROTO_STATUS_REFUSED;
    if (code || apply->result.status != PROTO_STATUS_OK)
        return code;
    struct token changed = *token;
    memcpy(changed.hash, search.hash, sizeof(changed.hash));
    return token_put(apply, &search.found, &changed);
}

/* Only an administrator may delete the last token, because afterwards no client needs one. */
static int apply_delete(struct apply *apply, const struct token *token)
{
    struct search search;
    int code = find_id(apply, token->id, &search);
    if (!apply->result.existed)
        apply->result.status = PROTO_STATUS_NOT_FOUND;
    else if (search.count == 1 && apply->token != TOKEN_ADMIN)
        apply->result.status = PROTO_STATUS_REFUSED;
    if (code || apply->result.status != PROTO_STATUS_OK)
        return code;
    return token_remove(apply, &search.found);
}

COMMAND_HANDLER(CREATE_TOKEN, token, token_create_decode, apply_create,
                NO_SCOUT("administrators rarely change tokens"), PUTS_NO_KEY);
COMMAND_HANDLER(CREATE_EXPIRING_TOKEN, expiring_token, token_create_expiring_decode,
                apply_create_expiring, NO_SCOUT("administrators rarely change tokens"),
                PUTS_NO_KEY);
COMMAND_HANDLER(CHANGE_TOKEN, token, token_change_decode, apply_change,
                NO_SCOUT("administrators rarely change tokens"), PUTS_NO_KEY);
COMMAND_HANDLER(DELETE_TOKEN, token, token_delete_decode, apply_delete,
                NO_SCOUT("administrators rarely change tokens"), PUTS_NO_KEY);

/* The stub is missing if a salvage has lost it, or release 0.10 has deleted it. No front end takes part in
 * an expiry, so each member writes it to the audit log. */
int tokens_expire(struct apply *apply, uint64_t lease)
{
    struct token_lease ended;
    struct stored_token stored = {};
    struct token token;
    int code = token_leases_get(apply->store, lease, &ended);
    if (!code)
        code = decode(ended.token, &token);
    if (code)
        return code;
    code = tokens_get(apply->store, ended.number, &stored);
    if (stored.lease.id != lease)
        return code < 0 ? code : token_leases_remove(apply->store, lease);
    token = with_only_id(token.id);
    logger_audit("action=expire_token id=\"%s\"", token.id);
    code = token_remove(apply, &stored);
    return code ? code : token_put(apply, &(struct stored_token){TOKEN_EXPIRED}, &token);
}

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

/* The front end may have checked the rights that a token had before its change. */
static int check_client(struct apply *apply, struct bytes command)
{
    struct store *store = apply->store;
    struct tree_record record = {};
    uint64_t number = apply->token;
    if (number == TOKEN_ADMIN || number == store->admitted_token)
        return 0;
    int code = user_is_number(number) ? client_exists(store, number)
                                      : get_record(store, 'P', number, &record);
    if (code > 0 || number == TOKEN_EXPIRED)
        return code < 0 ? code : STORE_NO_TOKEN;
    if (!code && record.key.length && is_changed(store, &record))
        return command_rights_check(apply, envelope_content(command));
    if (!code)
        store->admitted_token = number;
    return code;
}

bool tokens_are_required(const struct store *store)
{
    return store->has_tokens || store->is_auth_enabled;
}

int tokens_admit(struct apply *apply, struct bytes command)
{
    int code = 0;
    if (apply->token)
        code = check_client(apply, command);
    else if (tokens_are_required(apply->store) && !is_by_cluster(command))
        code = STORE_NO_TOKEN;
    apply->result.status = tokens_status(code);
    return code < 0 ? code : 0;
}

/* ---- leases ---- */

static bool may_write_all(const struct token *token)
{
    for (unsigned i = 0; i < token->prefixes_count; i++)
        if (token->prefixes[i].right == TOKEN_WRITE && !token->prefixes[i].prefix_bytes)
            return true;
    return false;
}

int tokens_get_owner(struct store *store, uint64_t lease, struct lease_owner *ret_owner)
{
    struct tree_record record;
    ret_owner->creator = 0;
    int code = get_record(store, 'O', lease, &record);
    if (!code)
        code = decode(record.value, &ret_owner->token);
    if (code || !tokens_may_change(store))
        return code;
    ret_owner->creator = wire_load_u64(ret_owner->token.hash);
    return may_write_all(&ret_owner->token) ? STORE_NOT_FOUND : 0;
}

int tokens_on_lease_created(struct apply *apply, uint64_t lease)
{
    struct stored_token stored;
    struct token token;
    bool names_creator = tokens_may_change(apply->store);
    if (!apply->token || apply->token == TOKEN_ADMIN || user_is_number(apply->token))
        return 0;
    int code = tokens_get(apply->store, apply->token, &stored);
    if (!code)
        code = decode(stored.value, &token);
    if (code || (!names_creator && may_write_all(&token)))
        return code;
    memset(token.hash, 0, sizeof(token.hash));
    wire_store_u64(token.hash, names_creator ? apply->token : 0);
    strcpy(token.id, "-");
    apply->store->has_owned_leases = true;
    return put_record(apply->store, system_key_of('O', &lease, nullptr), lease, &token);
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
