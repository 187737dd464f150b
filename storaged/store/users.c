#include "storaged/store/users.h"

#include "proto/commands/work.h"
#include "storaged/store/private.h"
#include "storaged/store/system.h"
#include "storaged/tree/cursor.h"

#include <errno.h>

#define NO_NAME ((struct bytes){(const uint8_t *)"", 0})
#define LEAF_BYTES_MIN 1024u /* to estimate the leaves that records occupy */

/* One command. It is refused before its first write, or not at all. */
struct edit {
    struct apply *apply;
    struct store *store;
    const struct auth_change *change;
    struct bytes user, role;
    struct auth_state state;
    bool has_written;
    struct buffer list, value;
};

/* ---- reading ---- */

int users_get(struct store *store, enum user_record kind, struct bytes name,
              struct bytes *ret_value)
{
    struct system_key key = system_key_of((char)kind, NULL, name.length ? &name : NULL);
    struct tree_record record;
    int code = system_get(store, system_bytes(&key), &record);
    *ret_value = code ? NO_NAME : record.value;
    return code;
}

static struct bytes name_in(struct bytes key)
{
    return (struct bytes){key.bytes + 1, key.length - 1};
}

int users_walk(const struct view *view, enum user_record kind, users_visit_fn *fn, void *context)
{
    struct cursor cursor = cursor_of_tree(view, TREE_SYSTEM);
    struct tree_record record;
    uint8_t letter = (uint8_t)kind;
    uint64_t kept = pager_verified_pages(view_pager(view));
    int code = cursor_seek(&cursor, (struct bytes){&letter, 1}, CURSOR_AT_OR_AFTER);
    for (; !code; code = cursor_next(&cursor)) {
        code = cursor_load(&cursor, &record);
        if (code || record.key.bytes[0] != letter)
            break;
        code = fn(context, name_in(record.key), record.value);
        if (code)
            return code;
        pager_trim_verified(view_pager(view), kept);
    }
    return code == CURSOR_END ? 0 : code;
}

static int read_state(void *context, struct bytes name, struct bytes value)
{
    (void)name;
    return auth_state_decode(value.bytes, value.length, context) ? -EBADMSG : 0;
}

int users_state_in(const struct view *view, struct auth_state *ret_state)
{
    *ret_state = (struct auth_state){0};
    return users_walk(view, RECORD_AUTH, read_state, ret_state);
}

static int get_state(struct store *store, struct auth_state *ret_state)
{
    struct bytes value;
    *ret_state = (struct auth_state){0};
    int code = users_get(store, RECORD_AUTH, NO_NAME, &value);
    if (code)
        return code < 0 ? code : 0;
    return read_state(ret_state, NO_NAME, value);
}

bool users_are_enabled(struct store *store)
{
    struct auth_state state;
    return get_state(store, &state) || state.is_enabled;
}

static int get_user(struct edit *edit, struct bytes name, struct user *ret_user)
{
    struct bytes value;
    int code = users_get(edit->store, RECORD_USER, name, &value);
    if (code)
        return code < 0 ? code : AUTH_NO_USER;
    if (user_decode(value.bytes, value.length, ret_user))
        return -EBADMSG;
    return apply_spend(edit->apply, value.length / WORK_PARSED_BYTES);
}

static int get_role(struct edit *edit, struct bytes *ret_permissions)
{
    int code = users_get(edit->store, RECORD_ROLE, edit->role, ret_permissions);
    if (code)
        return code > 0 ? AUTH_NO_ROLE : code;
    return apply_spend(edit->apply, ret_permissions->length / WORK_PARSED_BYTES);
}

static bool is_root(struct bytes name)
{
    return !bytes_compare(name, USER_ROOT);
}

/* ---- writing ---- */

void users_on_record(struct store *store, users_record_fn *fn, void *context)
{
    store->on_user_record = fn;
    store->on_user_record_context = context;
}

/* `value` is NULL to delete the record. */
static int set(struct edit *edit, enum user_record kind, struct bytes name,
               const struct bytes *value)
{
    struct store *store = edit->store;
    struct system_key key = system_key_of((char)kind, NULL, &name);
    struct bytes old, new = value && value->length ? *value : NO_NAME;
    int code = users_get(store, kind, name, &old);
    if (code < 0)
        return code;
    edit->state.bytes -= code ? 0 : (uint32_t)(name.length + old.length);
    edit->state.bytes += value ? (uint32_t)(name.length + new.length) : 0;
    edit->has_written = true;
    code = value ? system_put(store, system_bytes(&key), edit->apply->index, new)
                 : system_remove(store, system_bytes(&key));
    if (!code && store->on_user_record)
        store->on_user_record(store->on_user_record_context,
                              &(struct users_record){(uint8_t)kind, value != NULL, name.bytes,
                                                     new.bytes, name.length, new.length});
    return code > 0 ? -EBADMSG : code;
}

static int put(struct edit *edit, enum user_record kind, struct bytes name,
               const struct buffer *value)
{
    return set(edit, kind, name, &(struct bytes){value->bytes, value->length});
}

static int set_number(struct edit *edit, uint64_t number, const struct bytes *name)
{
    uint64_t ordered = htobe64(number);
    return set(edit, RECORD_NUMBER, (struct bytes){(const uint8_t *)&ordered, sizeof(ordered)},
               name);
}

static int put_user(struct edit *edit, struct bytes name, const struct user *user)
{
    edit->value.length = 0;
    user_encode(&edit->value, user);
    return put(edit, RECORD_USER, name, &edit->value);
}

static uint64_t new_number(struct edit *edit)
{
    return USER_NUMBER_MIN + edit->state.numbers++;
}

static int put_renumbered(struct edit *edit, struct bytes name, struct user *user)
{
    uint64_t old = user->number;
    user->number = new_number(edit);
    int code = put_user(edit, name, user);
    if (!code && old)
        code = set_number(edit, old, NULL);
    return code ? code : set_number(edit, user->number, &name);
}

static int put_logged_out(struct edit *edit, struct bytes name, struct user *user)
{
    user->login_number = new_number(edit);
    memset(user->login_hash, 0, sizeof(user->login_hash));
    return put_renumbered(edit, name, user);
}

static bool is_full(const struct edit *edit)
{
    return edit->state.bytes >= USERS_BYTES_MAX || edit->list.length > USER_LIST_BYTES_MAX;
}

typedef int update_fn(struct edit *edit, struct bytes name, struct user *user);

/* Updates the users who have the role, or all if it is NULL. */
static int update_users(struct edit *edit, const struct bytes *role, update_fn *update)
{
    struct system_key key = system_key_of(RECORD_USER, NULL, NULL);
    struct tree_record record;
    struct user user;
    uint64_t kept = pager_verified_pages(edit->store->pager);
    int code = apply_spend(edit->apply, (uint64_t)edit->state.users * WORK_OF_USER +
                                            edit->state.bytes / WORK_PARSED_BYTES);
    if (!code)
        code = store_reserve_leaves(edit->store, edit->state.bytes / LEAF_BYTES_MIN);
    while (!code) {
        code = system_find(edit->store, system_bytes(&key), &record);
        if (code || record.key.bytes[0] != RECORD_USER)
            break;
        if (user_decode(record.value.bytes, record.value.length, &user))
            return -EBADMSG;
        store_note_progress(edit->store);
        key.length = 0;
        system_append(&key, record.key.bytes, record.key.length);
        if (!role || user_has_role(&user, *role))
            code = update(edit, name_in(system_bytes(&key)), &user);
        system_append(&key, "", 1);
        pager_trim_verified(edit->store->pager, kept);
    }
    return code < 0 ? code : 0;
}

/* ---- users ---- */

static int put_with_password(struct edit *edit, struct user *user)
{
    user->hash = edit->change->hash;
    user->hash_bytes = user->has_no_password ? 0 : edit->change->hash_bytes;
    return put_logged_out(edit, edit->user, user);
}

static int add_user(struct edit *edit)
{
    struct user user;
    int code = edit->user.length ? get_user(edit, edit->user, &user) : AUTH_USER_EMPTY;
    if (code != AUTH_NO_USER)
        return code ? code : AUTH_USER_EXISTS;
    if (++edit->state.users > USERS_MAX || is_full(edit))
        return AUTH_FULL;
    return put_with_password(edit,
                             &(struct user){.has_no_password = edit->change->has_no_password});
}

static int delete_user(struct edit *edit)
{
    struct user user;
    if (edit->state.is_enabled && is_root(edit->user))
        return AUTH_ROOT_IS_NEEDED;
    int code = get_user(edit, edit->user, &user);
    if (!code)
        code = set_number(edit, user.number, NULL);
    edit->state.users--;
    return code ? code : set(edit, RECORD_USER, edit->user, NULL);
}

static int set_password(struct edit *edit)
{
    struct user user;
    int code = get_user(edit, edit->user, &user);
    return code ? code : put_with_password(edit, &user);
}

static int log_in(struct edit *edit)
{
    struct user user;
    int code = get_user(edit, edit->user, &user);
    if (code < 0)
        return code;
    if (code || user.login_number != edit->change->login_number ||
        edit->change->hash_bytes != sizeof(user.login_hash))
        return AUTH_LOGIN_ENDED;
    memcpy(user.login_hash, edit->change->hash, sizeof(user.login_hash));
    return put_user(edit, edit->user, &user);
}

/* Adds the role of the command to the user's, or removes it. */
static void change_roles(struct edit *edit, struct user *user, bool must_add)
{
    struct bytes roles = {user->roles, user->roles_bytes}, each;
    edit->list.length = 0;
    while (user_next_role(&roles, &each)) {
        int order = bytes_compare(each, edit->role);
        if (must_add && order > 0) {
            user_append_role(&edit->list, edit->role);
            must_add = false;
        }
        if (order)
            user_append_role(&edit->list, each);
    }
    if (must_add)
        user_append_role(&edit->list, edit->role);
    user->roles = edit->list.bytes;
    user->roles_bytes = edit->list.length;
}

static int grant_role(struct edit *edit)
{
    struct user user;
    struct bytes permissions;
    int code = get_user(edit, edit->user, &user);
    if (!code && !is_root(edit->role))
        code = get_role(edit, &permissions);
    if (code || user_has_role(&user, edit->role))
        return code;
    change_roles(edit, &user, true);
    return is_full(edit) ? AUTH_FULL : put_user(edit, edit->user, &user);
}

static int put_without_role(struct edit *edit, struct bytes name, struct user *user)
{
    change_roles(edit, user, false);
    return put_renumbered(edit, name, user);
}

static int revoke_role(struct edit *edit)
{
    struct user user;
    if (edit->state.is_enabled && is_root(edit->user) && is_root(edit->role))
        return AUTH_ROOT_IS_NEEDED;
    int code = get_user(edit, edit->user, &user);
    if (!code && !user_has_role(&user, edit->role))
        return AUTH_ROLE_NOT_GRANTED;
    return code ? code : put_without_role(edit, edit->user, &user);
}

/* ---- roles ---- */

static int add_role(struct edit *edit)
{
    struct bytes permissions;
    int code = edit->role.length ? get_role(edit, &permissions) : AUTH_ROLE_EMPTY;
    if (code != AUTH_NO_ROLE)
        return code ? code : AUTH_ROLE_EXISTS;
    if (++edit->state.roles > USERS_MAX || is_full(edit))
        return AUTH_FULL;
    return put(edit, RECORD_ROLE, edit->role, &edit->list);
}

static int delete_role(struct edit *edit)
{
    struct bytes permissions;
    if (edit->state.is_enabled && is_root(edit->role))
        return AUTH_ROOT_IS_NEEDED;
    int code = get_role(edit, &permissions);
    if (!code)
        code = update_users(edit, &edit->role, put_without_role);
    edit->state.roles--;
    return code ? code : set(edit, RECORD_ROLE, edit->role, NULL);
}

/* Copies the permissions, with `new` in place of the one for the same keys. Returns the rights of that
 * one. A permission without rights is left out. */
static uint8_t replace_permission(struct bytes permissions, const struct permission *new,
                                  struct buffer *into)
{
    struct bytes key = {new->key, new->key_bytes}, end = {new->end, new->end_bytes};
    struct permission each;
    bool must_add = new->rights != 0;
    uint8_t old_rights = 0;
    while (permission_next(&permissions, &each)) {
        int order = bytes_compare((struct bytes){each.key, each.key_bytes}, key);
        bool is_same = !order && !bytes_compare((struct bytes){each.end, each.end_bytes}, end);
        if (must_add && (is_same || order > 0)) {
            permission_encode(into, new);
            must_add = false;
        }
        if (is_same)
            old_rights = each.rights;
        else
            permission_encode(into, &each);
    }
    if (must_add)
        permission_encode(into, new);
    return old_rights;
}

static int set_permission(struct edit *edit)
{
    struct permission new = edit->change->permission;
    struct bytes permissions;
    if (edit->change->action == AUTH_REVOKE_PERMISSION)
        new.rights = 0;
    int code = get_role(edit, &permissions);
    if (code)
        return code;
    uint8_t old_rights = replace_permission(permissions, &new, &edit->list);
    if (!old_rights && !new.rights)
        return AUTH_PERMISSION_NOT_GRANTED;
    if (!old_rights && is_full(edit))
        return AUTH_FULL;
    if (old_rights & ~new.rights)
        code = update_users(edit, &edit->role, put_renumbered);
    return code ? code : put(edit, RECORD_ROLE, edit->role, &edit->list);
}

/* ---- commands ---- */

static int enable(struct edit *edit)
{
    struct user root;
    int code = get_user(edit, USER_ROOT, &root);
    if (code)
        return code < 0 ? code : AUTH_NO_ROOT_USER;
    edit->state.is_enabled = true;
    return user_has_role(&root, USER_ROOT) ? 0 : AUTH_NO_ROOT_ROLE;
}

static int disable(struct edit *edit)
{
    if (!edit->state.is_enabled)
        return 0;
    edit->state.is_enabled = false;
    return update_users(edit, NULL, put_logged_out);
}

static int finish(struct edit *edit)
{
    struct store *store = edit->store;
    edit->state.serial++;
    edit->state.changes += edit->has_written && edit->change->action != AUTH_LOG_IN;
    store->is_auth_enabled = edit->state.is_enabled;
    store->tokens_index = edit->apply->index;
    store->admitted_token = 0;
    if (edit->change->action != AUTH_LOG_IN)
        store_forget_rights(store);
    edit->value.length = 0;
    auth_state_encode(&edit->value, &edit->state);
    return put(edit, RECORD_AUTH, NO_NAME, &edit->value);
}

int users_change(struct apply *apply, const struct auth_change *change)
{
    static int (*const actions[])(struct edit *) = {
        [AUTH_ENABLE] = enable,
        [AUTH_DISABLE] = disable,
        [AUTH_ADD_USER] = add_user,
        [AUTH_DELETE_USER] = delete_user,
        [AUTH_SET_PASSWORD] = set_password,
        [AUTH_GRANT_ROLE] = grant_role,
        [AUTH_REVOKE_ROLE] = revoke_role,
        [AUTH_ADD_ROLE] = add_role,
        [AUTH_DELETE_ROLE] = delete_role,
        [AUTH_GRANT_PERMISSION] = set_permission,
        [AUTH_REVOKE_PERMISSION] = set_permission,
        [AUTH_LOG_IN] = log_in,
    };
    struct edit edit = {.apply = apply,
                        .store = apply->store,
                        .change = change,
                        .user = {change->user, change->user_bytes},
                        .role = {change->role, change->role_bytes}};
    int code = auth_change_fits(change) ? get_state(apply->store, &edit.state) : AUTH_TOO_LONG;
    if (!code)
        code = actions[change->action](&edit);
    if (!code)
        code = finish(&edit);
    buffer_free(&edit.list);
    buffer_free(&edit.value);
    return code;
}

static int apply_change(struct apply *apply, const struct auth_change *change)
{
    int code = users_change(apply, change);
    if (code > 0)
        apply->result = (struct command_result){.status = PROTO_STATUS_CONDITION_FAILED,
                                                .revision = (uint64_t)code};
    return code < 0 ? code : 0;
}

COMMAND_HANDLER(CHANGE_AUTH, auth_change, auth_change_decode, apply_change,
                NO_SCOUT("users and roles have few pages"), PUTS_NO_KEY);
