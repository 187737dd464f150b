/* Which options the commands accept, and what happens to the others. */
#include "repl/commands/command.h"
#include "tests/unit/repl/fixture.h"
#include "tests/unit/unit.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct row refuses_all[] = {{"", "400 Bad Request", "no"}, {NULL}};
static struct server server;

/* Returns the exit code. `server` has the requests afterwards. */
static int run_with_server(const char *line)
{
    server = (struct server){.rows = refuses_all};
    server_open(&server);
    int code = run(line, server.url, NULL);
    server_close(&server);
    return code;
}

static void check_pair(const struct command *command, const struct option_row *option)
{
    char line[256], error[128], warning[128];
    const char *operands = " /dev/null/a /dev/null/b /dev/null/c";
    snprintf(line, sizeof(line), "%s %s%s%.*s", command->name, option->name,
             option->value ? " 1" : "", (int)command->operands_min * 12, operands);
    snprintf(error, sizeof(error), "%s is not possible with this command", option->name);
    snprintf(warning, sizeof(warning), "warning: %s is ignored: ", option->name);
    int code = run_with_server(line);
    bool is_refused = code == 2 && strstr(output, error) && !server.requests_count;
    ck_assert_msg(is_refused || strstr(output, warning), "%s: %.200s", line, output);
}

START_TEST(test_no_command_ignores_an_option_silently)
{
    ck_assert(freopen("/dev/null", "r", stdin));
    for (unsigned i = 0; command_row(i); i++)
        for (unsigned k = 0; options_row(k); k++)
            if (!command_accepts(command_row(i), options_row(k)))
                check_pair(command_row(i), options_row(k));
}
END_TEST

START_TEST(test_the_tables_agree)
{
    for (unsigned i = 0; command_row(i); i++) {
        const struct command *command = command_row(i);
        char line[64];
        size_t length = 0;
        snprintf(line, sizeof(line), "%s --help", command->name);
        ck_assert_int_eq(run_with_server(line), 0);
        for (unsigned k = 0; options_row(k); k++) {
            const char *name = options_row(k)->name;
            bool is_listed = word_is_listed(name, command->options);
            snprintf(line, sizeof(line), "\n  %s ", name);
            ck_assert_msg(is_listed == (strstr(output, line) != NULL), "%s %s", command->name,
                          name);
            length += is_listed ? strlen(name) + (length > 0) : 0;
        }
        ck_assert_msg(length == strlen(command->options), "%s: unknown option", command->name);
    }
}
END_TEST

static const struct {
    const char *line;
    const char *output;  /* a part of it */
    const char *request; /* a part of the first one; NULL: refused without a request */
} cases[] = {
    {"get a --prefix --limit 3", "", "prefix=a"},
    {"watch a --at 7", "", "/watch?prefix=a&from=7 "},
    {"watch a --at 7 --authors", "", "/watch?prefix=a&from=7&authors=true "},
    {"watch a --at 2026-12-01", "begins at a revision", NULL},
    {"watch a --at 0", "begins at a revision", NULL},
    {"log a --at 7", "use \"get KEY --at MOMENT\"", "GET /"},
    {"export --limit 7", "use \"scan PREFIX --json\"", "GET /kv?"},
    {"token create t --all --ttl 1h", "--ttl is ignored: a token is valid until", " /tokens"},
    {"elect a --wait 1s -- true", "warning: --wait is ignored: use \"lock", " /l"},
    {"put a b --prefix --at 3", "warning: --at is ignored", "PUT /kv?key=a "},
    {"push a b --at 3", "--at is not possible", NULL},
    {"delete a --dry-run", "nothing was changed: it is for copy, move, import, ", NULL},
    {"put a b --stale", "warning: --stale is ignored: it is for get, scan, ", "PUT /kv?key=a "},
    {"get a --json --hex", "warning: --hex is ignored", "GET /kv?key=a "},
    {"diff a 5 --at 6", "warning: --at is ignored", "GET /kv?key=a "},
    {"put a {\"b\": \"c\"} --ttl 7d", "", "\r\n\r\n{\"b\": \"c\"}"},
    {"put a {\"b\":c}", "warning: quotes were removed from {b:c}", "\r\n\r\n{b:c}"},
    {"lock a --ttl 367d -- true", "allowed: 1s to 366d", NULL},
    {"token list --all", "warning: --all is ignored", "GET /tokens "},
};

START_TEST(test_option_cases)
{
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        int code = run_with_server(cases[i].line);
        ck_assert_msg(strstr(output, cases[i].output), "%s: %s", cases[i].line, output);
        if (cases[i].request)
            ck_assert_msg(strstr(server.requests[0], cases[i].request), "%s", server.requests[0]);
        else
            ck_assert(code == 2 && !server.requests_count);
    }
}
END_TEST

UNIT_MAIN("options", test_no_command_ignores_an_option_silently, test_the_tables_agree,
          test_option_cases)
