/* Whose state differs (raftd/health/reports.h). */
#include "tests/unit/unit.h"

#include "raftd/health/reports.h"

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

/* A letter for the hash of each member, or a space if it is silent. */
static void report(uint64_t index, const char *hashes)
{
    for (unsigned i = 0; hashes[i]; i++)
        if (hashes[i] != ' ')
            reports_add(
                &reports, &members, members.numbers[i],
                &(struct peer_state){.applied_index = index, .hash = {[15] = (uint8_t)hashes[i]}},
                1);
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

START_TEST(test_verdict_stands_until_a_later_agreement)
{
    begin(3, 0);
    report(7, "aab");
    report(6, "ccc");
    report(8, "d e");
    report(9, "ff ");
    report(10, "g h");
    ck_assert_str_eq(verdicts(), "..!");
    report(11, "i i");
    ck_assert_str_eq(verdicts(), "...");
}
END_TEST

START_TEST(test_replaced_store_agrees_in_an_idle_cluster)
{
    begin(3, 0);
    report(7, "aab");
    report(7, "  a");
    reports_add_verdict(&reports, &members, 3, 7); /* it was on its way */
    ck_assert_str_eq(verdicts(), "...");
    reports_add_verdict(&reports, &members, 3, 8);
    ck_assert_str_eq(verdicts(), "..!");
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
          test_verdict_stands_until_a_later_agreement,
          test_replaced_store_agrees_in_an_idle_cluster,
          test_dispute_ends_when_the_other_member_is_replaced,
          test_member_that_is_too_far_behind_is_not_judged)
