#include "proto/commands/user.h"

#include "proto/commands/command.h"
#include "proto/format_table.h"

#define RIGHTS_MAX (TOKEN_READ | TOKEN_WRITE)
#define END_BYTES_MAX (LIMIT_KEY_BYTES_CAP + 1)

const struct format auth_state_format = {
    sizeof(struct auth_state),
    MEMBERS(MEMBER(auth_state, is_enabled), MEMBER(auth_state, serial), MEMBER(auth_state, changes),
            MEMBER(auth_state, numbers), MEMBER(auth_state, users), MEMBER(auth_state, roles),
            MEMBER(auth_state, bytes))};

const struct format user_format = {sizeof(struct user),
                                   MEMBERS(MEMBER(user, number), MEMBER(user, login_number),
                                           MEMBER(user, login_hash), MEMBER(user, has_no_password),
                                           BLOB(user, hash, 0, USER_HASH_BYTES_MAX),
                                           BLOB(user, roles, 0, USER_LIST_BYTES_MAX))};

const struct format permission_format = {sizeof(struct permission),
                                         MEMBERS(MEMBER_UP_TO(permission, rights, RIGHTS_MAX),
                                                 BLOB(permission, key, 0, LIMIT_KEY_BYTES_CAP),
                                                 BLOB(permission, end, 0, END_BYTES_MAX))};

const struct format auth_change_format = {
    sizeof(struct auth_change),
    MEMBERS(TAG(COMMAND_CHANGE_AUTH), KIND(auth_change, action, AUTH_ENABLE, AUTH_LOG_IN),
            MEMBER(auth_change, has_no_password), MEMBER(auth_change, login_number),
            BLOB(auth_change, user, 0, USER_NAME_BYTES_MAX),
            BLOB(auth_change, role, 0, USER_NAME_BYTES_MAX),
            BLOB(auth_change, hash, 0, USER_HASH_BYTES_MAX),
            MEMBER_UP_TO(auth_change, permission.rights, RIGHTS_MAX),
            BLOB(auth_change, permission.key, 0, LIMIT_KEY_BYTES_CAP),
            BLOB(auth_change, permission.end, 0, END_BYTES_MAX))};

bool auth_change_fits(const struct auth_change *change)
{
    const struct permission *permission = &change->permission;
    return change->user_bytes <= USER_NAME_BYTES_MAX && change->role_bytes <= USER_NAME_BYTES_MAX &&
           change->hash_bytes <= USER_HASH_BYTES_MAX && permission->rights <= RIGHTS_MAX &&
           permission->key_bytes <= LIMIT_KEY_BYTES_CAP && permission->end_bytes <= END_BYTES_MAX;
}

static const struct format record_format = {
    sizeof(struct users_record), MEMBERS(MEMBER(users_record, kind), MEMBER(users_record, exists),
                                         BLOB(users_record, name, 0, USER_NAME_BYTES_MAX),
                                         BLOB(users_record, value, 0, USERS_BYTES_MAX))};

const struct format users_format = {
    sizeof(struct users_head), MEMBERS(MEMBER(users_head, is_complete)), .record = &record_format};

/* ---- lists ---- */

struct granted_role {
    const uint8_t *name;
    size_t name_bytes;
};

static const struct format granted_role_format = {
    sizeof(struct granted_role), MEMBERS(BLOB(granted_role, name, 1, USER_NAME_BYTES_MAX))};

static bool take(struct bytes *list, const struct format *format, void *ret_value)
{
    struct wire_reader reader = wire_reader_of(list->bytes, list->length);
    if (!list->length || !format_get(&reader, format, ret_value))
        return false;
    *list = (struct bytes){reader.at, reader.left};
    return true;
}

bool permission_next(struct bytes *permissions, struct permission *ret_permission)
{
    return take(permissions, &permission_format, ret_permission);
}

bool user_next_role(struct bytes *roles, struct bytes *ret_name)
{
    struct granted_role role;
    if (!take(roles, &granted_role_format, &role))
        return false;
    *ret_name = (struct bytes){role.name, role.name_bytes};
    return true;
}

void user_append_role(struct buffer *roles, struct bytes name)
{
    format_put(roles, &granted_role_format, &(struct granted_role){name.bytes, name.length});
}

bool user_has_role(const struct user *user, struct bytes name)
{
    struct bytes roles = {user->roles, user->roles_bytes}, each;
    while (user_next_role(&roles, &each))
        if (!bytes_compare(each, name))
            return true;
    return false;
}
