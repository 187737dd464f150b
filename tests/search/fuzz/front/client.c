#include "tests/search/fuzz/front/client.h"

#include "httpd/http/connection.h"
#include "tests/search/fuzz/front/call.h"
#include "tests/search/fuzz/front/world.h"

#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SLOTS_MAX 10u
#define PIECE_BYTES_MAX (16u << 10)

struct slot {
    struct fuzz_call call;
    bool is_used;
    bool is_shut; /* its window is not opened again */
    int32_t id;
};

struct client {
    int fd; /* 0: not connected */
    bool is_reader;
    uint64_t deaf_until_ms, mute_until_ms;
    struct buffer input, output;
    nghttp2_session *session; /* NULL: HTTP/1.1 */
    struct chunks chunks;
    unsigned slots_count;
    struct slot slots[SLOTS_MAX];
};

static struct server *front_server;
static struct client clients[CLIENTS_MAX];
static unsigned clients_count, readers_count;

static void end_slot(struct slot *slot, enum outcome outcome)
{
    REQUIRE(slot->is_used, "a request has ended twice");
    call_close(&slot->call, outcome);
    slot->is_used = false;
}

/* ---- HTTP/1.1 ---- */

static void submit_1(struct client *client, const struct fuzz_call *call)
{
    struct buffer *output = &client->output;
    bool is_chunked = call->body.length && world_one_in(4);
    buffer_printf(output, "%s %s HTTP/1.1\r\nHost: localhost\r\n", call->method, call->path);
    if (call->token[0])
        buffer_printf(output, "Authorization: %s\r\n", call->token);
    buffer_printf(output,
                  is_chunked ? "Transfer-Encoding: chunked\r\n\r\n%zx\r\n"
                             : "Content-Length: %zu\r\n\r\n",
                  call->body.length);
    buffer_append(output, call->body.bytes, call->body.length);
    if (is_chunked)
        buffer_printf(output, "\r\n0\r\n\r\n");
    client->chunks = (struct chunks){0};
}

/* Returns whether the body is complete. */
static bool take_body(struct client *client, struct fuzz_call *call)
{
    const char *length = find_text(&call->fields, "Content-Length:");
    const uint8_t *at = client->input.bytes, *data;
    size_t left = client->input.length, data_bytes;
    enum chunks_outcome outcome;
    client->input.length = 0;
    if (length) {
        size_t expected = strtoul(strchr(length, ' '), NULL, 10);
        buffer_append(&call->received, at, left);
        call_require(call, call->received.length <= expected, "bytes after the response");
        return call->received.length == expected;
    }
    while ((outcome = chunks_read(&client->chunks, &at, &left, &data, &data_bytes)) == CHUNKS_DATA)
        buffer_append(&call->received, data, data_bytes);
    call_require(call, outcome != CHUNKS_INVALID && !left, "invalid chunks");
    return outcome == CHUNKS_END;
}

/* Returns false if the connection ends. */
static bool use_1(struct client *client)
{
    struct fuzz_call *call = &client->slots->call;
    const char *begin = (const char *)client->input.bytes;
    REQUIRE(client->slots->is_used, "a response without a request");
    if (!call->status) {
        const char *end = find_text(&client->input, "\r\n\r\n");
        if (!end)
            return true;
        call->status = (unsigned)strtoul(begin + strlen("HTTP/1.1"), NULL, 10);
        buffer_append(&call->fields, begin, (size_t)(end + 4 - begin));
        drop_front(&client->input, call->fields.length);
    }
    if (!take_body(client, call))
        return true;
    bool closes = find_text(&call->fields, "Connection: close");
    end_slot(client->slots, call_outcome(call));
    return !closes;
}

/* ---- HTTP/2 ---- */

static struct slot *find_slot(struct client *client, int32_t id)
{
    for (unsigned i = 0; i < client->slots_count; i++)
        if (client->slots[i].is_used && client->slots[i].id == id)
            return &client->slots[i];
    return NULL;
}

static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_bytes, const uint8_t *value, size_t value_bytes, uint8_t flags,
                     void *context)
{
    struct slot *slot = find_slot(context, frame->hd.stream_id);
    (void)session, (void)name_bytes, (void)value_bytes, (void)flags;
    if (slot)
        buffer_printf(&slot->call.fields, "%s: %s\n", name, value);
    if (slot && name[0] == ':')
        slot->call.status = (unsigned)strtoul((const char *)value, NULL, 10);
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *bytes,
                   size_t length, void *context)
{
    struct slot *slot = find_slot(context, id);
    (void)flags;
    if (slot)
        buffer_append(&slot->call.received, bytes, length);
    return slot && slot->is_shut ? nghttp2_session_consume_connection(session, length)
                                 : nghttp2_session_consume(session, id, length);
}

static int on_close(nghttp2_session *session, int32_t id, uint32_t code, void *context)
{
    struct slot *slot = find_slot(context, id);
    (void)session;
    if (!slot)
        return 0;
    call_require(&slot->call, code != NGHTTP2_PROTOCOL_ERROR, "a protocol error");
    end_slot(slot, code == NGHTTP2_REFUSED_STREAM ? OUTCOME_NO_STREAM
                   : code                         ? OUTCOME_UNKNOWN
                                                  : call_outcome(&slot->call));
    return 0;
}

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *into, size_t bytes_max,
                         uint32_t *flags, nghttp2_data_source *source, void *context)
{
    struct slot *slot = find_slot(context, id);
    (void)session, (void)source;
    if (!slot || !slot->call.body.length)
        return NGHTTP2_ERR_DEFERRED;
    struct buffer *body = &slot->call.body;
    size_t length = body->length < bytes_max ? body->length : bytes_max;
    if (world_one_in(3))
        length = 1 + world_below(length);
    memcpy(into, body->bytes, length);
    drop_front(body, length);
    if (!body->length && (slot->call.kind != CALL_WATCH || !slot->call.is_grpc))
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)length;
}

static void submit_2(struct client *client, struct slot *slot)
{
    const struct fuzz_call *call = &slot->call;
    char timeout[16];
    snprintf(timeout, sizeof(timeout), "%um", call->timeout_ms);
    const char *const texts[][2] = {{":method", call->method},
                                    {":scheme", "http"},
                                    {":path", call->path},
                                    {":authority", "localhost"},
                                    {"content-type", call->is_grpc ? "application/grpc" : ""},
                                    {"authorization", call->token},
                                    {"grpc-timeout", call->timeout_ms ? timeout : ""}};
    nghttp2_nv fields[COUNT(texts)];
    size_t count = 0;
    for (unsigned i = 0; i < COUNT(texts); i++)
        if (texts[i][1][0])
            fields[count++] = (nghttp2_nv){(uint8_t *)texts[i][0], (uint8_t *)texts[i][1],
                                           strlen(texts[i][0]), strlen(texts[i][1])};
    slot->is_shut = !client->is_reader && world_one_in(3);
    slot->id = nghttp2_submit_request(client->session, NULL, fields, count,
                                      &(nghttp2_data_provider){.read_callback = read_body}, NULL);
    REQUIRE(slot->id > 0, "cannot submit a request");
}

static void open_session(struct client *client)
{
    nghttp2_session_callbacks *callbacks = NULL;
    nghttp2_option *options = NULL;
    nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 1024u << world_below(8)};
    if (!client->is_reader && world_one_in(8))
        window.value = 0;
    REQUIRE(!nghttp2_session_callbacks_new(&callbacks) && !nghttp2_option_new(&options),
            "no memory");
    nghttp2_option_set_no_auto_window_update(options, 1);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    REQUIRE(!nghttp2_session_client_new2(&client->session, callbacks, client, options) &&
                !nghttp2_submit_settings(client->session, 0, &window, 1),
            "no memory");
    nghttp2_session_callbacks_del(callbacks);
    nghttp2_option_del(options);
    client->slots_count = 1 + world_below(SLOTS_MAX);
}

/* ---- connections ---- */

static void connect_client(struct client *client)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fds[2], space = 2048 << world_below(3);
    REQUIRE(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) &&
                !setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &space, sizeof(space)) &&
                connection_new(front_server, fds[0], (struct sockaddr *)&address),
            "cannot connect");
    *client = (struct client){
        .fd = fds[1], .is_reader = client < clients + readers_count, .slots_count = 1};
    if (fuzz_front.has_http2 && !world_one_in(3))
        open_session(client);
}

static void disconnect(struct client *client)
{
    for (unsigned i = 0; i < client->slots_count; i++)
        if (client->slots[i].is_used)
            end_slot(&client->slots[i], OUTCOME_UNKNOWN);
    nghttp2_session_del(client->session);
    buffer_free(&client->input);
    buffer_free(&client->output);
    close(client->fd);
    client->fd = 0;
}

static size_t random_piece(void)
{
    return 1 + world_below(world_one_in(4) ? 40 : PIECE_BYTES_MAX);
}

static void send_piece(struct client *client)
{
    struct buffer *output = &client->output;
    const uint8_t *frame;
    ssize_t count;
    while (client->session && (count = nghttp2_session_mem_send(client->session, &frame)) > 0)
        buffer_append(output, frame, (size_t)count);
    if (!output->length || clock_monotonic_ms() < client->mute_until_ms)
        return;
    size_t length = random_piece();
    count = send(client->fd, output->bytes, length < output->length ? length : output->length,
                 MSG_NOSIGNAL);
    drop_front(output, count > 0 ? (size_t)count : 0);
    world.moves += count > 0;
    if (!client->is_reader && output->length && world_one_in(20))
        client->mute_until_ms = clock_monotonic_ms() + world_below(HTTPD_STALL_MS);
}

/* Returns false if the connection ends, like the next function. */
static bool receive_piece(struct client *client)
{
    if (clock_monotonic_ms() < client->deaf_until_ms)
        return true;
    uint8_t *into = buffer_reserve(&client->input, PIECE_BYTES_MAX);
    ssize_t count = recv(client->fd, into, random_piece(), 0);
    if (count <= 0)
        return count < 0 && errno == EAGAIN;
    world.moves++;
    if (!client->is_reader && world_one_in(15))
        client->deaf_until_ms =
            clock_monotonic_ms() +
            world_below(world_one_in(5) ? 2 * HTTPD_SEND_MS_MAX : 2 * HTTPD_STALL_MS);
    if (client->session) {
        REQUIRE(nghttp2_session_mem_recv(client->session, into, (size_t)count) == count,
                "invalid frames");
        return true;
    }
    client->input.length += (size_t)count;
    return use_1(client);
}

static bool begin_or_cancel(struct client *client, struct slot *slot)
{
    if (slot->is_used) {
        bool is_impatient = !world.is_ending && world_one_in(client->session ? 300 : 1500);
        if (!call_is_satisfied(&slot->call) && !is_impatient)
            return true;
        slot->call.may_fail = true;
        end_slot(slot, OUTCOME_UNKNOWN);
        return client->session &&
               !nghttp2_submit_rst_stream(client->session, 0, slot->id, NGHTTP2_CANCEL);
    }
    if (world.is_ending || !world_one_in(8))
        return true;
    slot->is_used = true;
    call_open(&slot->call, client->session && !world_one_in(5), !client->is_reader);
    if (client->session)
        submit_2(client, slot);
    else
        submit_1(client, &slot->call);
    return true;
}

/* ---- all clients ---- */

void clients_open(struct server *server)
{
    front_server = server;
    clients_count =
        world_one_in(4) ? 1 + world_below(4) : CLIENTS_MAX - world_below(CLIENTS_MAX / 2);
    readers_count = 1 + world_below(clients_count);
}

void clients_step(void)
{
    for (struct client *client = clients; client < clients + clients_count; client++) {
        if (!client->fd && !world.is_ending)
            connect_client(client);
        if (!client->fd || world_one_in(3))
            continue;
        bool stays = client->is_reader || world.is_ending || !world_one_in(1500);
        if (stays && receive_piece(client) &&
            begin_or_cancel(client, &client->slots[world_below(client->slots_count)]))
            send_piece(client);
        else
            disconnect(client);
    }
}

const struct fuzz_call *clients_find_waiting(void)
{
    for (unsigned i = 0; i < readers_count; i++)
        for (unsigned k = 0; k < SLOTS_MAX; k++)
            if (clients[i].slots[k].is_used)
                return &clients[i].slots[k].call;
    return NULL;
}

void clients_close(void)
{
    for (unsigned i = 0; i < clients_count; i++)
        if (clients[i].fd)
            disconnect(&clients[i]);
}
