/* Commands that a release has added, in a cluster with a node of an earlier release. That node has
 * a storaged that claims to be older. cluster_proposes() sends any command as one of this release. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <stdio.h>
#include <string.h>

#define GRANT_LEASE_AS_77 "0f60ea0000000000004d00000000000000" /* for a minute */
#define WRITES 30u

static struct cluster cluster;

static const struct cluster_options options = {
    .count = 3, .has_etcd = true, .more = "follower_mode: forward\n"};

/* Like a package: a process that is running keeps the old file. */
static void install(struct node *node, const char *storaged)
{
    char output[512];
    snprintf(node->programs, sizeof(node->programs), "%s/programs", node->folder);
    int code = run_command(
        output, sizeof(output),
        "mkdir -p %s && cp --remove-destination %s %s %s %s %s %s && cp --remove-destination %s "
        "%s/conure-storaged",
        node->programs, binary("conure-launch"), binary("conure-admin"), binary("conure-raftd"),
        binary("conure-httpd"), binary("conure-etcdd"), node->programs, binary(storaged),
        node->programs);
    ck_assert_msg(code == 0, "%s", output);
}

static void install_older(struct node *node)
{
    install(node, "tests/system/integration_older_storaged");
}

static bool changes_key(const char *method, const char *target)
{
    bool is_put = !strcmp(method, "PUT");
    return session_do(&cluster.session, 1, method, target, is_put ? "value" : NULL, is_put ? 5 : 0,
                      NULL)
               .status == 200;
}

/* Creates, changes and deletes keys through node2. */
static void write_keys(void)
{
    char target[32];
    for (unsigned i = 0; i < WRITES; i++) {
        snprintf(target, sizeof(target), "/kv/key%u", i % 7);
        CLUSTER_WAIT(&cluster, changes_key(i % 5 ? "PUT" : "DELETE", target), CLUSTER_SETTLE_MS);
    }
}

/* Each node gives its client a lock. Others see the name of the client. */
static void acquire_locks(const char *name)
{
    char target[64];
    for (unsigned i = 0; i < 3; i++) {
        snprintf(target, sizeof(target), "/locks/%s%u?ttl=60s&client=ann", name, i);
        struct answer answer = session_do(&cluster.session, i, "POST", target, NULL, 0, NULL);
        CLUSTER_CHECK(&cluster, answer.status == 200);
        *strchr(target, '?') = '\0';
        answer = session_do(&cluster.session, (i + 1) % 3, "GET", target, NULL, 0, NULL);
        CLUSTER_CHECK(&cluster, answer.status == 200 && strstr(answer.body, "\"fence\":"));
        CLUSTER_CHECK(&cluster, strstr(answer.body, "\"client\":\"ann\""));
    }
}

/* How many members a node has samples of, and thus their version. */
static unsigned samples_count(unsigned via)
{
    unsigned count = 0;
    struct answer answer = session_ask(&cluster.session, via, "GET", "/nodes", NULL, 0, NULL);
    const char *at = answer.status == 200 ? answer.body : NULL;
    while (at && (at = strstr(at, "\"version\":")) != NULL) {
        count++;
        at++;
    }
    return count;
}

static struct answer join(struct cluster *to, unsigned node)
{
    return cluster_post_join(to, 0, to->nodes[node].id, to->nodes[node].raft_address);
}

/* Returns a new node that the cluster refuses, because its storaged is older. */
static unsigned add_refused(struct cluster *to)
{
    unsigned joiner = cluster_add(to, NULL);
    install_older(&to->nodes[joiner]);
    node_start(&to->nodes[joiner]);
    struct answer answer = join(to, joiner);
    CLUSTER_CHECK(to, answer.status >= 400 && strstr(answer.body, "earlier release"));
    return joiner;
}

static struct answer finish_upgrade(unsigned via)
{
    return session_do(&cluster.session, via, "POST", "/finish-upgrade", NULL, 0, NULL);
}

static bool shows(const char *page, const char *text)
{
    struct answer answer = session_ask(&cluster.session, 1, "GET", page, NULL, 0, NULL);
    return answer.status == 200 && strstr(answer.body, text);
}

/* Starts a cluster whose first node, which creates it, is older. */
static struct node *start_older(void)
{
    cluster_new(&cluster, &options);
    install_older(&cluster.nodes[0]);
    cluster_start(&cluster);
    return &cluster.nodes[0];
}

static void upgrade(struct node *older)
{
    install(older, "conure-storaged");
    node_kill_daemon(older, "storaged"); /* the launcher starts the new one */
}

START_TEST(test_older_member_delays_new_commands)
{
    struct node *older = start_older();
    for (unsigned i = 0; i < 3; i++)
        CLUSTER_CHECK(&cluster, cluster_proposes(&cluster, i, COUNT_VERSIONS, "bad_request"));
    acquire_locks("early");
    for (unsigned i = 0; i < 3; i++)
        CLUSTER_WAIT(&cluster, samples_count(i) == 3, CLUSTER_SETTLE_MS);
    write_keys();
    upgrade(older);
    CLUSTER_WAIT(&cluster, cluster_proposes(&cluster, 2, COUNT_VERSIONS, "ok"), CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, cluster_log_count(&cluster, "event=release_required", NULL, NULL) == 1,
                 CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, cluster_proposes(&cluster, 2, GRANT_LEASE_AS_77, "ok"));
    acquire_locks("late");
    write_keys();
    node_kill_all(&cluster.nodes[0]); /* it loses what is not in a checkpoint */
    write_keys();
    node_start(&cluster.nodes[0]);
    cluster_kill_daemon(&cluster, 2, "storaged");
    write_keys();
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

static bool grant_gets(int status, const char *text)
{
    const char *body = "{\"TTL\":600,\"ID\":7}";
    struct client *client = client_new(cluster.nodes[1].etcd_url, CLUSTER_SETTLE_MS);
    struct answer answer = client_do(client, "POST", "/v3/lease/grant", body, strlen(body), NULL);
    bool is_right = answer.status == status && strstr(answer.body, text);
    client_free(client);
    return is_right;
}

/* A cluster requires the previous release from the beginning, so its commands need no further member. */
START_TEST(test_older_member_applies_the_commands_that_it_has)
{
    struct node *older = start_older();
    for (unsigned i = 0; i < 3; i++)
        node_stop(&cluster.nodes[i]);
    node_launch(&cluster.nodes[1]);
    node_start(&cluster.nodes[2]);
    CLUSTER_WAIT(&cluster, grant_gets(200, "\"ID\":\"7\""), CLUSTER_SETTLE_MS);
    node_start(older);
    acquire_locks("named");
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, !cluster_log_count(&cluster, "event=release_required", NULL, NULL));
    cluster_free(&cluster);
}
END_TEST

/* After an upgrade, the way back remains until the operator or a command of this release ends it. Locks
 * alone do not, although clients name themselves. */
START_TEST(test_operator_finishes_an_upgrade)
{
    struct node *older = start_older();
    for (unsigned i = 0; i < 3; i++) {
        struct answer answer = finish_upgrade(i);
        CLUSTER_CHECK(&cluster, answer.status == 409 && strstr(answer.body, "earlier release"));
    }
    upgrade(older);
    CLUSTER_WAIT(&cluster, cluster_has_voters(&cluster, 3), CLUSTER_SETTLE_MS);
    acquire_locks("upgraded");
    CLUSTER_CHECK(&cluster, !cluster_log_count(&cluster, "event=release_required", NULL, NULL));
    CLUSTER_WAIT(&cluster, shows("/status", "\"upgrade_finished\":false,\"older_members\":[]"),
                 CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, shows("/metrics", "\nconure_upgrade_finished 0\n"), CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, finish_upgrade(1).status == 200, CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, shows("/status", "\"upgrade_finished\":true"), CLUSTER_SETTLE_MS);
    CLUSTER_WAIT(&cluster, shows("/metrics", "\nconure_upgrade_finished 1\n"), CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, finish_upgrade(2).status == 200);
    acquire_locks("finished");
    CLUSTER_WAIT(&cluster, cluster_log_count(&cluster, "event=release_required", NULL, NULL) == 1,
                 CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* A new cluster has everything of this release from the beginning. */
START_TEST(test_older_node_is_refused_by_a_new_cluster)
{
    cluster_make(&cluster, &options);
    struct node *member = &cluster.nodes[2];
    acquire_locks("first");
    write_keys();
    unsigned joiner = add_refused(&cluster);
    upgrade(&cluster.nodes[joiner]);
    CLUSTER_WAIT(&cluster, join(&cluster, joiner).status == 200, CLUSTER_SETTLE_MS);
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    /* A member whose storaged is replaced by an older one. */
    node_stop(member);
    install_older(member);
    node_launch(member);
    CLUSTER_WAIT(&cluster, node_log_count(member, "event=storaged_refused", NULL, NULL) > 0,
                 CLUSTER_SETTLE_MS);
    write_keys();
    install(member, "conure-storaged");
    cluster_kill_daemon(&cluster, 2, "storaged");
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

/* Its state may contain what an older node cannot apply. */
START_TEST(test_older_node_is_refused_by_a_restored_cluster)
{
    char output[1024];
    static struct cluster restored;
    cluster_make(&cluster, &(struct cluster_options){.count = 1});
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "key", "value").status == 200);
    int code = run_command(output, sizeof(output), "%s --data-dir %s backup %s/backup",
                           binary("conure-repl"), cluster.nodes[0].data, cluster.nodes[0].folder);
    ck_assert_msg(code == 0, "%s", output);
    cluster_new(&restored, &(struct cluster_options){.count = 1});
    code = run_command(output, sizeof(output), "%s restore %s/backup --config %s",
                       binary("conure-launch"), cluster.nodes[0].folder, restored.nodes[0].config);
    ck_assert_msg(code == 0, "%s", output);
    node_start(&restored.nodes[0]);
    (void)add_refused(&restored);
    cluster_free(&restored);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("older", test_older_member_applies_the_commands_that_it_has,
          test_older_member_delays_new_commands, test_operator_finishes_an_upgrade,
          test_older_node_is_refused_by_a_new_cluster,
          test_older_node_is_refused_by_a_restored_cluster)
