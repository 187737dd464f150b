#include "tests/unit/httpd/http2_client.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define FIELDS_MAX 120u

/* ---- what arrives ---- */

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *context)
{
    struct http2_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    (void)flags, (void)context;
    if (call)
        buffer_printf(call->has_head ? &call->trailers : &call->head, "%.*s: %.*s\n",
                      (int)name_bytes, (const char *)name, (int)value_bytes, (const char *)value);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t length, void *context)
{
    struct http2_call *call = nghttp2_session_get_stream_user_data(session, id);
    (void)flags;
    ((struct http2_client *)context)->data_bytes += length;
    if (call)
        buffer_append(&call->answer, bytes, length);
    return 0;
}

static int on_frame(nghttp2_session *session, const nghttp2_frame *frame, void *context)
{
    struct http2_client *client = context;
    struct http2_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (frame->hd.type == NGHTTP2_PING && frame->hd.flags & NGHTTP2_FLAG_ACK) {
        client->pongs++;
        client->bytes_before_pong = client->data_bytes;
    }
    if (frame->hd.type == NGHTTP2_GOAWAY) {
        client->last_id = frame->goaway.last_stream_id;
        client->goaway = frame->goaway.error_code;
    }
    if (frame->hd.type == NGHTTP2_HEADERS && call)
        call->has_head = true;
    return 0;
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *context)
{
    struct http2_client *client = context;
    struct http2_call *call = nghttp2_session_get_stream_user_data(session, id);
    if (!call)
        return 0;
    call->has_ended = true;
    call->code = code;
    client->ended++;
    return 0;
}

/* ---- the connection ---- */

static int connect_to(uint16_t port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

void http2_client_open(struct http2_client *client, struct fixture *fixture, uint32_t window)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *options;
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window}};
    *client = (struct http2_client){.fixture = fixture, .last_id = -1};
    client->fd = connect_to(fixture->port);
    ck_assert_int_eq(nghttp2_session_callbacks_new(&callbacks), 0);
    ck_assert_int_eq(nghttp2_option_new(&options), 0);
    nghttp2_option_set_peer_max_concurrent_streams(options, 100000);
    nghttp2_option_set_no_auto_window_update(options, window > 0);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    ck_assert_int_eq(nghttp2_session_client_new2(&client->session, callbacks, client, options), 0);
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    ck_assert_int_eq(nghttp2_submit_settings(client->session, 0, settings, window ? 1 : 0), 0);
}

void http2_client_close(struct http2_client *client)
{
    nghttp2_session_del(client->session);
    if (client->tls) {
        gnutls_deinit(client->tls);
        gnutls_certificate_free_credentials(client->trust);
    }
    buffer_free(&client->sent);
    close(client->fd);
}

static void write_sent(struct http2_client *client)
{
    struct buffer *sent = &client->sent;
    ssize_t count = send(client->fd, sent->bytes, sent->length, MSG_NOSIGNAL);
    if (count > 0) {
        sent->length -= (size_t)count;
        memmove(sent->bytes, sent->bytes + count, sent->length);
    }
}

static ssize_t on_push(gnutls_transport_ptr_t sent, const void *bytes, size_t length)
{
    buffer_append(sent, bytes, length);
    return (ssize_t)length;
}

static ssize_t on_pull(gnutls_transport_ptr_t fd, void *into, size_t length)
{
    return recv(*(const int *)fd, into, length, 0);
}

static void handshake_turn(struct http2_client *client)
{
    write_sent(client);
    loop_turn(client->fixture->front.loop, 1);
}

void http2_client_use_tls(struct http2_client *client)
{
    ck_assert_int_eq(gnutls_certificate_allocate_credentials(&client->trust), 0);
    ck_assert_int_eq(gnutls_init(&client->tls, GNUTLS_CLIENT | GNUTLS_NONBLOCK), 0);
    ck_assert_int_eq(gnutls_set_default_priority(client->tls), 0);
    ck_assert_int_eq(gnutls_credentials_set(client->tls, GNUTLS_CRD_CERTIFICATE, client->trust), 0);
    gnutls_transport_set_ptr2(client->tls, &client->fd, &client->sent);
    gnutls_transport_set_push_function(client->tls, on_push);
    gnutls_transport_set_pull_function(client->tls, on_pull);
    int code = GNUTLS_E_AGAIN;
    WAIT_UNTIL(code != GNUTLS_E_AGAIN,
               (handshake_turn(client), code = gnutls_handshake(client->tls)));
    ck_assert_int_eq(code, 0);
}

static void add_frame(struct http2_client *client, const uint8_t *frame, size_t length)
{
    if (!client->tls)
        buffer_append(&client->sent, frame, length);
    for (size_t at = 0; client->tls && at < length;) {
        ssize_t count = gnutls_record_send(client->tls, frame + at, length - at);
        ck_assert_int_gt(count, 0);
        at += (size_t)count;
    }
}

static void send_frames(struct http2_client *client)
{
    const uint8_t *frame;
    ssize_t length = 1;
    while (client->sent.length < 100000 && length > 0) {
        length = nghttp2_session_mem_send(client->session, &frame);
        ck_assert_int_ge(length, 0);
        add_frame(client, frame, (size_t)length);
    }
    write_sent(client);
}

/* As recv, but decrypts. A record that is not authentic fails the test. */
static ssize_t receive_records(struct http2_client *client, uint8_t *into, size_t bytes_max)
{
    size_t total = 0;
    ssize_t count = 1;
    while (count > 0 && total < bytes_max) {
        count = gnutls_record_recv(client->tls, into + total, bytes_max - total);
        total += count > 0 ? (size_t)count : 0;
    }
    ck_assert_int_ne(count, GNUTLS_E_DECRYPTION_FAILED);
    errno = EAGAIN;
    return total || count != GNUTLS_E_AGAIN ? (ssize_t)total : -1;
}

static void receive_frames(struct http2_client *client)
{
    static uint8_t bytes[1u << 18];
    ssize_t count = client->is_deaf ? -1
                    : client->tls   ? receive_records(client, bytes, sizeof(bytes))
                                    : recv(client->fd, bytes, sizeof(bytes), 0);
    if (count > 0)
        ck_assert_int_eq(nghttp2_session_mem_recv(client->session, bytes, (size_t)count), count);
    else if (!count || (!client->is_deaf && errno != EAGAIN))
        client->is_closed = true;
}

void http2_client_turn(struct http2_client *client)
{
    send_frames(client);
    loop_turn(client->fixture->front.loop, 1);
    receive_frames(client);
}

void http2_client_exchange(struct http2_client *client)
{
    receive_frames(client);
    send_frames(client);
}

/* ---- calls ---- */

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *into, size_t bytes_max,
                         uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct http2_call *call = source->ptr;
    struct buffer *body = &call->body;
    size_t length = body->length < bytes_max ? body->length : bytes_max;
    (void)session, (void)id, (void)context;
    if (length)
        memcpy(into, body->bytes, length);
    body->length -= length;
    if (body->length)
        memmove(body->bytes, body->bytes + length, body->length);
    if (!body->length && call->ends_body)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    else if (!length)
        return NGHTTP2_ERR_DEFERRED;
    return (ssize_t)length;
}

static nghttp2_nv field_of(const char *name, size_t name_bytes, const char *value,
                           size_t value_bytes)
{
    return (nghttp2_nv){(uint8_t *)(uintptr_t)name, (uint8_t *)(uintptr_t)value, name_bytes,
                        value_bytes, NGHTTP2_NV_FLAG_NONE};
}

static void submit(struct http2_call *call, const char *method, const char *path,
                   const char *fields, bool has_body)
{
    nghttp2_nv all[FIELDS_MAX] = {
        field_of(":method", 7, method, strlen(method)), field_of(":scheme", 7, "http", 4),
        field_of(":path", 5, path, strlen(path)), field_of(":authority", 10, "localhost", 9)};
    nghttp2_data_provider provider = {{.ptr = call}, read_body};
    size_t count = 4;
    for (const char *line = fields; line && *line; line = strchr(line, '\n') + 1) {
        const char *colon = strstr(line, ": ");
        ck_assert_uint_lt(count, FIELDS_MAX);
        all[count++] = field_of(line, (size_t)(colon - line), colon + 2,
                                (size_t)(strchr(line, '\n') - colon - 2));
    }
    call->id = nghttp2_submit_request(call->client->session, NULL, all, count,
                                      has_body ? &provider : NULL, call);
    ck_assert_int_gt(call->id, 0);
}

void http2_call_begin(struct http2_call *call, struct http2_client *client, const char *method,
                      const char *path, const char *fields, const char *body)
{
    *call = (struct http2_call){.client = client, .ends_body = true};
    if (body)
        buffer_append(&call->body, body, strlen(body));
    submit(call, method, path, fields, body != NULL);
}

void http2_call_open(struct http2_call *call, struct http2_client *client, const char *path,
                     const char *fields)
{
    *call = (struct http2_call){.client = client};
    submit(call, "POST", path, fields, true);
}

void http2_call_send(struct http2_call *call, const void *bytes, size_t length, bool ends)
{
    buffer_append(&call->body, bytes, length);
    call->ends_body = ends;
    (void)nghttp2_session_resume_data(call->client->session, call->id);
}

void http2_call_cancel(struct http2_call *call)
{
    ck_assert_int_eq(nghttp2_submit_rst_stream(call->client->session, 0, call->id, NGHTTP2_CANCEL),
                     0);
}

bool http2_has_line(const struct buffer *lines, const char *line)
{
    char wanted[1024];
    int length = snprintf(wanted, sizeof(wanted), "%s\n", line);
    const uint8_t *at = memmem(lines->bytes, lines->length, wanted, (size_t)length);
    return at && (at == lines->bytes || at[-1] == '\n');
}

void http2_call_free(struct http2_call *call)
{
    buffer_free(&call->body);
    buffer_free(&call->head);
    buffer_free(&call->answer);
    buffer_free(&call->trailers);
}
