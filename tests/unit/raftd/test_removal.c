#include "tests/unit/unit.h"

#include "raftd/members/removal.h"

#include <stdio.h>
#include <string.h>

/* The members are a, b, c and so on, and the leader is a. Each has a letter for its answer: S(ame), O(ther)
 * or Q(uiet); in lower case if it is a learner. */
static const struct {
    const char *list, *members;
    enum removal_step step;
    const char *result; /* the chosen member, or a part of the reason */
} cases[] = {
    {"a,b,c", "SSS", REMOVAL_NONE, ""},
    {"a,b,c", "SQQ", REMOVAL_NONE, ""},
    {"a,b,c,d,e", "SOS", REMOVAL_NONE, ""},
    {"", "SSS", REMOVAL_NONE, ""},
    {"a,b,c", "SSSQQ", REMOVAL_REMOVE, "e"},
    {"a,b,c", "SSSQS", REMOVAL_REMOVE, "d"},
    {"a,b,c", "SSSSQ", REMOVAL_REMOVE, "e"},
    {"a,b,c", "SSSq", REMOVAL_REMOVE, "d"},
    {"a,b,z", "SSQ", REMOVAL_REMOVE, "c"},
    {"a", "SS", REMOVAL_REMOVE, "b"},
    {"a", "Sq", REMOVAL_REMOVE, "b"},
    {"b,c", "SSSS", REMOVAL_REMOVE, "d"},
    {"b,c", "SSS", REMOVAL_TRANSFER, "b"},
    {"b,c", "SsS", REMOVAL_TRANSFER, "c"},
    /* The leader's file may be out of date. */
    {"a,b,c", "SSOQQ", REMOVAL_WAIT, "c has a different"},
    {"a,b,c", "SSQSS", REMOVAL_WAIT, "c is listed"},
    {"a,b,c", "SSqS", REMOVAL_WAIT, "c is listed"},
    {"a,b,c", "SSSOQ", REMOVAL_WAIT, "d has a different"},
    {"b,c", "SSO", REMOVAL_WAIT, "c has a different"},
    /* It may be half written, also in a partition. */
    {"a", "SOO", REMOVAL_WAIT, "b has a different"},
    {"a", "SQ", REMOVAL_WAIT, "1 of 2 voters"},
    {"a,b", "SsQ", REMOVAL_WAIT, "1 of 2 voters"},
    {"a,b", "SSQQQ", REMOVAL_WAIT, "2 of 5 voters"},
    {"aa,bb", "SSS", REMOVAL_INVALID, "none of the voters"},
    {"c", "SSs", REMOVAL_INVALID, "none of the voters"},
};

START_TEST(test_removal_needs_agreement)
{
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        static struct membership membership;
        struct member_list list;
        enum list_answer answers[RAFT_MEMBERS_MAX];
        struct removal removal;
        snprintf(list.ids, sizeof(list.ids), "%s", cases[i].list);
        membership.count = (uint32_t)strlen(cases[i].members);
        for (uint32_t k = 0; k < membership.count; k++) {
            char letter = cases[i].members[k];
            membership.numbers[k] = 100 + k;
            membership.servers[k] =
                (struct raft_server){.id = {(char)('a' + k)}, .voter = letter < 'a'};
            answers[k] = strchr("Ss", letter) ? LIST_SAME : LIST_SILENT;
            if (letter == 'O')
                answers[k] = LIST_OTHER;
        }
        removal_decide(&list, &membership, 100, answers, &removal);
        bool has_member = removal.step == REMOVAL_REMOVE || removal.step == REMOVAL_TRANSFER;
        const char *result = has_member ? membership.servers[removal.position].id : removal.reason;
        ck_assert_msg(removal.step == cases[i].step && strstr(result, cases[i].result),
                      "%s with %s: step %d, %s", cases[i].list, cases[i].members, removal.step,
                      result);
    }
}
END_TEST

UNIT_MAIN("removal", test_removal_needs_agreement)
