/* The commands for the running launcher are checked before they are sent. */
#include "tests/unit/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

static const char *const good[] = {
    "status",        "start storaged", "stop raftd",          "reload",
    "restart httpd", "restart etcdd",  "restart conure-raftd"};

#define USE                                                                                        \
    "use init, status, start, stop, restart, reload, ready, doctor, bootstrap, restore, recover, " \
    "from-etcd, standby, to-etcd, new-key, new-token, self-test or help"

static const struct {
    const char *line, *reason;
} bad[] = {
    {"strat httpd", "unknown command \"strat\": did you mean start?"},
    {"restor", "unknown command \"restor\": did you mean restore?"},
    {"internal-relod", "unknown command \"internal-relod\": " USE},
    {"docter", "unknown command \"docter\": did you mean doctor?"},
    {"zzzzzz", "unknown command \"zzzzzz\": " USE},
    {"''", "unknown command \"\": " USE},
    {"restart", "restart: name one daemon: storaged, raftd, httpd or etcdd"},
    {"restart httpd raftd", "restart: name one daemon: storaged, raftd, httpd or etcdd"},
    {"stop htpd", "unknown daemon \"htpd\": did you mean httpd?"},
    {"stop everything", "unknown daemon \"everything\": use storaged, raftd, httpd or etcdd"},
    {"status all", "status: unexpected argument \"all\""},
    {"status all of them", "status: unexpected argument \"all\""},
};

/* No launcher runs in the data directory, which is that of the programs. */
static void expect(const char *words, int exit_code, const char *reason)
{
    char command[256], output[512], expected[512];
    snprintf(command, sizeof(command), "cd \"$CONURE_BIN\" && ./conure-launch --data-dir . %s 2>&1",
             words);
    snprintf(expected, sizeof(expected), "conure-launch: %s\n", reason);
    FILE *pipe = popen(command, "r");
    output[fread(output, 1, sizeof(output) - 1, pipe)] = '\0';
    int status = pclose(pipe);
    ck_assert_str_eq(output, expected);
    ck_assert_int_eq(WEXITSTATUS(status), exit_code);
}

START_TEST(test_request_good_lines_are_understood)
{
    for (unsigned i = 0; i < sizeof(good) / sizeof(*good); i++)
        expect(good[i], 1, "no launcher is running in .");
}
END_TEST

START_TEST(test_request_bad_lines_are_refused_with_the_reason)
{
    for (unsigned i = 0; i < sizeof(bad) / sizeof(*bad); i++)
        expect(bad[i].line, 2, bad[i].reason);
}
END_TEST

UNIT_MAIN("launch/request", test_request_good_lines_are_understood,
          test_request_bad_lines_are_refused_with_the_reason)
