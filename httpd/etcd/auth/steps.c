#include "httpd/etcd/auth/steps.h"

#include "httpd/backend/auth/audit.h"
#include "httpd/http/share.h"
#include "proto/message.h"

#define PREFIX "etcdserver: "

static const struct etcd_error errors[] = {
    [AUTH_NO_USER] = {ETCD_FAILED_PRECONDITION, PREFIX "user name not found"},
    [AUTH_NO_ROLE] = {ETCD_FAILED_PRECONDITION, PREFIX "role name not found"},
    [AUTH_USER_EXISTS] = {ETCD_FAILED_PRECONDITION, PREFIX "user name already exists"},
    [AUTH_ROLE_EXISTS] = {ETCD_FAILED_PRECONDITION, PREFIX "role name already exists"},
    [AUTH_USER_EMPTY] = {ETCD_INVALID_ARGUMENT, PREFIX "user name is empty"},
    [AUTH_ROLE_EMPTY] = {ETCD_INVALID_ARGUMENT, PREFIX "role name is empty"},
    [AUTH_ROLE_NOT_GRANTED] = {ETCD_FAILED_PRECONDITION, PREFIX "role is not granted to the user"},
    [AUTH_PERMISSION_NOT_GRANTED] = {ETCD_FAILED_PRECONDITION,
                                     PREFIX "permission is not granted to the role"},
    [AUTH_NO_ROOT_USER] = {ETCD_FAILED_PRECONDITION, PREFIX "root user does not exist"},
    [AUTH_NO_ROOT_ROLE] = {ETCD_FAILED_PRECONDITION, PREFIX "root user does not have root role"},
    [AUTH_ROOT_IS_NEEDED] = {ETCD_INVALID_ARGUMENT, PREFIX "invalid auth management"},
    [AUTH_TOO_LONG] = {ETCD_INVALID_ARGUMENT,
                       PREFIX "request is too large: a name may have 256 bytes, and a key 1024",
                       OVERRUN_REQUEST_SIZE},
    [AUTH_FULL] =
        {ETCD_RESOURCE_EXHAUSTED,
         "the limits are 20000 users and 20000 roles, of 256 KiB each and 16 MiB in total",
         OVERRUN_TOKENS},
};
_Static_assert(USER_NAME_BYTES_MAX == 256 && LIMIT_KEY_BYTES_CAP == 1024 && USERS_MAX == 20000 &&
                   USER_LIST_BYTES_MAX >> 10 == 256 && USERS_BYTES_MAX >> 20 == 16,
               "the texts name the limits");

static const struct {
    const char *name;     /* in the audit log */
    bool may_use_reserve; /* a full disk must prevent neither a revocation nor a login */
} actions[] = {
    [AUTH_ENABLE] = {"enable_auth", true},
    [AUTH_DISABLE] = {"disable_auth", true},
    [AUTH_ADD_USER] = {"add_user"},
    [AUTH_DELETE_USER] = {"delete_user", true},
    [AUTH_SET_PASSWORD] = {"change_password", true},
    [AUTH_GRANT_ROLE] = {"grant_role"},
    [AUTH_REVOKE_ROLE] = {"revoke_role", true},
    [AUTH_ADD_ROLE] = {"add_role"},
    [AUTH_DELETE_ROLE] = {"delete_role", true},
    [AUTH_GRANT_PERMISSION] = {"grant_permission"},
    [AUTH_REVOKE_PERMISSION] = {"revoke_permission", true},
    [AUTH_LOG_IN] = {"first_login", true},
};

const struct etcd_error *auth_error(uint64_t refusal)
{
    bool has_row = refusal < sizeof(errors) / sizeof(*errors) && errors[refusal].text;
    return has_row ? &errors[refusal] : &etcd_auth_failed;
}

/* ---- reading ---- */

static void on_read(struct request *request, const struct read_record *record, uint64_t index)
{
    struct auth_call *auth = request->data;
    (void)record;
    auth->index = index;
    request->knowledge = KNOWLEDGE_CURRENT;
    request_stop_waiting(request);
    auth->next(auth);
}

/* storaged sends USERS before newer data, so a linearizable read of any key will do. */
void auth_catch_up(struct auth_call *auth, void (*next)(struct auth_call *auth))
{
    struct request *request = auth->call.request;
    auth->next = next;
    auth->call.read = (struct read){.key = (const uint8_t *)"", .key_bytes = 1, .answer = on_read};
    reads_add(request->front->reads, request);
}

/* ---- writing ---- */

static void encode(const struct request *request, struct buffer *into)
{
    const struct auth_call *auth = request->data;
    auth_change_encode(into, &auth->change);
}

static void continue_when_known(struct request *request)
{
    struct auth_call *auth = request->data;
    if (share_know_tokens_after(auth->index) || server_is_stopping(request->server) ||
        loop_now_ms(request->server->loop) >= auth->until_ms)
        auth->next(auth);
    else
        request_set_timeout(request, HTTPD_TOKEN_POLL_MS, continue_when_known);
}

/* The id is "USER", "ROLE" or "USER:ROLE". */
static void audit(const struct auth_call *auth, const struct etcd_error *error)
{
    const struct auth_change *change = &auth->change;
    struct buffer id = {0};
    buffer_append(&id, change->user, change->user_bytes);
    buffer_append(&id, ":", change->user_bytes && change->role_bytes);
    buffer_append(&id, change->role, change->role_bytes);
    buffer_append(&id, "", 1);
    audit_change(auth->call.request, actions[change->action].name, (const char *)id.bytes,
                 error ? etcd_code_to_http(error->code) : HTTP_OK);
    buffer_free(&id);
}

static void on_result(struct request *request, const struct result_record *record)
{
    struct auth_call *auth = request->data;
    struct command_result result = write_result(record);
    const struct etcd_error *error = NULL;
    if (result.status == PROTO_STATUS_CONDITION_FAILED)
        error = auth_error(result.revision);
    else if (result.status)
        error = etcd_error_of_status(result.status);
    audit(auth, error);
    request_stop_waiting(request);
    auth->index = record->index;
    auth->until_ms = loop_now_ms(request->server->loop) + HTTPD_TOKEN_CHANGE_MS_MAX;
    if (error)
        call_fail(&auth->call, error);
    else
        continue_when_known(request);
}

void auth_write(struct auth_call *auth, void (*next)(struct auth_call *auth))
{
    static const struct write_kind kind = {.encode_command = encode, .answer = on_result};
    struct request *request = auth->call.request;
    auth->next = next;
    auth->call.write =
        (struct write){.kind = &kind,
                       .operation = COMMAND_CHANGE_AUTH,
                       .is_open_ended = true,
                       .may_use_reserve = actions[auth->change.action].may_use_reserve};
    request->head.idempotency_key = NULL; /* a salt differs in each attempt */
    if (auth_change_fits(&auth->change))
        writes_add(request->front->writes, request);
    else
        call_fail(&auth->call, auth_error(AUTH_TOO_LONG));
}
