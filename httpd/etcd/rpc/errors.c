#include "httpd/etcd/rpc/errors.h"

#include "httpd/backend/writes/key_limits.h"
#include "httpd/http/status.h"
#include "proto/message.h"

#include <stdio.h>

#define PREFIX "etcdserver: "
#define NO_SPACE PREFIX "mvcc: database space exceeded"
#define TOO_MANY PREFIX "too many requests"
#define TIMED_OUT PREFIX "request timed out"

const struct etcd_error
    etcd_no_key = {ETCD_INVALID_ARGUMENT, PREFIX "key is not provided"},
    etcd_duplicate_key = {ETCD_INVALID_ARGUMENT, PREFIX "duplicate key given in txn request"},
    etcd_too_many_operations = {ETCD_INVALID_ARGUMENT, PREFIX "too many operations in txn request",
                                OVERRUN_REQUEST_SIZE},
    etcd_too_large = {ETCD_INVALID_ARGUMENT, PREFIX "request is too large", OVERRUN_REQUEST_SIZE},
    etcd_lease_full = {ETCD_RESOURCE_EXHAUSTED, TOO_MANY, OVERRUN_LEASE_KEYS},
    etcd_no_lease = {ETCD_NOT_FOUND, PREFIX "requested lease not found"},
    etcd_lease_exists = {ETCD_FAILED_PRECONDITION, PREFIX "lease already exists"},
    etcd_lease_ttl_too_large = {ETCD_OUT_OF_RANGE, PREFIX "too large lease TTL"},
    etcd_compacted = {ETCD_OUT_OF_RANGE, PREFIX "mvcc: required revision has been compacted"},
    etcd_future_revision = {ETCD_OUT_OF_RANGE,
                            PREFIX "mvcc: required revision is a future revision"},
    etcd_value_provided = {ETCD_INVALID_ARGUMENT, PREFIX "value is provided"},
    etcd_lease_provided = {ETCD_INVALID_ARGUMENT, PREFIX "lease is provided"},
    etcd_key_not_found = {ETCD_INVALID_ARGUMENT, PREFIX "key not found"},
    etcd_invalid_sort = {ETCD_INVALID_ARGUMENT, PREFIX "invalid sort option"},
    etcd_no_leader = {ETCD_UNAVAILABLE, PREFIX "no leader"},
    etcd_unhealthy = {ETCD_UNAVAILABLE, PREFIX "unhealthy cluster"},
    etcd_no_member = {ETCD_NOT_FOUND, PREFIX "member not found"},
    etcd_bad_peer_url = {ETCD_INVALID_ARGUMENT, PREFIX "given member URLs are invalid"},
    etcd_peer_url_exists = {ETCD_FAILED_PRECONDITION, PREFIX "Peer URLs already exists"},
    etcd_not_learner = {ETCD_FAILED_PRECONDITION, PREFIX "can only promote a learner member"},
    etcd_learner_not_ready = {ETCD_FAILED_PRECONDITION,
                              PREFIX "can only promote a learner member which is in sync with "
                                     "leader"},
    etcd_not_leader = {ETCD_FAILED_PRECONDITION, PREFIX "not leader"},
    etcd_auth_not_enabled = {ETCD_FAILED_PRECONDITION, PREFIX "authentication is not enabled"},
    etcd_auth_failed = {ETCD_INVALID_ARGUMENT,
                        PREFIX "authentication failed, invalid user ID or password"},
    etcd_no_user = {ETCD_INVALID_ARGUMENT, PREFIX "user name is empty"},
    etcd_no_token = {ETCD_UNAUTHENTICATED, PREFIX "invalid auth token"},
    etcd_no_permission = {ETCD_PERMISSION_DENIED, PREFIX "permission denied"},
    etcd_undecided = {ETCD_UNAVAILABLE,
                      "this member cannot confirm the permissions of the client now"},
    etcd_not_capable = {ETCD_UNAVAILABLE, PREFIX "not capable"},
    etcd_stopped = {ETCD_UNAVAILABLE, PREFIX "server stopped"},
    etcd_deadline_exceeded = {ETCD_DEADLINE_EXCEEDED, "context deadline exceeded"},
    etcd_compressed = {ETCD_UNIMPLEMENTED,
                       "compressed messages are not supported: use the grpc-encoding identity"},
    etcd_not_one_message = {ETCD_UNIMPLEMENTED, "the request must have one message"},
    etcd_unsupported = {ETCD_UNIMPLEMENTED, "ConureDB does not support this request"};

static const struct etcd_error timed_out = {ETCD_UNAVAILABLE, TIMED_OUT},
                               read_timed_out = {ETCD_UNAVAILABLE, TIMED_OUT, OVERRUN_READ_TIME},
                               busy = {ETCD_RESOURCE_EXHAUSTED, TOO_MANY, OVERRUN_BACKLOG},
                               too_many_leases = {ETCD_RESOURCE_EXHAUSTED, TOO_MANY,
                                                  OVERRUN_LEASES},
                               no_space = {ETCD_RESOURCE_EXHAUSTED, NO_SPACE, OVERRUN_DISK_SPACE},
                               over_quota = {ETCD_RESOURCE_EXHAUSTED, NO_SPACE, OVERRUN_QUOTA},
                               damaged = {ETCD_DATA_LOSS, PREFIX "corrupt cluster"},
                               unexpected = {ETCD_INTERNAL, PREFIX "unexpected error"};

/* Clients do not repeat a write after "request timed out", because it may have been carried out. */
static const struct etcd_error *const of_status[PROTO_STATUS_MAX + 1] = {
    [PROTO_STATUS_NOT_FOUND] = &etcd_key_not_found,
    [PROTO_STATUS_TOO_LARGE] = &etcd_too_large,
    [PROTO_STATUS_BUSY] = &busy,
    [PROTO_STATUS_NOT_LEADER] = &etcd_no_leader,
    [PROTO_STATUS_UNAVAILABLE] = &etcd_no_leader,
    [PROTO_STATUS_UNKNOWN] = &timed_out,
    [PROTO_STATUS_TIMEOUT] = &read_timed_out,
    [PROTO_STATUS_DAMAGED] = &damaged,
    [PROTO_STATUS_GAP] = &etcd_compacted,
    [PROTO_STATUS_NO_SPACE] = &no_space,
    [PROTO_STATUS_OVER_QUOTA] = &over_quota,
    [PROTO_STATUS_NO_LEASE] = &etcd_no_lease,
    [PROTO_STATUS_LEASES_FULL] = &too_many_leases,
    [PROTO_STATUS_FORBIDDEN] = &etcd_no_permission,
    [PROTO_STATUS_NO_TOKEN] = &etcd_no_token,
};

const struct etcd_error *etcd_error_of_status(unsigned status)
{
    const struct etcd_error *error = status <= PROTO_STATUS_MAX ? of_status[status] : NULL;
    return error ? error : &unexpected;
}

static const struct etcd_error *with_reason(const struct etcd_error *general, const char *reason)
{
    static struct etcd_error error;
    static char text[256];
    snprintf(text, sizeof(text), "%s: %s", general->text, reason);
    error = (struct etcd_error){general->code, text, general->limit};
    return &error;
}

const struct etcd_error *etcd_too_many_keys(enum key_limit limit, uint32_t budget,
                                            uint32_t short_budget)
{
    return with_reason(limit == KEY_LIMIT_LEASE ? &etcd_lease_full : &etcd_too_large,
                       key_limits_text(limit, budget, short_budget));
}

const struct etcd_error *etcd_key_too_long(size_t bytes_max)
{
    char reason[64];
    snprintf(reason, sizeof(reason), "a key has at most %zu bytes", bytes_max);
    return with_reason(&etcd_too_large, reason);
}

/* The value of a field must not begin or end with a space (RFC 9113, 8.2.1). */
static void append_percent_encoded(struct buffer *into, const char *text)
{
    for (const char *at = text; *at; at++) {
        uint8_t byte = (uint8_t)*at;
        bool is_inner_space = byte == ' ' && at != text && at[1];
        if (is_inner_space || (byte > ' ' && byte <= '~' && byte != '%'))
            buffer_append(into, at, 1);
        else
            buffer_printf(into, "%%%02X", byte);
    }
}

void etcd_append_status(struct buffer *trailers, const struct etcd_error *error)
{
    static const char ok[] = "grpc-status: 0\r\n";
    if (!error) {
        buffer_append(trailers, ok, sizeof(ok) - 1);
        return;
    }
    buffer_printf(trailers, "grpc-status: %d\r\ngrpc-message: ", (int)error->code);
    append_percent_encoded(trailers, error->text);
    buffer_printf(trailers, "\r\n");
    if (error == &etcd_compressed)
        buffer_printf(trailers, "grpc-accept-encoding: identity\r\n");
}

static const struct {
    enum etcd_code code;
    unsigned http_status;
} codes[] = {
    {ETCD_OK, HTTP_OK},
    {ETCD_INVALID_ARGUMENT, HTTP_BAD_REQUEST},
    {ETCD_FAILED_PRECONDITION, HTTP_BAD_REQUEST},
    {ETCD_OUT_OF_RANGE, HTTP_BAD_REQUEST},
    {ETCD_UNAUTHENTICATED, HTTP_UNAUTHORIZED},
    {ETCD_PERMISSION_DENIED, HTTP_FORBIDDEN},
    {ETCD_NOT_FOUND, HTTP_NOT_FOUND},
    {ETCD_UNIMPLEMENTED, HTTP_NOT_IMPLEMENTED},
    {ETCD_RESOURCE_EXHAUSTED, HTTP_TOO_MANY_REQUESTS},
    {ETCD_RESOURCE_EXHAUSTED, HTTP_CONTENT_TOO_LARGE},
    {ETCD_RESOURCE_EXHAUSTED, HTTP_FIELDS_TOO_LARGE},
    {ETCD_DEADLINE_EXCEEDED, HTTP_GATEWAY_TIMEOUT},
    {ETCD_UNAVAILABLE, HTTP_SERVICE_UNAVAILABLE},
};

unsigned etcd_code_to_http(enum etcd_code code)
{
    for (unsigned i = 0; i < sizeof(codes) / sizeof(*codes); i++)
        if (codes[i].code == code)
            return codes[i].http_status;
    return HTTP_INTERNAL_SERVER_ERROR;
}

/* httpd/http refuses paths that do not exist, so the method is unknown. */
enum etcd_code etcd_code_of_http(unsigned http_status)
{
    if (http_status == HTTP_NOT_FOUND || http_status == HTTP_METHOD_NOT_ALLOWED)
        return ETCD_UNIMPLEMENTED;
    for (unsigned i = 0; i < sizeof(codes) / sizeof(*codes); i++)
        if (codes[i].http_status == http_status)
            return codes[i].code;
    return http_status < HTTP_INTERNAL_SERVER_ERROR ? ETCD_INVALID_ARGUMENT : ETCD_UNAVAILABLE;
}
