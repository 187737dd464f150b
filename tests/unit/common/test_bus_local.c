/* Which connections have local frames (common/bus/frame.h), and how their large bodies travel. */
#include "tests/unit/common/bus_fixture.h"

#include <sys/socket.h>
#include <unistd.h>

static struct frame receive_frame(int fd, size_t body_bytes)
{
    static uint8_t bytes[FRAME_HEADER_BYTES + 8];
    struct frame frame;
    WAIT_FOR(raw_receive(fd, bytes, FRAME_HEADER_BYTES + body_bytes));
    ck_assert_int_eq(frame_decode(bytes, FRAME_HEADER_BYTES + body_bytes, &frame), 0);
    return frame;
}

/* Whether WELCOME and a reply are local. */
static bool server_is_local(int fd)
{
    raw_send(fd, FRAME_TYPE_HELLO, 1, 0, "h");
    bool is_local = receive_frame(fd, 8).is_local;
    raw_send(fd, TYPE_ECHO, 2, 11, "abc");
    ck_assert(receive_frame(fd, 3).is_local == is_local);
    close(fd);
    finish();
    return is_local;
}

START_TEST(test_server_is_local_on_a_unix_socket)
{
    start_loop();
    start_server(11);
    ck_assert(server_is_local(raw_connect()));
}
END_TEST

START_TEST(test_server_is_not_local_over_tcp)
{
    start_tcp_loop();
    start_server(11);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&tcp_address, sizeof(tcp_address)), 0);
    ck_assert(!server_is_local(fd));
}
END_TEST

static uint16_t unchanged(uint16_t type, struct wire_reader *body, struct buffer *space)
{
    (void)body, (void)space;
    return type;
}

static int on_old_hello(void *context, struct wire_reader *body, uint32_t *ret_peer,
                        struct buffer *welcome, struct error *error)
{
    static const struct bus_converter converter = {unchanged, unchanged};
    bus_server_convert_client(server, &converter);
    return on_hello(context, body, ret_peer, welcome, error);
}

START_TEST(test_server_is_not_local_for_an_earlier_release)
{
    start_loop();
    struct bus_server_options options = {
        .loop = loop, .url = url, .epoch = 11, .on_hello = on_old_hello, .on_request = on_request};
    ck_assert_int_eq(bus_server_new(&server, &options, NULL), 0);
    ck_assert(!server_is_local(raw_connect()));
}
END_TEST

/* The server is upgraded, and downgraded again. */
START_TEST(test_client_follows_each_server)
{
    start_loop();
    int listener = raw_listen(), fd = -1;
    start_client();
    for (unsigned round = 1; round <= 3; round++) {
        uint8_t bytes[FRAME_HEADER_BYTES + 8] = {0};
        struct frame welcome = {.type = FRAME_TYPE_WELCOME,
                                .body = bytes + FRAME_HEADER_BYTES,
                                .body_bytes = 8,
                                .is_local = round == 2};
        WAIT_FOR((fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0);
        struct frame frame;
        for (frame = receive_frame(fd, 1); frame.type == FRAME_TYPE_HELLO;
             frame = receive_frame(fd, 1)) {
            ck_assert(!frame.is_local);
            welcome.correlation = frame.correlation;
            frame_encode_header(&welcome, bytes);
            ck_assert_int_eq(send(fd, bytes, sizeof(bytes), 0), sizeof(bytes));
            WAIT_FOR(!call(TYPE_ECHO, "a", 60000) ||
                     recv(fd, bytes, 1, MSG_DONTWAIT | MSG_PEEK) == 1);
        }
        ck_assert(frame.is_local == welcome.is_local);
        close(fd);
        WAIT_FOR(downs == round);
    }
    close(listener);
    finish();
}
END_TEST

/* Around the sizes that are copied, that fit the socket, and whose memory is kept. */
static const size_t sizes[] = {65537, 1,       65536, 100000, 100000, 500000,
                               3,     3000000, 70000, 2,      1500000};
#define SIZES_COUNT (sizeof(sizes) / sizeof(*sizes))

static void fill(struct buffer *body, unsigned number)
{
    body->length = 0;
    for (size_t i = 0; i < sizes[number % SIZES_COUNT]; i++)
        wire_put_u8(body, (uint8_t)((i + number) % 251));
}

static void on_echo(void *expected, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    ck_assert(end == BUS_REPLIED && type == TYPE_REPLY);
    fill(expected, replied++);
    ck_assert(!bytes_compare(buffer_bytes(expected), (struct bytes){body->at, body->left}));
}

START_TEST(test_large_body_leaves_at_once_and_its_memory_returns)
{
    struct buffer body = {0}, expected = {0};
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    fill(&body, 0);
    const uint8_t *bytes = body.bytes;
    ck_assert_int_eq(bus_call(client, TYPE_ECHO, &body, UINT64_MAX, on_echo, &expected), 0);
    ck_assert(!bus_client_unsent_bytes(client) && !body.length && body.bytes == bytes);
    WAIT_FOR(replied == 1);
    buffer_free(&body);
    buffer_free(&expected);
    finish();
}
END_TEST

/* The caller overwrites its buffer at once, also when the socket has taken only a part. */
START_TEST(test_large_bodies_keep_their_order_and_content)
{
    struct buffer body = {0}, expected = {0};
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (unsigned burst = 1, sent = 0; burst <= 8; burst++) {
        for (unsigned i = 0; i < burst; i++) {
            fill(&body, sent++);
            ck_assert_int_eq(bus_call(client, TYPE_ECHO, &body, UINT64_MAX, on_echo, &expected), 0);
        }
        WAIT_FOR(replied == sent);
    }
    buffer_free(&body);
    buffer_free(&expected);
    finish();
}
END_TEST

UNIT_MAIN("bus_local", test_server_is_local_on_a_unix_socket, test_server_is_not_local_over_tcp,
          test_server_is_not_local_for_an_earlier_release, test_client_follows_each_server,
          test_large_body_leaves_at_once_and_its_memory_returns,
          test_large_bodies_keep_their_order_and_content)
