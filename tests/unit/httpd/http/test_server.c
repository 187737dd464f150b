/* What counts as one client, and the end of the server. */
#include "httpd/http/server.h"

#include "common/clock.h"
#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "httpd/backend/front.h"
#include "httpd/http/connection.h"
#include "httpd/http/tcp.h"
#include "tests/unit/httpd/fixture.h"
#include "tests/unit/injected_clock.h"
#include "tests/unit/unit.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

static bool is_same_network(const char *a, const char *b)
{
    uint8_t networks[2][16];
    const char *const texts[2] = {a, b};
    for (unsigned i = 0; i < 2; i++) {
        struct sockaddr_in6 six = {.sin6_family = AF_INET6};
        struct sockaddr_in four = {.sin_family = AF_INET};
        memset(networks[i], 0x55, sizeof(networks[i]));
        if (inet_pton(AF_INET6, texts[i], &six.sin6_addr) == 1)
            server_read_network((const struct sockaddr *)&six, networks[i]);
        else if (inet_pton(AF_INET, texts[i], &four.sin_addr) == 1)
            server_read_network((const struct sockaddr *)&four, networks[i]);
        else
            ck_abort_msg("%s", texts[i]);
    }
    return !memcmp(networks[0], networks[1], 16);
}

START_TEST(test_server_network_is_an_ipv4_address_or_64_bits_of_ipv6)
{
    ck_assert(is_same_network("2001:db8:1:2::1", "2001:db8:1:2:ffff:ffff:ffff:ffff"));
    ck_assert(!is_same_network("2001:db8:1:2::1", "2001:db8:1:3::1"));
    ck_assert(is_same_network("10.0.0.1", "::ffff:10.0.0.1"));
    ck_assert(!is_same_network("10.0.0.1", "10.0.0.2"));
    ck_assert(!is_same_network("::ffff:10.0.0.1", "::ffff:10.0.0.2"));
    ck_assert(!is_same_network("::1", "127.0.0.1"));
}
END_TEST

static struct fixture fixture;

/* Turns the loop until something arrives, or the server closes the connection (0). */
static ssize_t receive(int fd, char *into, size_t bytes)
{
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    for (;;) {
        ssize_t got = recv(fd, into, bytes, 0);
        if (got >= 0 || errno != EAGAIN)
            return got;
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(fixture.front.loop, 5);
    }
}

START_TEST(test_server_drain_answers_what_waits_and_closes_what_is_idle)
{
    char text[2048];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    int idle = fixture_begin(&fixture, "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
    ck_assert_int_gt(receive(idle, text, sizeof(text)), 0);
    fixture.silent = true;
    int waiting = fixture_send(
        &fixture, "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv");
    front_drain(&fixture.front);
    ck_assert_int_eq(receive(idle, text, sizeof(text)), 0);
    ssize_t length = receive(waiting, text, sizeof(text) - 1);
    ck_assert_int_gt(length, 0);
    text[length] = '\0';
    ck_assert_msg(!strncmp(text, "HTTP/1.1 504 ", 13), "%s", text);
    ck_assert_msg(strstr(text, "\r\nConnection: close\r\n"), "%s", text);
    ck_assert_msg(strstr(text, "\"outcome\":\"unknown\""), "%s", text);
    ck_assert_int_eq(receive(waiting, text, sizeof(text)), 0);
    close(idle);
    close(waiting);
    fixture_close(&fixture);
}
END_TEST

/* After "Connection: close", the client sends the requests that have no response on another connection. */
START_TEST(test_server_serves_no_pipelined_request_after_the_last_response)
{
    static const char put[] = "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\nv";
    char text[2048];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.silent = true;
    snprintf(text, sizeof(text), "%s%s", put, put);
    int fd = fixture_send(&fixture, text);
    server_drain(&fixture.front.server, NULL, NULL);
    server_expire_requests(&fixture.front.server);
    ssize_t length = receive(fd, text, sizeof(text) - 1);
    ck_assert_int_gt(length, 0);
    text[length] = '\0';
    ck_assert_msg(strstr(text, "\r\nConnection: close\r\n"), "%s", text);
    ck_assert_int_eq(receive(fd, text, sizeof(text)), 0);
    close(fd);
    WAIT_UNTIL(TAILQ_EMPTY(&fixture.front.server.connections), fixture_turn(&fixture, 1));
    ck_assert_uint_eq(fixture.calls, 1);
    fixture_close(&fixture);
}
END_TEST

START_TEST(test_server_counts_connections)
{
    char text[1024];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    int fds[3];
    for (unsigned i = 0; i < 3; i++) {
        fds[i] = fixture_begin(&fixture, "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
        ck_assert_int_gt(receive(fds[i], text, sizeof(text)), 0);
        ck_assert_uint_eq(fixture.front.server.admission.regular_count, i + 1);
    }
    for (unsigned i = 0; i < 3; i++)
        close(fds[i]);
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (fixture.front.server.admission.regular_count > 0) {
        ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
        loop_turn(fixture.front.loop, 5);
    }
    fixture_close(&fixture);
}
END_TEST

static int ask_livez(void)
{
    char text[1024] = "";
    int fd = fixture_begin(&fixture, "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
    ck_assert_int_gt(receive(fd, text, sizeof(text) - 1), 0);
    ck_assert_msg(!strncmp(text, "HTTP/1.1 200", 12), "%s", text);
    return fd;
}

/* The query is invalid, so an admitted request gets 400 without storaged. -1: it was refused. */
static int ask_key(void)
{
    char text[1024] = "";
    int fd = fixture_begin(&fixture, "GET /kv/a?x HTTP/1.1\r\nHost: localhost\r\n\r\n");
    ck_assert_int_gt(receive(fd, text, sizeof(text) - 1), 0);
    ck_assert_msg(!strncmp(text, "HTTP/1.1 400", 12) || !strncmp(text, "HTTP/1.1 429", 12), "%s",
                  text);
    return text[10] == '0' ? fd : -1;
}

START_TEST(test_server_gives_the_place_of_an_idle_connection_to_a_new_one)
{
    char text[16];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    fixture.front.server.admission.regular_max = 4; /* three of them for one client */
    int first = ask_key(), second = ask_key(), third = ask_key();
    ck_assert_int_eq(ask_key(), -1);
    struct connection *idle = TAILQ_FIRST(&fixture.front.server.connections);
    idle->idle_since_ms -= HTTPD_IDLE_MS_MIN; /* instead of waiting */
    int fourth = ask_key();
    ck_assert_int_ge(fourth, 0);
    ck_assert_int_eq(receive(first, text, sizeof(text)), 0);
    ck_assert_int_eq(ask_key(), -1);
    close(first);
    close(second);
    close(third);
    close(fourth);
    fixture_close(&fixture);
}
END_TEST

/* ---- clients that vanish ---- */

static int newest_socket(void)
{
    return TAILQ_LAST(&fixture.front.server.connections, connection_list)->channel.fd;
}

static int option_of(int fd, int level, int name)
{
    int value = 0;
    socklen_t bytes = sizeof(value);
    ck_assert_int_eq(getsockopt(fd, level, name, &value, &bytes), 0);
    return value;
}

/* The first connection arrives as after a start of the node, before the listener has its options. */
START_TEST(test_server_sends_keep_alives_on_early_and_later_connections)
{
    int off = 0, fds[2];
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    ck_assert(option_of(fixture.listen_fd, SOL_SOCKET, SO_KEEPALIVE));
    ck_assert_int_eq(setsockopt(fixture.listen_fd, SOL_SOCKET, SO_KEEPALIVE, &off, sizeof(off)), 0);
    for (unsigned i = 0; i < 2; i++) {
        fds[i] = ask_livez();
        ck_assert(option_of(newest_socket(), SOL_SOCKET, SO_KEEPALIVE));
        ck_assert_int_eq(option_of(newest_socket(), IPPROTO_TCP, TCP_KEEPIDLE), HTTPD_KEEP_ALIVE_S);
        tcp_set_options(fixture.listen_fd);
    }
    close(fds[0]);
    close(fds[1]);
    fixture_close(&fixture);
}
END_TEST

static void drop_all_packets(int fd)
{
    struct sock_filter drop = BPF_STMT(BPF_RET | BPF_K, 0);
    struct sock_fprog program = {1, &drop};
    ck_assert_int_eq(setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &program, sizeof(program)), 0);
}

START_TEST(test_server_tells_a_vanished_client_from_one_that_does_not_read)
{
    enum { SILENT_MS = 100 };
    static const char text[64 << 10];
    int clients[3], sockets[3]; /* with space; without; without, and it stays */
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    for (unsigned i = 0; i < 3; i++) {
        clients[i] = ask_livez();
        sockets[i] = newest_socket();
        while (i && send(sockets[i], text, sizeof(text), MSG_DONTWAIT) > 0)
            ;
    }
    drop_all_packets(clients[0]);
    drop_all_packets(clients[1]);
    ck_assert_int_eq(send(sockets[0], text, 1, 0), 1);
    while (!tcp_has_vanished(sockets[0], SILENT_MS) || !tcp_has_vanished(sockets[1], SILENT_MS)) {
        ck_assert(!tcp_has_vanished(sockets[2], SILENT_MS));
        fixture_turn(&fixture, 10);
    }
    ck_assert(!tcp_has_vanished(sockets[0], HTTPD_VANISHED_S * 1000));
    for (unsigned i = 0; i < 3; i++)
        close(clients[i]);
    fixture_close(&fixture);
}
END_TEST

enum { WAITING = 2 * HTTPD_POLITE_ACCEPTS_MAX };

static void pass_ms(unsigned ms)
{
    for (; ms; ms--) {
        clock_advance_us(1000);
        loop_turn(fixture.front.loop, 0);
    }
}

/* The first of two processes begins to accept, while clients wait. Returns the part of the second. */
static struct share_part *start_before_another(int clients[WAITING])
{
    struct server *server = &fixture.front.server;
    char text[16];
    snprintf(text, sizeof(text), "%d", memfd_create("share", 0));
    ck_assert(!setenv(INHERIT_SHARED_VARIABLE, text, 1) && !setenv(DAEMON_COUNT_VARIABLE, "2", 1) &&
              !setenv(DAEMON_NUMBER_VARIABLE, "2", 1));
    share_open(SHARE_HTTPD);
    struct share_part *other = share_own();
    ck_assert(!unsetenv(DAEMON_NUMBER_VARIABLE));
    share_open(SHARE_HTTPD);
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    clock_stop_after_ms(0);
    pass_ms(1);
    server->is_released = false;
    server_release(server);
    for (unsigned i = 0; i < WAITING; i++)
        clients[i] = fixture_begin(&fixture, "GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n");
    WAIT_UNTIL(server->sockets_count, loop_turn(fixture.front.loop, 1));
    return other;
}

static void end_with_another(const int clients[WAITING])
{
    clock_resume();
    for (unsigned i = 0; i < WAITING; i++)
        close(clients[i]);
    fixture_close(&fixture);
    ck_assert(!unsetenv(DAEMON_COUNT_VARIABLE));
}

START_TEST(test_server_waits_briefly_for_a_process_that_does_not_start)
{
    int clients[WAITING];
    (void)start_before_another(clients);
    pass_ms(HTTPD_POLITE_START_MS - 1);
    ck_assert_uint_eq(fixture.front.server.sockets_count, 1);
    pass_ms(1 + HTTPD_POLITE_MS);
    WAIT_UNTIL(fixture.front.server.sockets_count == WAITING, loop_turn(fixture.front.loop, 1));
    end_with_another(clients);
}
END_TEST

/* The other one then hangs, so this one takes its share, too. */
START_TEST(test_server_waits_no_longer_when_all_processes_accept)
{
    int clients[WAITING];
    struct share_part *other = start_before_another(clients);
    pass_ms(10);
    ck_assert_uint_eq(fixture.front.server.sockets_count, 1);
    other->is_accepting = 1;
    pass_ms(5 * HTTPD_POLITE_MS);
    ck_assert_uint_eq(fixture.front.server.sockets_count, WAITING);
    end_with_another(clients);
}
END_TEST

UNIT_MAIN("server", test_server_waits_briefly_for_a_process_that_does_not_start,
          test_server_waits_no_longer_when_all_processes_accept,
          test_server_serves_no_pipelined_request_after_the_last_response,
          test_server_sends_keep_alives_on_early_and_later_connections,
          test_server_tells_a_vanished_client_from_one_that_does_not_read,
          test_server_gives_the_place_of_an_idle_connection_to_a_new_one,
          test_server_network_is_an_ipv4_address_or_64_bits_of_ipv6,
          test_server_drain_answers_what_waits_and_closes_what_is_idle,
          test_server_counts_connections)
