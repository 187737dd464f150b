/* A Check program in three lines: list the tests, and UNIT_MAIN runs them, each for five minutes
 * at most (UNIT_MAIN_WITHIN: for so many seconds). In the environment CK_FORK=no helps a
 * debugger, and CK_RUN_CASE=NAME runs one test alone. */
#pragma once

#include "tests/support/lib/timing.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

/* Check records the place of each assertion that holds, with a system call, to report it after a
 * crash. In a hot loop, the first passes are enough. */
static inline void unit_mark_point(const char *file, int line)
{
    static _Thread_local uint64_t passes[1024];
    if (passes[line % 1024]++ < 100)
        _mark_point(file, line);
}
#define _mark_point unit_mark_point

#define UNIT_MAIN(title, ...) UNIT_MAIN_WITHIN(300, title, __VA_ARGS__)

#define UNIT_MAIN_WITHIN(seconds, title, ...)                                                      \
    int main(void)                                                                                 \
    {                                                                                              \
        const TTest *const tests[] = {__VA_ARGS__};                                                \
        Suite *suite = suite_create(title);                                                        \
        for (unsigned i = 0; i < sizeof(tests) / sizeof(*tests); i++) {                            \
            TCase *group = tcase_create(tests[i]->name);                                           \
            tcase_set_timeout(group, seconds);                                                     \
            tcase_add_test(group, tests[i]);                                                       \
            suite_add_tcase(suite, group);                                                         \
        }                                                                                          \
        SRunner *runner = srunner_create(suite);                                                   \
        srunner_run_all(runner, CK_ENV);                                                           \
        int failed = srunner_ntests_failed(runner);                                                \
        if (!srunner_ntests_run(runner)) {                                                         \
            (void)fputs("no case has run: check CK_RUN_CASE\n", stderr);                           \
            failed = 1;                                                                            \
        }                                                                                          \
        srunner_free(runner);                                                                      \
        return failed ? EXIT_FAILURE : EXIT_SUCCESS;                                               \
    }

#ifdef __SANITIZE_THREAD__
const char *unit_race_options(void) __asm__("__tsan_default_options");
const char *unit_race_suppressions(void) __asm__("__tsan_default_suppressions");

/* Otherwise a report only changes the exit code, which a process that is killed does not have. */
__attribute__((weak)) const char *unit_race_options(void)
{
    return "halt_on_error=1";
}

/* nng is not instrumented, so ThreadSanitizer sees its mutexes but not its atomic operations. This
 * also hides races in the callbacks that nng's threads run. */
__attribute__((weak)) const char *unit_race_suppressions(void)
{
    return "race:libnng.so\n";
}
#endif
