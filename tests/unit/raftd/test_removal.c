#include "tests/unit/unit.h"

#include "raftd/members/edits.h"
#include "raftd/members/removal.h"

#include <ctype.h>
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

/* The cluster begins with the voters a to e. The events are +x (x joins), !x (it has caught up), _x (it dies),
 * =x (it gets a new disk), and -x (an operator removes it). At each space, the leader removes all that it can, and
 * promotes those that have a place. In the result, learners are capitals. */
static const struct {
    const char *events, *members;
} histories[] = {
    {"_b ", "abcde"},
    {"_b_c ", "abcde"},
    {"_b+f ", "abcdeF"},
    {"_b+f !f ", "acdef"},
    {"+f_b!f ", "acdef"},
    /* One new node replaces one member: the one that has been silent longest. */
    {"_b_c+f!f ", "acdef"},
    {"_c_b+f!f ", "abdef"},
    {"_b_c+f!f +g!g ", "adefg"},
    {"_b_c+f!f+g!g ", "adefg"},
    {"_c+f_b+g!g !f ", "adefg"},
    {"_c+f!f _b ", "abdef"},
    /* It may replace a member that has joined later. */
    {"_b+f+g!g _g!f ", "acdef"},
    /* An even number of voters stays the same, too. */
    {"-e_b+f!f ", "acdf"},
    /* The new node dies, too, as a spare or as a voter. */
    {"_b+f_f ", "abcdeF"},
    {"_b+f_f+g ", "abcdeG"},
    {"_b+f_f+g!g ", "acdeg"},
    {"_b+f!f_f+g!g ", "acdeg"},
    {"_b_c+f_f+g!g ", "acdeg"},
    {"_b+f_f+g_g+h_h+i !i ", "acdei"},
    {"_b+f!f _f+g!g ", "acdeg"},
    /* A member with a new disk keeps its place, and takes no other. */
    {"_b=c!c ", "abcde"},
    {"=c_c+f ", "abCdeF"},
    {"=c_c+f!f ", "abdef"},
    {"_b+f=f!f ", "acdef"},
};

/* The members that have died, in this order, and those that have caught up. */
struct story {
    char dead[RAFT_MEMBERS_MAX + 1], caught_up[2 * RAFT_MEMBERS_MAX];
};

static uint32_t position_of(const struct membership *membership, char id)
{
    uint32_t i = 0;
    while (i < membership->count && membership->servers[i].id[0] != id)
        i++;
    return i;
}

static void apply_event(struct membership *membership, const char *event, struct story *story)
{
    static uint64_t number;
    struct raft_server node = {.id = {event[1]}, .raft_address = {event[1]}};
    uint32_t position = position_of(membership, event[1]);
    if (event[0] == '+' || event[0] == '=')
        ck_assert(edits_join(membership, position, ++number, &node));
    else if (event[0] == '!')
        story->caught_up[strlen(story->caught_up)] = event[1];
    else if (event[0] == '_')
        story->dead[strlen(story->dead)] = event[1];
    else
        membership_remove(membership, position);
}

/* Returns false if there is nothing to do. */
static bool lead(struct membership *membership, const struct story *story)
{
    struct contacts contacts = {};
    for (uint32_t i = 0; i < membership->count; i++) {
        struct raft_server *server = &membership->servers[i];
        const char *death = strchr(story->dead, server->id[0]);
        contacts.reached_ms[i] = death ? (uint64_t)(death - story->dead) : 0;
        if (death)
            contacts.dead |= MEMBER_AT(i);
        else if (strchr(story->caught_up, server->id[0]))
            contacts.fit |= MEMBER_AT(i);
        if (contacts.fit & removal_holders(membership) & MEMBER_AT(i))
            server->voter = true;
    }
    struct removal removal;
    removal_decide_dead(membership, &contacts, &removal);
    if (removal.heir)
        membership->servers[membership_find(membership, removal.heir)].traits.is_spare = false;
    if (removal.step == REMOVAL_REMOVE)
        membership_remove(membership, removal.position);
    return removal.step == REMOVAL_REMOVE;
}

/* Each configuration is encoded and decoded, as a new leader would read it. */
static void apply_events(struct membership *membership, const char *voters, const char *events)
{
    struct story story = {};
    *membership = (struct membership){.version_min = MEMBERSHIP_SPARES_SINCE};
    for (; *voters; voters++) {
        apply_event(membership, (char[]){'+', *voters}, &story);
        membership->servers[membership->count - 1].voter = true;
    }
    while (*events) {
        struct buffer entry = {};
        membership_encode(&entry, membership);
        struct wire_reader reader = wire_reader_of(entry.bytes, entry.length);
        ck_assert_int_eq(membership_decode(&reader, membership), 0);
        buffer_free(&entry);
        if (*events != ' ') {
            apply_event(membership, events, &story);
            events += 2;
        } else if (!lead(membership, &story)) {
            events++;
        }
    }
}

static void expect_members(const char *voters, const char *events, const char *expected)
{
    static struct membership membership;
    char members[RAFT_MEMBERS_MAX + 1] = "";
    apply_events(&membership, voters, events);
    for (uint32_t i = 0; i < membership.count; i++) {
        const struct raft_server *server = &membership.servers[i];
        members[i] = server->voter ? server->id[0] : (char)toupper(server->id[0]);
    }
    ck_assert_msg(!strcmp(members, expected), "%s leaves %s", events, members);
}

START_TEST(test_dead_member_is_removed_only_in_exchange)
{
    for (unsigned i = 0; i < sizeof(histories) / sizeof(*histories); i++)
        expect_members("abcde", histories[i].events, histories[i].members);
}
END_TEST

START_TEST(test_last_position_can_replace_a_member)
{
    expect_members("abcdefghijklmno", "_o+p!p ", "abcdefghijklmnp");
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
    static const struct membership membership = {
        .count = 2,
        .numbers = {3, 4},
        .servers = {{.id = "m"}, {.id = "n", .traits.is_spare = true}},
        .version_min = MEMBERSHIP_SPARES_SINCE};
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
          test_last_position_can_replace_a_member, test_encoding_of_replacements_never_changes)
