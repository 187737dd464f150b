/* A thread of nng may lose the CPU at any point. This program replaces pthread_mutex_unlock and
 * connect, so that nng's threads pause there, and counts the dialers that are freed. */
#include "common/bus/bus_dialer.h"

#include "tests/unit/common/bus_fixture.h"
#include "tests/unit/injected_clock.h"

#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define ROUNDS 300u
#define PAUSE_US 500u
#define CONNECT_PAUSE_US 20000u

static atomic_bool is_preempting, is_connect_preempted;
static atomic_uint pauses, freed_dialers, preempted_connects;

int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
    static _Thread_local int (*original)(pthread_mutex_t *);
    if (!original)
        *(void **)&original = dlsym(RTLD_NEXT, "pthread_mutex_unlock");
    int code = original(mutex);
    if (is_preempting && gettid() != getpid()) {
        pauses++;
        usleep(PAUSE_US);
    }
    return code;
}

/* The pause lets nng's poll thread get an event for the unconnected socket. */
int connect(int fd, __CONST_SOCKADDR_ARG address, socklen_t bytes)
{
    if (is_connect_preempted)
        usleep(CONNECT_PAUSE_US);
    int result = (int)syscall(SYS_connect, fd, address.__sockaddr__, bytes);
    preempted_connects += is_connect_preempted;
    return result;
}

void nng_stream_dialer_free(nng_stream_dialer *dialer)
{
    void (*original)(nng_stream_dialer *);
    *(void **)&original = dlsym(RTLD_NEXT, "nng_stream_dialer_free");
    freed_dialers += dialer != NULL;
    original(dialer);
}

/* The delays spread the end of the client over all steps of its attempt. After a turn of the loop,
 * it may already have the result. */
static void free_clients_while_they_connect(void)
{
    is_preempting = true;
    for (unsigned i = 0; i < ROUNDS; i++) {
        start_client();
        usleep(i % 61 * PAUSE_US / 3);
        if (i % 2)
            loop_turn(loop, 0);
        bus_client_free(client);
        loop_turn(loop, 0);
    }
    is_preempting = false;
    ck_assert_uint_gt(pauses, 0);
}

START_TEST(test_bus_preempted_client_is_freed_while_it_connects)
{
    start_tcp_loop();
    start_server(11);
    free_clients_while_they_connect();
    start_client();
    WAIT_FOR(ups == 1);
    finish();
}
END_TEST

START_TEST(test_bus_preempted_client_is_freed_while_it_is_refused)
{
    start_tcp_loop();
    free_clients_while_they_connect();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    finish();
}
END_TEST

static void cancel_attempt(void)
{
    start_client();
    bus_client_free(client);
    client = NULL;
}

START_TEST(test_bus_preempted_dialers_are_kept_only_for_a_while)
{
    start_tcp_loop();
    clock_stop_after_ms(0);
    cancel_attempt();
    cancel_attempt();
    clock_advance_us(1000ull * (BUS_DIALER_KEPT_MS - 1));
    cancel_attempt();
    ck_assert_uint_eq(freed_dialers, 0);
    clock_advance_us(1000);
    cancel_attempt();
    ck_assert_uint_eq(freed_dialers, 2);
    clock_resume();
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
    is_connect_preempted = true;
    start_client();
    WAIT_FOR(preempted_connects == 1);
    return listener;
}

START_TEST(test_bus_preempted_dialer_is_kept_after_a_timeout)
{
    int listener = begin_pending_attempt();
    clock_advance_us(1000ull * LIMIT_DIAL_TCP_MS_MAX);
    WAIT_FOR(bus_client_dial_code(client) == -ETIMEDOUT);
    ck_assert_uint_eq(freed_dialers, 0);
    clock_resume();
    close(listener);
    finish();
}
END_TEST

START_TEST(test_bus_preempted_attempt_is_refused_later)
{
    close(begin_pending_attempt());
    WAIT_FOR(last_dial_failure == -ECONNREFUSED);
    clock_resume();
    finish();
}
END_TEST

START_TEST(test_bus_preempted_attempt_is_accepted_later)
{
    int listener = begin_pending_attempt();
    close(accept4(listener, NULL, NULL, SOCK_CLOEXEC));
    int fd = raw_welcome(listener);
    WAIT_FOR(ups == 1);
    ck_assert_uint_eq(preempted_connects, 1);
    clock_resume();
    close(fd);
    close(listener);
    finish();
}
END_TEST

UNIT_MAIN("bus_preempted", test_bus_preempted_client_is_freed_while_it_connects,
          test_bus_preempted_client_is_freed_while_it_is_refused,
          test_bus_preempted_dialers_are_kept_only_for_a_while,
          test_bus_preempted_dialer_is_kept_after_a_timeout,
          test_bus_preempted_attempt_is_refused_later, test_bus_preempted_attempt_is_accepted_later)
