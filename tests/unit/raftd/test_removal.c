#include "tests/unit/unit.h"

#include "raftd/members/edits.h"
#include "raftd/members/removal.h"

#include <errno.h>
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

/* The cluster begins with the voters a to e. The events are +x (x joins), !x (it becomes a voter), _x (it falls
 * silent), and -x (an operator removes it). After each event that is followed by a space, the leader removes all
 * that it can. */
static const struct {
    const char *events, *members;
} histories[] = {
    {"_b ", "abcde"},
    {"_b_c ", "abcde"},
    {"_b+f ", "abcdef"},
    {"_b+f !f ", "acdef"},
    {"+f!f_b ", "abcdef"},
    {"+f_b!f ", "abcdef"},
    /* One new voter replaces one member. */
    {"_b_c+f!f ", "acdef"},
    {"_b_c+f!f +g!g ", "adefg"},
    {"_b_c+f!f+g!g ", "adefg"},
    {"_c+f!f_b+g!g ", "adefg"},
    {"_c+f!f_b ", "abdef"},
    /* The replacement dies, too, as a learner or as a voter. */
    {"_b+f_f ", "abcdef"},
    {"_b+f_f+g ", "abcdeg"},
    {"_b+f_f+g!g ", "acdeg"},
    {"_b_c+f_f+g!g ", "acdeg"},
    {"_b+f_f+g_g+h_h+i !i ", "acdei"},
    {"_b_c+f_f+g-b-f!g ", "acdeg"},
    {"_b+f!f_f+g!g ", "acdeg"},
    /* An operator is faster. */
    {"_b_c+f!f-c ", "abdef"},
    {"_b_c+f-b!f ", "acdef"},
    {"_b+f!f-f ", "abcde"},
    {"_d+f!f-b ", "acef"},
};

static member_set members_named(const struct membership *membership, const char *ids)
{
    member_set set = 0;
    for (uint32_t i = 0; i < membership->count; i++)
        if (strchr(ids, membership->servers[i].id[0]))
            set |= MEMBER_AT(i);
    return set;
}

static void apply_event(struct membership *membership, const char *event, char *silent)
{
    struct raft_server node = {.id = {event[1]}, .raft_address = {event[1]}};
    uint32_t position = membership_find(membership, (uint64_t)event[1]);
    if (event[0] == '+')
        ck_assert(edits_join(membership, position, (uint64_t)event[1], &node,
                             members_named(membership, silent)));
    else if (event[0] == '!')
        membership->servers[position].voter = true;
    else if (event[0] == '_')
        silent[strlen(silent)] = event[1];
    else
        membership_remove(membership, position);
}

/* Each configuration is encoded and decoded, as a new leader would read it. */
static void apply_events(struct membership *membership, const char *events, char *silent)
{
    for (struct removal removal; *events;) {
        struct buffer entry = {0};
        removal_decide_dead(membership, members_named(membership, silent), &removal);
        if (*events != ' ') {
            apply_event(membership, events, silent);
            events += 2;
        } else if (removal.step == REMOVAL_REMOVE) {
            membership_remove(membership, removal.position);
        } else {
            events++;
        }
        membership_encode(&entry, membership);
        struct wire_reader reader = wire_reader_of(entry.bytes, entry.length);
        ck_assert_int_eq(membership_decode(&reader, membership), 0);
        buffer_free(&entry);
    }
}

START_TEST(test_dead_member_is_removed_only_in_exchange)
{
    for (unsigned i = 0; i < sizeof(histories) / sizeof(*histories); i++) {
        static struct membership membership;
        char silent[RAFT_MEMBERS_MAX] = "", members[RAFT_MEMBERS_MAX + 1] = "";
        membership = (struct membership){.version_min = MEMBERSHIP_REPLACES_SINCE};
        apply_events(&membership, "+a!a+b!b+c!c+d!d+e!e", silent);
        apply_events(&membership, histories[i].events, silent);
        for (uint32_t k = 0; k < membership.count; k++)
            members[k] = membership.servers[k].id[0];
        ck_assert_msg(!strcmp(members, histories[i].members), "%s leaves %s", histories[i].events,
                      members);
    }
}
END_TEST

START_TEST(test_last_position_can_replace_a_member)
{
    static struct membership membership = {.version_min = MEMBERSHIP_REPLACES_SINCE};
    char silent[RAFT_MEMBERS_MAX] = "";
    apply_events(&membership, "+a!a+b!b+c!c+d!d+e!e+f!f+g!g+h!h+i!i+j!j+k!k+l!l+m!m+n!n+o!o_o+p!p ",
                 silent);
    ck_assert_uint_eq(membership.count, RAFT_MEMBERS_MAX - 1);
    ck_assert_uint_eq(members_named(&membership, "o"), 0);
}
END_TEST

START_TEST(test_unfinished_upgrade_is_named)
{
    static struct membership membership = {.version_min = MEMBERSHIP_REPLACES_SINCE - 1};
    char silent[RAFT_MEMBERS_MAX] = "";
    struct removal removal;
    apply_events(&membership, "+a!a+b!b+c!c", silent);
    removal_decide_dead(&membership, MEMBER_AT(1), &removal);
    ck_assert_int_eq(removal.step, REMOVAL_WAIT);
    ck_assert_ptr_nonnull(strstr(removal.reason, "finish-upgrade"));
}
END_TEST

static int decode(const char *bytes, size_t length)
{
    static struct membership decoded;
    struct wire_reader reader = wire_reader_of((const uint8_t *)bytes, length);
    return membership_decode(&reader, &decoded);
}

START_TEST(test_encoding_of_replacements_never_changes)
{
    static const struct membership membership = {.count = 2,
                                                 .numbers = {3, 4},
                                                 .servers = {{.id = "m"}, {.id = "n"}},
                                                 .version_min = MEMBERSHIP_REPLACES_SINCE,
                                                 .replaces = {0, MEMBER_AT(0)}};
    char golden[] = "\2\0\0\0\3\0\0\0\0\0\0\0\0\1\0\0\0m\0\0\0\0\0\0\0\0"
                    "\4\0\0\0\0\0\0\0\0\1\0\0\0n\0\0\0\0\0\0\0\0\15\0\0"
                    "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"
                    "\0\0\0\0\0\0\0\0\0\0\4\1\0\0\0\0\0";
    const size_t length = sizeof(golden) - 1, set_at = length - 6, version_at = 48;
    struct buffer entry = {0};
    membership_encode(&entry, &membership);
    ck_assert_uint_eq(entry.length, length);
    ck_assert_mem_eq(entry.bytes, golden, length);
    ck_assert_int_eq(decode(golden, length), 0);
    golden[version_at]--;
    ck_assert_int_eq(decode(golden, length), -EPROTO);
    golden[version_at]++;
    golden[set_at] = 0;
    ck_assert_int_eq(decode(golden, length), -EPROTO);
    golden[set_at] = MEMBER_AT(1); /* itself */
    ck_assert_int_eq(decode(golden, length), -EPROTO);
    buffer_free(&entry);
}
END_TEST

UNIT_MAIN("removal", test_removal_needs_agreement, test_dead_member_is_removed_only_in_exchange,
          test_last_position_can_replace_a_member, test_unfinished_upgrade_is_named,
          test_encoding_of_replacements_never_changes)
