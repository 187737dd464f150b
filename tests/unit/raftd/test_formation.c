/* Which cluster a node with three seeds joins or creates, depending on what the seeds report. */
#include "tests/unit/unit.h"

#include "raftd/members/formation.h"

#include <stdio.h>
#include <string.h>

#define SEEDS 3u

static struct config config = {.node_id = "a",
                               .bootstrap = true,
                               .seeds = {"http://a", "http://b", "http://c"},
                               .seeds_count = SEEDS};

/* One letter for each seed:
 *   -  silent             S  this node, new         N  another new node
 *   D  new, other list    T  new, same node_id      X Y  members of the clusters X and Y
 *   x y  alone and empty in the clusters x and y    M  this node, in the cluster it has */
static void read_answers(const char *letters, const char *own_cluster, struct seed_answer *answers)
{
    for (unsigned i = 0; i < SEEDS; i++) {
        char letter = letters[i];
        bool is_new = strchr("SNDT", letter) != NULL;
        answers[i] = (struct seed_answer){.state = letter == '-' ? SEED_SILENT
                                                   : is_new      ? SEED_NEW
                                                                 : SEED_IN_CLUSTER,
                                          .is_self = letter == 'S' || letter == 'M',
                                          .is_empty = letter == 'x' || letter == 'y',
                                          .has_same_seeds = letter != 'D'};
        snprintf(answers[i].node_id, sizeof(answers[i].node_id), "%c",
                 letter == 'T' || answers[i].is_self ? 'a' : 'b' + (char)i);
        if (answers[i].state == SEED_IN_CLUSTER)
            snprintf(answers[i].cluster_id, sizeof(answers[i].cluster_id), "%c", letter);
        if (letter == 'M')
            snprintf(answers[i].cluster_id, sizeof(answers[i].cluster_id), "%s", own_cluster);
    }
}

struct decision {
    const char *answers, *own_cluster;
    bool is_empty;
    enum formation_step step;
    uint32_t seed;
    bool is_misconfigured;
    const char *reason; /* part of the reason */
    const char *seen_member;
};

static void expect(const struct decision *expected)
{
    struct seed_answer answers[SEEDS];
    struct formation formation;
    struct formation_own own = {.config = &config,
                                .cluster_id = expected->own_cluster,
                                .is_empty = expected->is_empty,
                                .seen_member = expected->seen_member};
    read_answers(expected->answers, expected->own_cluster, answers);
    formation_decide(&own, answers, &formation);
    ck_assert_msg(formation.step == expected->step &&
                      formation.is_misconfigured == expected->is_misconfigured,
                  "%s of \"%s\": step %d, mistake %d, %s", expected->answers, expected->own_cluster,
                  (int)formation.step, formation.is_misconfigured, formation.reason);
    if (formation.step == FORMATION_JOIN)
        ck_assert_uint_eq(formation.seed, expected->seed);
    if (expected->reason)
        ck_assert_msg(strstr(formation.reason, expected->reason) != NULL, "%s: %s",
                      expected->answers, formation.reason);
}

START_TEST(test_formation_only_the_first_seed_creates_and_only_with_a_majority)
{
    static const struct decision decisions[] = {
        {"SNN", "", false, FORMATION_CREATE, 0, false, NULL},
        {"SN-", "", false, FORMATION_CREATE, 0, false, NULL},
        {"S--", "", false, FORMATION_WAIT, 0, false, "1 of 3 seeds answer, 2 are needed"},
        {"NSN", "", false, FORMATION_WAIT, 0, false, "http://a, has not created"},
        {"-SN", "", false, FORMATION_WAIT, 0, false, "http://a, does not answer"},
        {"NNN", "", false, FORMATION_WAIT, 0, false, "http://a, has not created"},
        {"---", "", false, FORMATION_WAIT, 0, false, "http://a, does not answer"},
    };
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
    config.bootstrap = false; /* the node must not create a cluster */
    expect(&(struct decision){"SNN", "", false, FORMATION_WAIT, 0, false, "bootstrap is false"});
    config.bootstrap = true;
    config.bootstrap_needs_all = true;
    expect(
        &(struct decision){"SN-", "", false, FORMATION_WAIT, 0, false, "no answer from http://c"});
    expect(&(struct decision){"SNN", "", false, FORMATION_CREATE, 0, false, NULL});
    config.bootstrap_needs_all = false;
}
END_TEST

/* The disks of two members were lost, and the third is being restarted. */
START_TEST(test_formation_empty_nodes_wait_for_a_cluster_with_data)
{
    static const struct decision decisions[] = {
        {"SN-", "", false, FORMATION_WAIT, 0, false, "http://c belongs to a cluster", "http://c"},
        {"SNX", "", false, FORMATION_JOIN, 2, false, "", "http://c"},
    };
    for (unsigned i = 0; i < sizeof(decisions) / sizeof(*decisions); i++)
        expect(&decisions[i]);
}
END_TEST

START_TEST(test_formation_nodes_that_disagree_create_nothing)
{
    static const struct decision decisions[] = {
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
    static const struct decision decisions[] = {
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
    static const struct decision decisions[] = {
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

UNIT_MAIN("formation", test_formation_only_the_first_seed_creates_and_only_with_a_majority,
          test_formation_empty_nodes_wait_for_a_cluster_with_data,
          test_formation_nodes_that_disagree_create_nothing,
          test_formation_new_nodes_join_the_cluster_that_exists,
          test_formation_members_stay_and_report_other_clusters)
