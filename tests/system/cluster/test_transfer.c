/* Leadership is transferred by request, because the leader is stopped, or because its storaged has
 * failed. Writes continue without the pause of an election, and none is lost. */
#include "tests/unit/unit.h"

#include "tests/support/harness/clients.h"
#include "tests/support/harness/cluster.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#define SERVES_MS_MAX 5000u
#define GAP_MS_MAX CLUSTER_ELECTION_MS

static void pass_ms(unsigned ms)
{
    uint64_t until_ms = now_ms() + ms;
    while (now_ms() < until_ms)
        node_pause();
}

static bool leads(struct cluster *cluster, unsigned node)
{
    return status_of(&cluster->pages, node).is_leader;
}

/* Waits until writes are acknowledged again, and returns the longest time without one since
 * `from_ns`. */
static void expect_no_gap(struct cluster *cluster, struct clients *clients, uint64_t from_ns,
                          const char *what)
{
    pass_ms(500);
    uint64_t to_ns = clients_now_ns();
    CLUSTER_WAIT(cluster, clients_writes_since(clients, to_ns) > 0, SERVES_MS_MAX);
    unsigned ms = clients_longest_gap_ms(clients, from_ns, clients_now_ns());
    fprintf(stderr, "%s: longest time without a write %u ms\n", what, ms);
    CLUSTER_CHECK(cluster, ms < CLUSTER_PATIENT_MS / 2); /* no election timeout has passed */
    TIMING_BOUND(ms, <, GAP_MS_MAX);
}

START_TEST(test_transfer_moves_leadership_without_an_election_timeout)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .more = CLUSTER_PATIENT});
    struct clients *clients =
        clients_start(&cluster, &(struct clients_options){.only_leader = true, .seed = 7});
    pass_ms(500);
    for (unsigned i = 0; i < 6; i++) {
        unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
        unsigned to = (leader + 1 + i % 2) % 3;
        uint64_t from_ns = clients_now_ns();
        /* To a given node, requested at any node; or to the one that the leader chooses. */
        const char *id = i < 4 ? cluster.nodes[to].id : NULL;
        struct answer answer = id ? cluster_post_id(&cluster, i % 3, "/transfer", id)
                                  : session_do(&cluster.session, i % 3, "POST", "/transfer",
                                               i == 4 ? "" : "{}", i == 4 ? 0 : 2, NULL);
        ck_assert_msg(answer.status == 200, "transfer %u: %d %s", i, answer.status, answer.body);
        if (id)
            CLUSTER_WAIT(&cluster, leads(&cluster, to), SERVES_MS_MAX);
        else
            (void)cluster_wait_leader(&cluster, (int)leader, SERVES_MS_MAX);
        expect_no_gap(&cluster, clients, from_ns, id ? id : "to any node");
    }
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    struct answer answer = cluster_post_id(&cluster, 0, "/transfer", "node9");
    ck_assert_msg(answer.status == 404, "to an unknown node: %d %s", answer.status, answer.body);
    answer = cluster_post_id(&cluster, 0, "/transfer", cluster.nodes[leader].id);
    ck_assert_msg(answer.status == 200, "to itself: %d %s", answer.status, answer.body);
    CLUSTER_CHECK(&cluster, leads(&cluster, leader));
    clients_stop(clients);
    clients_read_all(clients);
    clients_check(clients);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    clients_free(clients);
    cluster_free(&cluster);
}
END_TEST

/* One node after the other is stopped and started, the leader first, as in an upgrade. */
START_TEST(test_transfer_before_a_stopping_leader_exits)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3, .more = CLUSTER_PATIENT});
    struct clients *clients =
        clients_start(&cluster, &(struct clients_options){.only_leader = true, .seed = 8});
    pass_ms(500);
    for (unsigned i = 0; i < 3; i++) {
        unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
        uint64_t from_ns = clients_now_ns();
        node_stop(&cluster.nodes[leader]);
        expect_no_gap(&cluster, clients, from_ns, "the leader's launcher was told to stop");
        node_launch(&cluster.nodes[leader]);
        CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    }
    clients_stop(clients);
    clients_read_all(clients);
    clients_check(clients);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_check_logs(&cluster);
    clients_free(clients);
    cluster_free(&cluster);
}
END_TEST

/* A leader without storaged cannot serve clients. Another node must replace it, whichever it is. */
START_TEST(test_transfer_away_from_a_leader_without_storaged)
{
    static struct cluster cluster;
    char output[512];
    cluster_make(&cluster, &(struct cluster_options){.count = 5});
    for (unsigned i = 0; i < 2; i++) {
        unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
        struct node *node = &cluster.nodes[leader];
        ck_assert_int_eq(node_launch_command(node, "stop storaged", output, sizeof(output)), 0);
        CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, (leader + 1) % 5),
                     CLUSTER_SETTLE_MS);
        CLUSTER_CHECK(&cluster, !leads(&cluster, leader));
    }
    for (unsigned i = 0; i < 5; i++)
        (void)node_launch_command(&cluster.nodes[i], "start storaged", output, sizeof(output));
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_transfer_away_from_a_leader_whose_storaged_hangs)
{
    static struct cluster cluster;
    cluster_make(&cluster, &(struct cluster_options){.count = 3});
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, SERVES_MS_MAX);
    pid_t storaged = node_daemon_pid(&cluster.nodes[leader], "storaged");
    ck_assert_int_eq(kill(storaged, SIGSTOP), 0);
    CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, (leader + 1) % 3), CLUSTER_SETTLE_MS);
    (void)kill(storaged, SIGCONT); /* the launcher may have replaced the process */
    CLUSTER_CHECK(&cluster, !leads(&cluster, leader));
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("transfer", test_transfer_moves_leadership_without_an_election_timeout,
          test_transfer_before_a_stopping_leader_exits,
          test_transfer_away_from_a_leader_without_storaged,
          test_transfer_away_from_a_leader_whose_storaged_hangs)
