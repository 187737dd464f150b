/* Authenticate. A user's secret (login.h) is derived from the password. If the cluster knows its
 * hash, that proves the password. Only the first login checks the stored bcrypt hash, and writes. */
#include "httpd/backend/auth/access.h"
#include "httpd/etcd/auth/auth.h"
#include "httpd/etcd/auth/steps.h"

#include <gnutls/gnutls.h>

static const struct etcd_error
    no_password = {ETCD_UNKNOWN,
                   "auth: authentication failed, password was given for no password user"},
    too_costly = {
        ETCD_FAILED_PRECONDITION,
        "the password of this user is not a bcrypt hash with a cost of at most 15; set it again"};
_Static_assert(BCRYPT_COST_MAX == 15, "the text names the limit");

/* ---- responses ---- */

static void answer_text(struct call *call, struct buffer *text)
{
    call_answer(call, &etcd_authenticate_response_schema,
                &(struct etcd_authenticate_response){.header = call_header(call, 0),
                                                     .token = {text->bytes, text->length}});
    buffer_free(text);
}

static void answer_token(struct call *call, struct bytes id, struct bytes secret)
{
    struct buffer text = {0};
    buffer_printf(&text, TOKEN_TEXT_PREFIX "%.*s_%.*s", (int)id.length, (const char *)id.bytes,
                  (int)secret.length, (const char *)secret.bytes);
    answer_text(call, &text);
}

static void answer_login(struct auth_call *auth)
{
    struct buffer text = {0};
    auth->login.serial = access_accounts(auth->call.request->front)->state.serial;
    login_encode(&text, &auth->login);
    answer_text(&auth->call, &text);
}

/* The text says why a password must not be used here, or when to try again. */
static void refuse(struct call *call, const struct problem *problem)
{
    const struct etcd_error detail = {etcd_code_of_http(problem->status), problem->detail,
                                      problem->limit};
    call_fail(call, problem->status == HTTP_UNAUTHORIZED ? &etcd_auth_failed : &detail);
}

/* 0: the name is not that of a user. */
static uint64_t user_of(const struct call *call)
{
    return ((const struct bcrypt_call *)call)->user;
}

static void refuse_wrong(struct call *call)
{
    struct problem problem;
    (void)access_refuse_secret(call->request, user_of(call), &problem);
    refuse(call, &problem);
}

/* ---- users ---- */

/* Unlike a token, a password can be guessed, so not even the right one is checked after too many. */
static bool may_guess(struct call *call)
{
    bool is_throttled = access_is_throttled(call->request, user_of(call));
    if (is_throttled)
        refuse_wrong(call);
    return !is_throttled;
}

static bool find_user(const struct call *call, struct user *ret_user)
{
    const struct etcd_authenticate_request *message = call->message;
    const struct accounts *accounts = access_accounts(call->request->front);
    return accounts->state.is_enabled && accounts_user(accounts, message->name, ret_user);
}

/* The password may have changed while the thread was working. */
static bool find_same_user(const struct auth_call *auth, struct user *ret_user)
{
    return find_user(&auth->call, ret_user) &&
           ret_user->login_number == auth->change.login_number &&
           ret_user->hash_bytes == BCRYPT_TEXT_BYTES;
}

static bool has_logged_in(const struct user *user)
{
    static const uint8_t none[TOKEN_HASH_BYTES];
    return memcmp(user->login_hash, none, sizeof(none)) != 0;
}

static void on_secret(struct call *call)
{
    struct auth_call *auth = (struct auth_call *)call;
    const char *secret = auth->bcrypt.text + BCRYPT_TEXT_BYTES - LOGIN_SECRET_BYTES;
    struct user user;
    memcpy(auth->login.secret, secret, LOGIN_SECRET_BYTES);
    access_hash_secret(secret, LOGIN_SECRET_BYTES, auth->login_hash);
    if (find_same_user(auth, &user) && login_is_of(&auth->login, &user))
        answer_login(auth);
    else if (auth->change.hash) /* on_hash has checked the password */
        auth_write(auth, answer_login);
    else
        refuse_wrong(call);
}

static void derive_secret(struct auth_call *auth, const struct user *user)
{
    uint8_t source[BCRYPT_TEXT_BYTES + sizeof(user->login_number)], salt[TOKEN_HASH_BYTES];
    memcpy(source, user->hash, BCRYPT_TEXT_BYTES);
    wire_store_u64(source + BCRYPT_TEXT_BYTES, user->login_number);
    access_hash_secret((const char *)source, sizeof(source), salt);
    bcrypt_set_salt(&auth->bcrypt, bcrypt_cost((struct bytes){user->hash, user->hash_bytes}), salt);
    auth->bcrypt.on_hash = on_secret;
    bcrypt_add(&auth->bcrypt);
}

static void on_hash(struct call *call)
{
    struct auth_call *auth = (struct auth_call *)call;
    struct user user;
    if (!find_same_user(auth, &user) ||
        gnutls_memcmp(auth->bcrypt.text, user.hash, BCRYPT_TEXT_BYTES)) {
        refuse_wrong(call);
        return;
    }
    auth->change.hash = auth->login_hash;
    auth->change.hash_bytes = sizeof(auth->login_hash);
    derive_secret(auth, &user);
}

static void check_password(struct auth_call *auth, const struct user *user)
{
    const struct etcd_authenticate_request *message = auth->call.message;
    memcpy(auth->login.name, message->name.bytes, message->name.length);
    auth->login.name_bytes = message->name.length;
    auth->change = (struct auth_change){.action = AUTH_LOG_IN,
                                        .login_number = user->login_number,
                                        .user = message->name.bytes,
                                        .user_bytes = message->name.length};
    auth->bcrypt.password = message->password;
    auth->bcrypt.may_begin = may_guess;
    if (has_logged_in(user)) {
        derive_secret(auth, user);
        return;
    }
    memcpy(auth->bcrypt.text, user->hash, BCRYPT_TEXT_BYTES);
    auth->bcrypt.on_hash = on_hash;
    bcrypt_add(&auth->bcrypt);
}

static void log_in_user(struct auth_call *auth, struct bytes password)
{
    struct user user;
    bool exists = find_user(&auth->call, &user);
    auth->bcrypt.user = exists ? user.number : 0;
    if (!may_guess(&auth->call))
        return;
    if (exists && user.has_no_password)
        call_fail(&auth->call, &no_password);
    else if (!exists || !user.hash_bytes || !bcrypt_accepts(password))
        refuse_wrong(&auth->call);
    else if (!bcrypt_cost((struct bytes){user.hash, user.hash_bytes}))
        call_fail(&auth->call, &too_costly);
    else
        check_password(auth, &user);
}

/* ---- the method ---- */

/* Clients may keep a password that etcd has ignored. A token must not lock them out if their certificate
 * has all rights. */
static bool needs_no_login(const struct request *request, struct bytes name)
{
    const struct front *front = request->front;
    return !access_is_closed(front) ||
           (front->config->etcd_trust_client_ca && request_is_encrypted(request) &&
            !access_awaits_token(front) && access_may_trust_ca(front) &&
            !access_token_number(front, name));
}

/* A valid token needs no quorum. */
void auth_serve_authenticate(struct request *request)
{
    struct auth_call *auth = call_begin(request, &etcd_authenticate_request_schema, sizeof(*auth));
    if (!auth)
        return;
    struct call *call = &auth->call;
    const struct etcd_authenticate_request *message = call->message;
    bool is_token = access_is_token(request->front, message->name, message->password);
    struct problem problem;
    if (!is_token && !call_is_current(call))
        return;
    if (needs_no_login(request, message->name))
        call_fail(call, &etcd_auth_not_enabled);
    else if (access_check_login(request, &problem))
        refuse(call, &problem);
    else if (is_token)
        answer_token(call, message->name, message->password);
    else
        log_in_user(auth, message->password);
}
