#include "tests/unit/unit.h"

#include "common/bus/bus_descriptor.h"

#include <nng/nng.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

struct pair {
    nng_stream *dialed, *accepted;
};

static nng_stream_listener *listener;
static nng_stream_dialer *dialer;
static nng_aio *dialing, *accepting, *moving;

static void start(const char *url)
{
    ck_assert_int_eq(nng_stream_listener_alloc(&listener, url), 0);
    ck_assert_int_eq(nng_stream_listener_listen(listener), 0);
    ck_assert_int_eq(nng_stream_dialer_alloc(&dialer, url), 0);
    ck_assert_int_eq(nng_aio_alloc(&dialing, NULL, NULL), 0);
    ck_assert_int_eq(nng_aio_alloc(&accepting, NULL, NULL), 0);
    ck_assert_int_eq(nng_aio_alloc(&moving, NULL, NULL), 0);
}

static void start_ipc(void)
{
    char url[64];
    snprintf(url, sizeof(url), "ipc:///tmp/conure-test-descriptor-%d.sock", getpid());
    start(url);
}

static struct pair connect_pair(void)
{
    nng_stream_listener_accept(listener, accepting);
    nng_stream_dialer_dial(dialer, dialing);
    nng_aio_wait(dialing);
    nng_aio_wait(accepting);
    ck_assert_int_eq(nng_aio_result(dialing), 0);
    ck_assert_int_eq(nng_aio_result(accepting), 0);
    return (struct pair){nng_aio_get_output(dialing, 0), nng_aio_get_output(accepting, 0)};
}

/* The same as in bus_ipc.c, because freeing alone closes the connection later. */
static void end(nng_stream *connection)
{
    nng_stream_close(connection);
    nng_stream_free(connection);
}

static void part(struct pair pair)
{
    end(pair.dialed);
    end(pair.accepted);
}

static bool has_input(int fd, int wait_ms)
{
    struct pollfd state = {.fd = fd, .events = POLLIN};
    return poll(&state, 1, wait_ms) == 1 && (state.revents & POLLIN);
}

static void say(nng_stream *connection)
{
    char byte = 'x';
    nng_iov iov = {.iov_buf = &byte, .iov_len = 1};
    ck_assert_int_eq(nng_aio_set_iov(moving, 1, &iov), 0);
    nng_stream_send(connection, moving);
    nng_aio_wait(moving);
    ck_assert_int_eq(nng_aio_result(moving), 0);
}

/* Checks that `fd` is the socket that receives what the other end sends. */
static void check_is_of(int fd, nng_stream *other_end)
{
    ck_assert_int_ge(fd, 0);
    ck_assert(!has_input(fd, 0));
    say(other_end);
    ck_assert(has_input(fd, 5000));
}

static void finish(void)
{
    nng_aio_free(dialing);
    nng_aio_free(accepting);
    nng_aio_free(moving);
    nng_stream_dialer_free(dialer);
    nng_stream_listener_free(listener);
}

static void check_both_ends(void)
{
    struct pair pair = connect_pair();
    int dialed_fd = bus_descriptor_dup(getpid(), false);
    int accepted_fd = bus_descriptor_dup(getpid(), true);
    check_is_of(dialed_fd, pair.accepted);
    check_is_of(accepted_fd, pair.dialed);
    ck_assert_int_eq(bus_descriptor_dup(getpid(), false),
                     -1); /* the socket already has a duplicate */
    close(dialed_fd);
    close(accepted_fd);
    part(pair);
    finish();
}

START_TEST(test_descriptor_of_both_ends_of_ipc)
{
    start_ipc();
    check_both_ends();
}
END_TEST

START_TEST(test_descriptor_of_a_second_connection)
{
    start_ipc();
    struct pair first = connect_pair();
    int first_fd = bus_descriptor_dup(getpid(), false);
    struct pair second = connect_pair();
    int second_fd = bus_descriptor_dup(getpid(), false);
    check_is_of(second_fd, second.accepted);
    check_is_of(first_fd, first.accepted);
    close(first_fd);
    close(second_fd);
    part(first);
    part(second);
    finish();
}
END_TEST

START_TEST(test_descriptor_is_not_found_if_two_match)
{
    start_ipc();
    struct pair first = connect_pair(), second = connect_pair();
    ck_assert_int_eq(bus_descriptor_dup(getpid(), false), -1);
    ck_assert_int_eq(bus_descriptor_dup(getpid(), true), -1);
    part(first);
    int fd = bus_descriptor_dup(getpid(), false);
    check_is_of(fd, second.accepted);
    close(fd);
    part(second);
    finish();
}
END_TEST

START_TEST(test_descriptor_of_a_closed_connection_is_not_found)
{
    start_ipc();
    struct pair pair = connect_pair();
    end(pair.accepted);
    ck_assert_int_eq(bus_descriptor_dup(getpid(), false), -1);
    end(pair.dialed);
    finish();
}
END_TEST

UNIT_MAIN("bus_descriptor", test_descriptor_of_both_ends_of_ipc,
          test_descriptor_of_a_second_connection, test_descriptor_is_not_found_if_two_match,
          test_descriptor_of_a_closed_connection_is_not_found)
