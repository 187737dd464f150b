#include "deploy/admin/migration/etcd/client.h"

#include "common/clock.h"
#include "common/curl_ca.h"
#include "common/json_writer.h"
#include "deploy/admin/base/url.h"
#include "httpd/etcd/codec/codec.h"

#include <curl/curl.h>
#include <endian.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define PREFIX_BYTES 5u              /* of a gRPC message: a flag for compression, and the length */
#define MESSAGE_BYTES_MAX (1u << 31) /* what gRPC can send */
#define POLL_MS_MAX 100u             /* between two checks of etcd_client_interrupted */
#define KEEP_ALIVE_S 2L /* TCP probes find out that the link of an idle stream is cut */

volatile sig_atomic_t etcd_client_interrupted;

static const struct method {
    const char *path;
    const struct schema *request, *response;
} methods[] = {
    [ETCD_ALARM] = {"Maintenance/Alarm", &etcd_alarm_request_schema, &etcd_alarm_response_schema},
    [ETCD_AUTHENTICATE] = {"Auth/Authenticate", &etcd_authenticate_request_schema,
                           &etcd_authenticate_response_schema},
    [ETCD_AUTH_STATUS] = {"Auth/AuthStatus", &etcd_empty_schema, &etcd_auth_status_response_schema},
    [ETCD_LEASE_LEASES] = {"Lease/LeaseLeases", &etcd_empty_schema,
                           &etcd_lease_leases_response_schema},
    [ETCD_LEASE_REVOKE] = {"Lease/LeaseRevoke", &etcd_lease_schema, &etcd_header_response_schema},
    [ETCD_LEASE_TIME_TO_LIVE] = {"Lease/LeaseTimeToLive", &etcd_lease_time_to_live_request_schema,
                                 &etcd_lease_time_to_live_response_schema},
    [ETCD_MEMBER_LIST] = {"Cluster/MemberList", &etcd_empty_schema, &etcd_members_response_schema},
    [ETCD_RANGE] = {"KV/Range", &etcd_range_request_schema, &etcd_range_response_schema},
    [ETCD_SNAPSHOT] = {"Maintenance/Snapshot", &etcd_empty_schema, &etcd_snapshot_response_schema},
    [ETCD_STATUS] = {"Maintenance/Status", &etcd_empty_schema, &etcd_status_response_schema},
    [ETCD_USER_LIST] = {"Auth/UserList", &etcd_empty_schema, &etcd_users_response_schema},
    [ETCD_WATCH] = {"Watch/Watch", &etcd_watch_request_schema, &etcd_watch_response_schema},
};

/* One request with its responses. A call is a stream with one response. */
struct etcd_stream {
    const struct etcd_client *client;
    const struct method *method;
    CURLM *multi; /* keeps the connection between calls */
    CURL *easy;
    struct curl_slist *headers;
    struct buffer request, received;
    size_t decoded; /* the bytes of `received` whose responses were returned */
    struct arena arena;
    bool has_ended;
    CURLcode result;
    int status;                   /* of gRPC; -1: none was received */
    char reason[CURL_ERROR_SIZE]; /* from etcd or libcurl */
};

struct etcd_client {
    char *url;
    struct etcd_credentials credentials;
    unsigned timeout_ms;
    bool is_logged_in;
    struct buffer token; /* a header line; empty if etcd needs none */
    struct etcd_stream calls;
};

/* ---- credentials ---- */

static int complete_path(const char **path, const char *variable, char **ret_owned,
                         struct error *error)
{
    const char *given = *path ? *path : getenv(variable);
    *path = *ret_owned = given && given[0] ? realpath(given, NULL) : NULL;
    if (given && given[0] && (!*path || access(*path, R_OK) < 0))
        return error_set_errno(error, -errno, "cannot read %s", given);
    return 0;
}

/* The variable may have the password of the user that the flag names, as in a printed --undo. */
static const char *choose_user(const char *flag, const char *variable)
{
    size_t length = flag ? strlen(flag) : 0;
    bool has_password =
        length && variable && !strncmp(variable, flag, length) && variable[length] == ':';
    const char *user = flag && !has_password ? flag : variable;
    return user && user[0] ? user : NULL;
}

int etcd_credentials_complete(struct etcd_credentials *credentials, struct error *error)
{
    int code =
        complete_path(&credentials->cacert, "ETCDCTL_CACERT", &credentials->owned.cacert, error);
    code = code
               ? code
               : complete_path(&credentials->cert, "ETCDCTL_CERT", &credentials->owned.cert, error);
    code = code ? code
                : complete_path(&credentials->key, "ETCDCTL_KEY", &credentials->owned.key, error);
    if (code)
        return code;
    if (!credentials->cert != !credentials->key)
        return error_set(error, -EINVAL, "--cert and --key must be given together");
    credentials->user = choose_user(credentials->user, getenv("ETCDCTL_USER"));
    if (!credentials->password)
        credentials->password = getenv("ETCDCTL_PASSWORD");
    if (!credentials->user || credentials->password || strchr(credentials->user, ':'))
        return 0;
    const char *typed = isatty(STDIN_FILENO) ? getpass("Password: ") : NULL;
    if (!typed)
        return error_set(error, -EINVAL,
                         "the user %s needs a password: set ETCDCTL_PASSWORD, or use NAME:PASSWORD",
                         credentials->user);
    credentials->password = credentials->owned.password = memory_copy_string(typed);
    return 0;
}

void etcd_credentials_free(struct etcd_credentials *credentials)
{
    free(credentials->owned.cacert);
    free(credentials->owned.cert);
    free(credentials->owned.key);
    free(credentials->owned.password);
}

/* ---- one request ---- */

static size_t on_body(char *bytes, size_t one, size_t length, void *context)
{
    struct etcd_stream *stream = context;
    buffer_append(&stream->received, bytes, one * length);
    return length;
}

/* Also receives the trailers. */
static size_t on_header(char *bytes, size_t one, size_t length, void *context)
{
    static const char status[] = "grpc-status:", message[] = "grpc-message:";
    struct etcd_stream *stream = context;
    char line[sizeof(stream->reason)];
    (void)snprintf(line, sizeof(line), "%.*s", (int)(one * length), bytes);
    line[strcspn(line, "\r\n")] = '\0';
    if (!strncasecmp(line, status, strlen(status)))
        stream->status = (int)strtol(line + strlen(status), NULL, 10);
    if (!strncasecmp(line, message, strlen(message))) {
        const char *text = line + strlen(message);
        (void)snprintf(stream->reason, sizeof(stream->reason), "%s", text + strspn(text, " "));
    }
    return length;
}

static void stream_end(struct etcd_stream *stream)
{
    if (stream->easy)
        (void)curl_multi_remove_handle(stream->multi, stream->easy);
    curl_easy_cleanup(stream->easy);
    curl_slist_free_all(stream->headers);
    stream->easy = NULL;
    stream->headers = NULL;
}

static void stream_disconnect(struct etcd_stream *stream)
{
    stream_end(stream);
    (void)curl_multi_cleanup(stream->multi);
    stream->multi = NULL;
}

static void stream_release(struct etcd_stream *stream)
{
    stream_disconnect(stream);
    buffer_free(&stream->request);
    buffer_free(&stream->received);
    arena_free(&stream->arena);
}

static void set_connection(CURL *easy, const struct etcd_client *client)
{
    (void)curl_easy_setopt(easy, CURLOPT_PROXY, "");
    (void)curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    (void)curl_easy_setopt(easy, CURLOPT_CONNECTTIMEOUT_MS, (long)client->timeout_ms);
    (void)curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    (void)curl_easy_setopt(easy, CURLOPT_TCP_KEEPIDLE, KEEP_ALIVE_S);
    (void)curl_easy_setopt(easy, CURLOPT_TCP_KEEPINTVL, KEEP_ALIVE_S);
    if (strncasecmp(client->url, "https:", strlen("https:")) != 0) {
        (void)curl_easy_setopt(easy, CURLOPT_HTTP_VERSION,
                               (long)CURL_HTTP_VERSION_2_PRIOR_KNOWLEDGE);
        (void)curl_easy_setopt(easy, CURLOPT_FORBID_REUSE, 1L); /* fails in libcurl 7.88 */
        return;
    }
    (void)curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_2TLS);
    (void)curl_ca_trust(easy, client->credentials.cacert ? client->credentials.cacert : "");
    (void)curl_easy_setopt(easy, CURLOPT_SSLCERT, client->credentials.cert);
    (void)curl_easy_setopt(easy, CURLOPT_SSLKEY, client->credentials.key);
}

static void encode(const struct schema *schema, const void *request, struct buffer *into)
{
    into->length = 0;
    buffer_append(into, (uint8_t[PREFIX_BYTES]){0}, PREFIX_BYTES);
    message_encode(schema, ENCODING_PROTOBUF, request, into);
    uint32_t length = htobe32((uint32_t)(into->length - PREFIX_BYTES));
    memcpy(into->bytes + 1, &length, sizeof(length));
}

static void stream_begin(struct etcd_stream *stream, enum etcd_method method, const void *request)
{
    const struct etcd_client *client = stream->client;
    struct buffer url = {0};
    stream->method = &methods[method];
    encode(stream->method->request, request, &stream->request); /* may point into `received` */
    stream->received.length = stream->decoded = 0;
    stream->arena.is_unlimited = true; /* one revision can have a million events */
    stream->has_ended = false;
    stream->status = -1;
    stream->multi = stream->multi ? stream->multi : curl_multi_init();
    CURL *easy = stream->easy = curl_easy_init();
    if (!stream->multi || !easy)
        memory_fail(0);
    stream->headers = curl_slist_append(NULL, "content-type: application/grpc");
    stream->headers = curl_slist_append(stream->headers, "te: trailers");
    if (client->token.length)
        stream->headers = curl_slist_append(stream->headers, (const char *)client->token.bytes);
    buffer_printf(&url, "%s/etcdserverpb.%s%c", client->url, stream->method->path, '\0');
    (void)curl_easy_setopt(easy, CURLOPT_URL, url.bytes);
    buffer_free(&url);
    set_connection(easy, client);
    (void)curl_easy_setopt(easy, CURLOPT_HTTPHEADER, stream->headers);
    (void)curl_easy_setopt(easy, CURLOPT_POSTFIELDS, stream->request.bytes);
    (void)curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE, (long)stream->request.length);
    (void)curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, stream->reason);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEDATA, stream);
    (void)curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, on_header);
    (void)curl_easy_setopt(easy, CURLOPT_HEADERDATA, stream);
    (void)curl_multi_add_handle(stream->multi, easy);
}

/* The size of the next response with its prefix, or 0 if it is incomplete. */
static size_t next_bytes(const struct etcd_stream *stream)
{
    size_t left = stream->received.length - stream->decoded;
    uint32_t length;
    if (left < PREFIX_BYTES)
        return 0;
    memcpy(&length, stream->received.bytes + stream->decoded + 1, sizeof(length));
    return be32toh(length) <= left - PREFIX_BYTES ? be32toh(length) + PREFIX_BYTES : 0;
}

/* Receives until the request has ended or, if that is enough, a response is complete. */
static int receive(struct etcd_stream *stream, unsigned wait_ms, bool one_is_enough,
                   struct error *error)
{
    const char *url = stream->client->url;
    uint64_t until_ms = clock_monotonic_ms() + wait_ms;
    for (bool is_first = true; !etcd_client_interrupted; is_first = false) {
        if (stream->has_ended || (one_is_enough && next_bytes(stream)))
            return 0;
        uint64_t now_ms = clock_monotonic_ms(), left_ms = until_ms > now_ms ? until_ms - now_ms : 0;
        int count;
        if (stream->received.length > MESSAGE_BYTES_MAX)
            return error_set(error, -EPROTO, "%s: a response is larger than 2 GiB", url);
        if (!is_first && !left_ms)
            return error_set(error, -ETIMEDOUT, "%s: no response within %u ms", url, wait_ms);
        if (!is_first)
            (void)curl_multi_poll(stream->multi, NULL, 0,
                                  (int)(left_ms < POLL_MS_MAX ? left_ms : POLL_MS_MAX), NULL);
        (void)curl_multi_perform(stream->multi, &count);
        const CURLMsg *done = curl_multi_info_read(stream->multi, &count);
        stream->has_ended = done != NULL;
        stream->result = done ? done->data.result : CURLE_OK;
    }
    return error_set(error, -EINTR, "interrupted");
}

/* How a request has ended. */
static int outcome(const struct etcd_stream *stream, struct error *error)
{
    static const struct {
        CURLcode result;
        int code;
    } codes[] = {
        {CURLE_OPERATION_TIMEDOUT, -ETIMEDOUT},    {CURLE_SSL_CONNECT_ERROR, -EACCES},
        {CURLE_PEER_FAILED_VERIFICATION, -EACCES}, {CURLE_SSL_CERTPROBLEM, -EACCES},
        {CURLE_SSL_CACERT_BADFILE, -EACCES},
    };
    const char *url = stream->client->url;
    long system_error = 0;
    if (stream->status > 0 || (!stream->status && !stream->result))
        return stream->status ? error_set(error, stream->status, "%s: %s", url, stream->reason) : 0;
    if (!stream->result)
        return error_set(error, -EPROTO, "%s: the response is not that of etcd's gRPC API", url);
    (void)curl_easy_getinfo(stream->easy, CURLINFO_OS_ERRNO, &system_error);
    if (stream->result == CURLE_COULDNT_CONNECT && system_error)
        return error_set_errno(error, system_error == ECONNREFUSED ? -ECONNREFUSED : -EIO,
                               "cannot connect to %s", url);
    int code = strstr(stream->reason, " alert ") ? -EACCES : -EIO; /* TLS 1.3 refuses late */
    for (size_t i = 0; i < sizeof(codes) / sizeof(*codes); i++)
        code = codes[i].result == stream->result ? codes[i].code : code;
    return error_set(error, code, "%s: %s", url,
                     stream->reason[0] ? stream->reason : curl_easy_strerror(stream->result));
}

static int decode_next(struct etcd_stream *stream, void *ret_response, struct error *error)
{
    const struct schema *schema = stream->method->response;
    size_t length = next_bytes(stream);
    uint8_t *prefix = length ? stream->received.bytes + stream->decoded : NULL;
    arena_clear(&stream->arena);
    stream->decoded += length;
    bool is_valid = prefix && !prefix[0] &&
                    !message_decode(schema, ENCODING_PROTOBUF, prefix + PREFIX_BYTES,
                                    length - PREFIX_BYTES, &stream->arena, ret_response, NULL);
    if (is_valid && schema->fields[0].message == &etcd_response_header_schema &&
        schema != &etcd_alarm_response_schema)
        is_valid = ((const struct etcd_header_response *)ret_response)->header != NULL;
    return is_valid ? 0
                    : error_set(error, -EPROTO, "%s: the response to %s is invalid",
                                stream->client->url, stream->method->path);
}

static int exchange(struct etcd_client *client, enum etcd_method method, const void *request,
                    void *ret_response, struct error *error)
{
    stream_begin(&client->calls, method, request);
    int code = receive(&client->calls, client->timeout_ms, false, error);
    code = code ? code : outcome(&client->calls, error);
    if (code < 0)
        stream_disconnect(&client->calls);
    stream_end(&client->calls);
    return code || !ret_response ? code : decode_next(&client->calls, ret_response, error);
}

/* ---- clients ---- */

static int log_in(struct etcd_client *client, struct error *error)
{
    const char *user = client->credentials.user, *password = client->credentials.password;
    if (!user || client->is_logged_in)
        return 0;
    size_t name_length = password ? strlen(user) : strcspn(user, ":");
    if (!password)
        password = user + name_length + (user[name_length] == ':');
    struct etcd_authenticate_request request = {.name = {(const uint8_t *)user, name_length},
                                                .password = bytes_of_text(password)};
    struct etcd_authenticate_response response = {0};
    client->token.length = 0;
    int code = exchange(client, ETCD_AUTHENTICATE, &request, &response, error);
    if (!code)
        buffer_printf(&client->token, "token: %.*s%c", (int)response.token.length,
                      response.token.bytes, '\0');
    client->is_logged_in = !code || code == ETCD_STATUS_FAILED_PRECONDITION; /* auth is off */
    return client->is_logged_in ? 0 : code;
}

struct etcd_client *etcd_client_new(const char *endpoint,
                                    const struct etcd_credentials *credentials)
{
    struct etcd_client *client = memory_new_zeroed(1, sizeof(*client));
    struct buffer url = {0};
    const char *scheme = credentials->cacert || credentials->cert ? "https://" : "http://";
    size_t length = strlen(endpoint);
    length -= length && endpoint[length - 1] == '/';
    buffer_printf(&url, "%s%.*s%c", url_after_scheme(endpoint) ? "" : scheme, (int)length, endpoint,
                  '\0');
    client->url = (char *)url.bytes;
    client->credentials = *credentials;
    client->timeout_ms = ETCD_CALL_MS;
    client->calls.client = client;
    return client;
}

void etcd_client_free(struct etcd_client *client)
{
    if (!client)
        return;
    stream_release(&client->calls);
    buffer_free(&client->token);
    free(client->url);
    free(client);
}

const char *etcd_client_url(const struct etcd_client *client)
{
    return client->url;
}

void etcd_client_set_timeout(struct etcd_client *client, unsigned timeout_ms)
{
    client->timeout_ms = timeout_ms;
}

/* etcd refuses a call without executing it if the token has expired, is older than the users, or
 * has become necessary. */
static bool needs_login(const struct etcd_client *client, int code)
{
    const char *reason = client->calls.reason;
    return client->credentials.user && code > 0 &&
           (code == ETCD_STATUS_UNAUTHENTICATED || strstr(reason, "auth store is old") != NULL ||
            strstr(reason, "revision in header is old") != NULL ||
            strstr(reason, "user name is empty") != NULL);
}

int etcd_call(struct etcd_client *client, enum etcd_method method, const void *request,
              void *ret_response, struct error *error)
{
    int code = log_in(client, error);
    if (code)
        return code;
    code = exchange(client, method, request, ret_response, error);
    if (!needs_login(client, code))
        return code;
    client->is_logged_in = false;
    code = log_in(client, error);
    return code ? code : exchange(client, method, request, ret_response, error);
}

/* Appends to `page->received`. etcd takes plain HTTP/2 for gRPC, so this uses HTTP/1.1. */
static int read_page(const struct etcd_client *client, const char *path, struct etcd_stream *page,
                     struct error *error)
{
    struct buffer url = {0};
    CURL *easy = curl_easy_init();
    if (!easy)
        memory_fail(0);
    buffer_printf(&url, "%s%s%c", client->url, path, '\0');
    set_connection(easy, client);
    (void)curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl_easy_setopt(easy, CURLOPT_URL, url.bytes);
    (void)curl_easy_setopt(easy, CURLOPT_TIMEOUT_MS, (long)client->timeout_ms);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_body);
    (void)curl_easy_setopt(easy, CURLOPT_WRITEDATA, page);
    CURLcode result = curl_easy_perform(easy);
    curl_easy_cleanup(easy);
    buffer_free(&url);
    return result
               ? error_set(error, -EIO, "%s%s: %s", client->url, path, curl_easy_strerror(result))
               : 0;
}

int etcd_read_metric(struct etcd_client *client, const char *name, uint64_t *ret_value,
                     struct error *error)
{
    struct etcd_stream page = {0};
    struct buffer label = {0};
    buffer_printf(&label, "\n%s %c", name, '\0');
    int code = read_page(client, "/metrics", &page, error);
    buffer_append(&page.received, "", 1);
    const char *line = strstr((const char *)page.received.bytes, (const char *)label.bytes);
    if (!code && !line)
        code = error_set(error, -ENOENT, "%s/metrics lacks %s", client->url, name);
    else if (!code)
        *ret_value = (uint64_t)(int64_t)strtod(line + label.length - 1, NULL);
    buffer_free(&page.received);
    buffer_free(&label);
    return code;
}

/* The page is an array, and the decoder takes only objects. */
int etcd_read_peers(struct etcd_client *client, struct etcd_members_response *ret_response,
                    struct error *error)
{
    static const struct etcd_response_header empty;
    struct etcd_stream *page = &client->calls;
    struct buffer *text = &page->received;
    text->length = 0;
    json_begin_object(text, JSON_ALONE);
    json_begin_value(text, "members");
    int code = read_page(client, "/members", page, error);
    json_end_object(text);
    if (!code && message_decode(&etcd_peers_schema, ENCODING_JSON, text->bytes, text->length,
                                &page->arena, ret_response, NULL))
        code = error_set(error, -EPROTO, "%s/members is not etcd's list of members", client->url);
    ret_response->header = &empty;
    return code;
}

/* ---- streams ---- */

int etcd_stream_open(struct etcd_client *client, enum etcd_method method, const void *request,
                     struct etcd_stream **ret_stream, struct error *error)
{
    client->is_logged_in = false; /* a stream cannot be repeated with a new token */
    int code = log_in(client, error);
    if (code)
        return code;
    *ret_stream = memory_new_zeroed(1, sizeof(**ret_stream));
    (*ret_stream)->client = client;
    stream_begin(*ret_stream, method, request);
    return 0;
}

int etcd_stream_next(struct etcd_stream *stream, unsigned wait_ms, void *ret_response,
                     struct error *error)
{
    struct buffer *received = &stream->received;
    if (stream->decoded && !next_bytes(stream)) {
        received->length -= stream->decoded;
        memmove(received->bytes, received->bytes + stream->decoded, received->length);
        stream->decoded = 0;
    }
    int code = receive(stream, wait_ms, true, error);
    if (code)
        return code == -ETIMEDOUT ? -EAGAIN : code;
    if (next_bytes(stream))
        return decode_next(stream, ret_response, error);
    code = outcome(stream, error);
    return code ? code
                : error_set(error, -ENODATA, "%s: the stream has ended", stream->client->url);
}

void etcd_stream_free(struct etcd_stream *stream)
{
    if (stream)
        stream_release(stream);
    free(stream);
}
