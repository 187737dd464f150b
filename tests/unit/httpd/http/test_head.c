/* The heads are written as they arrive from the socket. */
#include "httpd/http/head.h"

#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

/* The text that `head` points into is overwritten by the next call. */
static int check(const char *raw, size_t length, struct head *head, struct problem *problem)
{
    static char text[65536];
    ck_assert_uint_eq(head_find_end(raw, length), length);
    ck_assert_uint_eq(head_find_end(raw, length - 1), 0);
    memcpy(text, raw, length);
    return head_parse(text, length, head, problem);
}

#define CHECK(raw, head, problem) check(raw, sizeof(raw) - 1, head, problem)

START_TEST(test_head_accepts_valid_heads)
{
    static const char *const heads[] = {
        "GET / HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET /kv?key=a&stale=true HTTP/1.1\r\nHost:a\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: [::1]:8081\r\nAccept: */*\r\n\r\n",
        "GET / HTTP/1.1\r\nHost:\r\n\r\n",
        "GET / HTTP/1.1\r\nHost:   \ta.example:80\r\nX: a  \r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nX-Note: caf\xc3\xa9 \"x\"\t(y)\r\n\r\n",
        "GET / HTTP/1.0\r\n\r\n",
        "GET / HTTP/1.0\r\nHost: a\r\n\r\n",
        "PUT /kv/a HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n",
        "PUT /kv/a HTTP/1.1\r\nContent-length: 10\r\nhost: a\r\n\r\n",
        "PUT /kv/a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: Chunked\r\n\r\n",
        "M-SEARCH / HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET / HTTP/1.1\r\nHost: a\r\nAccept: a\r\nAccept: b\r\n\r\n",
        "GET http://a/ HTTP/1.1\r\nHost: a\r\n\r\n",
        "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1 \r\n\r\n",
        "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked \t\r\n\r\n",
    };
    for (unsigned i = 0; i < sizeof(heads) / sizeof(*heads); i++) {
        struct head head;
        struct problem problem = {0};
        ck_assert_msg(check(heads[i], strlen(heads[i]), &head, &problem) == 0, "%s: %s", heads[i],
                      problem.detail);
    }
}
END_TEST

START_TEST(test_head_refuses_ambiguous_heads)
{
#define HEAD(raw) {raw, sizeof(raw) - 1}
    static const struct {
        const char *raw;
        size_t length;
    } heads[] = {
        /* the request line */
        HEAD("GET  / HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET / HTTP/1.1\nHost: a\r\n\r\n"),
        HEAD("G(T / HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("G\tT / HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA / HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET /  HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET /a b HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET /a\tb HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET /a\x7f HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET /a#b HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET * HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET a HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET http://a HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET http:///b HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET http://u@a/ HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET http://a?b/c HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("GET http://a/ HTTP/1.1\r\n\r\n"),
        HEAD("GET ftp://a/ HTTP/1.1\r\nHost: a\r\n\r\n"),
        HEAD("CONNECT a:80 HTTP/1.1\r\nHost: a\r\n\r\n"),
        /* line ends and folds */
        HEAD("GET / HTTP/1.1\r\nHost: a\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\n\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: b\nY: c\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: b\rY: c\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: b\r\n c\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: b\r\n\tc\r\nY: d\r\n\r\n"),
        /* bytes */
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: b\0c\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: \0\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: b\x01\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX: b\x7f\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX y: b\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX : b\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\n: b\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nX\xc3\xa9: b\r\n\r\n"),
        /* Host */
        HEAD("GET / HTTP/1.1\r\nX: a\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nHost: a\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nHOST: b\r\n\r\n"),
        HEAD("GET / HTTP/1.0\r\nHost: a\r\nHost: a\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nOrigin: http://a\r\nOrigin: http://b\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a\r\nSec-Fetch-Site: none\r\nSec-Fetch-Site: "
             "none\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a, b\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a b\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: a/b\r\n\r\n"),
        HEAD("GET / HTTP/1.1\r\nHost: u@a\r\n\r\n"),
        /* where the request ends */
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 1\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\ncontent-length: 2\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1, 1\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length:\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: +1\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: -1\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 0x1\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1.0\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 18446744073709551616\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999999999999999\r\n\r\n"),
        HEAD(
            "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n"),
        HEAD(
            "PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n"
             "Transfer-Encoding: chunked\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: identity\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked, identity\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: xchunked\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding:\r\n\r\n"),
        HEAD("PUT / HTTP/1.0\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"),
        HEAD("PUT / HTTP/1.1\r\nHost: a\r\nContent-Range: a\r\nContent-Range: b\r\n\r\n"),
    };
    for (unsigned i = 0; i < sizeof(heads) / sizeof(*heads); i++) {
        struct head head = {.content_length = 77};
        struct problem problem = {0};
        int status = check(heads[i].raw, heads[i].length, &head, &problem);
        ck_assert_msg(status == 400, "%u: %d for %s", i, status, heads[i].raw);
        ck_assert_uint_eq(problem.status, 400);
        ck_assert_uint_eq(head.content_length, 77); /* untouched */
        ck_assert(problem.close);
        ck_assert_uint_gt(strlen(problem.detail), 0);
    }
}
END_TEST

START_TEST(test_head_finds_what_the_head_says)
{
    struct head head;
    struct problem problem;
    ck_assert_int_eq(CHECK("PUT / HTTP/1.1\r\nHost: a\r\nExpect: 100-Continue\r\n"
                           "Content-Length: 0012\r\nIf-Match: \"7\"\r\n\r\n",
                           &head, &problem),
                     0);
    ck_assert_uint_eq(head.content_length, 12);
    ck_assert(head.expects_continue);
    ck_assert(!head.is_chunked);
    ck_assert_str_eq(head.if_match, "\"7\"");
    ck_assert_ptr_null(head.if_none_match);
    ck_assert_int_eq(CHECK("PUT / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n"
                           "If-None-Match: *\r\n\r\n",
                           &head, &problem),
                     0);
    ck_assert(head.is_chunked);
    ck_assert_uint_eq(head.content_length, 0);
    ck_assert(!head.has_length && !head.program);
    ck_assert_str_eq(head.if_none_match, "*");
    ck_assert_int_eq(CHECK("PUT / HTTP/1.1\r\nHost:  a:1\r\nOrigin: http://a\r\n"
                           "Sec-Fetch-Site: none\r\nSec-Fetch-Mode: navigate\r\n"
                           "sec-fetch-dest: document\r\nSec-Conure-Client: x\r\n"
                           "Content-Length: 0\r\n\r\n",
                           &head, &problem),
                     0);
    ck_assert(head.has_length && head.program);
    ck_assert_str_eq(head.host, "a:1");
    ck_assert_str_eq(head.origin, "http://a");
    ck_assert_str_eq(head.fetch_site, "none");
    ck_assert_str_eq(head.fetch_mode, "navigate");
    ck_assert_str_eq(head.fetch_dest, "document");
}
END_TEST

START_TEST(test_head_refuses_what_is_too_large)
{
    static char raw[65536];
    struct head head;
    struct problem problem;
    char filler[40000];
    memset(filler, 'a', sizeof(filler));
    snprintf(raw, sizeof(raw), "GET /%.*s HTTP/1.1\r\nHost: a\r\n\r\n",
             (int)LIMIT_HTTP_URI_BYTES_MAX - 1, filler);
    ck_assert_int_eq(check(raw, strlen(raw), &head, &problem), 0);
    snprintf(raw, sizeof(raw), "GET /%.*s HTTP/1.1\r\nHost: a\r\n\r\n",
             (int)LIMIT_HTTP_URI_BYTES_MAX, filler);
    ck_assert_int_eq(check(raw, strlen(raw), &head, &problem), 414);
    snprintf(raw, sizeof(raw), "limit of %u bytes", LIMIT_HTTP_URI_BYTES_MAX);
    ck_assert_msg(strstr(problem.detail, raw), "%s", problem.detail);
    snprintf(raw, sizeof(raw), "GET / HTTP/1.1\r\nHost: a\r\nX: %.*s\r\n\r\n",
             (int)HTTPD_HEADER_BYTES_MAX, filler);
    ck_assert_int_eq(check(raw, strlen(raw), &head, &problem), 431);
    ck_assert(problem.close);
}
END_TEST

static int check_fields(unsigned count)
{
    static char raw[65536];
    struct head head;
    struct problem problem;
    int length = snprintf(raw, sizeof(raw), "GET / HTTP/1.1\r\nHost: a\r\n");
    for (unsigned i = 1; i < count; i++)
        length += snprintf(raw + length, sizeof(raw) - (size_t)length, "X: b\r\n");
    length += snprintf(raw + length, sizeof(raw) - (size_t)length, "\r\n");
    return check(raw, (size_t)length, &head, &problem);
}

START_TEST(test_head_refuses_too_many_fields)
{
    ck_assert_int_eq(check_fields(HTTPD_FIELDS_MAX), 0);
    ck_assert_int_eq(check_fields(HTTPD_FIELDS_MAX + 1), 431);
}
END_TEST

/* The target of a request to a proxy names the host, which then counts instead of the field. */
START_TEST(test_head_uses_the_host_of_an_absolute_target)
{
    struct head head;
    struct problem problem;
    ck_assert_int_eq(
        CHECK("GET HTTP://b.example:80/kv/a?stale=1 HTTP/1.1\r\nHost: a\r\n\r\n", &head, &problem),
        0);
    ck_assert_str_eq(head.host, "b.example:80");
    ck_assert_str_eq(head.target, "/kv/a?stale=1");
    ck_assert_uint_eq(head.target_bytes, strlen(head.target));
}
END_TEST

START_TEST(test_head_knows_whether_the_connection_ends)
{
    static const struct {
        const char *version, *field;
        bool closes;
    } cases[] = {
        {"1.1", "X: a", false},
        {"1.1", "Connection: close", true},
        {"1.1", "connection: Upgrade , CLOSE", true},
        {"1.1", "Connection: keep-alive", false},
        {"1.1", "Connection: closed", false},
        {"1.0", "X: a", true},
        {"1.0", "Connection: Keep-Alive", false},
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        char raw[128];
        struct head head;
        struct problem problem;
        int length = snprintf(raw, sizeof(raw), "GET / HTTP/%s\r\nHost: a\r\n%s\r\n\r\n",
                              cases[i].version, cases[i].field);
        ck_assert_int_eq(check(raw, (size_t)length, &head, &problem), 0);
        ck_assert_msg(head.closes == cases[i].closes, "%s", raw);
    }
}
END_TEST

/* ---- HTTP/2 ---- */

#define FIRST ":method\0POST\0:scheme\0http\0:path\0/a?b\0"
#define FIELDS(text) text, sizeof(text) - 1 /* each name and value ends with a NUL */

static const struct {
    const char *fields;
    size_t length;
    const char *problem; /* NULL: none */
} heads_2[] = {
    {FIELDS(FIRST ":authority\0a\0"), NULL},
    {FIELDS(FIRST "host\0a\0content-length\0"
                  "3\0"),
     NULL},
    {FIELDS(FIRST "content-type\0application/grpc+proto\0"), NULL},
    {FIELDS(FIRST ":authority\0#initially=[a;b]\0content-type\0application/grpc\0"), NULL},
    {FIELDS(FIRST ":authority\0#initially=[a;b]\0"), "invalid Host header"},
    {FIELDS(FIRST), "missing Host header"},
    {FIELDS(FIRST ":path\0/b\0"), "header field :path is given twice"},
    {FIELDS(FIRST "host\0a\0:authority\0a\0"), "invalid pseudo-header field"},
    {FIELDS(FIRST ":protocol\0websocket\0"), "invalid pseudo-header field"},
    {FIELDS(":method\0CONNECT\0:authority\0a\0"), "the request target must begin with '/'"},
    {FIELDS(":method\0GET\0:scheme\0http\0:path\0*\0:authority\0a\0"),
     "the request target must begin with '/'"},
    {FIELDS(":scheme\0http\0:path\0/\0:authority\0a\0"), "invalid method"},
    {FIELDS(FIRST "host\0a\0connection\0close\0"),
     "HTTP/2 has no header fields for the connection"},
    {FIELDS(FIRST "host\0a\0transfer-encoding\0chunked\0"),
     "HTTP/2 has no header fields for the connection"},
    {FIELDS(FIRST "host\0a\0content-length\0-1\0"), "Content-Length is not a number"},
    {FIELDS(FIRST "host\0a\0authorization\0a\0authorization\0b\0"),
     "header field Authorization is given twice"},
};

START_TEST(test_head_reads_the_fields_of_http2)
{
    for (unsigned i = 0; i < sizeof(heads_2) / sizeof(*heads_2); i++) {
        char text[512];
        struct head head = {0};
        struct problem problem = {0};
        memcpy(text, heads_2[i].fields, heads_2[i].length);
        int status = head_read_fields(text, heads_2[i].length, true, &head, &problem);
        ck_assert_str_eq(problem.detail, heads_2[i].problem ? heads_2[i].problem : "");
        ck_assert_int_eq(status, heads_2[i].problem ? HTTP_BAD_REQUEST : 0);
        if (status)
            continue;
        ck_assert_str_eq(head.method, "POST");
        ck_assert_str_eq(head.target, "/a?b");
        ck_assert_uint_eq(head.target_bytes, 4);
        ck_assert(head.is_chunked != head.has_length);
    }
}
END_TEST

/* etcd's client for Python sends each token twice. */
START_TEST(test_head_knows_the_metadata_of_etcd)
{
    char text[] = FIRST "content-type\0application/grpc\0token\0abc\0hasleader\0true\0token\0d\0"
                        "grpc-timeout\0"
                        "5S";
    struct head head;
    struct problem problem;
    ck_assert_int_eq(head_read_fields(text, sizeof(text), true, &head, &problem), 0);
    ck_assert_str_eq(head.content_type, "application/grpc");
    ck_assert_str_eq(head.login, "abc");
    ck_assert_str_eq(head.timeout, "5S");
    ck_assert(head.has_leader);
}
END_TEST

START_TEST(test_head_knows_the_metadata_of_the_gateway)
{
    char text[] = FIRST "host\0h\0authorization\0a\0grpc-metadata-token\0b\0"
                        "grpc-metadata-hasleader\0true";
    struct head head;
    struct problem problem;
    ck_assert_int_eq(head_read_fields(text, sizeof(text), true, &head, &problem), 0);
    ck_assert_str_eq(head.login, "b");
    ck_assert(head.has_leader);
    ck_assert_int_eq(CHECK("GET / HTTP/1.0\r\nGrpc-Metadata-Authorization: a\r\nToken: b\r\n"
                           "Hasleader: true\r\nGrpc-Metadata-: c\r\nGrpc-Metadata-Host: d\r\n\r\n",
                           &head, &problem),
                     0);
    ck_assert_str_eq(head.login, "a");
    ck_assert(!head.has_leader && !head.authorization && !head.host);
}
END_TEST

static bool is_valid(const char *name, const char *value, size_t value_bytes)
{
    return head_is_valid_field((struct bytes){(const uint8_t *)name, strlen(name)},
                               (struct bytes){(const uint8_t *)value, value_bytes});
}

START_TEST(test_head_knows_valid_fields_of_http2)
{
    ck_assert(is_valid("name", "value \xc3\xa9\t!", 10));
    ck_assert(is_valid(":path", "", 0));
    ck_assert(!is_valid("Name", "v", 1));
    ck_assert(!is_valid("", "v", 1));
    ck_assert(!is_valid(":", "v", 1));
    ck_assert(!is_valid("na me", "v", 1));
    ck_assert(!is_valid("na:me", "v", 1));
    ck_assert(!is_valid("name", "a\r\nb", 4));
    ck_assert(!is_valid("name", "a\0b", 3)); /* this would be two fields */
}
END_TEST

START_TEST(test_head_joins_the_lines_of_lists)
{
    struct head head;
    struct problem problem;
    ck_assert_int_eq(CHECK("PUT /p HTTP/1.1\r\nIf-Match: a \r\nHost: h\r\nIf-None-Match:\r\n"
                           "If-Match:longer than the name\r\nContent-Length: 12\r\n"
                           "If-None-Match: x\r\nIf-Match:\r\nIf-Match: c\r\nOrigin: o\r\n\r\n",
                           &head, &problem),
                     0);
    ck_assert_str_eq(head.if_match, "a,longer than the name,,c");
    ck_assert_str_eq(head.if_none_match, ",x");
    ck_assert_str_eq(head.target, "/p");
    ck_assert_str_eq(head.host, "h");
    ck_assert_str_eq(head.origin, "o");
    ck_assert_uint_eq(head.content_length, 12);
    char text[] = FIRST "if-match\0a\0token\0t\0hasleader\0true\0if-match\0b\0host\0h";
    ck_assert_int_eq(head_read_fields(text, sizeof(text), true, &head, &problem), 0);
    ck_assert_str_eq(head.if_match, "a,b");
    ck_assert_str_eq(head.login, "t");
    ck_assert(head.has_leader);
}
END_TEST

UNIT_MAIN("head", test_head_reads_the_fields_of_http2, test_head_knows_the_metadata_of_etcd,
          test_head_knows_the_metadata_of_the_gateway, test_head_knows_valid_fields_of_http2,
          test_head_accepts_valid_heads, test_head_refuses_ambiguous_heads,
          test_head_finds_what_the_head_says, test_head_refuses_what_is_too_large,
          test_head_refuses_too_many_fields, test_head_uses_the_host_of_an_absolute_target,
          test_head_knows_whether_the_connection_ends, test_head_joins_the_lines_of_lists)
