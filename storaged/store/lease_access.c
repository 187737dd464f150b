#include "storaged/store/lease_access.h"

#include "proto/commands/work.h"
#include "storaged/store/client_rights.h"
#include "storaged/store/lease_verdicts.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/store/tokens.h"

#include <errno.h>
#include <string.h>

static bool may_write_prefix(const struct rights *rights, const uint8_t *prefix, size_t length)
{
    return rights_cover(rights, TOKEN_WRITE, key_span_of_prefix((struct bytes){prefix, length}));
}

static bool may_write_key(const struct rights *rights, struct bytes key)
{
    return rights_cover(rights, TOKEN_WRITE, key_span_of_key(key));
}

/* ---- the keys ---- */

/* Visits only the first key of the lease (the records 'K' of leases.h) in each span of the rights. */
static int check_spans(struct apply *apply, const struct rights *rights, uint64_t lease)
{
    struct system_key at = system_key_of('K', &lease, NULL);
    size_t prefix = at.length;
    uint64_t kept = pager_verified_pages(apply->store->pager);
    struct tree_record record;
    int code;
    while (!(code = system_find(apply->store, system_bytes(&at), &record))) {
        if (record.key.length <= prefix || memcmp(record.key.bytes, at.bytes, prefix) != 0)
            return 0;
        struct bytes key = {record.key.bytes + prefix, record.key.length - prefix};
        const struct key_bound *end = rights_end(rights, TOKEN_WRITE, key);
        if (!end)
            return STORE_FORBIDDEN;
        at.length = prefix + key_bound_write(end, at.bytes + prefix);
        if (at.length == prefix)
            return 0;
        store_note_progress(apply->store);
        pager_trim_verified(apply->store->pager, kept);
        code = apply_spend(apply, WORK_OF_CHECKED_SPAN);
        if (code)
            return code;
    }
    return code < 0 ? code : 0;
}

int lease_access_check_keys(struct apply *apply, uint64_t lease, struct bytes own_key)
{
    const struct rights *rights;
    if (apply->token == TOKEN_ADMIN)
        return 0;
    int code = client_rights_get(apply, &rights);
    if (code || rights->is_root)
        return code;
    if (own_key.length)
        return may_write_key(rights, own_key) ? 0 : STORE_FORBIDDEN;
    return check_spans(apply, rights, lease);
}

/* ---- the owner ---- */

/* The record 'W' is that of a lock (locks.h). */
static int get_lock(struct store *store, uint64_t lease, struct bytes *ret_name)
{
    struct system_key key = system_key_of('W', &lease, NULL);
    struct tree_record record;
    int code = system_get(store, system_bytes(&key), &record);
    if (!code)
        *ret_name = (struct bytes){record.value.bytes + sizeof(uint64_t),
                                   record.value.length - sizeof(uint64_t)};
    return code;
}

static bool covers(const struct rights *rights, const struct token *owner)
{
    for (unsigned i = 0; i < owner->prefixes_count; i++) {
        const struct token_prefix *each = &owner->prefixes[i];
        if (each->right == TOKEN_WRITE &&
            !may_write_prefix(rights, each->prefix, each->prefix_bytes))
            return false;
    }
    return true;
}

static int check_creator(struct apply *apply, const struct rights *rights, uint64_t lease)
{
    struct bytes name = {};
    int code = get_lock(apply->store, lease, &name);
    if (code < 0)
        return code;
    bool is_allowed = code ? rights->on_any & TOKEN_WRITE : may_write_key(rights, name);
    return is_allowed ? check_spans(apply, rights, lease) : STORE_FORBIDDEN;
}

static int check_owner(struct apply *apply, const struct rights *rights, uint64_t lease)
{
    struct lease_owner owner;
    int code = tokens_get_owner(apply->store, lease, &owner);
    if (code < 0 || (!code && covers(rights, &owner.token)))
        return code;
    return owner.creator == apply->token ? check_creator(apply, rights, lease) : STORE_FORBIDDEN;
}

int lease_access_check(struct apply *apply, uint64_t lease, struct bytes own_key)
{
    struct store *store = apply->store;
    const struct rights *rights = NULL;
    uint64_t number = apply->token;
    bool is_user = user_is_number(number), is_lock = false;
    if (number == TOKEN_ADMIN || (!number && !tokens_are_required(store)))
        return 0;
    int code = 0;
    if (is_user && !own_key.length) {
        struct lease_owner owner;
        code = get_lock(store, lease, &(struct bytes){});
        is_lock = !code;
        if (code == STORE_NOT_FOUND)
            code = tokens_get_owner(store, lease, &owner);
        if (code == STORE_NOT_FOUND)
            return client_exists(store, number);
    }
    if (!code)
        code = client_rights_get(apply, &rights);
    if (code)
        return code;
    if (own_key.length ? may_write_key(rights, own_key) : may_write_prefix(rights, NULL, 0))
        return 0;
    return is_lock || (is_user && own_key.length) ? STORE_FORBIDDEN
                                                  : check_owner(apply, rights, lease);
}

/* ---- renewals ---- */

static int check_renewing_user(struct apply *apply, uint64_t lease, struct bytes own_key)
{
    const struct rights *rights;
    int code = client_rights_get(apply, &rights);
    if (code || rights->is_root)
        return code;
    code = own_key.length ? 0 : check_spans(apply, rights, lease);
    return code ? code : lease_access_check(apply, lease, own_key);
}

int lease_access_check_renewal(struct store *store, uint64_t number, uint64_t lease,
                               struct bytes own_key, uint64_t *call_steps)
{
    struct apply apply = {.store = store, .token = number};
    if (!user_is_number(number))
        return lease_access_check(&apply, lease, own_key);
    const struct lease_verdict *known = lease_verdicts_find(store->lease_verdicts, lease, number);
    if (known)
        return known->is_allowed ? 0 : STORE_FORBIDDEN;
    /* Unlike a command, a renewal does not pay for rights that are in memory. */
    apply.work = (struct apply_work){.limit = *call_steps > WORK_LIGHT_MAX ? WORK_PLAIN : 0,
                                     .has_paid_rights = true};
    int code = check_renewing_user(&apply, lease, own_key);
    *call_steps += apply.work.spent;
    if (apply.work.spent > WORK_PLAIN && (!code || code == STORE_FORBIDDEN))
        lease_verdicts_add(&store->lease_verdicts, (struct lease_verdict){lease, number, !code});
    return code;
}

/* ---- writers ---- */

static int check_writer(struct apply *apply, uint64_t lease, struct bytes own_key)
{
    int code = lease_access_check(apply, lease, own_key);
    return code || !user_is_number(apply->token) ? code
                                                 : lease_access_check_keys(apply, lease, own_key);
}

int lease_access_check_writer(struct apply *apply, uint64_t lease, struct bytes own_key,
                              struct bytes new_key)
{
    const struct rights *rights = NULL;
    uint32_t *count = &apply->work.checked_count, at = 0;
    if (!apply->token || apply->token == TOKEN_ADMIN || !new_key.length)
        return check_writer(apply, lease, own_key);
    while (at < *count && apply->store->checked_leases[at] != lease)
        at++;
    int code = at < *count ? 0 : check_writer(apply, lease, own_key);
    if (!code && user_is_number(apply->token))
        code = client_rights_get(apply, &rights);
    if (code)
        return code;
    /* Front ends refuse such a key. It would change the verdict for the next one. */
    if (rights && !may_write_key(rights, new_key))
        *count = 0;
    else if (at == *count && at < LIMIT_TXN_OPERATIONS_MAX)
        apply->store->checked_leases[(*count)++] = lease;
    return 0;
}
