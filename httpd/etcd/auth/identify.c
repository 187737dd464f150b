/* Who is the client of a call? It differs from the HTTP API in these ways, as etcd does:
 *
 * - A token needs no "Bearer", and may be the login of a user (login.h).
 * - All other credentials are refused, so that the client logs in again, but an open cluster ignores them.
 * - Without credentials, the common name of the client's certificate names a token or a user,
 *   unless etcd_client_cert_auth is off. */
#include "httpd/backend/auth/access.h"
#include "httpd/etcd/auth/auth.h"
#include "httpd/etcd/auth/login.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/http/route.h"
#include "proto/commands/command.h"

#include <string.h>

static bool find_user(const struct request *request, struct bytes name, struct user *ret_user)
{
    const struct accounts *accounts = access_accounts(request->front);
    return accounts->state.is_enabled && accounts_user(accounts, name, ret_user);
}

/* An ended login, also one from etcd, is no guess: its client must be able to log in again at once. */
static int identify_login(struct request *request, const char *text, struct problem *problem)
{
    struct login login;
    struct user user;
    int status = access_check_login(request, problem);
    if (status)
        return status;
    if (!login_decode(text, &login) ||
        login.serial > access_accounts(request->front)->state.serial ||
        !find_user(request, (struct bytes){login.name, login.name_bytes}, &user) ||
        !login_is_of(&login, &user))
        return access_deny_invalid(request, problem);
    access_remember(request, user.number);
    return 0;
}

/* Whether the client has logged in at a node that is ahead of this one, which is still open. */
static bool is_ahead(const struct request *request, const char *text)
{
    const struct auth_state *state = &access_accounts(request->front)->state;
    struct login login;
    return state->users && login_decode(text, &login) && login.serial > state->serial;
}

/* http/request.c has refused all clients without a valid certificate. Returns the number of the client's
 * token or user, or 0. */
static uint64_t find_certified(const struct request *request, bool is_trusted)
{
    const struct front *front = request->front;
    const char *text = request->credentials->certificate;
    struct bytes name = {(const uint8_t *)text, strlen(text)};
    struct user user;
    if (!access_is_closed(front) || access_awaits_token(front))
        return 0;
    if (is_trusted && access_may_trust_ca(front))
        return USER_CERTIFIED;
    if (!front->config->etcd_client_cert_auth)
        return 0;
    uint64_t number = access_token_number(front, name);
    return number ? number : find_user(request, name, &user) ? user.number : 0;
}

static bool is_trusted_locally(const struct request *request)
{
    return request->front->config->etcd_trust_local_users && access_is_local(request);
}

static int identify(struct request *request, struct problem *problem)
{
    const struct front *front = request->front;
    const struct auth_state *state = &access_accounts(front)->state;
    const char *text = access_credentials(request);
    bool is_trusted = front->config->etcd_trust_client_ca && request_is_encrypted(request);
    if (*text && access_is_closed(front))
        return state->users && !access_is_token_text(text)
                   ? identify_login(request, text, problem)
                   : access_identify_token(request, text, problem);
    if (*text && request->knowledge != KNOWLEDGE_CURRENT && is_ahead(request, text))
        return access_deny_invalid(request, problem);
    if (request->credentials->is_limited)
        return access_identify_limited(request, problem);

    /* Browsers also send a certificate with the requests of hostile pages. */
    request->token = find_certified(request, is_trusted);
    if (request->token)
        return access_check_origin(request, problem);
    if (!state->is_enabled || !request->credentials->certificate[0] ||
        !front->config->etcd_client_cert_auth)
        return access_check_anonymous(request, is_trusted || is_trusted_locally(request), problem);
    /* As in etcd, a common name that is no user has no permission. */
    problem_set(problem, HTTP_FORBIDDEN, "the certificate names neither a user nor a token");
    return access_deny(request, problem);
}

/* Without a valid login, etcd accepts a Watch stream and cancels each watch, after which clients
 * log in again. So such a stream is admitted as a user without permissions. JSON gets the error
 * instead, because Patroni ignores a cancellation. */
int auth_identify(struct request *request, struct problem *problem)
{
    int status = identify(request, problem);
    if (status != HTTP_UNAUTHORIZED || !access_accounts(request->front)->state.is_enabled ||
        access_is_token_text(access_credentials(request)) ||
        call_encoding(request) != ENCODING_PROTOBUF ||
        strcmp(request->route->path, "/etcdserverpb.Watch/Watch"))
        return status;
    request->token = USER_PLACEHOLDER;
    return 0;
}
