/* Whose state differs (raftd/health/reports.h). */
#include "tests/unit/unit.h"

#include "proto/status/conditions.h"
#include "raftd/health/reports.h"

#include <ctype.h>
#include <string.h>

static struct reports reports;
static struct membership members;

static void begin(uint32_t voters, uint32_t learners)
{
    memset(&reports, 0, sizeof(reports));
    members.count = voters + learners;
    for (uint32_t i = 0; i < members.count; i++) {
        members.numbers[i] = i + 1;
        members.servers[i].voter = i < voters;
    }
}

/* A letter for the hash of each member, or a space if it is silent. With a capital letter, the member
 * also reports that it differs. */
static void report(uint64_t index, const char *hashes)
{
    for (unsigned i = 0; hashes[i]; i++) {
        struct peer_state state = {.applied_index = index,
                                   .hash = {[15] = (uint8_t)tolower(hashes[i])},
                                   .conditions =
                                       condition_if(isupper(hashes[i]), IS(state_differs))};
        if (hashes[i] != ' ')
            reports_add(&reports, &members, members.numbers[i], &state, 1);
    }
}

/* For each member: '!' if it differs, '?' if it is in a dispute, or '.'. */
static const char *verdicts(void)
{
    static char text[RAFT_MEMBERS_MAX + 1];
    memset(text, 0, sizeof(text));
    for (uint32_t i = 0; i < members.count; i++) {
        const struct report *row = reports_of(&reports, members.numbers[i]);
        text[i] = ".?!!"[2 * row->differs + (row->dispute_index != 0)];
    }
    return text;
}

START_TEST(test_only_a_quorum_of_voters_decides)
{
    static const struct {
        uint32_t learners;
        const char *hashes, *verdicts;
    } rows[] = {
        {0, "aaa", "..."},     {0, "baa", "!.."},     {0, "aba", ".!."},
        {0, "aab", "..!"},     {0, "abc", "???"},     {0, "ab ", "??."},
        {0, "ab", "??"},       {0, "aabb", "????"},   {0, "bbaaa", "!!..."},
        {0, "aab  ", "???.."}, {0, "aabbc", "?????"}, {1, "ab", ".!"},
        {2, "aabbb", "..!!!"}, {2, "a bbb", "?.???"}, {0, "bbbbbbbaaaaaaaaa", "!!!!!!!........."},
    };
    for (unsigned i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        begin((uint32_t)strlen(rows[i].hashes) - rows[i].learners, rows[i].learners);
        report(7, rows[i].hashes);
        ck_assert_str_eq(verdicts(), rows[i].verdicts);
    }
}
END_TEST

START_TEST(test_verdict_ends_only_when_the_member_has_admitted_it_and_stops)
{
    begin(3, 0);
    report(7, "aab");
    report(8, "ccc"); /* a client has overwritten the wrong value */
    ck_assert_str_eq(verdicts(), "..!");
    report(9, "ddD");
    ck_assert_str_eq(verdicts(), "..!");
    report(10, "  e");
    report(7, "aa "); /* the hash of the former store is forgotten */
    ck_assert_str_eq(verdicts(), "...");
    report(10, "ff ");
    ck_assert_str_eq(verdicts(), "..!");
}
END_TEST

START_TEST(test_late_witness_decides_although_the_hashes_have_agreed_since)
{
    begin(3, 0);
    report(7, "ab ");
    report(8, "cc ");
    report(7, "  a");
    ck_assert_str_eq(verdicts(), ".!.");
}
END_TEST

START_TEST(test_member_that_differs_is_no_witness)
{
    begin(5, 0);
    report(7, "bbaaa");
    members.count = 3;
    report(8, "ddc");
    ck_assert_str_eq(verdicts(), "!!.");
    members.count = 1;
    report(9, "e");
    ck_assert_str_eq(verdicts(), "!");

    begin(3, 0); /* after a restart, only their reports show it */
    report(8, "DDc");
    ck_assert_str_eq(verdicts(), "!!.");
}
END_TEST

START_TEST(test_dispute_ends_when_the_other_member_is_replaced)
{
    begin(2, 0);
    report(7, "ab");
    members.numbers[1] = 9;
    report(8, "cc");
    ck_assert_str_eq(verdicts(), "..");
}
END_TEST

START_TEST(test_member_that_is_too_far_behind_is_not_judged)
{
    begin(3, 0);
    for (uint64_t index = 1; index <= REPORTS_HASHES_MAX + 1; index++)
        report(index, "aa ");
    report(1, "  b");
    ck_assert_str_eq(verdicts(), "...");
    report(2, "  b");
    ck_assert_str_eq(verdicts(), "..!");
}
END_TEST

UNIT_MAIN("reports", test_only_a_quorum_of_voters_decides,
          test_verdict_ends_only_when_the_member_has_admitted_it_and_stops,
          test_late_witness_decides_although_the_hashes_have_agreed_since,
          test_member_that_differs_is_no_witness,
          test_dispute_ends_when_the_other_member_is_replaced,
          test_member_that_is_too_far_behind_is_not_judged)
