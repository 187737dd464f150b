/* A client of HTTP/2 that sends any frames, well-formed or not, in any order, while the routes answer,
 * wait or take bodies in parts. No input may break the server, and afterwards nothing is left of it.
 *
 * The input is a list of steps: the first byte of each chooses a frame, or something that the routes,
 * the client or the time do. */
#include "tests/search/fuzz/scratch.h"

#include "httpd/http/exchange.h"
#include "httpd/http/http2.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

#define REQUIRE(condition)                                                                         \
    do {                                                                                           \
        if (!(condition))                                                                          \
            abort();                                                                               \
    } while (0)

static struct server server;
static struct config config = {.value_bytes_max = 1000};
static struct request_list held;
static int client_fd;
static bool is_deaf;
static uint8_t next_id;

/* ---- routes ---- */

static void serve_echo(struct request *request)
{
    struct buffer message = {0};
    buffer_append(&message, request->body.bytes, request->body.length);
    buffer_append(&request->trailers, "grpc-status: 0\r\n", 16);
    request_answer(request, HTTP_OK, reply_grpc(&message));
}

static void hold(struct request *request)
{
    request_move(request, &held);
}

static enum stream_outcome render(struct stream *stream)
{
    const struct request *request = stream->request;
    if (!request->body.length)
        return request->has_whole_body ? STREAM_END : STREAM_WAIT;
    if (request->body.bytes[0] == 'b')
        return STREAM_BROKEN;
    buffer_append(&stream->text, request->body.bytes, request->body.length);
    request_use_body(stream->request, request->body.length);
    return STREAM_TEXT;
}

static void free_stream(struct stream *stream)
{
    buffer_free(&stream->text);
    free(stream);
}

static void on_body(struct request *request)
{
    if (request->answer.stream)
        stream_wake(request->answer.stream);
}

static void talk(struct request *request)
{
    struct stream *stream = memory_new_zeroed(1, sizeof(*stream));
    *stream = (struct stream){.request = request, .render = render, .free = free_stream};
    request_answer(request, HTTP_OK, reply_grpc_stream(stream));
    request->on_body = on_body;
}

static void take_body(struct request *request)
{
    request->on_body = on_body;
    request_move(request, &held);
}

static const char *const none[] = {NULL};
static const struct route routes[] = {
    {"/a", ROUTE_EXACT, METHOD_POST | METHOD_GET, ACCESS_EVERYONE, none, 100, NULL, serve_echo},
    {"/b", ROUTE_EXACT, METHOD_POST | METHOD_GET, ACCESS_EVERYONE, none, 100, NULL, hold},
    {"/c", ROUTE_EXACT, METHOD_POST, ACCESS_EVERYONE, none, 100, NULL, talk, true},
    {"/d", ROUTE_EXACT, METHOD_POST, ACCESS_EVERYONE, none, 100, NULL, take_body, true},
    {NULL},
};

static int allow(struct request *request, struct problem *problem)
{
    (void)request, (void)problem;
    return 0;
}

static bool always(const struct request *request)
{
    (void)request;
    return true;
}

/* ---- the server ---- */

static void at_turn_end(void *context)
{
    (void)context;
    server_run(&server);
    server_finish_turn(&server);
}

static void open_server(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct error error;
    int fd = socket(AF_UNIX, SOCK_STREAM, 0);
    REQUIRE(!bind(fd, (const struct sockaddr *)&address, sizeof(sa_family_t)) && !listen(fd, 1));
    REQUIRE(!loop_new(&server.loop));
    server.config = &config;
    server.routes = routes;
    server.authorize = allow;
    server.is_still_authorized = always;
    server.http2 = &http2_functions;
    REQUIRE(!server_open(&server, fd, &error));
    loop_at_turn_end(server.loop, at_turn_end, NULL);
    TAILQ_INIT(&held);
}

static void turn(void)
{
    static char received[1u << 16];
    loop_turn(server.loop, 0);
    if (!is_deaf)
        (void)recv(client_fd, received, sizeof(received), MSG_DONTWAIT);
}

/* ---- steps ---- */

/* The head of a request. */
static void send_head(struct script *script)
{
    /* POST, http, and the paths /a to /d; GET; the end of a body without a path */
    static const char *const heads[] = {
        "\x83\x86\x04\x02/a\x41\x01z", "\x83\x86\x04\x02/b\x41\x01z", "\x83\x86\x04\x02/c\x41\x01z",
        "\x83\x86\x04\x02/d\x41\x01z", "\x82\x86\x04\x02/a\x41\x01z", "\x83"};
    uint8_t frame[9 + 16] = {0, 0, 0, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS};
    const char *head = heads[script_next(script, 1) % 6];
    frame[2] = (uint8_t)strlen(head);
    frame[4] ^= (uint8_t)(script_next(script, 1) % 8);
    frame[8] = next_id;
    next_id = (uint8_t)(next_id + 2);
    memcpy(frame + 9, head, frame[2]);
    (void)send(client_fd, frame, 9u + frame[2], MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void send_frame(struct script *script, uint8_t type)
{
    uint8_t frame[9 + 256] = {0, 0, (uint8_t)script_next(script, 1), type};
    frame[4] = (uint8_t)script_next(script, 1);
    frame[8] = (uint8_t)(script_next(script, 1) % 16);
    for (size_t i = 0; i < frame[2]; i++)
        frame[9 + i] = (uint8_t)script_next(script, 1);
    (void)send(client_fd, frame, 9u + frame[2], MSG_NOSIGNAL | MSG_DONTWAIT);
}

static void answer_held(struct request *request)
{
    struct buffer empty = {0};
    if (request && !request_has_answer(request))
        request_answer(request, HTTP_OK, reply_grpc(&empty));
}

static void let_time_pass(uint32_t seconds)
{
    struct connection *connection = TAILQ_FIRST(&server.connections);
    struct loop_timer *timer = &server.http2_timer;
    struct exchange *exchange;
    if (!connection || !connection->http2)
        return;
    connection->http2->received_ms -= 1000u * seconds;
    connection->http2->outbox.sent_ms -= 1000u * seconds;
    connection->http2->heading_ms -= 1000u * seconds;
    connection->idle_since_ms -= 10000u * seconds;
    TAILQ_FOREACH(exchange, &connection->http2->open, link)
    {
        exchange->sent_ms -= 1000u * seconds;
        exchange->started_ms -= 1000u * seconds;
    }
    loop_timer_set(server.loop, timer, loop_now_ms(server.loop), timer->fn, timer->context);
}

static void step(struct script *script)
{
    uint32_t kind = script_next(script, 1) % 24;
    struct connection *connection = TAILQ_FIRST(&server.connections);
    struct request *request = TAILQ_FIRST(&held);
    if (kind < 10)
        send_frame(script, (uint8_t)kind);
    else if (kind < 13)
        turn();
    else if (kind == 13)
        answer_held(request);
    else if (kind == 14 && request)
        request_use_body(request, request->on_body ? request->body.length : 0);
    else if (kind == 15)
        is_deaf = !is_deaf;
    else if (kind == 16)
        let_time_pass(script_next(script, 1));
    else if (kind == 17 && connection && connection->http2)
        http2_functions.leave(connection);
    else if (kind == 18 && connection && connection_is_idle(connection))
        connection_end_if_idle(connection);
    else
        send_head(script);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t length)
{
    static const char preface[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
    const struct sockaddr address = {.sa_family = AF_UNIX};
    struct script script = {bytes, bytes + length};
    int fds[2];
    if (!server.loop)
        open_server();
    REQUIRE(!socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds));
    REQUIRE(connection_new(&server, fds[0], &address));
    client_fd = fds[1];
    is_deaf = false;
    next_id = 1;
    REQUIRE(send(client_fd, preface, sizeof(preface) - 1, 0) == sizeof(preface) - 1);
    while (script.at < script.end)
        step(&script);
    turn();
    close(client_fd);
    for (unsigned i = 0; i < 100 && !TAILQ_EMPTY(&server.connections); i++)
        loop_turn(server.loop, 0);
    REQUIRE(TAILQ_EMPTY(&server.connections) && TAILQ_EMPTY(&held));
    REQUIRE(!server.streams_count && !server.bodies_bytes &&
            !share_own()->figures.now.response_bytes);
    REQUIRE(!server.sockets_count && !server.admission.regular_count && !server.lingering_count);
    return 0;
}
