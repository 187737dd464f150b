/* When reads wait for each other (gather.h). */
#include "tests/unit/unit.h"

#include "common/clock.h"
#include "httpd/backend/reads/gather.h"
#include "tests/unit/injected_clock.h"

#include <string.h>

#define CLIENTS (GATHER_COUNT_MAX + 10u)
#define ROUNDS 100u

static struct loop *loop;
static struct gather *gather;
static struct request clients[CLIENTS], stranger;

static void answer(unsigned count)
{
    loop_turn(loop, 0);
    for (unsigned i = 0; i < count; i++)
        gather_on_answer(gather, &clients[i]);
}

static void arrive(struct request *request)
{
    request->started_us = clock_monotonic_us();
    gather_on_arrival(gather, request);
}

/* As at the end of a turn: sends the reads that have arrived, unless they wait. */
static bool is_sent(void)
{
    if (gather_must_wait(gather))
        return false;
    gather_on_sent(gather);
    return true;
}

/* The first `count` clients always return at once, so the others wait for them. */
static void open_gather(unsigned count)
{
    clock_stop_after_ms(0);
    ck_assert_int_eq(loop_new(&loop), 0);
    gather = gather_new(loop);
    memset(clients, 0, sizeof(clients));
    for (unsigned round = 0; round < GATHER_RETURNS_MAX; round++) {
        for (unsigned i = 0; i < count; i++)
            arrive(&clients[i]);
        ck_assert(is_sent());
        answer(count);
    }
}

static void close_gather(void)
{
    gather_free(gather);
    loop_free(loop);
    clock_resume();
}

START_TEST(test_gather_waits_for_quick_clients)
{
    unsigned complete = 0;
    open_gather(3);
    for (unsigned round = 0; round < ROUNDS; round++) {
        bool has_waited = true;
        arrive(&stranger);
        for (unsigned i = 0; i < 3; i++) {
            has_waited = has_waited && !is_sent();
            arrive(&clients[i]);
        }
        complete += has_waited;
        ck_assert(is_sent());
        answer(3);
    }
    ck_assert_uint_eq(complete, ROUNDS);
    close_gather();
}
END_TEST

/* Another client sends a read while that of the first one is in flight, so they take turns. After some
 * rounds, each waits for the other. */
START_TEST(test_gather_joins_clients_that_take_turns)
{
    unsigned waits = 0;
    open_gather(0);
    arrive(&clients[0]);
    for (unsigned round = 0; round < ROUNDS && !waits; round++) {
        ck_assert(is_sent());
        arrive(&clients[(round + 1) % 2]);
        loop_turn(loop, 0);
        gather_on_answer(gather, &clients[round % 2]);
        waits += gather_must_wait(gather);
    }
    ck_assert_uint_gt(waits, 0);
    close_gather();
}
END_TEST

START_TEST(test_gather_limits_the_size_of_a_batch)
{
    open_gather(CLIENTS);
    for (unsigned i = 0; i < GATHER_COUNT_MAX; i++)
        arrive(&clients[i]);
    ck_assert(is_sent());
    close_gather();
}
END_TEST

START_TEST(test_gather_does_not_wait_for_a_client_that_writes)
{
    open_gather(2);
    arrive(&clients[0]);
    clients[1].started_us = clock_monotonic_us();
    gather_stop_expecting(gather, &clients[1]);
    ck_assert(is_sent());
    close_gather();
}
END_TEST

/* A client does not return any more: the others wait for it once, and not for long. */
START_TEST(test_gather_waits_once_for_a_client_that_has_left)
{
    open_gather(2);
    arrive(&clients[0]);
    ck_assert(!is_sent());
    clock_advance_us(GATHER_GAP_US - 1);
    loop_turn(loop, -1); /* gather_must_wait ends it */
    ck_assert(!is_sent());
    clock_advance_us(1);
    ck_assert(is_sent());
    for (unsigned round = 0; round < ROUNDS; round++) {
        answer(1);
        arrive(&clients[0]);
        ck_assert(is_sent());
    }
    close_gather();
}
END_TEST

/* The clients are quick, and then think for a while before each request. */
START_TEST(test_gather_does_not_wait_for_slow_clients)
{
    open_gather(2);
    for (unsigned round = 0; round < 10; round++) {
        clock_advance_us(GATHER_MS_MAX * 1000ull);
        loop_turn(loop, 0);
        arrive(&clients[round % 2]);
        ck_assert(is_sent());
        answer(2);
    }
    ck_assert_uint_lt(clients[0].returns, GATHER_RETURNS_MIN);
    arrive(&stranger);
    ck_assert(is_sent());
    close_gather();
}
END_TEST

UNIT_MAIN("gather", test_gather_waits_for_quick_clients, test_gather_joins_clients_that_take_turns,
          test_gather_limits_the_size_of_a_batch,
          test_gather_does_not_wait_for_a_client_that_writes,
          test_gather_waits_once_for_a_client_that_has_left,
          test_gather_does_not_wait_for_slow_clients)
