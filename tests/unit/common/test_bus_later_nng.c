/* A later nng than that of the build may be loaded, as after an upgrade of the system. This program
 * replaces what differs in nng 1.12: it has nng_aio_busy, and nng_aio_cancel overwrites the result of an
 * operation that has completed. */
#include "tests/unit/common/bus_fixture.h"

#include "common/process/sandbox.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <nng/nng.h>

static _Thread_local nng_aio *cancelled;

bool nng_aio_busy(nng_aio *aio);

/* Only its end shows whether an operation of nng 1.5 had to wait. */
bool nng_aio_busy(nng_aio *aio)
{
    bool (*original)(nng_aio *);
    *(void **)&original = dlsym(RTLD_NEXT, "nng_aio_busy");
    if (original)
        return original(aio);
    nng_aio_abort(aio, NNG_ECANCELED);
    nng_aio_wait(aio);
    return nng_aio_result(aio) == NNG_ECANCELED;
}

void nng_aio_cancel(nng_aio *aio)
{
    nng_aio_abort(aio, NNG_ECANCELED);
    cancelled = aio;
}

int nng_aio_result(nng_aio *aio)
{
    int (*original)(nng_aio *);
    *(void **)&original = dlsym(RTLD_NEXT, "nng_aio_result");
    return aio == cancelled ? NNG_ECANCELED : original(aio);
}

START_TEST(test_bus_works_with_a_later_nng)
{
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1 || cancelled);
    for (unsigned i = 1; i <= 10 && !cancelled; i++) {
        ck_assert_int_eq(call(TYPE_ECHO, "hello", TIMING_PATIENCE_MS), 0);
        WAIT_FOR(replied == i || cancelled);
    }
    ck_assert_ptr_null(cancelled);
    ck_assert_uint_eq(requests, 10);
    ck_assert_str_eq(last_reply, "hello");
    finish();
}
END_TEST

/* An nng that was built for an old C library opens this when it starts, and panics if it cannot. */
START_TEST(test_sandbox_lets_nng_read_random_bytes)
{
    struct error error = {""};
    ck_assert_msg(!sandbox_enter("httpd", NULL, NULL, &error), "%s", error.text);
    ck_assert_int_ge(open("/dev/urandom", O_RDONLY | O_CLOEXEC), 0);
}
END_TEST

UNIT_MAIN("bus_later_nng", test_bus_works_with_a_later_nng, test_sandbox_lets_nng_read_random_bytes)
