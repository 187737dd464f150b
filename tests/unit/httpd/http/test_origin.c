#include "httpd/http/origin.h"

#include "tests/unit/unit.h"

#include <stdio.h>
#include <string.h>

static const struct config config = {
    .http_address = {"db1.example.com", 8081},
    .http_advertise_address = {"kv.example.com", 80},
    .http_hosts = {"Console.example.com", "kv"},
    .http_hosts_count = 2,
};

static int check(const struct head *head, const char *method, struct problem *problem)
{
    *problem = (struct problem){0};
    return origin_check(&config, "rack7", false, head, method, problem);
}

START_TEST(test_origin_accepts_addresses_and_own_names)
{
    static const char *const hosts[] = {
        "127.0.0.1",
        "10.1.2.3:8081",
        "[::1]",
        "[fe80::1]:8081",
        "localhost",
        "localhost:8081",
        "LOCALHOST.:80",
        "localhost ",
        "db1.example.com",
        "kv.example.com.",
        "KV.example.COM",
        "rack7",
        "rack7:8081",
        "kv:1",
        "",
        "console.example.com:443",
    };
    struct problem problem;
    for (unsigned i = 0; i < sizeof(hosts) / sizeof(*hosts); i++) {
        struct head head = {.host = hosts[i]};
        ck_assert_msg(!check(&head, "GET", &problem), "%s: %s", hosts[i], problem.detail);
    }
    ck_assert_int_eq(check(&(struct head){0}, "GET", &problem), 0); /* HTTP/1.0 */
}
END_TEST

START_TEST(test_origin_refuses_names_that_are_not_its_own)
{
    static const char *const hosts[] = {
        "evil.example",
        "evil.example:8081",
        "localhost.evil.example",
        "notlocalhost",
        "127.0.0.1.evil.example",
        "10.1.2.3x",
        "rack7.evil.example",
        "rack",
        "example.com",
        "k",
        "http",
    };
    struct problem problem;
    for (unsigned i = 0; i < sizeof(hosts) / sizeof(*hosts); i++) {
        struct head head = {.host = hosts[i]};
        ck_assert_msg(check(&head, "GET", &problem) == 421, "%s", hosts[i]);
        ck_assert_uint_eq(problem.status, 421);
        ck_assert_ptr_nonnull(strstr(problem.detail, "http_hosts"));
    }
}
END_TEST

/* The shell and the other nodes may use names that this node does not know. */
START_TEST(test_origin_lets_programs_use_any_name)
{
    struct problem problem;
    struct head head = {.host = "db1.internal", .program = "conure-repl"};
    ck_assert_int_eq(check(&head, "GET", &problem), 0);
    head.origin = "http://evil.example";
    ck_assert_int_eq(check(&head, "GET", &problem), 403);
}
END_TEST

/* The error text has its advice even if the name is very long. */
START_TEST(test_origin_advice_survives_a_long_name)
{
    char host[5000];
    struct problem problem;
    memset(host, 'a', sizeof(host) - 1);
    host[sizeof(host) - 1] = '\0';
    ck_assert_int_eq(check(&(struct head){.host = host}, "GET", &problem), 421);
    ck_assert_ptr_nonnull(strstr(problem.detail, "or use an IP address"));
}
END_TEST

#define HOST .host = "kv.example.com:8081"
#define PAGE .page = "1"
#define LINK .fetch_mode = "navigate", .fetch_dest = "document"

static const struct {
    const char *method;
    struct head head;
    int status;
} cases[] = {
    /* of the node itself, or typed by a person */
    {"POST", {HOST, .origin = "http://kv.example.com:8081", .fetch_site = "same-origin"}, 0},
    {"POST", {HOST, .origin = "https://KV.example.com:8081"}, 0}, /* through a TLS proxy */
    {"GET", {HOST, .fetch_site = "none", LINK}, 0},
    /* of other pages */
    {"POST", {HOST, .fetch_site = "cross-site"}, 403},
    {"POST", {HOST, .fetch_site = "same-site"}, 403},
    {"GET",
     {HOST, .fetch_site = "cross-site", .fetch_mode = "no-cors", .fetch_dest = "image"},
     403},
    {"GET", {HOST, .fetch_site = "cross-site"}, 403},
    {"POST", {HOST, .origin = "http://evil.example"}, 403},
    {"POST", {HOST, .origin = "http://kv.example.com"}, 403}, /* another port */
    {"POST", {HOST, .origin = "http://kv.example.com:80810"}, 403},
    {"POST", {HOST, .origin = "null"}, 403},
    {"POST", {HOST, .origin = ""}, 403},
    {"POST", {.origin = "http://kv.example.com"}, 403}, /* HTTP/1.0 without Host */
    {"POST", {HOST, .origin = "http://evil.example", .fetch_site = "same-origin"}, 403},
    /* through a proxy that replaces Host */
    {"POST", {HOST, PAGE, .origin = "http://10.0.0.5:8080"}, 0},
    {"POST", {HOST, PAGE, .origin = "http://console.example.com"}, 0},
    {"POST", {HOST, PAGE, .origin = "https://proxy.example", .fetch_site = "same-origin"}, 0},
    {"POST", {HOST, PAGE, .origin = "https://proxy.example", .fetch_site = "same-site"}, 403},
    {"POST", {HOST, PAGE, .origin = "https://proxy.example"}, 421},
    {"POST", {HOST, PAGE, .origin = "http://evil.example"}, 421}, /* DNS rebinding */
    {"POST", {HOST, PAGE, .origin = "http://evil.example", .fetch_site = "same-origin"}, 421},
    {"POST", {HOST, PAGE, .origin = "null"}, 403},
    {"POST", {HOST, PAGE, .origin = "http://"}, 403},
    {"POST", {HOST, .origin = "http://10.0.0.5:8080"}, 403},
    {"OPTIONS", {HOST, .origin = "http://10.0.0.5:8080"}, 403},
    {"GET", {HOST, .target = "/console/main.js", .origin = "http://proxy.example"}, 0},
    {"GET", {HOST, .target = "/kv/console/", .origin = "http://proxy.example"}, 403},
    /* links */
    {"GET", {HOST, .fetch_site = "cross-site", LINK}, 0},
    {"GET", {HOST, .fetch_site = "same-site", LINK}, 0},
    {"POST", {HOST, .fetch_site = "cross-site", LINK}, 403}, /* a form */
    {"GET", {HOST, .origin = "null", .fetch_site = "cross-site", LINK}, 403},
    {"GET",
     {HOST, .fetch_site = "cross-site", .fetch_mode = "navigate", .fetch_dest = "iframe"},
     403},
};

START_TEST(test_origin_refuses_requests_of_other_pages_except_links)
{
    struct problem problem;
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++)
        ck_assert_msg(check(&cases[i].head, cases[i].method, &problem) == cases[i].status,
                      "case %u: %u %s", i, problem.status, problem.detail);
}
END_TEST

UNIT_MAIN("origin", test_origin_accepts_addresses_and_own_names,
          test_origin_refuses_names_that_are_not_its_own, test_origin_lets_programs_use_any_name,
          test_origin_advice_survives_a_long_name,
          test_origin_refuses_requests_of_other_pages_except_links)
