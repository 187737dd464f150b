#include "httpd/api/range.h"

#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

static uint8_t scratch[LIMIT_HTTP_URI_BYTES_MAX];
static struct range range;
static struct problem problem;

static struct uri parse(const char *query)
{
    static char target[LIMIT_HTTP_URI_BYTES_MAX];
    struct uri uri;
    struct error error;
    snprintf(target, sizeof(target), "/kv?%s", query);
    ck_assert_msg(!uri_parse(target, strlen(target), scratch, &uri, &error), "%s", error.text);
    return uri;
}

static int read_query(const char *query)
{
    struct uri uri = parse(query);
    ck_assert(range_is_asked(&uri));
    return range_read(&uri, &range, &problem);
}

static void assert_bytes(const uint8_t *bytes, size_t length, const char *expected)
{
    ck_assert_uint_eq(length, strlen(expected));
    if (length)
        ck_assert_mem_eq(bytes, expected, length);
}

static void assert_range(const char *query, const char *start, const char *end)
{
    ck_assert_msg(read_query(query) == 0, "%s: %s", query, problem.detail);
    assert_bytes(range.open.start, range.open.start_bytes, start);
    assert_bytes(range.open.end, range.open.end_bytes, end);
}

START_TEST(test_range_is_from_start_to_before_end)
{
    assert_range("prefix=", "", "");
    assert_range("prefix=a", "a", "b");
    assert_range("prefix=a%ff", "a\xff", "b");
    assert_range("prefix=%ff%ff", "\xff\xff", "");
    assert_range("prefix=a%ffb",
                 "a\xff"
                 "b",
                 "a\xff"
                 "c");
    assert_range("start=a&end=c", "a", "c");
    assert_range("start=&end=", "", "");
    assert_range("end=a+b&start=%25", "%", "a b");
    ck_assert_uint_eq(range.open.keys_max, 0);
    ck_assert_uint_eq(range.open.flags, 0);
    ck_assert_uint_eq(range.open.after_bytes, 0);
}
END_TEST

START_TEST(test_range_reads_all_parameters)
{
    ck_assert_int_eq(read_query("start=a&end=b&limit=18446744073709551615&after=k&reverse=true&"
                                "keys_only=True&count_only=no"),
                     0);
    ck_assert_uint_eq(range.open.keys_max, UINT64_MAX);
    ck_assert_uint_eq(range.open.flags, SCAN_REVERSE | SCAN_KEYS_ONLY);
    assert_bytes(range.open.after, range.open.after_bytes, "k");
    ck_assert_int_eq(read_query("prefix=&count_only=true"), 0);
    ck_assert_uint_eq(range.open.flags, SCAN_COUNT_ONLY);
}
END_TEST

/* The prefix itself may contain the delimiter. */
START_TEST(test_range_delimiter_counts_after_the_prefix)
{
    ck_assert_int_eq(read_query("prefix=a/b/&delimiter=/"), 0);
    assert_bytes(range.open.delimiter, range.open.delimiter_bytes, "/");
    ck_assert_uint_eq(range.open.delimiter_from, 4);
    ck_assert_int_eq(read_query("prefix=&delimiter=%ff%2f&count_only=1&limit=2&after=a/"), 0);
    assert_bytes(range.open.delimiter, range.open.delimiter_bytes, "\xff/");
    ck_assert_uint_eq(range.open.delimiter_from, 0);
    ck_assert_int_eq(read_query("start=a/&end=b&delimiter=/"), 0);
    ck_assert_uint_eq(range.open.delimiter_from, 0);
    ck_assert_int_eq(read_query("prefix=a"), 0);
    ck_assert_uint_eq(range.open.delimiter_bytes, 0);
}
END_TEST

START_TEST(test_range_of_one_key_has_no_other_key)
{
    range_set_key(&range, (const uint8_t *)"ab", 2);
    assert_bytes(range.open.start, range.open.start_bytes, "ab");
    ck_assert_uint_eq(range.open.end_bytes, 3);
    ck_assert_mem_eq(range.open.end, "ab\0", 3);
}
END_TEST

START_TEST(test_range_moment_is_unambiguous)
{
    static const struct {
        const char *query, *part;
    } cases[] = {
        {"key=k&at=5&stale=true", "query parameter stale: cannot be combined with at"},
        {"key=k&at=5&versions=true", "query parameter at: cannot be combined with versions"},
        {"versions=true&prefix=p", "query parameter prefix: cannot be combined with versions"},
        {"versions=true&key=k&limit=1", "query parameter limit: cannot be combined with key"},
        {"key=k&at=0", "query parameter at: invalid value: use a revision, 1 or more"},
        {"key=k&at=", "query parameter at: invalid value: use a revision, 1 or more"},
        {"key=k&versions=all", "query parameter versions: invalid value: use true, 1, false or 0"},
        {"key=k&at=18446744073709551615", NULL},
        {"versions=true&key=k&stale=1", NULL},
        {"prefix=p&at=5&limit=1&reverse=1&keys_only=1&after=a", NULL},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct kv_read read = {0};
        struct uri uri = parse(cases[i].query);
        int status = range_read_moment(&uri, &read, &problem);
        ck_assert_msg(status == (cases[i].part ? 400 : 0), "%s: %d", cases[i].query, status);
        ck_assert_msg(!cases[i].part || strstr(problem.detail, cases[i].part), "%s: %s",
                      cases[i].query, problem.detail);
    }
}
END_TEST

static char long_query[4096];

START_TEST(test_range_names_the_invalid_parameter)
{
    static const struct {
        const char *query, *part;
    } cases[] = {
        {"key=k&prefix=p", "query parameter prefix: cannot be combined with key"},
        {"key=k&limit=1", "query parameter limit: cannot be combined with key"},
        {"key=k&reverse=1", "query parameter reverse: cannot be combined with key"},
        {"prefix=p&start=a&end=b", "query parameter start: cannot be combined with prefix"},
        {"prefix=p&end=b", "query parameter end: cannot be combined with prefix"},
        {"start=a", "query parameter start: requires end"},
        {"end=a", "query parameter end: requires start"},
        {"prefix=p&keys_only=1&count_only=1", "query parameter keys_only"},
        {"limit=3", "missing key"},
        {"after=3", "missing key"},
        {"prefix=p&limit=0", "query parameter limit"},
        {"prefix=p&limit=", "query parameter limit"},
        {"prefix=p&limit", "query parameter limit"},
        {"prefix=p&limit=-1", "query parameter limit"},
        {"prefix=p&limit=1x", "query parameter limit"},
        {"prefix=p&limit=%2b1", "query parameter limit"},
        {"prefix=p&limit=18446744073709551616", "query parameter limit"},
        {"prefix=p&reverse", "query parameter reverse: invalid value: use true, 1, false or 0"},
        {"prefix=p&keys_only=true%00", "query parameter keys_only"},
        {"prefix=p&count_only=2", "query parameter count_only"},
        {"prefix=p&delimiter=", "query parameter delimiter: is empty"},
        {"prefix=p&delimiter", "query parameter delimiter: is empty"},
        {"prefix=p&search=", "query parameter search: is empty"},
        {"search=x", "missing key"},
        {"key=k&search=x", "query parameter search: cannot be combined with key"},
        {"delimiter=/", "missing key"},
        {"key=k&delimiter=/", "query parameter delimiter: cannot be combined with key"},
        {"prefix=p&delimiter=/&leases=1",
         "query parameter leases: cannot be combined with delimiter"},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        ck_assert_msg(read_query(cases[i].query) == 400, "%s", cases[i].query);
        ck_assert_msg(strstr(problem.detail, cases[i].part), "%s: %s", cases[i].query,
                      problem.detail);
    }
}
END_TEST

START_TEST(test_range_only_bounds_may_be_longer_than_keys)
{
    static const char *const names[] = {"start=&end=",    "end=&start=",        "prefix=",
                                        "prefix=&after=", "prefix=&delimiter=", "prefix=&search="};
    for (unsigned i = 0; i < 6; i++) {
        snprintf(long_query, sizeof(long_query), "%s%01024d", names[i], 0);
        ck_assert_int_eq(read_query(long_query), 0);
        snprintf(long_query, sizeof(long_query), "%s%01025d", names[i], 0);
        bool is_bound = strstr(names[i], "end=");
        ck_assert_int_eq(read_query(long_query), is_bound ? 0 : 413);
    }
    ck_assert_ptr_nonnull(strstr(problem.detail, "query parameter search"));
}
END_TEST

UNIT_MAIN("range", test_range_is_from_start_to_before_end, test_range_reads_all_parameters,
          test_range_delimiter_counts_after_the_prefix, test_range_of_one_key_has_no_other_key,
          test_range_moment_is_unambiguous, test_range_names_the_invalid_parameter,
          test_range_only_bounds_may_be_longer_than_keys)
