/* A blocking gRPC client for one member of a running etcd.
 *
 *   struct etcd_client *client = etcd_client_new("https://10.0.0.1:2379", &credentials);
 *   struct etcd_status_response status;
 *   int code = etcd_call(client, ETCD_STATUS, NULL, &status, &error);
 *
 * Calls return 0, the status that etcd has sent (`enum etcd_status`, positive), or one of:
 *   -ECONNREFUSED  nothing listens at the address
 *   -ETIMEDOUT     no response in time
 *   -EACCES        a TLS file cannot be used, or the handshake has failed
 *   -EINTR         `etcd_client_interrupted` was set
 *   -EPROTO        the response is not etcd's
 *   -EIO           the connection has failed otherwise
 * The error names the endpoint. After a failure, a request may still have taken effect; the next
 * call connects again. */
#pragma once

#include "common/error.h"
#include "httpd/etcd/codec/messages.h"

#include <signal.h>

#define ETCD_CALL_MS 5000u /* the default time for a call */

/* The gRPC status codes that callers tell apart. */
enum etcd_status {
    ETCD_STATUS_INVALID_ARGUMENT = 3,
    ETCD_STATUS_NOT_FOUND = 5,
    ETCD_STATUS_PERMISSION_DENIED = 7,
    ETCD_STATUS_FAILED_PRECONDITION = 9,
    ETCD_STATUS_OUT_OF_RANGE = 11,
    ETCD_STATUS_DATA_LOSS = 15,
    ETCD_STATUS_UNAUTHENTICATED = 16,
};

/* `methods` in client.c has the structs of each. */
enum etcd_method {
    ETCD_ALARM,
    ETCD_AUTHENTICATE,
    ETCD_AUTH_STATUS,
    ETCD_LEASE_LEASES,
    ETCD_LEASE_REVOKE,
    ETCD_LEASE_TIME_TO_LIVE,
    ETCD_MEMBER_LIST,
    ETCD_RANGE,
    ETCD_SNAPSHOT, /* a stream */
    ETCD_STATUS,
    ETCD_USER_LIST,
    ETCD_WATCH, /* a stream, with a single request */
};

/* As etcdctl's flags. NULL: not given. The texts must outlive the clients, and relative paths
 * depend on the working directory at the time of each call. */
struct etcd_credentials {
    const char *cacert, *cert, *key;
    const char *user; /* NAME or NAME:PASSWORD */
    const char *password;
    struct {
        char *cacert, *cert, *key, *password;
    } owned; /* what etcd_credentials_complete has allocated; copies only borrow it */
};

/* Takes what is missing from etcdctl's variables, makes the paths absolute, and asks for a missing
 * password on the terminal. Fails if a file or the password is missing. */
int etcd_credentials_complete(struct etcd_credentials *credentials, struct error *error);
void etcd_credentials_free(struct etcd_credentials *credentials);

struct etcd_client;
struct etcd_stream;

/* While this is not 0, calls fail with -EINTR. For a signal handler. */
extern volatile sig_atomic_t etcd_client_interrupted;

/* `endpoint` is a URL, or HOST:PORT, which uses TLS if the credentials have a file. The first call
 * connects and logs in; an expired login is repeated. */
struct etcd_client *etcd_client_new(const char *endpoint,
                                    const struct etcd_credentials *credentials);
void etcd_client_free(struct etcd_client *client);
const char *etcd_client_url(const struct etcd_client *client);
/* For each call, and for connecting a stream. */
void etcd_client_set_timeout(struct etcd_client *client, unsigned timeout_ms);

/* `request` and `ret_response` are NULL for empty messages. The response is valid until the next
 * call or stream of this client; its `header` is not NULL, except for etcd 3.4's alarms. */
int etcd_call(struct etcd_client *client, enum etcd_method method, const void *request,
              void *ret_response, struct error *error);

/* Reads a gauge without labels from the member's /metrics. Fails with -ENOENT if there is none. */
int etcd_read_metric(struct etcd_client *client, const char *name, uint64_t *ret_value,
                     struct error *error);

/* The same as ETCD_MEMBER_LIST, which a learner refuses, for a client of a peer URL. The header is empty. */
int etcd_read_peers(struct etcd_client *client, struct etcd_members_response *ret_response,
                    struct error *error);

/* A stream has its own connection, so calls are possible while it is open. */
int etcd_stream_open(struct etcd_client *client, enum etcd_method method, const void *request,
                     struct etcd_stream **ret_stream, struct error *error);
/* Returns the next response, which is valid until the next one is read. Returns -EAGAIN if none is
 * complete within `wait_ms`, and -ENODATA after the last one. Other codes are as for a call, and
 * end the stream. */
int etcd_stream_next(struct etcd_stream *stream, unsigned wait_ms, void *ret_response,
                     struct error *error);
void etcd_stream_free(struct etcd_stream *stream);
