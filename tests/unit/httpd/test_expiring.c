/* The warnings about the certificates of clients, with a clock that the test sets. */
#include "httpd/backend/status/expiring.h"

#include "common/process/inherit.h"
#include "httpd/http/share.h"

#include "tests/unit/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define DAY_S 86400L
#define START_S 1800000000L
#define SOON_S (START_S + 2 * DAY_S)
#define LATE_S (START_S + 700 * DAY_S)

static const struct in6_addr here = {.s6_addr = {[10] = 0xff, 0xff, 10, 0, 0, 5}};
static const struct in6_addr there = {.s6_addr = {[10] = 0xff, 0xff, 10, 0, 0, 6}};
static const struct expiring_use old = {"kube", &here, SOON_S}, renewed = {"kube", &here, LATE_S};
static struct expiring_client clients[HTTPD_EXPIRING_MAX];

static void setup(void)
{
    char number[16];
    snprintf(number, sizeof(number), "%d", memfd_create("share", 0));
    ck_assert_int_eq(setenv(INHERIT_SHARED_VARIABLE, number, 1), 0);
    share_open(SHARE_HTTPD);
}

static void connect_at(struct expiring_use use, int64_t now_s)
{
    expiring_note_renewal(use, now_s);
    expiring_note_use(use, true, now_s);
}

static void connect_to_etcdd(struct expiring_use use, int64_t now_s)
{
    int status = -1;
    pid_t child = fork();
    if (!child) {
        share_open(SHARE_ETCDD);
        connect_at(use, now_s);
        _exit(0);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, 0);
}

static unsigned count_after_review(int64_t now_s)
{
    expiring_review(now_s);
    return expiring_list(clients);
}

START_TEST(test_warning_begins_14_days_before)
{
    struct expiring_use use = {"a \"b\"\n\\", &here, START_S + 14 * DAY_S};
    setup();
    connect_at(use, START_S);
    ck_assert_uint_eq(count_after_review(START_S), 0);
    expiring_note_use(use, false, START_S + 1);
    ck_assert_uint_eq(count_after_review(START_S + 1), 1);
    ck_assert_str_eq(clients[0].name, "a ?b???");
}
END_TEST

START_TEST(test_renewal_at_another_process_ends_it_after_the_last_connection)
{
    setup();
    connect_at(old, START_S);
    connect_to_etcdd(renewed, START_S + 1);
    expiring_note_use(old, false, START_S + 5);
    ck_assert_uint_eq(count_after_review(START_S + 5), 1);
    ck_assert_uint_eq(count_after_review(START_S + 10), 0);
    connect_at(old, START_S + 11); /* the renewal was undone */
    ck_assert_uint_eq(count_after_review(START_S + 15), 1);
}
END_TEST

START_TEST(test_renewal_of_another_client_does_not_end_it)
{
    setup();
    connect_at(old, START_S);
    connect_at((struct expiring_use){"kube", &there, LATE_S}, START_S + 1);
    connect_at((struct expiring_use){"shop", &here, LATE_S}, START_S + 1);
    ck_assert_uint_eq(count_after_review(START_S + HTTPD_EXPIRING_KEEP_S - 1), 1);
    ck_assert_uint_eq(count_after_review(START_S + HTTPD_EXPIRING_KEEP_S), 0);
}
END_TEST

START_TEST(test_client_of_two_processes_is_listed_once)
{
    setup();
    connect_at((struct expiring_use){"kube", &here, SOON_S + 1}, START_S);
    connect_to_etcdd(old, START_S);
    ck_assert_uint_eq(expiring_list(clients), 1);
    ck_assert_int_eq(clients[0].expires_s, SOON_S);
}
END_TEST

START_TEST(test_of_too_many_clients_the_first_to_expire_remain)
{
    enum { COUNT = 3 * HTTPD_EXPIRING_MAX };
    char names[COUNT][16];
    setup();
    for (unsigned i = 0; i < COUNT; i++) {
        snprintf(names[i], sizeof(names[i]), "client%u", i);
        connect_at((struct expiring_use){names[i], &here, SOON_S + i * 7 % COUNT}, START_S);
    }
    ck_assert_uint_eq(expiring_list(clients), HTTPD_EXPIRING_MAX);
    for (unsigned i = 0; i < HTTPD_EXPIRING_MAX; i++)
        ck_assert_int_lt(clients[i].expires_s, SOON_S + HTTPD_EXPIRING_MAX);
    for (unsigned i = 0; i < COUNT; i++)
        connect_at((struct expiring_use){names[i], &here, LATE_S}, START_S + 1);
    ck_assert_uint_eq(count_after_review(START_S + 5), 0);
}
END_TEST

/* How many clients a review logs at this time, while both have a connection. */
static unsigned count_logged(int64_t now_s)
{
    expiring_note_use(old, false, now_s);
    expiring_note_use((struct expiring_use){"shop", &here, SOON_S}, false, now_s);
    ck_assert_uint_eq(count_after_review(now_s), 2);
    return (unsigned)(clients[0].logged_s == now_s) + (clients[1].logged_s == now_s);
}

START_TEST(test_each_is_logged_once_a_day)
{
    setup();
    ck_assert_uint_eq(count_logged(START_S), 1);
    ck_assert_uint_eq(count_logged(START_S + 5), 1);
    ck_assert_uint_eq(count_logged(START_S + DAY_S - 1), 0);
    ck_assert_uint_eq(count_logged(START_S + DAY_S), 1);
}
END_TEST

UNIT_MAIN("expiring", test_warning_begins_14_days_before,
          test_renewal_at_another_process_ends_it_after_the_last_connection,
          test_renewal_of_another_client_does_not_end_it,
          test_client_of_two_processes_is_listed_once,
          test_of_too_many_clients_the_first_to_expire_remain, test_each_is_logged_once_a_day)
