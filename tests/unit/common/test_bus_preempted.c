/* A thread of nng may lose the CPU at any point. This program replaces pthread_mutex_unlock, so that
 * nng's threads pause there. */
#include "tests/unit/common/bus_fixture.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#define ROUNDS 300u
#define PAUSE_US 500u

static atomic_bool is_preempting;
static atomic_uint pauses;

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
    start_loop();
    start_server(11);
    free_clients_while_they_connect();
    start_client();
    WAIT_FOR(ups == 1);
    finish();
}
END_TEST

START_TEST(test_bus_preempted_client_is_freed_while_it_is_refused)
{
    start_loop();
    free_clients_while_they_connect();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    finish();
}
END_TEST

UNIT_MAIN("bus_preempted", test_bus_preempted_client_is_freed_while_it_connects,
          test_bus_preempted_client_is_freed_while_it_is_refused)
