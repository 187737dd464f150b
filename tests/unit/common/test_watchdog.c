#include "tests/unit/unit.h"

#include "common/clock.h"
#include "common/file.h"
#include "common/process/daemon.h"
#include "common/process/inherit.h"
#include "common/process/watchdog.h"

#include <poll.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define INTERVAL_MS 10u

static struct loop *loop;
static int fd;

/* Creates the socket for the messages, and the environment variables for any process or for
 * `pid`. */
static void setup(const char *pid)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    socklen_t bytes = sizeof(sa_family_t);
    ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, bytes),
                     0); /* the kernel chooses the name */
    bytes = sizeof(address);
    ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&address, &bytes), 0);
    address.sun_path[0] = '@';
    setenv("NOTIFY_SOCKET", address.sun_path, 1);
    setenv("WATCHDOG_USEC", "40000", 1);
    if (pid)
        setenv("WATCHDOG_PID", pid, 1);
    ck_assert_int_eq(loop_new(&loop), 0);
}

static bool is_notified(int wait_ms)
{
    char text[32] = "";
    struct pollfd told = {.fd = fd, .events = POLLIN};
    if (poll(&told, 1, wait_ms) != 1)
        return false;
    ck_assert_int_gt(recv(fd, text, sizeof(text) - 1, 0), 0);
    ck_assert_str_eq(text, "WATCHDOG=1");
    return true;
}

START_TEST(test_watchdog_is_notified_while_the_loop_runs)
{
    setup(NULL);
    watchdog_start(loop);
    for (unsigned i = 0; i < 5; i++) {
        while (!is_notified(0))
            loop_turn(loop, 100);
    }
    ck_assert(!is_notified(5 * INTERVAL_MS)); /* no message without a turn of the loop */
    loop_free(loop);
}
END_TEST

START_TEST(test_watchdog_is_notified_during_long_work)
{
    uint64_t began_ms = clock_monotonic_ms();
    setup(NULL);
    watchdog_start(loop);
    for (unsigned i = 0; i < 5; i++)
        while (!is_notified(0))
            watchdog_pulse();
    ck_assert_uint_ge(clock_monotonic_ms() - began_ms,
                      3 * INTERVAL_MS); /* only if a message is due */
    loop_free(loop);
}
END_TEST

START_TEST(test_watchdog_is_notified_between_syncs)
{
    setup(NULL);
    watchdog_start(loop);
    ck_assert(is_notified(0));
    ck_assert(!is_notified(2 * INTERVAL_MS));
    ck_assert_int_eq(file_sync_directory("test", "."), 0);
    ck_assert(is_notified(0));
    loop_free(loop);
}
END_TEST

START_TEST(test_watchdog_of_another_process_is_ignored)
{
    setup("1");
    watchdog_start(loop);
    watchdog_pulse();
    loop_turn(loop, 2 * INTERVAL_MS);
    ck_assert(!is_notified(0));
    loop_free(loop);
}
END_TEST

/* `report` finds the queue full, as when many daemons report while the launcher is busy. */
static void expect_after_overflow(void (*report)(struct loop *), const char *expected)
{
    char text[32] = "";
    unsigned queued = 0;
    setup(NULL);
    setenv("WATCHDOG_USEC", "40000000000", 1); /* the next regular message is hours away */
    while (!inherit_notify("STATUS=other"))
        queued++;
    report(loop);
    for (; queued; queued--)
        ck_assert_int_gt(recv(fd, NULL, 0, MSG_TRUNC), 0);
    WAIT_UNTIL(text[0] || recv(fd, text, sizeof(text) - 1, MSG_DONTWAIT) > 0, loop_turn(loop, 100));
    ck_assert_str_eq(text, expected);
    loop_free(loop);
}

START_TEST(test_watchdog_dropped_message_is_repeated_soon)
{
    expect_after_overflow(watchdog_start, "WATCHDOG=1");
}
END_TEST

START_TEST(test_watchdog_dropped_readiness_is_repeated)
{
    expect_after_overflow(daemon_ready, "READY=1");
}
END_TEST

UNIT_MAIN("watchdog", test_watchdog_is_notified_between_syncs,
          test_watchdog_is_notified_while_the_loop_runs, test_watchdog_is_notified_during_long_work,
          test_watchdog_of_another_process_is_ignored,
          test_watchdog_dropped_message_is_repeated_soon,
          test_watchdog_dropped_readiness_is_repeated)
