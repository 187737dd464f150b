/* Daemons and nodes of this release and the previous one work together: reads, status and the shell
 * give the same results, and the cluster stays linearizable under random faults. */
#include "tests/unit/unit.h"

#include "tests/release/upgrade/upgrade_nodes.h"
#include "tests/release/upgrade/upgrade_reads.h"
#include "tests/release/upgrade/upgrade_status.h"
#include "tests/support/harness/chaos.h"

#include <stdio.h>
#include <string.h>

/* First the front ends are newer than storaged, then older, and then all are new. */
START_TEST(test_upgrade_reads_are_the_same_with_mixed_daemons)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    cluster_new(&cluster, &(struct cluster_options){.count = 1, .has_etcd = true});
    install_first(node, previous_release());
    cluster_start(&cluster);
    reads_record(&cluster);
    for (unsigned is_new = 1; is_new <= 3; is_new++) {
        node_stop(node);
        install(node, "conure-httpd", is_new & 1 ? this_release() : previous_release());
        install(node, "conure-etcdd", is_new & 1 ? this_release() : previous_release());
        install(node, "conure-storaged", is_new & 2 ? this_release() : previous_release());
        node_start(node);
        CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
        CLUSTER_WAIT(&cluster, etcd_call(node, "kv/range", GET_E, "revision") == 200,
                     SERVES_MS_MAX);
        reads_compare(&cluster);
    }
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

START_TEST(test_upgrade_status_is_complete_with_mixed_daemons)
{
    static struct cluster cluster;
    struct node *node = &cluster.nodes[0];
    char more[128];
    cluster_new(&cluster, &(struct cluster_options){.count = NODES, .has_etcd = true});
    snprintf(more, sizeof(more), "backup_dir: %s/backups\n", node->folder);
    node_configure(node, more);
    ck_assert_int_eq(run_command(more, sizeof(more), "mkdir %s/backups", node->folder), 0);
    for (unsigned i = 0; i < NODES; i++)
        install_first(&cluster.nodes[i], previous_release());
    cluster_start(&cluster);
    unsigned new_daemons = 0;
    for (unsigned step = 1; step < COMBINATIONS; step++) {
        unsigned daemon = (unsigned)__builtin_ctz(step); /* a Gray code */
        const char *program = programs[daemon + 1];
        new_daemons ^= 1u << daemon;
        const char *release = new_daemons >> daemon & 1 ? this_release() : previous_release();
        fprintf(stderr, "%s: %s\n", program, name_of(release));
        install(node, program, release);
        node_kill_daemon(node, program + strlen("conure-"));
        CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, 0), CLUSTER_SETTLE_MS);
        status_pages_check(&cluster);
        CLUSTER_WAIT(&cluster, etcd_call(node, "maintenance/status", "{}", "\"dbSize\"") == 200,
                     SERVES_MS_MAX);
    }
    CLUSTER_CHECK(&cluster, !cluster_log_count(&cluster, "message_refused", NULL, NULL));
    cluster_free(&cluster);
}
END_TEST

/* Runs the shell at each node, which uses further requests: tokens, for example, cannot be used while
 * other clients have none. */
static void run_shell(struct cluster *cluster, unsigned leader)
{
    static const char *const commands[] = {
        "put shell/a 1",
        "put shell/a 2 --ttl 60s",
        "log shell/a",
        "revert shell/a",
        "scan shell/",
        "lock shell --ttl 5s --wait 5s -- true",
        "members",
        "token create shell --all",
        "put shell/b 3",
        "token delete shell",
        "delete shell/ --prefix",
    };
    char output[4096];
    for (unsigned i = 0; i < NODES * sizeof(commands) / sizeof(*commands); i++) {
        const char *command = commands[i / NODES];
        const struct node *node = &cluster->nodes[i % NODES];
        if (strstr(command, "token") && i % NODES != leader)
            continue; /* there is only one token with this name */
        int code = run_command(output, sizeof(output), "%s --data-dir %s %s", binary("conure-repl"),
                               node->data, command);
        if (code)
            fprintf(stderr, "%s: %s: %s\n", node->id, command, output);
        CLUSTER_CHECK(cluster, code == 0);
    }
}

START_TEST(test_upgrade_shell_in_a_mixed_cluster)
{
    static struct cluster cluster;
    cluster_new(&cluster, &options);
    install_first(&cluster.nodes[0], previous_release());
    cluster_start(&cluster);
    for (unsigned leader = 0; leader < NODES; leader++) {
        make_leader(&cluster, leader);
        run_shell(&cluster, leader);
        cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    }
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

/* Random faults hit a cluster in which the first nodes have the previous release. */
static void run_chaos(unsigned old_nodes)
{
    static struct cluster cluster;
    bool is_nightly = getenv("CONURE_NIGHTLY") != NULL;
    cluster_new(&cluster, &options);
    for (unsigned i = 0; i < old_nodes; i++)
        install_first(&cluster.nodes[i], previous_release());
    cluster_start(&cluster);
    chaos_run(&cluster, is_nightly ? 30 : 10, is_nightly ? 1200000 : 90000);
    cluster_free(&cluster);
}

START_TEST(test_upgrade_one_old_node_of_three_under_faults)
{
    run_chaos(1);
}
END_TEST

START_TEST(test_upgrade_two_old_nodes_of_three_under_faults)
{
    run_chaos(2);
}
END_TEST

UNIT_MAIN_WITHIN(3600, "upgrade_mixed", test_upgrade_reads_are_the_same_with_mixed_daemons,
                 test_upgrade_status_is_complete_with_mixed_daemons,
                 test_upgrade_shell_in_a_mixed_cluster,
                 test_upgrade_one_old_node_of_three_under_faults,
                 test_upgrade_two_old_nodes_of_three_under_faults)
