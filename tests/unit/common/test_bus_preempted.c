/* A thread of nng may lose the CPU at any point. This program replaces pthread_mutex_unlock, so
 * that nng's threads pause there, and counts the dialers that are freed. */
#include "common/bus/bus_dialer.h"

#include "tests/unit/common/bus_fixture.h"
#include "tests/unit/injected_clock.h"

#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <unistd.h>

#define ROUNDS 300u
#define PAUSE_US 500u

static atomic_bool is_preempting;
static atomic_uint pauses, freed_dialers;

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

/* A listener with a full backlog never responds. */
START_TEST(test_bus_preempted_dialer_is_kept_after_a_timeout)
{
    start_tcp_loop();
    int listener = tcp_listen(), queued = socket(AF_INET, SOCK_STREAM, 0);
    struct pollfd backlog = {.fd = listener, .events = POLLIN};
    ck_assert_int_eq(listen(listener, 0), 0);
    ck_assert_int_eq(connect(queued, (struct sockaddr *)&tcp_address, sizeof(tcp_address)), 0);
    WAIT_FOR(poll(&backlog, 1, 0) == 1);
    clock_stop_after_ms(0);
    start_client();
    clock_advance_us(1000ull * LIMIT_DIAL_TCP_MS_MAX);
    WAIT_FOR(bus_client_dial_code(client) == -ETIMEDOUT);
    ck_assert_uint_eq(freed_dialers, 0);
    clock_resume();
    close(queued);
    close(listener);
    finish();
}
END_TEST

UNIT_MAIN("bus_preempted", test_bus_preempted_client_is_freed_while_it_connects,
          test_bus_preempted_client_is_freed_while_it_is_refused,
          test_bus_preempted_dialers_are_kept_only_for_a_while,
          test_bus_preempted_dialer_is_kept_after_a_timeout)
