#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/loop.h"

#include <signal.h>
#include <sys/epoll.h>
#include <unistd.h>

static unsigned order[64], order_count;

static void note(unsigned what)
{
    order[order_count++] = what;
}

static void on_timer(void *context)
{
    note(*(unsigned *)context);
}

START_TEST(test_loop_timers_fire_in_order_of_due_time_once)
{
    struct loop *loop;
    struct loop_timer timers[20] = {0};
    unsigned names[20];
    ck_assert_int_eq(loop_new(&loop), 0);
    uint64_t now_ms = loop_now_ms(loop);
    for (unsigned i = 0; i < 20; i++) {
        names[i] = (i * 7) % 20;
        loop_timer_set(loop, &timers[i], now_ms + names[i], on_timer, &names[i]);
    }
    loop_timer_cancel(loop, &timers[3]);                                /* named 1 */
    loop_timer_set(loop, &timers[0], now_ms + 30, on_timer, &names[0]); /* named 0, now the last */
    uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS;
    while (order_count < 19 && clock_monotonic_ms() < until_ms)
        loop_turn(loop, 100);
    ck_assert_uint_eq(order_count, 19);
    for (unsigned i = 0; i < 18; i++)
        ck_assert_uint_eq(order[i], i + 2);
    ck_assert_uint_eq(order[18], 0);
    loop_free(loop);
}
END_TEST

struct repeated {
    struct loop *loop;
    struct loop_timer timer;
};

static void on_repeated(void *context)
{
    struct repeated *repeated = context;
    note(1);
    loop_timer_set(repeated->loop, &repeated->timer, 0, on_repeated, repeated);
}

/* The timer fires once in each turn and does not delay the other timers. */
START_TEST(test_loop_timer_that_sets_itself_for_now_fires_once_in_each_turn)
{
    struct repeated repeated = {0};
    struct loop_timer others[3] = {0};
    unsigned names[] = {2, 3, 4};
    ck_assert_int_eq(loop_new(&repeated.loop), 0);
    uint64_t now_ms = loop_now_ms(repeated.loop);
    loop_timer_set(repeated.loop, &repeated.timer, now_ms, on_repeated, &repeated);
    loop_timer_set(repeated.loop, &others[0], now_ms, on_timer, &names[0]);
    loop_timer_set(repeated.loop, &others[1], now_ms, on_timer, &names[1]);
    loop_timer_set(repeated.loop, &others[2], now_ms + 3600000, on_timer, &names[2]);
    loop_turn(repeated.loop, 0);
    ck_assert_uint_eq(order_count, 3);
    for (unsigned i = 0; i < 3; i++)
        ck_assert_uint_eq(order[i], i + 1);
    loop_turn(repeated.loop, -1);
    ck_assert_uint_eq(order_count, 4);
    ck_assert_uint_eq(order[3], 1);
    loop_free(repeated.loop);
}
END_TEST

struct pair {
    struct loop *loop;
    struct loop_source *sources[2];
    int pipes[2][2];
};

static void on_either(void *context, uint32_t events)
{
    struct pair *pair = context;
    (void)events;
    note(1);
    loop_unwatch(pair->loop, pair->sources[0]);
    loop_unwatch(pair->loop, pair->sources[1]);
}

static void on_turn_end(void *context)
{
    (void)context;
    note(9);
}

START_TEST(test_loop_source_removed_in_its_turn_is_not_called)
{
    struct pair pair = {0};
    ck_assert_int_eq(loop_new(&pair.loop), 0);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(pipe(pair.pipes[i]), 0);
        ck_assert_int_eq(write(pair.pipes[i][1], "x", 1), 1);
        ck_assert_int_eq(
            loop_watch(pair.loop, pair.pipes[i][0], EPOLLIN, on_either, &pair, &pair.sources[i]),
            0);
    }
    loop_at_turn_end(pair.loop, on_turn_end, NULL);
    loop_turn(pair.loop, 1000);
    ck_assert_uint_eq(order_count, 2);
    ck_assert_uint_eq(order[0], 1);
    ck_assert_uint_eq(order[1], 9);
    loop_turn(pair.loop, 0);
    ck_assert_uint_eq(order_count, 3);
    loop_free(pair.loop);
}
END_TEST

START_TEST(test_loop_runs_again_within_less_than_a_millisecond)
{
    struct loop *loop;
    unsigned quick = 0;
    ck_assert_int_eq(loop_new(&loop), 0);
    for (unsigned i = 0; i < 100 || (!quick && i < 10000); i++) {
        uint64_t since_us = clock_monotonic_us();
        loop_again_within(loop, 200);
        loop_turn(loop, -1);
        uint64_t waited_us = clock_monotonic_us() - since_us;
        ck_assert_uint_ge(waited_us, 200);
        quick += waited_us < 1000;
    }
    ck_assert_uint_gt(quick, 0); /* the machine may be busy */
    loop_free(loop);
}
END_TEST

static struct loop_task tasks[3];

static void on_task(void *context)
{
    struct loop *loop = context;
    note(20);
    if (order_count == 2)
        loop_before_wait(loop, &tasks[1], on_task, loop);
}

static void on_turn_end_with_work(void *context)
{
    note(9);
    loop_before_wait(context, &tasks[0], on_task, context);
    loop_before_wait(context, &tasks[0], on_task,
                     context); /* has no effect because the task is already set */
    loop_before_wait(context, &tasks[2], on_task, context);
    loop_task_cancel(context, &tasks[2]);
}

START_TEST(test_loop_tasks_run_once_after_the_turn_ends)
{
    struct loop *loop;
    ck_assert_int_eq(loop_new(&loop), 0);
    loop_at_turn_end(loop, on_turn_end_with_work, loop);
    loop_turn(loop, 0);
    ck_assert_uint_eq(order_count,
                      3); /* the turn-end callback, the task, and the task that it added */
    ck_assert_uint_eq(order[0], 9);
    ck_assert_uint_eq(order[1], 20);
    ck_assert_uint_eq(order[2], 20);
    loop_free(loop);
}
END_TEST

static void on_numbered_task(void *context)
{
    note(*(const unsigned *)context);
}

/* Messages are sent in this order, on which storaged relies (storaged/dispatch.c). */
START_TEST(test_loop_tasks_run_in_the_order_in_which_they_were_set)
{
    static unsigned numbers[] = {30, 31, 32, 33};
    static struct loop_task numbered[4];
    struct loop *loop;
    ck_assert_int_eq(loop_new(&loop), 0);
    for (unsigned i = 0; i < 3; i++)
        loop_before_wait(loop, &numbered[i], on_numbered_task, &numbers[i]);
    loop_task_cancel(loop, &numbered[2]); /* the last one */
    loop_before_wait(loop, &numbered[3], on_numbered_task, &numbers[3]);
    loop_task_cancel(loop, &numbered[0]);
    loop_before_wait(loop, &numbered[0], on_numbered_task, &numbers[0]);
    loop_turn(loop, 0);
    ck_assert_uint_eq(order_count, 3);
    ck_assert_uint_eq(order[0], 31);
    ck_assert_uint_eq(order[1], 33);
    ck_assert_uint_eq(order[2], 30);
    loop_free(loop);
}
END_TEST

static void on_signal(void *context, int number)
{
    loop_stop(context, number);
}

START_TEST(test_loop_signal_stops_run_with_its_code)
{
    struct loop *loop;
    ck_assert_int_eq(loop_new(&loop), 0);
    ck_assert_int_eq(loop_signal(loop, SIGTERM, on_signal, loop), 0);
    ck_assert_int_eq(loop_signal(loop, SIGUSR1, on_signal, loop), 0);
    ck_assert_int_eq(kill(getpid(), SIGUSR1), 0);
    ck_assert_int_eq(loop_run(loop), SIGUSR1);
    loop_free(loop);
}
END_TEST

UNIT_MAIN("loop", test_loop_timers_fire_in_order_of_due_time_once,
          test_loop_timer_that_sets_itself_for_now_fires_once_in_each_turn,
          test_loop_source_removed_in_its_turn_is_not_called,
          test_loop_runs_again_within_less_than_a_millisecond,
          test_loop_tasks_run_once_after_the_turn_ends,
          test_loop_tasks_run_in_the_order_in_which_they_were_set,
          test_loop_signal_stops_run_with_its_code)
