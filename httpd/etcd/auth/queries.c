/* The methods of Auth that read. Users may see themselves and their roles. */
#include "httpd/backend/auth/access.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/etcd/auth/auth.h"
#include "httpd/etcd/auth/steps.h"

static const struct accounts *accounts_of(const struct auth_call *auth)
{
    return access_accounts(auth->call.request->front);
}

static struct bytes own_name(const struct auth_call *auth)
{
    return accounts_name(accounts_of(auth), auth->call.request->token);
}

static bool is_admin(const struct auth_call *auth)
{
    struct problem problem;
    return !access_check_right(auth->call.request, TOKEN_TOKENS, &problem);
}

/* Frees the names. */
static void answer_names(struct auth_call *auth, struct buffer *names)
{
    call_answer(&auth->call, &etcd_roles_response_schema,
                &(struct etcd_roles_response){.header = call_header(&auth->call, auth->index),
                                              .roles = (const void *)names->bytes,
                                              .roles_count = names->length / sizeof(struct bytes)});
    buffer_free(names);
}

static void answer_users(struct auth_call *auth)
{
    struct buffer names = {0};
    accounts_list(accounts_of(auth), RECORD_USER, &names);
    call_answer(&auth->call, &etcd_users_response_schema,
                &(struct etcd_users_response){.header = call_header(&auth->call, auth->index),
                                              .users = (const void *)names.bytes,
                                              .users_count = names.length / sizeof(struct bytes)});
    buffer_free(&names);
}

static void answer_roles(struct auth_call *auth)
{
    struct buffer names = {0};
    accounts_list(accounts_of(auth), RECORD_ROLE, &names);
    answer_names(auth, &names);
}

static void answer_user(struct auth_call *auth)
{
    const struct etcd_auth_request *message = auth->call.message;
    struct user user;
    if ((!message->user.length || bytes_compare(own_name(auth), message->user)) &&
        !is_admin(auth)) {
        call_fail(&auth->call, &etcd_no_permission);
    } else if (!accounts_user(accounts_of(auth), message->user, &user)) {
        call_fail(&auth->call, auth_error(AUTH_NO_USER));
    } else {
        struct bytes roles = {user.roles, user.roles_bytes}, role;
        struct buffer names = {0};
        while (user_next_role(&roles, &role))
            buffer_append(&names, &role, sizeof(role));
        answer_names(auth, &names);
    }
}

static void answer_permissions(struct auth_call *auth, struct bytes permissions, bool is_root)
{
    static const struct etcd_permission all = {ETCD_READWRITE, {0}, {(const uint8_t *)"", 1}};
    struct buffer list = {0};
    struct permission each;
    if (is_root)
        buffer_append(&list, &all, sizeof(all));
    while (!is_root && permission_next(&permissions, &each)) {
        struct etcd_permission shown = {(enum etcd_permission_type)(each.rights - 1),
                                        {each.key, each.key_bytes},
                                        {each.end, each.end_bytes}};
        buffer_append(&list, &shown, sizeof(shown));
    }
    call_answer(&auth->call, &etcd_role_response_schema,
                &(struct etcd_role_response){.header = call_header(&auth->call, auth->index),
                                             .perm = (const void *)list.bytes,
                                             .perm_count = list.length / sizeof(all)});
    buffer_free(&list);
}

static void answer_role(struct auth_call *auth)
{
    const struct etcd_auth_request *message = auth->call.message;
    struct bytes permissions;
    struct user user;
    bool is_own = accounts_user(accounts_of(auth), own_name(auth), &user) &&
                  user_has_role(&user, message->role);
    if (!is_own && !is_admin(auth))
        call_fail(&auth->call, &etcd_no_permission);
    else if (!accounts_role(accounts_of(auth), message->role, &permissions))
        call_fail(&auth->call, auth_error(AUTH_NO_ROLE));
    else
        answer_permissions(auth, permissions, !bytes_compare(message->role, USER_ROOT));
}

static void answer_status(struct auth_call *auth)
{
    const struct front *front = auth->call.request->front;
    const struct auth_state *state = &accounts_of(auth)->state;
    bool has_only_tokens = !state->serial && access_is_closed(front);
    call_answer(&auth->call, &etcd_auth_status_response_schema,
                &(struct etcd_auth_status_response){
                    .header = call_header(&auth->call, auth->index),
                    .enabled = state->is_enabled || access_token_at(front, 0),
                    .authRevision = has_only_tokens ? access_version(front) : state->changes + 1});
}

/* A cluster without users needs no quorum for this. A new node does not know yet if it has any. */
void auth_serve_status(struct request *request)
{
    struct auth_call *auth = call_begin(request, &etcd_empty_schema, sizeof(*auth));
    if (auth &&
        (accounts_of(auth)->state.serial || !availability_allows_local_reads(request->front)))
        auth_catch_up(auth, answer_status);
    else if (auth)
        answer_status(auth);
}

static void serve(struct request *request, const struct schema *schema,
                  void (*answer)(struct auth_call *auth))
{
    struct auth_call *auth = call_begin(request, schema, sizeof(*auth));
    if (auth)
        auth_catch_up(auth, answer);
}

void auth_serve_user_get(struct request *request)
{
    serve(request, &etcd_user_request_schema, answer_user);
}

void auth_serve_user_list(struct request *request)
{
    serve(request, &etcd_empty_schema, answer_users);
}

void auth_serve_role_get(struct request *request)
{
    serve(request, &etcd_role_request_schema, answer_role);
}

void auth_serve_role_list(struct request *request)
{
    serve(request, &etcd_empty_schema, answer_roles);
}
