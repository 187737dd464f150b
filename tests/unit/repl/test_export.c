/* What export and backup write to the standard output. */
#include "tests/unit/repl/fixture.h"

#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

#define A "{\"key\":\"a\",\"value\":\"1\",\"revision\":5}\n"
#define B "{\"key\":\"b\",\"value\":\"2\",\"revision\":6}"
#define PAGE "{\"count\":2,\"more\":true,\"next\":\"b\",\"revision\":9}\n"
#define LAST_PAGE "{\"count\":1,\"more\":false,\"next\":null,\"revision\":9}\n"
#define SECOND_PAGE "GET /kv?prefix=&limit=16000&after=b&leases=true&at=9 "

static void expect(const struct row *rows, const char *line, int exit_code, const char *expected)
{
    struct server server = {.rows = rows};
    server_open(&server);
    int code = run(line, server.url, NULL);
    server_close(&server);
    ck_assert_msg(code == exit_code && !strncmp(output, expected, strlen(expected)),
                  "%s: exit %d: %s", line, code, output);
}

/* Then import notices that keys are missing. */
START_TEST(test_export_that_fails_ends_within_a_line)
{
    const struct row whole[] = {{SECOND_PAGE, "200 OK", A LAST_PAGE},
                                {"GET /kv?prefix=&", "200 OK", A B "\n" PAGE},
                                {NULL, NULL, NULL}};
    const struct row broken[] = {{SECOND_PAGE, "410 Gone", "{\"detail\":\"too old\"}"},
                                 {"GET /kv?prefix=&", "200 OK", A B "\n" PAGE},
                                 {NULL, NULL, NULL}};
    expect(whole, "export", 0, A B "\n" A "{\"count\":3,\"more\":false,");
    expect(whole, "export -", 0, A B "\n" A "{\"count\":3,\"more\":false,");
    expect(broken, "export", 1, A B "conure-repl: export: too old");
}
END_TEST

UNIT_MAIN("export", test_export_that_fails_ends_within_a_line)
