/* A socket may return EAGAIN although it was reported as ready. This program replaces the
 * functions with which nng and the bus use their sockets. */
#include "tests/unit/common/bus_fixture.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define CALLS 2000u

static atomic_uint reads, writes;

/* Series of one and of three calls fail. */
static bool fails(atomic_uint *count)
{
    static const char pattern[] = "x.xxx..";
    errno = EAGAIN;
    return pattern[atomic_fetch_add(count, 1) % (sizeof(pattern) - 1)] == 'x';
}

ssize_t readv(int fd, const struct iovec *iovec, int count)
{
    return fails(&reads) ? -1 : syscall(SYS_readv, fd, iovec, count);
}

ssize_t recv(int fd, void *buf, size_t n, int flags)
{
    return fails(&reads) ? -1 : syscall(SYS_recvfrom, fd, buf, n, flags, NULL, NULL);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    return fails(&writes) ? -1 : syscall(SYS_sendmsg, fd, message, flags);
}

static void expect_echoes(void)
{
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (unsigned i = 1; i <= CALLS; i++) {
        char text[16];
        snprintf(text, sizeof(text), "%u", i);
        ck_assert_int_eq(call(TYPE_ECHO, text, 30000), 0);
        loop_turn(loop, 0); /* sends it */
        WAIT_FOR(replied == i || downs);
        ck_assert_uint_eq(downs, 0);
        ck_assert_str_eq(last_reply, text);
    }
    ck_assert_uint_eq(requests, CALLS);
    ck_assert(reads > 4 * CALLS && writes > 4 * CALLS);
    finish();
}

START_TEST(test_bus_survives_eagain)
{
    start_loop();
    expect_echoes();
}
END_TEST

START_TEST(test_bus_survives_eagain_with_tcp)
{
    start_tcp_loop();
    expect_echoes();
}
END_TEST

UNIT_MAIN("bus_eagain", test_bus_survives_eagain, test_bus_survives_eagain_with_tcp)
