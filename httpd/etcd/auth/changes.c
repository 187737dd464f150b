/* The methods of Auth that write. Their routes have checked the client's right. */
#include "common/base64.h"
#include "common/entropy.h"
#include "httpd/etcd/auth/auth.h"
#include "httpd/etcd/auth/steps.h"
#include "httpd/etcd/rpc/keys.h"

static const struct etcd_error
    no_permission = {ETCD_INVALID_ARGUMENT, "etcdserver: permission not given"},
    bad_password = {ETCD_INVALID_ARGUMENT, "a password must not contain a NUL byte"},
    bad_hash = {ETCD_INVALID_ARGUMENT,
                "hashedPassword must be a bcrypt hash in base64, with a cost of at most 15"};
_Static_assert(BCRYPT_COST_MAX == 15, "the text names the limit");

static void answer(struct auth_call *auth)
{
    call_answer_header(&auth->call, auth->index);
}

/* ---- passwords ---- */

static void write_hash(struct call *call)
{
    struct auth_call *auth = (struct auth_call *)call;
    auth->change.hash = (const uint8_t *)auth->bcrypt.text;
    auth->change.hash_bytes = BCRYPT_TEXT_BYTES;
    auth_write(auth, answer);
}

static bool take_hash(struct auth_call *auth, struct bytes base64)
{
    uint8_t hash[2 * BCRYPT_TEXT_BYTES];
    size_t length;
    if (base64.length > sizeof(hash))
        return false;
    memcpy(hash, base64.bytes, base64.length);
    if (!base64_decode(hash, base64.length, &length) || !bcrypt_cost((struct bytes){hash, length}))
        return false;
    memcpy(auth->bcrypt.text, hash, length);
    return true;
}

static void hash_password(struct auth_call *auth, struct bytes password)
{
    const uint64_t salt[BCRYPT_SALT_BYTES / sizeof(uint64_t)] = {entropy_number(),
                                                                 entropy_number()};
    bcrypt_set_salt(&auth->bcrypt, BCRYPT_COST, salt);
    auth->bcrypt.password = password;
    auth->bcrypt.on_hash = write_hash;
    bcrypt_add(&auth->bcrypt);
}

/* As in etcd, a change to the empty password leaves a user who cannot log in. */
static void write_password(struct auth_call *auth)
{
    const struct etcd_auth_request *message = auth->call.message;
    bool is_empty = !message->password.length && !message->hashedPassword.length;
    auth->change.has_no_password = message->options && message->options->no_password;
    if (auth->change.has_no_password || (is_empty && auth->change.action == AUTH_SET_PASSWORD))
        auth_write(auth, answer);
    else if (!bcrypt_accepts(message->password))
        call_fail(&auth->call, &bad_password);
    else if (!message->hashedPassword.length)
        hash_password(auth, message->password);
    else if (take_hash(auth, message->hashedPassword))
        write_hash(&auth->call);
    else
        call_fail(&auth->call, &bad_hash);
}

/* ---- permissions ---- */

static struct permission permission_of(unsigned rights, struct bytes key, struct bytes end)
{
    return (struct permission){(uint8_t)rights, key.bytes, end.bytes, key.length, end.length};
}

static void write_permission(struct auth_call *auth, const struct etcd_permission *perm)
{
    if (!perm) {
        call_fail(&auth->call, &no_permission);
    } else if ((unsigned)perm->permType > ETCD_READWRITE || !perm->key.length ||
               !keys_contain(perm->key, perm->range_end, perm->key)) {
        call_fail(&auth->call, auth_error(AUTH_ROOT_IS_NEEDED)); /* etcd uses the same text */
    } else {
        auth->change.permission = permission_of(perm->permType + 1, perm->key, perm->range_end);
        auth_write(auth, answer);
    }
}

/* ---- methods ---- */

static void serve(struct request *request, const struct schema *schema, enum auth_action action)
{
    struct auth_call *auth = call_begin(request, schema, sizeof(*auth));
    if (!auth)
        return;
    const struct etcd_auth_request *message = auth->call.message;
    auth->change =
        (struct auth_change){.action = action,
                             .user = message->user.bytes,
                             .user_bytes = message->user.length,
                             .role = message->role.bytes,
                             .role_bytes = message->role.length,
                             .permission = permission_of(0, message->key, message->range_end)};
    if (action == AUTH_ADD_USER || action == AUTH_SET_PASSWORD)
        write_password(auth);
    else if (action == AUTH_GRANT_PERMISSION)
        write_permission(auth, message->perm);
    else
        auth_write(auth, answer);
}

void auth_serve_enable(struct request *request)
{
    serve(request, &etcd_auth_switch_request_schema, AUTH_ENABLE);
}

void auth_serve_disable(struct request *request)
{
    serve(request, &etcd_auth_switch_request_schema, AUTH_DISABLE);
}

void auth_serve_user_add(struct request *request)
{
    serve(request, &etcd_user_add_request_schema, AUTH_ADD_USER);
}

void auth_serve_user_delete(struct request *request)
{
    serve(request, &etcd_user_request_schema, AUTH_DELETE_USER);
}

void auth_serve_change_password(struct request *request)
{
    serve(request, &etcd_password_request_schema, AUTH_SET_PASSWORD);
}

void auth_serve_grant_role(struct request *request)
{
    serve(request, &etcd_user_grant_request_schema, AUTH_GRANT_ROLE);
}

void auth_serve_revoke_role(struct request *request)
{
    serve(request, &etcd_user_revoke_request_schema, AUTH_REVOKE_ROLE);
}

void auth_serve_role_add(struct request *request)
{
    serve(request, &etcd_role_add_request_schema, AUTH_ADD_ROLE);
}

void auth_serve_role_delete(struct request *request)
{
    serve(request, &etcd_role_request_schema, AUTH_DELETE_ROLE);
}

void auth_serve_grant_permission(struct request *request)
{
    serve(request, &etcd_role_grant_request_schema, AUTH_GRANT_PERMISSION);
}

void auth_serve_revoke_permission(struct request *request)
{
    serve(request, &etcd_role_revoke_request_schema, AUTH_REVOKE_PERMISSION);
}
