/* The errors of etcd's API. Programs recognise them by their texts, so these are exactly etcd's.
 * A limit that etcd does not have is named after the text. */
#pragma once

#include "httpd/backend/front_state.h"
#include "proto/commands/command.h"
#include "proto/raft/propose.h"

/* The codes of gRPC. */
enum etcd_code {
    ETCD_OK = 0,
    ETCD_UNKNOWN = 2,
    ETCD_INVALID_ARGUMENT = 3,
    ETCD_DEADLINE_EXCEEDED = 4,
    ETCD_NOT_FOUND = 5,
    ETCD_PERMISSION_DENIED = 7,
    ETCD_RESOURCE_EXHAUSTED = 8,
    ETCD_FAILED_PRECONDITION = 9,
    ETCD_OUT_OF_RANGE = 11,
    ETCD_UNIMPLEMENTED = 12,
    ETCD_INTERNAL = 13,
    ETCD_UNAVAILABLE = 14,
    ETCD_DATA_LOSS = 15,
    ETCD_UNAUTHENTICATED = 16,
};

struct etcd_error {
    enum etcd_code code;
    const char *text;
    enum overrun limit; /* that the client has reached, if any */
};

extern const struct etcd_error etcd_no_key, etcd_duplicate_key, etcd_too_many_operations,
    etcd_too_large, etcd_lease_full, etcd_no_lease, etcd_lease_exists, etcd_lease_ttl_too_large,
    etcd_compacted, etcd_future_revision, etcd_value_provided, etcd_lease_provided,
    etcd_key_not_found, etcd_invalid_sort, etcd_no_leader, etcd_unhealthy, etcd_no_member,
    etcd_not_leader, etcd_bad_peer_url, etcd_peer_url_exists, etcd_not_learner,
    etcd_learner_not_ready, etcd_auth_not_enabled, etcd_auth_failed, etcd_no_user, etcd_no_token,
    etcd_no_permission, etcd_undecided, etcd_not_capable, etcd_unsupported, etcd_stopped,
    etcd_deadline_exceeded, etcd_compressed, etcd_not_one_message;

/* Appends the trailers with which a call of gRPC ends. `error` is NULL for OK. */
void etcd_append_status(struct buffer *trailers, const struct etcd_error *error);

/* The error for a PROTO_STATUS other than OK. */
const struct etcd_error *etcd_error_of_status(unsigned status);
/* These two name the limit, and are valid until the next call. The first is for a write that has
 * exceeded its key budget. */
const struct etcd_error *etcd_too_many_keys(enum key_limit limit, uint32_t budget,
                                            uint32_t short_budget);
const struct etcd_error *etcd_key_too_long(size_t bytes_max);
/* The code that says the same as an HTTP status, for errors of httpd/http. */
enum etcd_code etcd_code_of_http(unsigned http_status);
/* The HTTP status with which the JSON gateway sends a code. */
unsigned etcd_code_to_http(enum etcd_code code);
