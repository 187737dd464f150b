#include "tests/unit/common/bus_fixture.h"
#include "tests/unit/injected_clock.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

START_TEST(test_bus_tcp_restarted_server_is_reached_at_once)
{
    start_tcp_loop();
    start_client();
    start_server(11);
    WAIT_FOR(ups == 1);
    for (unsigned round = 1; round <= 20; round++) {
        ck_assert_int_eq(call(TYPE_ECHO, "hello", TIMING_PATIENCE_MS), 0);
        WAIT_FOR(replied == round);
        bus_server_free(server); /* the server closes first, so its port is in TIME_WAIT */
        start_server(11 + round);
        WAIT_FOR(ups == round + 1);
    }
    finish();
}
END_TEST

START_TEST(test_bus_tcp_frames_leave_at_once)
{
    ino_t ends[2] = {0};
    start_tcp_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (int fd = 3; fd < 256; fd++) {
        int no_delay = 0;
        struct sockaddr_in address;
        struct stat status;
        socklen_t bytes = sizeof(no_delay), address_bytes = sizeof(address);
        if (getpeername(fd, (struct sockaddr *)&address, &address_bytes) < 0 ||
            address.sin_family != AF_INET)
            continue;
        ck_assert_int_eq(fstat(fd, &status), 0);
        ends[ends[0] && ends[0] != status.st_ino] = status.st_ino;
        ck_assert_int_eq(getsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &no_delay, &bytes), 0);
        ck_assert_int_eq(no_delay, 1);
    }
    ck_assert(ends[0] && ends[1]);
    finish();
}
END_TEST

START_TEST(test_bus_tcp_address_in_use_is_named)
{
    struct error error = {""};
    struct bus_server *second = NULL;
    char want[128];
    start_tcp_loop();
    start_server(11);
    struct bus_server_options options = {
        .loop = loop, .url = url, .epoch = 12, .on_hello = on_hello, .on_request = on_request};
    ck_assert_int_eq(bus_server_new(&second, &options, &error), -EADDRINUSE);
    snprintf(want, sizeof(want), "cannot listen on %s: Address already in use", url);
    ck_assert_str_eq(error.text, want);
    options.url = "tcp://no.such.host.invalid:1";
    ck_assert_int_lt(bus_server_new(&second, &options, &error), 0);
    finish();
}
END_TEST

START_TEST(test_bus_tcp_dial_code_tells_why_connecting_failed)
{
    start_tcp_loop();
    start_client();
    WAIT_FOR(bus_client_dial_code(client) == -ECONNREFUSED);
    bus_client_free(client);
    int listener = tcp_listen(); /* with a full backlog, connecting does not complete */
    ck_assert_int_eq(listen(listener, 0), 0);
    int fds[4];
    for (unsigned i = 0; i < 4; i++) {
        fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        (void)connect(fds[i], (struct sockaddr *)&tcp_address, sizeof(tcp_address));
    }
    start_client();
    WAIT_FOR(bus_client_dial_code(client) == -ETIMEDOUT);
    ck_assert_int_eq(last_dial_failure, -ETIMEDOUT);
    for (unsigned i = 0; i < 4; i++)
        close(fds[i]);
    close(listener);
    start_server(11);
    WAIT_FOR(ups == 1);
    finish();
}
END_TEST

/* The client is freed while it looks up the name, connects or sends HELLO. */
START_TEST(test_bus_tcp_client_may_be_freed_at_any_time)
{
    start_tcp_loop();
    start_server(11);
    for (unsigned i = 0; i < 300; i++) {
        uint64_t before_ms = clock_monotonic_ms();
        snprintf(url, sizeof(url), "tcp://%s:%u", i % 2 ? "localhost" : "127.0.0.1",
                 ntohs(tcp_address.sin_port));
        start_client();
        for (unsigned turns = i % 7; turns > 0; turns--)
            loop_turn(loop, 1);
        bus_client_free(client);
        TIMING_BOUND(clock_monotonic_ms() - before_ms, <, 2000);
    }
    /* A listener with a full backlog never responds. */
    struct sockaddr_in full = {.sin_family = AF_INET, .sin_addr = tcp_address.sin_addr};
    socklen_t length = sizeof(full);
    int listener = socket(AF_INET, SOCK_STREAM, 0), queued = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert(!bind(listener, (struct sockaddr *)&full, length) && !listen(listener, 0));
    ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&full, &length), 0);
    ck_assert_int_eq(connect(queued, (struct sockaddr *)&full, length), 0);
    snprintf(url, sizeof(url), "tcp://127.0.0.1:%u", ntohs(full.sin_port));
    for (unsigned i = 0; i < 20; i++) {
        uint64_t before_ms = clock_monotonic_ms();
        start_client();
        for (unsigned turns = i % 4; turns > 0; turns--)
            loop_turn(loop, 1);
        bus_client_free(client);
        TIMING_BOUND(clock_monotonic_ms() - before_ms, <, 2000);
    }
    close(queued);
    close(listener);
    client = NULL;
    finish();
}
END_TEST

/* The server accepts the connection but does not answer HELLO, as if the connection were dead. */
START_TEST(test_bus_tcp_client_reconnects_if_its_greeting_is_not_answered)
{
    int fds[3];
    start_tcp_loop();
    int listener = tcp_listen();
    uint64_t before_ms = clock_monotonic_ms();
    start_client();
    for (unsigned i = 0; i < 3; i++) {
        WAIT_FOR((fds[i] = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0);
        ck_assert_uint_ge(clock_monotonic_ms() - before_ms, 500ull * i);
    }
    for (unsigned i = 0; i < 3; i++)
        close(fds[i]);
    close(listener);
    finish();
}
END_TEST

/* Returns how many quarters of a second the client waits for the answer to its greeting. */
static unsigned greeting_quarters(int listener)
{
    uint8_t hello[FRAME_HEADER_BYTES + 1];
    unsigned quarters = 0;
    int fd = -1;
    WAIT_UNTIL((fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0, loop_turn(loop, 1));
    WAIT_FOR(raw_receive(fd, hello, sizeof(hello)));
    for (; !raw_is_closed(fd); quarters++) {
        clock_advance_us(250000);
        for (unsigned turn = 0; turn < 5; turn++)
            loop_turn(loop, 2);
    }
    close(fd);
    clock_advance_us(1000ull * LIMIT_RECONNECT_TCP_MS_MAX);
    return quarters;
}

START_TEST(test_bus_tcp_greeting_gets_more_time_after_each_timeout)
{
    start_tcp_loop();
    int listener = tcp_listen();
    clock_stop_after_ms(0);
    start_client();
    for (unsigned i = 0; i <= LIMIT_GREETING_DOUBLINGS_MAX + 1; i++) {
        unsigned expected = 4u << MIN(i, LIMIT_GREETING_DOUBLINGS_MAX);
        unsigned quarters = greeting_quarters(listener);
        ck_assert_uint_ge(quarters, expected);
        ck_assert_uint_lt(quarters, 2 * expected);
    }
    clock_resume();
    close(listener);
    finish();
}
END_TEST

/* TCP can connect a client to itself. The client then receives its own HELLO and must close the
 * connection. */
START_TEST(test_bus_tcp_connection_that_echoes_is_dropped)
{
    uint8_t bytes[FRAME_HEADER_BYTES + 1];
    start_tcp_loop();
    int listener = tcp_listen(), fd = -1;
    clock_stop_after_ms(900); /* before the timeout for HELLO */
    start_client();
    WAIT_FOR((fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0);
    WAIT_FOR(raw_receive(fd, bytes, sizeof(bytes)));
    ck_assert_int_eq(send(fd, bytes, sizeof(bytes), MSG_NOSIGNAL), sizeof(bytes));
    WAIT_FOR(raw_is_closed(fd));
    clock_resume();
    close(fd);
    close(listener);
    finish();
}
END_TEST

/* Returns a listener with a full backlog, which does not respond to the client's first attempt. The
 * kernel repeats the SYN after a second. The clock is stopped, so there is no other attempt. */
static int begin_pending_attempt(void)
{
    start_tcp_loop();
    int listener = tcp_listen(), queued = socket(AF_INET, SOCK_STREAM, 0);
    struct pollfd backlog = {.fd = listener, .events = POLLIN};
    ck_assert_int_eq(listen(listener, 0), 0);
    ck_assert_int_eq(connect(queued, (struct sockaddr *)&tcp_address, sizeof(tcp_address)), 0);
    WAIT_FOR(poll(&backlog, 1, 0) == 1);
    close(queued);
    clock_stop_after_ms(0);
    loop_turn(loop, 0); /* the client's timers begin at the loop's time */
    start_client();
    return listener;
}

START_TEST(test_bus_tcp_attempt_is_refused_later)
{
    close(begin_pending_attempt());
    WAIT_FOR(last_dial_failure == -ECONNREFUSED);
    clock_resume();
    finish();
}
END_TEST

START_TEST(test_bus_tcp_attempt_is_accepted_later)
{
    int listener = begin_pending_attempt();
    close(accept4(listener, NULL, NULL, SOCK_CLOEXEC));
    int fd = raw_welcome(listener);
    WAIT_FOR(ups == 1);
    clock_resume();
    close(fd);
    close(listener);
    finish();
}
END_TEST

/* The kernel refuses this at once, but the machine may get a route later. */
START_TEST(test_bus_tcp_address_without_a_route_is_tried_again)
{
    start_tcp_loop();
    snprintf(url, sizeof(url), "tcp://127.255.255.255:%u", ntohs(tcp_address.sin_port));
    start_client();
    for (unsigned i = 0; i < 3; i++) {
        last_dial_failure = 0;
        WAIT_FOR(last_dial_failure == -ENETUNREACH);
    }
    finish();
}
END_TEST

/* epoll reports the connection only once. */
START_TEST(test_bus_tcp_server_accepts_when_it_has_descriptors_again)
{
    struct rlimit limit;
    start_tcp_loop();
    start_server(11);
    clock_stop_after_ms(0); /* the client makes no other attempt */
    loop_turn(loop, 0);
    start_client();
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    for (unsigned turn = 0; turn < 10; turn++)
        loop_turn(loop, 1);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_uint_eq(ups, 0);
    clock_advance_us(200000);
    WAIT_FOR(ups == 1);
    clock_resume();
    finish();
}
END_TEST

UNIT_MAIN("bus_tcp", test_bus_tcp_attempt_is_refused_later, test_bus_tcp_attempt_is_accepted_later,
          test_bus_tcp_address_without_a_route_is_tried_again,
          test_bus_tcp_server_accepts_when_it_has_descriptors_again,
          test_bus_tcp_restarted_server_is_reached_at_once, test_bus_tcp_frames_leave_at_once,
          test_bus_tcp_address_in_use_is_named, test_bus_tcp_dial_code_tells_why_connecting_failed,
          test_bus_tcp_client_may_be_freed_at_any_time,
          test_bus_tcp_client_reconnects_if_its_greeting_is_not_answered,
          test_bus_tcp_greeting_gets_more_time_after_each_timeout,
          test_bus_tcp_connection_that_echoes_is_dropped)
