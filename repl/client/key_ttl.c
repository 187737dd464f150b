#include "repl/client/key_ttl.h"

#include "repl/client/request.h"

static uint64_t ms_of(const cJSON *object, const char *name)
{
    double seconds = json_get_number(object, name, 0);
    return seconds > 0 && seconds <= UINT32_MAX ? (uint64_t)((seconds + 0.0005) * 1000) : 0;
}

int key_ttl_parse(const struct invocation *invocation, struct key_ttl *ret_ttl)
{
    cJSON *object = client_json(&invocation->session->client.answer);
    bool is_valid = json_get(object, "ttl_s");
    *ret_ttl = (struct key_ttl){KEY_TTL_NONE, ms_of(object, "ttl_s"), ms_of(object, "remaining_s")};
    if (ret_ttl->ttl_ms)
        ret_ttl->kind = json_get(object, "lease") ? KEY_TTL_SHARED : KEY_TTL_OWN;
    cJSON_Delete(object);
    return is_valid ? EXIT_CODE_OK : request_fail_malformed(invocation);
}

int key_ttl_find(const struct invocation *invocation, struct bytes key, struct key_ttl *ret_ttl)
{
    struct error error = {""};
    struct client_request request = {
        .method = "GET", .path = "/ttl?key=", .operand = word_of_bytes(key)};
    enum client_result result = request_send(invocation, &request, &error);
    long status = invocation->session->client.answer.status;
    *ret_ttl = (struct key_ttl){};
    if (result == CLIENT_ANSWERED && (status == 404 || status == 409))
        return EXIT_CODE_OK;
    int exit_code = request_check(invocation, &request, result, &error);
    return exit_code ? exit_code : key_ttl_parse(invocation, ret_ttl);
}

/* An increment keeps the lease of an earlier revision. Other leases rarely have such low ids. */
int key_ttl_is_own(const struct invocation *invocation, const struct record *record,
                   bool *ret_is_own)
{
    uint64_t *shared = &invocation->session->shared_lease;
    struct key_ttl ttl;
    *ret_is_own = record_is_own_lease(record->lease, record->revision);
    if (!record->lease || record->lease / LIMIT_TXN_OPERATIONS_MAX >= record->revision ||
        record->lease == *shared)
        return EXIT_CODE_OK;
    int exit_code = key_ttl_find(invocation, record_key(record), &ttl);
    *ret_is_own = ttl.kind == KEY_TTL_OWN;
    if (ttl.kind == KEY_TTL_SHARED)
        *shared = record->lease;
    return exit_code;
}
