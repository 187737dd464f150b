#include "tests/unit/unit.h"

#include "common/datadir.h"
#include "common/limits.h"
#include "common/process/daemon.h"
#include "tests/unit/injected_clock.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* Core dumps are disabled even if the limits of the process allow them. */
START_TEST(test_daemon_dumps_no_core)
{
    struct rlimit limit;
    int status;
    ck_assert_int_eq(getrlimit(RLIMIT_CORE, &limit), 0);
    limit.rlim_cur = limit.rlim_max;
    ck_assert_int_eq(setrlimit(RLIMIT_CORE, &limit), 0);
    pid_t child = fork();
    if (child == 0) {
        daemon_begin("test");
        (void)signal(SIGABRT, SIG_DFL);
        (void)raise(SIGABRT);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT);
    ck_assert(!WCOREDUMP(status));
}
END_TEST

static void on_stop(void *context, int signal_number)
{
    loop_stop(*(struct loop **)context, signal_number);
}

START_TEST(test_daemon_open_locks_the_data_directory_and_stops_on_signals)
{
    struct error error = {""};
    struct loop *loop;
    int fd;
    char directory[] = "/tmp/conure-test-daemon-XXXXXX", path[64], want[160];
    ck_assert_ptr_nonnull(mkdtemp(directory));
    snprintf(path, sizeof(path), "%s/data", directory);
    ck_assert_int_eq(daemon_open("test", path, on_stop, &loop, &loop, &error), 0);
    ck_assert_int_eq(access("run/test.lock", F_OK), 0);
    ck_assert_int_eq(datadir_lock("test", 0, &fd, &error), -EBUSY);
    snprintf(want, sizeof(want), "is running there with pid %d", getpid());
    ck_assert_ptr_nonnull(strstr(error.text, want));
    const int signals[] = {SIGTERM, SIGINT};
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_int_eq(kill(getpid(), signals[i]), 0);
        ck_assert_int_eq(loop_run(loop), signals[i]);
    }
    ck_assert_int_eq(unlink("run/test.lock"), 0);
    ck_assert_int_eq(rmdir("run"), 0);
    ck_assert_int_eq(rmdir(path), 0);
    ck_assert_int_eq(rmdir(directory), 0);
    loop_free(loop);
}
END_TEST

START_TEST(test_daemon_exit_code_tells_whether_to_try_again)
{
    const struct error error = {"a reason"};
    const int passing[] = {EADDRINUSE, EADDRNOTAVAIL, EBUSY, ENOSPC, ENOMEM, EIO};
    const int permanent[] = {EBADMSG, EPROTO, EACCES, EPERM, EROFS, ENOTDIR, ELOOP};
    for (unsigned i = 0; i < sizeof(passing) / sizeof(*passing); i++)
        ck_assert_int_eq(daemon_fail(-passing[i], &error), EXIT_CODE_FAILURE);
    for (unsigned i = 0; i < sizeof(permanent) / sizeof(*permanent); i++)
        ck_assert_int_eq(daemon_fail(-permanent[i], &error), EXIT_CODE_PERMANENT);
}
END_TEST

static int owner_fd;
static uint64_t release_ms;

/* Replaces that of libc: only the injected clock advances. */
int nanosleep(const struct timespec *pause, struct timespec *left) /* NOLINT */
{
    (void)left;
    clock_advance_us((uint64_t)pause->tv_nsec / 1000);
    return clock_monotonic_ms() == release_ms ? close(owner_fd) : 0;
}

START_TEST(test_daemon_open_waits_for_the_previous_process)
{
    struct error error = {""};
    struct loop *loop;
    char directory[] = "/tmp/conure-test-daemon-XXXXXX";
    ck_assert_ptr_nonnull(mkdtemp(directory));
    ck_assert_int_eq(datadir_enter(directory, &error), 0);
    ck_assert_int_eq(datadir_lock("test", 0, &owner_fd, &error), 0);
    clock_stop_after_ms(0);
    release_ms = clock_monotonic_ms() + 2ull * LIMIT_LOCK_WAIT_MS;
    for (unsigned i = 0; i < 2; i++) {
        ck_assert_int_eq(daemon_open("test", directory, on_stop, &loop, &loop, &error),
                         i ? 0 : -EBUSY);
        ck_assert_uint_eq(release_ms - clock_monotonic_ms(), i ? 0 : LIMIT_LOCK_WAIT_MS);
        loop_free(loop);
    }
    clock_resume();
    ck_assert(!unlink("run/test.lock") && !rmdir("run") && !rmdir(directory));
}
END_TEST

UNIT_MAIN("daemon", test_daemon_dumps_no_core,
          test_daemon_open_locks_the_data_directory_and_stops_on_signals,
          test_daemon_exit_code_tells_whether_to_try_again,
          test_daemon_open_waits_for_the_previous_process)
