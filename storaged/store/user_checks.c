#include "storaged/store/user_checks.h"

#include "proto/rights.h"
#include "storaged/store/leases.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/tree/position.h"

#include <errno.h>

static int get_by_id(struct store *store, char kind, uint64_t id, struct tree_record *ret_record)
{
    struct system_key key = system_key_of(kind, &id, NULL);
    return system_get(store, system_bytes(&key), ret_record);
}

static int get_name(struct store *store, uint64_t number, struct tree_record *ret_record)
{
    if (number == USER_CERTIFIED)
        return store->is_auth_enabled ? STORE_NO_TOKEN : 0;
    int code = store->is_auth_enabled ? get_by_id(store, RECORD_NUMBER, number, ret_record)
                                      : STORE_NOT_FOUND;
    return code > 0 ? STORE_NO_TOKEN : code;
}

int user_check_number(struct store *store, uint64_t number)
{
    struct tree_record name;
    return get_name(store, number, &name);
}

static int get_record(void *store, enum user_record kind, struct bytes name,
                      struct bytes *ret_value)
{
    return users_get(store, kind, name, ret_value) ? -EBADMSG : 0;
}

static int get_rights(struct store *store, uint64_t number, struct rights *ret_rights)
{
    struct tree_record name = {0};
    *ret_rights = (struct rights){.is_root = number == USER_CERTIFIED};
    int code = get_name(store, number, &name);
    return code || ret_rights->is_root ? code
                                       : rights_of_user(name.value, get_record, store, ret_rights);
}

static bool may_write_prefix(const struct rights *rights, const uint8_t *prefix, size_t length)
{
    return rights_cover(rights, TOKEN_WRITE, key_span_of_prefix((struct bytes){prefix, length}));
}

static int check_key(const struct rights *rights, struct bytes key)
{
    return rights_cover(rights, TOKEN_WRITE, key_span_of_key(key)) ? 0 : STORE_FORBIDDEN;
}

/* The records are those of locks.h and tokens.h. */
static int check_owner(struct store *store, const struct rights *rights, uint64_t lease)
{
    struct tree_record record;
    struct token owner;
    int code = get_by_id(store, 'W', lease, &record);
    if (code != STORE_NOT_FOUND)
        return code ? code : STORE_FORBIDDEN;
    code = get_by_id(store, 'O', lease, &record);
    if (code)
        return code < 0 ? code : 0;
    if (token_decode(record.value.bytes, record.value.length, &owner))
        return -EBADMSG;
    for (unsigned i = 0; i < owner.prefixes_count; i++) {
        const struct token_prefix *each = &owner.prefixes[i];
        if (each->right == TOKEN_WRITE &&
            !may_write_prefix(rights, each->prefix, each->prefix_bytes))
            return STORE_FORBIDDEN;
    }
    return 0;
}

int user_check_lease(struct store *store, uint64_t number, uint64_t lease, struct bytes key)
{
    struct rights rights;
    int code = get_rights(store, number, &rights);
    if (!code && !may_write_prefix(&rights, NULL, 0))
        code = key.length ? check_key(&rights, key) : check_owner(store, &rights, lease);
    rights_free(&rights);
    return code;
}

struct key_check {
    struct store *store;
    struct rights rights;
    int code;
};

static void on_key(void *context, struct bytes key)
{
    struct key_check *check = context;
    store_note_progress(check->store);
    if (!check->code)
        check->code = check_key(&check->rights, key);
}

/* The key in the nearest record 'K' (leases.h). False: that is not of this lease. */
static bool find_key(struct store *store, uint64_t lease, enum cursor_position side,
                     struct bytes *ret_key)
{
    uint64_t id = lease + (side == CURSOR_BEFORE);
    struct system_key at = system_key_of('K', &id, NULL);
    struct tree_position position = position_in(&store->trees[TREE_SYSTEM]);
    struct tree_record record;
    if (position_seek(&position, system_bytes(&at), side) || position_peek(&position, &record) ||
        record.key.bytes[0] != 'K' || system_id_in(record.key) != lease)
        return false;
    *ret_key = (struct bytes){record.key.bytes + at.length, record.key.length - at.length};
    return true;
}

/* Usually the user may write everything from the first key to the last. Checking each key for each put
 * would make filling a lease quadratic. */
static bool covers_lease(struct store *store, const struct rights *rights, uint64_t lease)
{
    struct bytes first, last;
    return find_key(store, lease, CURSOR_AT_OR_AFTER, &first) &&
           find_key(store, lease, CURSOR_BEFORE, &last) &&
           rights_cover(rights, TOKEN_WRITE,
                        (struct key_span){key_span_of_key(first).start, key_span_of_key(last).end});
}

int user_check_lease_keys(struct store *store, uint64_t number, uint64_t lease, uint32_t keys_count)
{
    struct key_check check = {.store = store};
    int code = get_rights(store, number, &check.rights);
    if (!code && !covers_lease(store, &check.rights, lease))
        code = leases_walk_keys(store, lease, keys_count, on_key, &check);
    rights_free(&check.rights);
    return code ? code : check.code;
}
