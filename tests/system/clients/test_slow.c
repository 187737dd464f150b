/* Thousands of connections that send one byte now and then (of a header or a body) or nothing. The
 * slow ones are closed at their time limits, and other clients are served as before. The memory and the open
 * files of the daemon stay limited. */
#include "tests/unit/unit.h"

#include "tests/support/harness/client.h"
#include "tests/support/harness/network.h"
#include "tests/support/harness/node.h"
#include "tests/support/harness/raw.h"
#include "tests/support/harness/usage.h"

#include <arpa/inet.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define SLOW_COUNT 2000u
#define TRICKLE_MS 1000u
/* Some send faster. Often one of their bytes arrives just when the time limit ends. */
#define QUICK_COUNT 64u
#define QUICK_MS 10u
/* the time limits are 10 s for headers and 20 s for bodies (httpd/http/limits.h); the rest is for a
 * busy machine */
#define HEAD_GONE_MS 15000u
#define BODY_GONE_MS 26000u
#define HONEST_MS 5000u
#define HONEST_MAX 20000u
#define RSS_KIB_MAX (128u << 10)
/* Twice the usual latency, and a value that is noise for requests of less than a millisecond. */
#define P99_FACTOR_MAX 2.0
#define P99_NOISE_MS 5.0

enum slow_kind { SLOW_HEAD, SLOW_BODY, SLOW_IDLE, SLOW_LINE, SLOW_KINDS };

static const struct {
    const char *begin; /* sent at once */
    char trickle;      /* sent now and then; 0: nothing */
    unsigned gone_ms;  /* 0: it may stay */
} kinds[SLOW_KINDS] = {
    [SLOW_HEAD] = {"GET /livez HTTP/1.1\r\nX-Slow: ", 'x', HEAD_GONE_MS},
    [SLOW_BODY] = {"PUT /kv/slow HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100000\r\n\r\n",
                   'x', BODY_GONE_MS},
    [SLOW_IDLE] = {"", 0, 0},
    [SLOW_LINE] = {"GET /livez?", 'x', HEAD_GONE_MS},
};

static struct node node;
static int slow[SLOW_COUNT]; /* -1: closed */
static uint64_t opened_ms;

/* ---- the slow clients ---- */

static int slow_open(enum slow_kind kind)
{
    int fd = raw_connect(&node, 0);
    raw_send(fd, kinds[kind].begin);
    return fd;
}

/* The server has closed the connection, perhaps after an answer. */
static bool slow_is_gone(int fd)
{
    char bytes[4096];
    for (;;) {
        ssize_t got = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);
        if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR))
            return true;
        if (got < 0)
            return false;
    }
}

/* Sends one more byte on each connection, and returns how many are open that have to be closed. */
static unsigned slow_step(void)
{
    unsigned left = 0;
    uint64_t lasted_ms = now_ms() - opened_ms;
    for (unsigned i = 0; i < SLOW_COUNT; i++) {
        unsigned kind = i % SLOW_KINDS;
        if (slow[i] < 0)
            continue;
        if (kinds[kind].trickle)
            (void)send(slow[i], &kinds[kind].trickle, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (!kinds[kind].gone_ms) {
            ck_assert(!slow_is_gone(slow[i]));
            continue;
        }
        if (slow_is_gone(slow[i])) {
            close(slow[i]);
            slow[i] = -1;
            continue;
        }
        ck_assert_msg(lasted_ms < timing_wait_ms(kinds[kind].gone_ms),
                      "kind %u is there after %llu ms", kind, (unsigned long long)lasted_ms);
        left++;
    }
    return left;
}

/* Waits until the next step is due. */
static void slow_pause(void)
{
    for (unsigned at_ms = 0; at_ms < TRICKLE_MS; at_ms += QUICK_MS) {
        for (unsigned i = 0; i < QUICK_COUNT; i++)
            if (slow[i] >= 0 && kinds[i % SLOW_KINDS].trickle)
                (void)send(slow[i], &kinds[i % SLOW_KINDS].trickle, 1, MSG_NOSIGNAL | MSG_DONTWAIT);
        (void)poll(NULL, 0, QUICK_MS);
    }
}

/* ---- the other clients ---- */

static int compare_us(const void *a, const void *b)
{
    const double *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static double now_us(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

/* The p99 of reads in milliseconds over HONEST_MS, while the slow clients are connected. */
static double read_p99_ms(struct client *client)
{
    static double us[HONEST_MAX];
    unsigned count = 0;
    uint64_t until_ms = now_ms() + HONEST_MS, step_ms = now_ms();
    while (now_ms() < until_ms && count < HONEST_MAX) {
        if (opened_ms && now_ms() >= step_ms) {
            (void)slow_step();
            step_ms = now_ms() + TRICKLE_MS;
        }
        double began = now_us();
        ck_assert_int_eq(client_do(client, "GET", "/kv/normal", NULL, 0, NULL).status, 200);
        us[count++] = now_us() - began;
    }
    qsort(us, count, sizeof(*us), compare_us);
    return us[count * 99 / 100] / 1000;
}

/* ---- the daemon ---- */

static pid_t httpd_pid(void)
{
    return node_daemon_pid(&node, "httpd");
}

static void open_all(void)
{
    struct rlimit limit = {SLOW_COUNT + 512, SLOW_COUNT + 512};
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    opened_ms = now_ms();
    for (unsigned i = 0; i < SLOW_COUNT; i++)
        slow[i] = slow_open(i % SLOW_KINDS);
    opened_ms = now_ms();
}

START_TEST(test_slow_connections_are_closed_and_do_not_delay_others)
{
    node_new(&node, NULL);
    node_expect_limits(&node, "request_time");
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    ck_assert_int_eq(client_do(client, "PUT", "/kv/normal", "v", 1, NULL).status, 200);
    double before_ms = read_p99_ms(client);
    unsigned descriptors = usage_descriptors(httpd_pid());
    open_all();
    int quiet = slow_open(SLOW_BODY); /* sends nothing more, so it can read its answer */
    double with_ms = read_p99_ms(client);
    ck_assert_uint_ge(usage_descriptors(httpd_pid()), SLOW_COUNT);
    unsigned kib = usage_figure(httpd_pid(), "VmRSS");
    fprintf(stderr, "p99 of reads: %.2f ms, %.2f ms beside %u slow connections; httpd: %u KiB\n",
            before_ms, with_ms, SLOW_COUNT, kib);
    ck_assert_uint_lt(kib, RSS_KIB_MAX);
    TIMING_BOUND(with_ms, <=, P99_FACTOR_MAX * before_ms + P99_NOISE_MS);
    while (slow_step() > 0)
        slow_pause();
    fprintf(stderr, "all were dropped after %llu ms\n", (unsigned long long)(now_ms() - opened_ms));
    char told[64] = "";
    NODE_WAIT(&node, recv(quiet, told, sizeof(told) - 1, MSG_DONTWAIT) > 12, 0);
    ck_assert_msg(!strncmp(told, "HTTP/1.1 408", 12), "%s", told);
    close(quiet);
    for (unsigned i = 0; i < SLOW_COUNT; i++)
        if (slow[i] >= 0)
            close(slow[i]);
    NODE_WAIT(&node, usage_descriptors(httpd_pid()) <= descriptors, 5000);
    ck_assert_int_eq(client_do(client, "GET", "/kv/normal", NULL, 0, NULL).status, 200);
    ck_assert_int_eq(client_do(client, "GET", "/kv/slow", NULL, 0, NULL).status, 404);
    client_free(client);
    node_free(&node);
}
END_TEST

/* ---- limits on connections ---- */

#define CAP 64u /* what the limit on open files allows */
#define CAP_OF_ONE 48u
#define CAP_FILES (2 * CAP) /* half of them are for clients */

static const char cap_request[] =
    "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n\r\n";

static void expect_answer(int fd, const char *status)
{
    char text[2048] = "", want[32];
    snprintf(want, sizeof(want), "HTTP/1.1 %s", status);
    raw_send(fd, cap_request);
    ck_assert_int_gt(recv(fd, text, sizeof(text) - 1, 0), 0);
    ck_assert_msg(!strncmp(text, want, strlen(want)), "want %s: %s", status, text);
    ck_assert(status[0] == '2' || strstr(text, "\r\nRetry-After: 1\r\n"));
}

static void expect_served(int fd)
{
    expect_answer(fd, "200");
}

/* A client over the limit is refused, with the reason. Clients that are connected are still
 * served, and new ones are accepted when some have left. */
START_TEST(test_slow_connections_over_a_limit_get_the_reason)
{
    struct rlimit limit = {CAP_FILES, CAP_FILES};
    int open[CAP];
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0); /* the daemons inherit it */
    node_new(&node, NULL);
    node_expect_limits(&node, "address_connections connections");
    node_start(&node);
    for (unsigned i = 0; i < CAP; i++) {
        open[i] = raw_connect_from(&node, i < CAP_OF_ONE ? 2 : 10 + i, 0);
        expect_served(open[i]);
        if (i + 1 != CAP_OF_ONE)
            continue;
        int over = raw_connect_from(&node, 2, 0);
        expect_answer(over, "429");
        close(over);
    }
    for (unsigned i = 0; i < 200; i++) {
        int over = raw_connect_from(&node, 4, 0);
        expect_answer(over, "503");
        close(over);
    }
    unsigned long ticks = usage_cpu_ticks(httpd_pid());
    (void)poll(NULL, 0, 1000); /* the measurement takes a second */
    ck_assert_uint_le(usage_cpu_ticks(httpd_pid()) - ticks, 10);
    for (unsigned i = 0; i < CAP; i++)
        expect_served(open[i]);
    close(open[0]);
    int again = -1;
    char first[16] = "";
    for (uint64_t until_ms = now_ms() + TIMING_PATIENCE_MS; strncmp(first, "HTTP/1.1 200", 12);) {
        ck_assert(now_ms() < until_ms);
        if (again >= 0)
            close(again);
        again = raw_connect_from(&node, 4, 0);
        (void)send(again, cap_request, strlen(cap_request), MSG_NOSIGNAL);
        ck_assert_int_gt(recv(again, first, sizeof(first) - 1, 0), 0);
    }
    close(again);
    for (unsigned i = 1; i < CAP; i++)
        close(open[i]);
    node_free(&node);
}
END_TEST

/* Connects from one IPv6 address of this host to another. */
static int connect_v6(const char *from, const char *to)
{
    struct sockaddr_in6 addresses[2] = {
        {.sin6_family = AF_INET6}, {.sin6_family = AF_INET6, .sin6_port = htons(node.http_port)}};
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(inet_pton(AF_INET6, from, &addresses[0].sin6_addr), 1);
    ck_assert_int_eq(inet_pton(AF_INET6, to, &addresses[1].sin6_addr), 1);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&addresses[0], sizeof(*addresses)), 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&addresses[1], sizeof(*addresses)), 0);
    return fd;
}

/* All addresses of an IPv6 network of 64 bits count as one client. */
START_TEST(test_slow_ipv6_network_has_one_limit)
{
    static const char *const hosts[] = {"fd00:0:0:1::1", "fd00:0:0:1:ffff::2", "fd00:0:0:2::1"};
    struct rlimit limit = {CAP_FILES, CAP_FILES};
    if (!network_enter())
        return;
    for (unsigned i = 0; i < 3; i++)
        ck_assert(network_ip(0, "addr add %s dev lo nodad", hosts[i]));
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0); /* the daemons inherit it */
    node_new_with(&node, &(struct node_options){
                             .http_port = 8081, .http_addr = ":8081", .more = "insecure: true\n"});
    node_expect_limits(&node, "address_connections");
    node_start(&node);
    for (unsigned i = 0; i < CAP_OF_ONE; i++)
        expect_served(connect_v6(hosts[i % 2], hosts[0]));
    expect_answer(connect_v6(hosts[0], hosts[0]), "429");
    expect_answer(connect_v6(hosts[1], hosts[0]), "429");
    expect_served(connect_v6(hosts[2], hosts[0]));
    node_free(&node);
}
END_TEST

/* It is refused, not read again and again. */
START_TEST(test_slow_endless_chunk_line_uses_no_cpu)
{
    static char line[60001];
    node_new(&node, NULL);
    node_expect_limits(&node, "request_size");
    node_start(&node);
    memset(line, 'a', sizeof(line) - 1);
    int fd = raw_connect(&node, 0);
    raw_send(fd,
             "PUT /kv?key=s HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n1;");
    raw_send(fd, line);
    unsigned long ticks = usage_cpu_ticks(httpd_pid());
    (void)poll(NULL, 0, 1000); /* the measurement takes a second */
    ck_assert_uint_le(usage_cpu_ticks(httpd_pid()) - ticks, 10);
    close(fd);
    node_free(&node);
}
END_TEST

/* ---- bodies ---- */

#define BODIES 200u /* more than the node can hold */
#define BODIES_HELD 128u
#define BODY_BYTES (1u << 20)

/* Sends as much as the node accepts, which may refuse the rest. */
static void send_body(int fd, const char *bytes, size_t length)
{
    for (ssize_t sent; length > 0; bytes += sent, length -= (size_t)sent)
        if ((sent = send(fd, bytes, length, MSG_NOSIGNAL)) <= 0)
            return;
}

static unsigned count_answered(const int *fds)
{
    unsigned count = 0;
    char byte;
    for (unsigned i = 0; i < BODIES; i++)
        count += recv(fds[i], &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 1;
    return count;
}

/* Bodies count when they arrive, not when they are announced. */
START_TEST(test_slow_bodies_take_space_only_when_they_arrive)
{
    static char body[2 * BODY_BYTES];
    int fds[BODIES];
    node_new(&node, "value_bytes_max: 2MiB\n");
    node_expect_limits(&node, "request_memory");
    node_start(&node);
    struct client *client = client_new(node.url, 10000);
    for (unsigned i = 0; i < BODIES; i++) {
        fds[i] = raw_connect(&node, 0);
        raw_send(fds[i],
                 "PUT /kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1048576\r\n\r\n");
    }
    ck_assert_int_eq(client_do(client, "PUT", "/kv/b", body, sizeof(body), NULL).status, 200);
    for (unsigned i = 0; i < BODIES; i++)
        send_body(fds[i], body, BODY_BYTES - 1);
    NODE_WAIT(&node, count_answered(fds) >= BODIES - BODIES_HELD, 10000);
    struct answer over = client_do(client, "PUT", "/kv/b", body, sizeof(body), NULL);
    ck_assert_int_eq(over.status, 503);
    ck_assert_str_eq(over.retry_after, "1");
    ck_assert_int_eq(client_do(client, "PUT", "/kv/b", "small", 5, NULL).status, 200);
#ifndef __SANITIZE_ADDRESS__ /* it keeps freed memory in quarantine */
    ck_assert_uint_lt(usage_figure(httpd_pid(), "VmHWM"), 2 * BODIES_HELD << 10);
#endif
    for (unsigned i = 0; i < BODIES; i++)
        close(fds[i]);
    NODE_WAIT(&node, client_do(client, "PUT", "/kv/b", body, sizeof(body), NULL).status == 200,
              5000);
    client_free(client);
    node_free(&node);
}
END_TEST

UNIT_MAIN("slow", test_slow_endless_chunk_line_uses_no_cpu,
          test_slow_bodies_take_space_only_when_they_arrive,
          test_slow_connections_over_a_limit_get_the_reason, test_slow_ipv6_network_has_one_limit,
          test_slow_connections_are_closed_and_do_not_delay_others)
