#include "tests/unit/common/bus_fixture.h"

#include "common/bus/frame.h"

#include "tests/support/lib/ports.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

struct loop *loop;
char url[64];
struct sockaddr_in tcp_address;
struct bus_server *server;
struct bus_client *client;
unsigned ups, downs, replied, timed_out, gone, not_sent, requests, parted, refused;
uint64_t silence_ms_max;
const struct tls *tls;
void (*on_cast)(void *context, uint16_t type, struct wire_reader *body);
char last_refusal[BUS_REFUSAL_BYTES_MAX];
char last_reply[16];
static uint64_t welcome_epoch;

int on_hello(void *context, struct wire_reader *body, uint32_t *ret_peer, struct buffer *welcome,
             struct error *error)
{
    (void)context;
    if (wire_get_u8(body) != 'h')
        return error_set(error, -EPROTO, "not h");
    *ret_peer = 5;
    wire_put_u64(welcome, welcome_epoch);
    return 0;
}

void on_request(void *context, struct bus_request *request)
{
    struct buffer reply = {0};
    (void)context;
    requests++;
    ck_assert_uint_eq(request->peer, 5);
    if (request->type == TYPE_ECHO) {
        buffer_append(&reply, request->body.at, request->body.left);
        bus_reply(&request->route, TYPE_REPLY, &reply);
    }
    buffer_free(&reply);
}

int on_welcome(void *context, struct wire_reader *body, uint64_t *ret_epoch)
{
    (void)context;
    *ret_epoch = wire_get_u64(body);
    return wire_finished(body) ? 0 : -EPROTO;
}

static void on_disconnected(void *context, uint32_t peer, uint64_t link)
{
    (void)link;
    (void)context;
    ck_assert_uint_eq(peer, 5);
    parted++;
}

void on_refused(void *context, const char *text)
{
    (void)context;
    refused++;
    snprintf(last_refusal, sizeof(last_refusal), "%s", text);
}

void on_up(void *context)
{
    (void)context;
    ups++;
}

void on_down(void *context)
{
    (void)context;
    downs++;
}

int last_dial_failure;

static void on_dial_failed(void *context, int code)
{
    (void)context;
    last_dial_failure = code;
}

void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    (void)context;
    if (end == BUS_REPLIED) {
        ck_assert_uint_eq(type, TYPE_REPLY);
        snprintf(last_reply, sizeof(last_reply), "%.*s", (int)body->left, (const char *)body->at);
    }
    replied += end == BUS_REPLIED;
    timed_out += end == BUS_TIMED_OUT;
    gone += end == BUS_PEER_GONE;
    not_sent += end == BUS_NOT_SENT;
}

void start_server(uint64_t epoch)
{
    struct error error = {""};
    struct bus_server_options options = {.loop = loop,
                                         .url = url,
                                         .epoch = epoch,
                                         .tls = tls,
                                         .on_hello = on_hello,
                                         .on_request = on_request,
                                         .on_disconnected = on_disconnected,
                                         .on_refused = on_refused,
                                         .silence_ms_max = silence_ms_max};
    welcome_epoch = epoch;
    ck_assert_msg(bus_server_new(&server, &options, &error) == 0, "%s", error.text);
}

void start_client(void)
{
    struct error error = {""};
    struct bus_client_options options = {.loop = loop,
                                         .url = url,
                                         .hello = (const uint8_t *)"h",
                                         .hello_bytes = 1,
                                         .tls = tls,
                                         .on_welcome = on_welcome,
                                         .on_refused = on_refused,
                                         .on_up = on_up,
                                         .on_down = on_down,
                                         .on_dial_failed = on_dial_failed,
                                         .on_cast = on_cast};
    ck_assert_msg(bus_client_new(&client, &options, &error) == 0, "%s", error.text);
}

void start_loop(void)
{
    ck_assert_int_eq(loop_new(&loop), 0);
    snprintf(url, sizeof(url), "ipc:///tmp/conure-test-bus-%d.sock", getpid());
}

int tcp_listen(void)
{
    socklen_t bytes = sizeof(tcp_address);
    int on = 1, fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&tcp_address, sizeof(tcp_address)), 0);
    ck_assert_int_eq(listen(fd, 128), 0);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&tcp_address, &bytes), 0);
    return fd;
}

void start_tcp_loop(void)
{
    ck_assert_int_eq(loop_new(&loop), 0);
    tcp_address =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    tcp_address.sin_port = htons(free_port());
    snprintf(url, sizeof(url), "tcp://127.0.0.1:%u", ntohs(tcp_address.sin_port));
}

int call(uint16_t type, const char *text, uint64_t wait_ms)
{
    struct buffer body = {0};
    buffer_append(&body, text, strlen(text));
    int code = bus_call(client, type, &body, clock_monotonic_ms() + wait_ms, on_reply, NULL);
    buffer_free(&body);
    return code;
}

void finish(void)
{
    bus_client_free(client);
    bus_server_free(server);
    loop_free(loop);
    unlink(url + strlen("ipc://"));
}

/* ---- peers that are not the bus ---- */

static struct sockaddr_un raw_address(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    snprintf(address.sun_path, sizeof(address.sun_path), "%s", url + strlen("ipc://"));
    return address;
}

int raw_connect(void)
{
    struct sockaddr_un address = raw_address();
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    WAIT_FOR(connect(fd, (struct sockaddr *)&address, sizeof(address)) == 0);
    return fd;
}

int raw_listen(void)
{
    struct sockaddr_un address = raw_address();
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    unlink(address.sun_path);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    ck_assert_int_eq(listen(fd, 8), 0);
    return fd;
}

size_t raw_encode(uint8_t into[FRAME_HEADER_BYTES + 64], uint16_t type, uint64_t correlation,
                  uint64_t epoch, const char *body)
{
    struct frame frame = {.type = type,
                          .correlation = correlation,
                          .epoch = epoch,
                          .body = (const uint8_t *)body,
                          .body_bytes = (uint32_t)strlen(body)};
    frame_encode_header(&frame, into);
    memcpy(into + FRAME_HEADER_BYTES, body, strlen(body));
    return FRAME_HEADER_BYTES + strlen(body);
}

void raw_send(int fd, uint16_t type, uint64_t correlation, uint64_t epoch, const char *body)
{
    uint8_t bytes[FRAME_HEADER_BYTES + 64];
    size_t length = raw_encode(bytes, type, correlation, epoch, body);
    for (size_t i = 0; i < length; i++)
        ck_assert_int_eq(send(fd, bytes + i, 1, MSG_NOSIGNAL), 1); /* byte by byte */
}

bool raw_receive(int fd, void *into, size_t bytes)
{
    return recv(fd, into, bytes, MSG_DONTWAIT | MSG_PEEK) == (ssize_t)bytes &&
           recv(fd, into, bytes, MSG_DONTWAIT) == (ssize_t)bytes;
}

int raw_welcome(int listener)
{
    uint8_t hello[FRAME_HEADER_BYTES + 1];
    int fd = -1;
    WAIT_FOR((fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0);
    WAIT_FOR(raw_receive(fd, hello, sizeof(hello)));
    raw_send(fd, FRAME_TYPE_WELCOME, wire_load_u64(hello + 8), 0, "epoch 11");
    return fd;
}

bool raw_is_closed(int fd)
{
    char byte;
    ssize_t got = recv(fd, &byte, 1, MSG_DONTWAIT);
    return got == 0 || (got < 0 && errno == ECONNRESET);
}
