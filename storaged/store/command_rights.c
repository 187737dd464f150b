#include "storaged/store/command_rights.h"

#include "proto/commands/eval.h"
#include "proto/commands/lease.h"
#include "proto/commands/lock.h"
#include "proto/commands/txn.h"
#include "storaged/store/client_rights.h"

/* An invalid command passes these checks, because its handler refuses it. */
struct check {
    const struct apply *apply;
    const struct rights *rights;
    struct bytes command;
};

/* Unlike in rights_cover, all of the `needed` rights. */
static bool has(const struct check *check, uint8_t needed, struct key_span span)
{
    return (!(needed & TOKEN_READ) || rights_cover(check->rights, TOKEN_READ, span)) &&
           (!(needed & TOKEN_WRITE) || rights_cover(check->rights, TOKEN_WRITE, span));
}

static bool has_for_key(const struct check *check, uint8_t needed, const uint8_t *key,
                        size_t length)
{
    return has(check, needed, key_span_of_key((struct bytes){key, length}));
}

static bool allows_key(const struct check *check)
{
    struct command command;
    return command_decode(check->command.bytes, check->command.length, &command) ||
           has_for_key(check, TOKEN_WRITE, command.key, command.key_bytes);
}

static bool allows_lock(const struct check *check)
{
    struct lock_command lock;
    return lock_command_decode(check->command.bytes, check->command.length, &lock) ||
           has_for_key(check, TOKEN_WRITE, lock.name, lock.name_bytes);
}

static bool allows_operation(const struct check *check, const struct txn_operation *operation)
{
    struct bytes key = {operation->key, operation->key_bytes};
    struct bytes end = {operation->value, operation->value_bytes};
    switch (operation->kind) {
    case TXN_GET:
        return has(check, TOKEN_READ, key_span_of_key(key));
    case TXN_INCREMENT:
        return has(check, TOKEN_READ | TOKEN_WRITE, key_span_of_key(key));
    case TXN_DELETE_RANGE:
        return has(check, TOKEN_WRITE, key_span_of_range(key, end));
    default:
        return has(check, TOKEN_WRITE, key_span_of_key(key));
    }
}

static bool allows_txn(const struct check *check)
{
    struct txn txn;
    struct txn_compare compare;
    struct txn_operation operation;
    if (txn_decode(check->command.bytes, check->command.length, &txn))
        return true;
    while (txn_compare_next(&txn.compares, &compare))
        if (!has_for_key(check, TOKEN_READ, compare.key, compare.key_bytes))
            return false;
    while (txn_operation_next(&txn.thens, &operation) || txn_operation_next(&txn.elses, &operation))
        if (!allows_operation(check, &operation))
            return false;
    return true;
}

static bool allows_eval(const struct check *check)
{
    struct eval eval;
    struct eval_item item;
    if (eval_decode(check->command.bytes, check->command.length, &eval))
        return true;
    while (eval_next(&eval.items, &item)) {
        struct bytes key = {item.key, item.key_bytes};
        struct bytes end = {item.end, item.end_bytes};
        bool reads = !eval_is_write(&item) || item.flags & EVAL_PREVIOUS;
        if (item.kind != EVAL_BEGIN &&
            !has(check, (reads ? TOKEN_READ : 0) | (eval_is_write(&item) ? TOKEN_WRITE : 0),
                 item.flags & EVAL_HAS_END ? key_span_of_range(key, end) : key_span_of_key(key)))
            return false;
    }
    return true;
}

/* lease_access.h checks the leases of clients. A revoke of the lease 0 without a key budget precedes a
 * change of the cluster (httpd/backend/auth/confirm.h). */
static bool is_confirmation(const struct check *check)
{
    struct lease_revoke revoke;
    return !lease_revoke_decode(check->command.bytes, check->command.length, &revoke) &&
           !revoke.id && !check->apply->key_budget;
}

/* Only the HTTP API erases without a compaction, and it also asks for TOKEN_CLUSTER. */
static bool only_erases(const struct check *check)
{
    struct erase_history erase;
    return !erase_history_decode(check->command.bytes, check->command.length, &erase) &&
           !erase.compacts;
}

/* These commands name no key. */
static bool allows_nothing(const struct check *check)
{
    const struct rights *rights = check->rights;
    if ((is_confirmation(check) || only_erases(check)) && !(rights->others & TOKEN_CLUSTER))
        return false;
    switch (command_operation_of(check->command)) {
    case COMMAND_GRANT_LEASE:
    case COMMAND_GRANT_LEASE_AS:
        return rights->on_any & TOKEN_WRITE;
    case COMMAND_COMPACT:
    case COMMAND_ERASE_HISTORY:
        return has(check, TOKEN_WRITE, key_span_of_prefix((struct bytes){}));
    case COMMAND_CREATE_TOKEN:
    case COMMAND_CREATE_EXPIRING_TOKEN:
    case COMMAND_CHANGE_TOKEN:
    case COMMAND_DELETE_TOKEN:
    case COMMAND_CHANGE_AUTH:
        return rights->others & TOKEN_TOKENS;
    default:
        return true;
    }
}

static bool (*const checks[UINT8_MAX + 1])(const struct check *check) = {
#define COMMAND(name, number, since, keys) [number] = allows_##keys,
#define WRAPPER(...)
#include "proto/commands/commands.def"
};

int command_rights_check(struct apply *apply, struct bytes command)
{
    struct check check = {.apply = apply, .command = command};
    uint8_t operation = command_operation_of(command);
    int code = client_rights_get(apply, &check.rights);
    if (code)
        return code;
    apply->checks_keys = true; /* the front end omits this if the token could write all keys */
    return !checks[operation] || checks[operation](&check) ? 0 : STORE_FORBIDDEN;
}
