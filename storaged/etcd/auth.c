#include "storaged/etcd/auth.h"

#include "storaged/etcd/records.h"

#include <errno.h>

enum { USER_FIELD_NAME = 1, USER_FIELD_HASH, USER_FIELD_ROLES, USER_FIELD_OPTIONS };
enum { OPTION_NO_PASSWORD = 1 };
enum { ROLE_FIELD_NAME = 1, ROLE_FIELD_PERMISSIONS };
enum { PERMISSION_TYPE = 1, PERMISSION_KEY, PERMISSION_END };

/* ---- from etcd ---- */

struct import {
    struct bolt_reader *reader;
    struct store *store;
    struct auth_state state;
    struct refusals *refusals;
    uint64_t refused_offset; /* of the last user or role that was refused; 0: none */
};

static int refuse_damaged(struct import *import, const struct bolt_entry *entry)
{
    return bolt_damaged(import->reader, entry->offset, "the users and roles are invalid");
}

static int apply(struct import *import, const struct bolt_entry *entry, struct auth_change change)
{
    struct error *error = import->reader->error;
    struct apply context = {.store = import->store, .index = store_applied_index(import->store)};
    int code = users_change(&context, &change);
    if ((code == AUTH_TOO_LONG || code == AUTH_FULL) && import->refused_offset != entry->offset) {
        import->refused_offset = entry->offset;
        refusals_add(import->refusals, change.user ? REFUSAL_USER : REFUSAL_ROLE, entry->key, 0,
                     code == AUTH_FULL ? "too many or too large"
                                       : "a name, password hash or key is too long");
    }
    if (code < 0)
        return error_set_errno(error, code, "cannot write");
    /* A change may refer to a user or role that was refused. */
    return code && !import->refused_offset ? refuse_damaged(import, entry) : 0;
}

/* A role of etcd can list a range twice, and then has the rights of both. */
static uint8_t rights_so_far(struct store *store, struct bytes role, struct bytes key,
                             struct bytes end)
{
    struct bytes permissions;
    struct permission each;
    (void)users_get(store, RECORD_ROLE, role, &permissions);
    while (permission_next(&permissions, &each))
        if (!bytes_compare(key, (struct bytes){each.key, each.key_bytes}) &&
            !bytes_compare(end, (struct bytes){each.end, each.end_bytes}))
            return each.rights;
    return 0;
}

static int grant_permission(struct import *import, const struct bolt_entry *role,
                            struct bytes message)
{
    struct field_value fields[FIELDS_COUNT];
    if (!records_decode(message, fields) ||
        fields[PERMISSION_TYPE].number >= (TOKEN_READ | TOKEN_WRITE))
        return refuse_damaged(import, role);
    struct bytes key = fields[PERMISSION_KEY].bytes, end = fields[PERMISSION_END].bytes;
    uint8_t rights = (uint8_t)(fields[PERMISSION_TYPE].number + 1) |
                     rights_so_far(import->store, role->key, key, end);
    struct auth_change change = {
        .action = AUTH_GRANT_PERMISSION,
        .role = role->key.bytes,
        .role_bytes = role->key.length,
        .permission = {rights, key.bytes, end.bytes, key.length, end.length}};
    return apply(import, role, change);
}

static int read_role(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    struct wire_reader reader = wire_reader_of(entry->value.bytes, entry->value.length);
    struct field_value fields[FIELDS_COUNT], value;
    if (!records_decode(entry->value, fields))
        return refuse_damaged(import, entry);
    struct auth_change change = {
        .action = AUTH_ADD_ROLE, .role = entry->key.bytes, .role_bytes = entry->key.length};
    int code = apply(import, entry, change);
    while (!code && reader.left)
        if (records_next_field(&reader, &value) == ROLE_FIELD_PERMISSIONS)
            code = grant_permission(import, entry, value.bytes);
    import->state.roles++;
    return code;
}

static int read_user(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    struct wire_reader reader = wire_reader_of(entry->value.bytes, entry->value.length);
    struct field_value fields[FIELDS_COUNT], options[FIELDS_COUNT], role;
    if (!records_decode(entry->value, fields) ||
        !records_decode(fields[USER_FIELD_OPTIONS].bytes, options))
        return refuse_damaged(import, entry);
    struct auth_change change = {.action = AUTH_ADD_USER,
                                 .has_no_password = options[OPTION_NO_PASSWORD].number != 0,
                                 .user = entry->key.bytes,
                                 .user_bytes = entry->key.length,
                                 .hash = fields[USER_FIELD_HASH].bytes.bytes,
                                 .hash_bytes = fields[USER_FIELD_HASH].bytes.length};
    int code = apply(import, entry, change);
    change.action = AUTH_GRANT_ROLE;
    while (!code && reader.left) {
        if (records_next_field(&reader, &role) != USER_FIELD_ROLES)
            continue;
        change.role = role.bytes.bytes;
        change.role_bytes = role.bytes.length;
        code = apply(import, entry, change);
    }
    import->state.users++;
    return code;
}

static int read_setting(void *context, const struct bolt_entry *entry)
{
    struct import *import = context;
    if (bytes_compare(entry->key, bytes_of_text(AUTH_ENABLED)) != 0)
        return 0;
    if (entry->value.length != 1)
        return refuse_damaged(import, entry);
    import->state.is_enabled = entry->value.bytes[0] != 0;
    return import->state.is_enabled ? apply(import, entry, (struct auth_change){AUTH_ENABLE}) : 0;
}

int auth_import(struct bolt_reader *reader, struct store *store, struct refusals *refusals,
                struct auth_state *ret_state)
{
    struct import import = {.reader = reader, .store = store, .refusals = refusals};
    int code = bolt_walk(reader, BUCKET_ROLES, read_role, &import);
    if (!code)
        code = bolt_walk(reader, BUCKET_USERS, read_user, &import);
    if (!code)
        code = bolt_walk(reader, BUCKET_AUTH, read_setting, &import);
    *ret_state = import.state;
    return code;
}

/* ---- to etcd ---- */

static void put_message(struct buffer *into, unsigned field,
                        const struct field_value fields[FIELDS_COUNT])
{
    struct buffer message = {0};
    records_encode(&message, fields);
    records_put_bytes(into, field, buffer_bytes(&message));
    buffer_free(&message);
}

static struct bytes name_of(const struct tree_record *record)
{
    return (struct bytes){record->key.bytes + 1, record->key.length - 1};
}

int auth_export_user(const struct tree_record *record, struct buffer *into)
{
    struct user user;
    if (user_decode(record->value.bytes, record->value.length, &user))
        return -EBADMSG;
    struct bytes roles = {user.roles, user.roles_bytes}, role;
    struct field_value options[FIELDS_COUNT] = {[OPTION_NO_PASSWORD].number = user.has_no_password};
    records_put_bytes(into, USER_FIELD_NAME, name_of(record));
    records_put_bytes(into, USER_FIELD_HASH, (struct bytes){user.hash, user.hash_bytes});
    while (user_next_role(&roles, &role))
        records_put_bytes(into, USER_FIELD_ROLES, role);
    put_message(into, USER_FIELD_OPTIONS, options);
    return 0;
}

int auth_export_role(const struct tree_record *record, struct buffer *into)
{
    struct bytes permissions = record->value;
    struct permission each;
    records_put_bytes(into, ROLE_FIELD_NAME, name_of(record));
    while (permission_next(&permissions, &each)) {
        struct field_value fields[FIELDS_COUNT] = {
            [PERMISSION_TYPE].number = each.rights - 1u,
            [PERMISSION_KEY].bytes = {each.key, each.key_bytes},
            [PERMISSION_END].bytes = {each.end, each.end_bytes},
        };
        put_message(into, ROLE_FIELD_PERMISSIONS, fields);
    }
    return 0;
}
