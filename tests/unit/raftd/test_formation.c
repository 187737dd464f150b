/* Which cluster a node with three seeds joins or creates, depending on what the seeds report. */
#include "tests/unit/unit.h"

#include "raftd/formation/formation.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define SEEDS 3u

static struct config config = {.node_id = "a",
                               .bootstrap = true,
                               .seeds = {"http://a", "http://b", "http://c"},
                               .seeds_count = SEEDS};

static struct member_list listed;
static struct census census = {.listed = &listed};
static bool has_just_started;

/* One letter for each seed:
 *   -  silent             S  this node, new         N  another new node
 *   D  new, other list    T  new, same node_id      X Y  members of the clusters X and Y
 *   x y  alone and empty in the clusters x and y    M  this node, in the cluster it has
 *   ?  new, with a doubt  R  removed                =  the same node as the seed before
 * These have data and a leader. A comes before, and Z after the cluster F of a founder:
 *   L  a member of the cluster X     A Z  alone, serving     a z  alone, founding
 *   E  like L, but it is electing    B    like A, with other seeds */
static void read_answers(const char *letters, const char *own_cluster, struct seed_answer *answers)
{
    for (unsigned i = 0; i < SEEDS; i++) {
        char letter = letters[i];
        bool is_new = strchr("SNDT?=", letter) != NULL;
        answers[i] = (struct seed_answer){.state = strchr("-R", letter) ? SEED_SILENT
                                                   : is_new             ? SEED_NEW
                                                                        : SEED_IN_CLUSTER,
                                          .is_self = letter == 'S' || letter == 'M',
                                          .is_empty = letter == 'x' || letter == 'y',
                                          .has_doubt = letter == '?',
                                          .is_excluded = letter == 'R',
                                          .has_same_seeds = letter != 'D' && letter != 'B',
                                          .has_leader = strchr("LAZazB", letter) != NULL,
                                          .is_electing = letter == 'E',
                                          .is_member = strchr("XYLE", letter) != NULL,
                                          .is_alone = strchr("AZazBxy", letter) != NULL,
                                          .is_founding = letter == 'a' || letter == 'z'};
        snprintf(answers[i].node_id, sizeof(answers[i].node_id), "%c",
                 letter == 'T' || answers[i].is_self ? 'a' : 'b' + (char)i - (letter == '='));
        if (answers[i].state == SEED_IN_CLUSTER)
            snprintf(answers[i].cluster_id, sizeof(answers[i].cluster_id), "%c",
                     strchr("LE", letter)   ? 'X'
                     : strchr("az", letter) ? toupper(letter)
                                            : letter);
        if (letter == 'M')
            snprintf(answers[i].cluster_id, sizeof(answers[i].cluster_id), "%s", own_cluster);
    }
}

struct drain {
    const char *answers, *own_cluster;
    bool is_empty;
    enum formation_step step;
    uint32_t seed;
    bool is_misconfigured;
    const char *reason; /* part of the reason */
    const char *seen_member;
};

static void expect(const struct drain *expected)
{
    struct seed_answer answers[SEEDS];
    struct formation formation;
    struct formation_own own = {.config = &config,
                                .cluster_id = expected->own_cluster,
                                .is_empty = expected->is_empty,
                                .seen_member = expected->seen_member,
                                .census = &census,
                                .has_just_started = has_just_started};
    read_answers(expected->answers, expected->own_cluster, answers);
    formation_decide(&own, answers, &formation);
    ck_assert_msg(formation.step == expected->step &&
                      formation.is_misconfigured == expected->is_misconfigured,
                  "%s of \"%s\": step %d, mistake %d, %s", expected->answers, expected->own_cluster,
                  (int)formation.step, formation.is_misconfigured, formation.reason.text);
    if (formation.step == FORMATION_JOIN)
        ck_assert_uint_eq(formation.seed, expected->seed);
    if (formation.step == FORMATION_WAIT && !expected->own_cluster[0])
        ck_assert_str_ne(formation.reason.code, "");
    if (expected->reason)
        ck_assert_msg(strstr(formation.reason.text, expected->reason) != NULL, "%s: %s",
                      expected->answers, formation.reason.text);
}

START_TEST(test_formation_only_the_first_seed_creates_and_only_with_a_majority)
{
    static const struct drain decisions[] = {
        {"SNN", "", false, FORMATION_CREATE, 0, false, NULL},
        {"SN-", "", false, FORMATION_CREATE, 0, false, NULL},
        {"SNR", "", false, FORMATION_WAIT, 0, false, "http://c has data, but was removed"},
        {"S--", "", false, FORMATION_WAIT, 0, false, "1 of 3 seeds answer, 2 are needed"},
        {"NSN", "", false, FORMATION_WAIT, 0, false, "http://a, has not created"},
        {"-SN", "", false, FORMATION_WAIT, 0, false, "http://a, does not answer"},
        {"NNN", "", false, FORMATION_WAIT, 0, false, "http://a, has not created"},
        {"---", "", false, FORMATION_WAIT, 0, false, "http://a, does not answer"},
    };
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
    config.bootstrap = false; /* the node must not create a cluster */
    expect(&(struct drain){"SNN", "", false, FORMATION_WAIT, 0, false, "the first seed"});
    static const char *const behind_balancer[] = {"---", "-SN", "SS-", "NS=", "DSN", "NNN"};
    for (unsigned i = 0; i < 2 * sizeof(behind_balancer) / sizeof(*behind_balancer); i++) {
        config.bootstrap_needs_all = !(i % 2);
        expect(&(struct drain){behind_balancer[i / 2], "", false, FORMATION_WAIT, 0, false,
                               "the seeds lead to no cluster"});
    }
    config.bootstrap = true;
}
END_TEST

/* The disks of two members were lost, and the third is being restarted. */
START_TEST(test_formation_empty_nodes_wait_for_a_cluster_with_data)
{
    static const struct drain decisions[] = {
        {"SN-", "", false, FORMATION_WAIT, 0, false, "http://c belongs to a cluster", "http://c"},
        {"SNX", "", false, FORMATION_JOIN, 2, false, "", "http://c"},
    };
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
}
END_TEST

START_TEST(test_formation_with_quorum_all_each_seed_must_confirm)
{
    static const struct drain decisions[] = {
        {"SNN", "", false, FORMATION_CREATE, 0, false, NULL},
        {"SN-", "", false, FORMATION_WAIT, 0, false, "no answer from http://c"},
        {"NS-", "", false, FORMATION_WAIT, 0, false, "no answer from http://c"},
        {"SNR", "", false, FORMATION_WAIT, 0, false, "http://c has data, but was removed"},
        {"SN?", "", false, FORMATION_WAIT, 0, false, "http://c cannot rule out"},
        {"SN=", "", false, FORMATION_WAIT, 0, true, "http://b and http://c are both called c"},
        {"S-X", "", false, FORMATION_JOIN, 2, false, NULL},
    };
    config.bootstrap_needs_all = true;
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
    config.bootstrap_needs_all = false;
}
END_TEST

static void expect_doubt(const char *reason)
{
    expect(&(struct drain){"SNN", "", false, FORMATION_WAIT, 0, false, reason});
}

START_TEST(test_formation_with_quorum_all_other_nodes_count_too)
{
    config.bootstrap_needs_all = has_just_started = true;
    expect_doubt("just started");
    has_just_started = false;
    strcpy(config.members_file, "members");
    expect_doubt("members_file has not been read");
    strcpy(listed.ids, "x,y");
    census_note(&census, "x", false);
    expect_doubt("members_file lists y");
    for (unsigned i = 0; i < 2 * CENSUS_NODES_MAX; i++) /* these do not displace x, or keep y out */
        census_note(&census, (char[]){'u', (char)('0' + i), '\0'}, false);
    census_note(&census, "y", true);
    expect_doubt("y has the data");
    census_note(&census, "y", false);
    expect(&(struct drain){"SNN", "", false, FORMATION_CREATE, 0, false, NULL});
    config.bootstrap_needs_all = false;
}
END_TEST

START_TEST(test_formation_nodes_that_disagree_create_nothing)
{
    static const struct drain decisions[] = {
        {"SDN", "", false, FORMATION_WAIT, 0, true, "http://b has a different list of seeds"},
        {"NSD", "", false, FORMATION_WAIT, 0, true, "http://c has a different list of seeds"},
        {"STN", "", false, FORMATION_WAIT, 0, true, "http://b is also called a"},
        {"SSN", "", false, FORMATION_WAIT, 0, true, "http://a and http://b are both this node"},
        {"SNS", "", false, FORMATION_WAIT, 0, true, "http://a and http://c are both this node"},
        {"SDX", "", false, FORMATION_JOIN, 2, false, NULL}, /* a cluster accepts any list */
    };
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
}
END_TEST

START_TEST(test_formation_new_nodes_join_the_cluster_that_exists)
{
    static const struct drain decisions[] = {
        {"SNX", "", false, FORMATION_JOIN, 2, false, NULL},
        {"XSX", "", false, FORMATION_JOIN, 0, false, NULL},
        {"-SX", "", false, FORMATION_JOIN, 2, false, NULL},
        {"SxN", "", false, FORMATION_JOIN, 1, false, NULL},
        {"SxY", "", false, FORMATION_JOIN, 2, false, NULL}, /* a cluster with data is preferred */
        {"SXY", "", false, FORMATION_WAIT, 0, true, "http://b and http://c belong to different"},
    };
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
}
END_TEST

START_TEST(test_formation_members_stay_and_report_other_clusters)
{
    static const struct drain decisions[] = {
        {"MXX", "X", false, FORMATION_DONE, 0, false, NULL},
        /* The silent seed may belong to another cluster. */
        {"M-X", "X", false, FORMATION_WAIT, 0, false, NULL},
        {"MYX", "X", false, FORMATION_WAIT, 0, true, "http://b belongs to another cluster, Y"},
        /* The node is alone and empty, so it leaves its cluster. */
        {"MYN", "m", true, FORMATION_JOIN, 1, false, NULL},
        /* Of two such nodes, the later one in the list leaves. */
        {"xMN", "m", true, FORMATION_JOIN, 0, false, NULL},
        {"MxN", "m", true, FORMATION_WAIT, 0, false, "belongs to another cluster"},
        {"MxN", "m", false, FORMATION_WAIT, 0, false, "belongs to another cluster"},
    };
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
}
END_TEST

START_TEST(test_formation_founders_with_data_yield_to_rivals)
{
    enum { NONE = SEEDS };
    static const struct {
        enum formation_origin origin;
        const char *answers, *own_cluster;
        uint32_t rival;
        const char *earlier_rival;
        uint32_t voters;
    } cases[] = {
        {ORIGIN_RESTORE, "---", "", NONE},
        {ORIGIN_RESTORE, "-Nx", "", NONE},
        {ORIGIN_RESTORE, "-NX", "", 2},
        {ORIGIN_RESTORE, "-z-", "", 1},
        {ORIGIN_RECOVER, "-N-", "X", NONE, .voters = 3},
        {ORIGIN_RECOVER, "-L-", "X", 1, .voters = 5},
        {ORIGIN_RECOVER, "-E-", "X", 1, .voters = 5},
        {ORIGIN_RECOVER, "-Z-", "X", 1, .voters = 5}, /* another survivor was recovered */
        {ORIGIN_RECOVER, "-X-", "X", 1, .voters = 3}, /* these two are a quorum */
        {ORIGIN_RECOVER, "-X-", "X", NONE, .voters = 4},
        {ORIGIN_RECOVER, "-XX", "X", 1, .voters = 5},
        {ORIGIN_RECOVER, "-XY", "X", NONE, .voters = 5},
        {ORIGIN_FOUNDING, "M--", "F", NONE},
        {ORIGIN_FOUNDING, "MNx", "F", NONE},
        {ORIGIN_FOUNDING, "MXR", "F", NONE},
        {ORIGIN_FOUNDING, "M-L", "F", 2},
        {ORIGIN_FOUNDING, "M-E", "F", 2},
        {ORIGIN_FOUNDING, "MZ-", "F", 1},
        {ORIGIN_FOUNDING, "Mza", "F", 2},
        {ORIGIN_FOUNDING, "M-N", "F", 1, "http://b"},
        {ORIGIN_FOUNDING, "MLX", "F", 2, "http://c"},
        {ORIGIN_FOUNDING, "MN-", "F", NONE, "http://b"},
        {ORIGIN_FOUNDING, "MR-", "F", NONE, "http://b"},
        {ORIGIN_FOUNDING, "M--", "F", 0, "http://a"}, /* a load balancer has chosen this node */
        {ORIGIN_FOUNDING, "M--", "F", NONE, "http://no-seed"},
        {ORIGIN_ALONE, "MXL", "F", 2},
        {ORIGIN_ALONE, "MZA", "F", 2},
        {ORIGIN_ALONE, "MaB", "F", NONE},
        {ORIGIN_NONE, "MLA", "F", NONE}, /* an established cluster is never stopped */
    };
    for (unsigned i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct seed_answer answers[SEEDS];
        struct formation formation;
        struct formation_own own = {.config = &config,
                                    .origin = cases[i].origin,
                                    .rival = cases[i].earlier_rival,
                                    .voters = cases[i].voters,
                                    .cluster_id = cases[i].own_cluster};
        read_answers(cases[i].answers, cases[i].own_cluster, answers);
        formation_decide(&own, answers, &formation);
        uint32_t rival = formation.step == FORMATION_YIELD ? formation.seed : NONE;
        ck_assert_msg(rival == cases[i].rival, "case %u, %s: %u", i, cases[i].answers, rival);
    }
}
END_TEST

UNIT_MAIN("formation", test_formation_founders_with_data_yield_to_rivals,
          test_formation_only_the_first_seed_creates_and_only_with_a_majority,
          test_formation_empty_nodes_wait_for_a_cluster_with_data,
          test_formation_with_quorum_all_each_seed_must_confirm,
          test_formation_with_quorum_all_other_nodes_count_too,
          test_formation_nodes_that_disagree_create_nothing,
          test_formation_new_nodes_join_the_cluster_that_exists,
          test_formation_members_stay_and_report_other_clusters)
