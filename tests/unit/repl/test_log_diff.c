/* The commands log and diff. */
#include "tests/unit/repl/fixture.h"

#include "repl/client/limits.h"
#include "repl/client/line_match.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define OK_AT(revision) "200 OK\r\nX-Conure-Revision: " revision
#define MISSING                                                                                    \
    "404 Not Found", "{\"title\":\"Not Found\",\"status\":404,\"detail\":\"no such key\"}"

static struct server server;

/* Runs the line with a server that has these answers. */
static void expect(const struct row *rows, const char *line, int exit_code, const char *expected)
{
    memset(&server, 0, sizeof(server));
    server.rows = rows;
    server_open(&server);
    ck_assert_msg(run(line, server.url, NULL) == exit_code, "%s: %s", line, output);
    server_close(&server);
    ck_assert_msg(!strcmp(output, expected), "%s: %s", line, output);
}

/* ---- log ---- */

#define LONG_VALUE "12345678901234567890123456789012345678901234567890123456789\xc3\xa4 and more"
#define LAST_LINE "{\"count\":4,\"more\":false,\"next\":null,\"revision\":40}\n"

START_TEST(test_log_begins_with_the_newest_version)
{
    static const char body[] =
        "{\"key\":\"k\",\"value\":\"first\",\"revision\":3,\"time\":null}\n"
        "{\"key\":\"k\",\"value\":\"" LONG_VALUE
        "\",\"revision\":20,\"time\":\"2023-11-14T22:13:20Z\"}\n"
        "{\"key\":\"k\",\"deleted\":true,\"revision\":30,\"time\":\"2023-11-14T22:13:21Z\"}\n"
        "{\"key\":\"k\",\"deleted\":true,\"expired\":true,\"revision\":31,"
        "\"time\":\"2023-11-14T22:13:22Z\"}\n" LAST_LINE;
    static const struct row rows[] = {{"GET /kv?key=k&versions=true ", "200 OK", body}, {NULL}};
    expect(rows, "log k", 0,
           "31\t2023-11-14T22:13:22Z\texpire\n"
           "30\t2023-11-14T22:13:21Z\tdelete\n"
           "20\t2023-11-14T22:13:20Z\tput\t"
           "12345678901234567890123456789012345678901234567890123456789...\n"
           "3\t                    \tput\tfirst\n");
    expect(rows, "log k --limit 2 --hex", 0,
           "31\t2023-11-14T22:13:22Z\texpire\n30\t2023-11-14T22:13:21Z\tdelete\n");
    expect(rows, "log k --json --limit 1", 0,
           "{\"key\":\"k\",\"deleted\":true,\"expired\":true,\"revision\":31,"
           "\"time\":\"2023-11-14T22:13:22Z\"}\n");
}
END_TEST

START_TEST(test_log_adds_authors_to_a_pipe_only_on_request)
{
    static const char body[] =
        "{\"key\":\"k\",\"value\":\"a\",\"revision\":3,\"time\":null,\"author\":null}\n"
        "{\"key\":\"k\",\"value\":\"b\",\"revision\":4,\"author\":\"user:\\t\\n\\u001b[2J\"}\n"
        "{\"key\":\"k\",\"deleted\":true,\"revision\":5,\"author\":\"admin\"}\n" LAST_LINE;
    static const struct row rows[] = {{"GET /kv?key=k&versions=true ", "200 OK", body}, {NULL}};
    expect(rows, "log k", 0,
           "5\t                    \tdelete\n"
           "4\t                    \tput\tb\n"
           "3\t                    \tput\ta\n");
    expect(rows, "log k --authors --raw", 0,
           "5\t                    \tdelete\tadmin\n"
           "4\t                    \tput\tuser:\\x09\\x0a\\x1b[2J\tb\n"
           "3\t                    \tput\t(unknown)\ta\n");
}
END_TEST

START_TEST(test_log_reports_incomplete_answers)
{
    static const char *const bodies[] = {"", "{\"key\":\"k\",\"value\":\"v\",\"revision\":3}\n",
                                         "{\"status\":503}\n", "nonsense\n",
                                         LAST_LINE "{\"key\":\"k\"}\n"};
    for (unsigned i = 0; i < sizeof(bodies) / sizeof(*bodies); i++) {
        const struct row rows[] = {{"GET /kv", "200 OK", bodies[i]}, {NULL}};
        expect(rows, "log k", 1,
               "conure-repl: log: the server's answer is malformed or incomplete\n");
    }
    const struct row rows[] = {{"GET /kv", "200 OK", LAST_LINE}, {NULL}};
    expect(rows, "log k", 3, "conure-repl: log: no such key, and there was none in the history\n");
}
END_TEST

/* ---- diff ---- */

START_TEST(test_diff_shows_what_has_changed)
{
    static const struct row rows[] = {{"GET /kv?key=k ", OK_AT("12"), "a\nb\nc\n"},
                                      {"GET /kv?key=k&at=11 ", OK_AT("8"), "a\nB\nc\n"},
                                      {"GET /kv?key=k&at=5 ", OK_AT("5"), "a"},
                                      {"GET /kv?key=k&at=6 ", OK_AT("6"), "b"},
                                      {"GET /kv?key=k&at=2 ", MISSING},
                                      {"GET /kv?key=never&versions", "200 OK", LAST_LINE},
                                      {"GET /kv?key=never ", MISSING},
                                      {"GET /kv?key=old&at=1 ", "410 Gone", "{\"detail\":\"x\"}"},
                                      {"GET /kv?key=old ", OK_AT("7"), "a"},
                                      {NULL}};
    expect(rows, "diff k", 0,
           "--- k at revision 8\n+++ k at revision 12\n@@ -1,3 +1,3 @@\n a\n-B\n+b\n c\n");
    expect(rows, "diff k 11 11", 0, "");
    expect(rows, "diff k 5 6", 0,
           "--- k at revision 5\n+++ k at revision 6\n@@ -1 +1 @@\n-a\n+b\n");
    expect(rows, "diff k 2 5", 0, "--- k does not exist\n+++ k at revision 5\n@@ -0,0 +1 @@\n+a\n");
    expect(rows, "diff k 5 6 --json", 0,
           "{\"diff\":\"--- k at revision 5\\n+++ k at revision 6\\n@@ -1 +1 @@\\n-a\\n+b\\n\"}\n");
    expect(rows, "diff never", 3,
           "conure-repl: diff: no such key, and there was none in the history\n");
    expect(rows, "diff old 1", 1, "conure-repl: diff: x (HTTP 410)\n");
}
END_TEST

START_TEST(test_diff_of_a_deleted_key)
{
    static const char versions[] =
        "{\"key\":\"gone\",\"value\":\"v\",\"revision\":3,\"time\":null}\n"
        "{\"key\":\"gone\",\"deleted\":true,\"revision\":30,\"time\":null}\n" LAST_LINE;
    static const struct row rows[] = {{"GET /kv?key=gone&versions", "200 OK", versions},
                                      {"GET /kv?key=gone&at=29 ", OK_AT("3"), "v\n"},
                                      {"GET /kv?key=gone ", MISSING},
                                      {NULL}};
    expect(rows, "diff gone", 0,
           "--- gone at revision 3\n+++ gone does not exist\n@@ -1 +0,0 @@\n-v\n");
}
END_TEST

START_TEST(test_diff_has_the_hunks_of_the_unified_format)
{
    static const struct row rows[] = {
        {"GET /kv?key=k&at=1 ", OK_AT("1"), "a\nb\nc\nd\ne\nf\ng\nh\ni\nj\nk\nl\nm\n"},
        {"GET /kv?key=k&at=2 ", OK_AT("2"), "b\nc\nd\ne\nf\ng\nH\ni\nj\nk\nl\nm\n"},
        {"GET /kv?key=k&at=3 ", OK_AT("3"), "b\nc\nd\ne\nf\ng\nh\nm\ni\nj\nk\nl\nm"},
        {nullptr}};
    expect(rows, "diff k 1 2", 0,
           "--- k at revision 1\n+++ k at revision 2\n"
           "@@ -1,11 +1,10 @@\n-a\n b\n c\n d\n e\n f\n g\n-h\n+H\n i\n j\n k\n");
    expect(rows, "diff k 1 3", 0,
           "--- k at revision 1\n+++ k at revision 3\n@@ -1,4 +1,3 @@\n-a\n b\n c\n d\n"
           "@@ -6,8 +5,9 @@\n f\n g\n h\n+m\n i\n j\n k\n l\n-m\n+m\n"
           "\\ No newline at end of file\n");
}
END_TEST

/* ---- matching lines ---- */

/* Each letter is a line. Returns the number of changed lines. */
static size_t count_changed(const char *before, const char *after)
{
    struct buffer texts[2] = {}, kept[2] = {};
    struct lines lines[2];
    size_t changed = 0;
    for (unsigned side = 0; side < 2; side++)
        for (const char *letter = side ? after : before; *letter; letter++)
            buffer_printf(&texts[side], "%c\n", *letter);
    line_match(buffer_bytes(&texts[0]), buffer_bytes(&texts[1]), lines);
    for (unsigned side = 0; side < 2; side++) {
        for (size_t i = 0; i < lines[side].count; i++) {
            if (lines[side].each[i].is_changed)
                changed++;
            else
                buffer_append(&kept[side], lines[side].each[i].text.bytes, 1);
        }
    }
    ck_assert(!bytes_compare(buffer_bytes(&kept[0]), buffer_bytes(&kept[1])));
    for (unsigned side = 0; side < 2; side++) {
        free(lines[side].each);
        buffer_free(&texts[side]);
        buffer_free(&kept[side]);
    }
    return changed;
}

static size_t fewest_changes(const char *before, const char *after)
{
    if (!*before || !*after)
        return strlen(before) + strlen(after);
    if (*before == *after)
        return fewest_changes(before + 1, after + 1);
    size_t removing = fewest_changes(before + 1, after), adding = fewest_changes(before, after + 1);
    return 1 + (removing < adding ? removing : adding);
}

/* Each number gives another text of a, b and c. */
static const char *spell(unsigned number, char space[static 8])
{
    char *end = space;
    for (; number; number = (number - 1) / 3)
        *end++ = (char)('a' + (number - 1) % 3);
    *end = '\0';
    return space;
}

START_TEST(test_diff_is_the_shortest_for_all_texts_of_up_to_four_lines)
{
    constexpr unsigned TEXTS = 1 + 3 + 9 + 27 + 81;
    char before[8], after[8];
    for (unsigned i = 0; i < TEXTS * TEXTS; i++) {
        size_t changed = count_changed(spell(i / TEXTS, before), spell(i % TEXTS, after));
        ck_assert_msg(changed == fewest_changes(before, after), "%s, %s", before, after);
    }
}
END_TEST

START_TEST(test_diff_goes_on_beyond_the_limit_of_its_search)
{
    constexpr size_t EDITS = 3 * REPL_DIFF_EDITS_MAX;
    static char before[4 * EDITS + 2], after[3 * EDITS + 2];
    for (size_t i = 0; i < EDITS; i++) {
        memcpy(before + 4 * i, "abcx", sizeof("abcx"));
        memcpy(after + 3 * i, "abcx", sizeof("abcx"));
    }
    ck_assert_uint_eq(count_changed(before, after), EDITS - 1);
    ck_assert_uint_eq(count_changed(after, before), EDITS - 1);
    ck_assert_uint_eq(count_changed(before, "xcba"), 4 * EDITS - 4);
}
END_TEST

UNIT_MAIN("log and diff", test_log_begins_with_the_newest_version,
          test_log_adds_authors_to_a_pipe_only_on_request, test_log_reports_incomplete_answers,
          test_diff_shows_what_has_changed, test_diff_of_a_deleted_key,
          test_diff_has_the_hunks_of_the_unified_format,
          test_diff_is_the_shortest_for_all_texts_of_up_to_four_lines,
          test_diff_goes_on_beyond_the_limit_of_its_search)
