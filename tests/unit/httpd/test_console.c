/* The files of the console: who gets them, and what browsers may do with them. */
#include "tests/unit/httpd/fixture.h"
#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

#define BROWSER "Accept: text/html,application/xhtml+xml\r\n"

static struct fixture fixture;

static struct fixture_answer ask(const char *request, const char *headers)
{
    fixture_open(&fixture, FOLLOWER_REDIRECT);
    struct fixture_answer answer = fixture_do(&fixture, request, headers, NULL);
    fixture_close(&fixture);
    return answer;
}

START_TEST(test_console_is_for_browsers)
{
    struct fixture_answer page = ask("GET /", BROWSER), text = ask("GET /", "Accept: */*\r\n");
    ck_assert_int_eq(page.status, 200);
    ck_assert(fixture_has_line(&page, "Content-Type: text/html; charset=utf-8"));
    ck_assert(fixture_has_line(&page, "Content-Encoding: gzip"));
    ck_assert_int_eq((uint8_t)page.body[0], 0x1f); /* gzip begins with 1f 8b */
    ck_assert_int_eq((uint8_t)page.body[1], 0x8b);
    ck_assert_int_eq(text.status, 200);
    ck_assert_ptr_nonnull(strstr(text.body, "GET /openapi.json"));
    fixture_answer_free(&page);
    fixture_answer_free(&text);
}
END_TEST

START_TEST(test_console_allows_only_its_own_scripts)
{
    struct fixture_answer page = ask("GET /console/main.js", NULL);
    const char *policy = strstr(page.text, "Content-Security-Policy: default-src 'none'; ");
    ck_assert(fixture_has_line(&page, "Content-Type: text/javascript"));
    ck_assert_ptr_nonnull(policy);
    ck_assert_ptr_nonnull(
        strstr(policy, "script-src 'self' 'sha256-jj7KEPoBljFgib7rMPZVkBTgpiIYycEhcAbaoyVwi50=';"));
    ck_assert_ptr_null(strstr(policy, "unsafe"));
    fixture_answer_free(&page);
}
END_TEST

START_TEST(test_console_file_is_sent_once)
{
    char headers[64] = "";
    struct fixture_answer first = ask("GET /console/style.css", NULL);
    const char *tag = strstr(first.text, "ETag: ");
    ck_assert_ptr_nonnull(tag);
    (void)snprintf(headers, sizeof(headers), "If-None-Match: %.*s\r\n", (int)strcspn(tag + 6, "\r"),
                   tag + 6);
    struct fixture_answer second = ask("GET /console/style.css", headers);
    ck_assert_int_eq(second.status, 304);
    ck_assert_uint_eq(second.body_bytes, 0);
    fixture_answer_free(&first);
    fixture_answer_free(&second);
}
END_TEST

START_TEST(test_console_has_no_other_files)
{
    static const char *const requests[] = {"GET /console/", "GET /console/main",
                                           "GET /console/main.js/", "GET /console/../main.js",
                                           "GET /console/core/"};
    for (unsigned i = 0; i < sizeof(requests) / sizeof(*requests); i++) {
        struct fixture_answer answer = ask(requests[i], NULL);
        ck_assert_msg(answer.status == 404, "%s: %d", requests[i], answer.status);
        fixture_answer_free(&answer);
    }
}
END_TEST

UNIT_MAIN("console", test_console_is_for_browsers, test_console_allows_only_its_own_scripts,
          test_console_file_is_sent_once, test_console_has_no_other_files)
