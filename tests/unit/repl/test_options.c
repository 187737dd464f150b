/* Which options the commands accept, and what the errors advise. tests/system/clients/each_option.py has
 * all pairs of a command and an option. */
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
    {"log a --at 7", "use \"get KEY --at MOMENT\"", NULL},
    {"export --limit 7", "use \"scan PREFIX --json\"", NULL},
    {"token change t --all --ttl 1h", "it is for token create", NULL},
    {"elect a --wait 1s -- true", "use \"lock", NULL},
    {"push a b --at 3", "--at is not possible", NULL},
    {"put a b --dry-run", "nothing was changed: it is for delete, copy, move, import, ", NULL},
    {"put a {\"b\": \"c\"} --ttl 7d", "", "\r\n\r\n{\"b\": \"c\"}"},
    {"put a {\"b\":c}", "not valid JSON, and would lose its quotes", NULL},
    {"put a {\"b\": 1,}", "not valid JSON", NULL},
    {"put a ['b']", "not valid JSON", NULL},
    {"put a \"{\"b\":1}\"", "not valid JSON", NULL},
    {"put a '{\"b\":1,}'", "", "\r\n\r\n{\"b\":1,}"},
    {"put {a}:b [c]", "", "\r\n\r\n[c]"},
    {"lock a --ttl 367d -- true", "allowed: 1s to 366d", NULL},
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

UNIT_MAIN("options", test_the_tables_agree, test_option_cases)
