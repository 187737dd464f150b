#include "tests/support/harness/cluster.h"

#include <check.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

/* The time limit of a request to a healthy node; /join answers only when the node is a voter. */
#define REQUEST_MS_MAX 30000u
/* The time limit of a status page, so that the test does not wait for a node that hangs. */
#define PAGE_MS_MAX 2000u
#define LOG_LINES 40u

/* ---- failures of the test ---- */

static void print_node(const struct cluster *cluster, unsigned node)
{
    static char text[8192];
    const char *url = cluster->nodes[node].url;
    fprintf(stderr, "==== %s: %s%s%s\n", cluster->nodes[node].id, url,
            cluster->nodes[node].pid ? "" : ", not running",
            cluster->nodes[node].frozen[0] ? ", frozen" : "");
    (void)run_command(text, sizeof(text),
                      "curl -sm 1 %s/status; curl -sm 1 %s/raft/config; curl -sm 1 %s/raft/stats; "
                      "curl -sm 1 '%s/readyz?verbose'",
                      url, url, url, url);
    fprintf(stderr, "%s", text);
    node_print_log(&cluster->nodes[node], LOG_LINES);
}

static void print_all(void *context)
{
    const struct cluster *cluster = context;
    for (unsigned i = 0; i < cluster->count; i++)
        print_node(cluster, i);
}

void cluster_fail(const struct cluster *cluster, const char *file, int line, const char *what)
{
    node_fail(&cluster->nodes[0], file, line, what);
}

/* ---- starting and stopping ---- */

void cluster_new(struct cluster *cluster, const struct cluster_options *options)
{
    *cluster = (struct cluster){.expected_limits = ""};
    cluster->has_network = options->has_network && network_open();
    cluster->has_usual_ports = options->has_usual_ports && network_enter();
    cluster->has_names = options->has_names;
    cluster->has_etcd = options->has_etcd;
    session_open(&cluster->session, cluster->nodes, &cluster->count, REQUEST_MS_MAX);
    session_open(&cluster->pages, cluster->nodes, &cluster->count, PAGE_MS_MAX);
    node_on_fail(print_all, cluster);
    for (unsigned i = 0; i < options->count; i++)
        (void)cluster_add(cluster, options->more);
}

unsigned cluster_add(struct cluster *cluster, const char *more)
{
    char id[16], host[16], http_addr[16];
    struct node_options options = {.id = id, .has_etcd = cluster->has_etcd, .more = more};
    ck_assert_uint_lt(cluster->count, CLUSTER_NODES_MAX);
    snprintf(id, sizeof(id), "node%u", cluster->count + 1);
    if (cluster->has_network) {
        options.namespace_fd = network_add(cluster->count + 1, host);
        options.host = cluster->has_names ? id : host;
        options.http_port = 8081;
        options.raft_port = 7001;
        options.is_open = true;
    } else if (cluster->has_usual_ports) {
        options.raft_port = (uint16_t)(7001 + cluster->count);
        options.http_port = (uint16_t)(8081 + cluster->count);
        snprintf(http_addr, sizeof(http_addr), ":%u", options.http_port);
        options.http_addr = http_addr;
    }
    node_new_with(&cluster->nodes[cluster->count], &options);
    node_expect_limits(&cluster->nodes[cluster->count], cluster->expected_limits);
    return cluster->count++;
}

void cluster_expect_limits(struct cluster *cluster, const char *names)
{
    cluster->expected_limits = names;
    for (unsigned i = 0; i < cluster->count; i++)
        node_expect_limits(&cluster->nodes[i], names);
}

void cluster_launch(struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->count; i++)
        node_launch(&cluster->nodes[i]);
    for (unsigned i = 0; i < cluster->count; i++) {
        CLUSTER_WAIT(cluster,
                     node_is_ready(&cluster->nodes[i]) || node_has_ended(&cluster->nodes[i]),
                     CLUSTER_SETTLE_MS);
        CLUSTER_CHECK(cluster, cluster->nodes[i].pid);
    }
}

void cluster_start(struct cluster *cluster)
{
    cluster_launch(cluster);
    for (unsigned i = 1; i < cluster->count; i++)
        cluster_join(cluster, i);
    CLUSTER_WAIT(cluster, cluster_has_voters(cluster, cluster->count), CLUSTER_SETTLE_MS);
}

void cluster_join(struct cluster *cluster, unsigned node)
{
    const struct node *joiner = &cluster->nodes[node];
    struct answer answer = cluster_post_join(cluster, 0, joiner->id, joiner->raft_address);
    if (answer.status != 200)
        fprintf(stderr, "join %s: status %d, curl %d, after %llu ms: %s\n", joiner->id,
                answer.status, answer.curl_code, (unsigned long long)answer.ms, answer.body);
    CLUSTER_CHECK(cluster, answer.status == 200);
}

void cluster_make(struct cluster *cluster, const struct cluster_options *options)
{
    cluster_new(cluster, options);
    cluster_start(cluster);
}

void cluster_free(struct cluster *cluster)
{
    if (cluster->has_network)
        cluster_heal(cluster);
    /* All at once, so that a leader does not transfer leadership to a node that also stops. */
    for (unsigned i = 0; i < cluster->count; i++)
        if (cluster->nodes[i].pid) {
            node_thaw(&cluster->nodes[i]);
            (void)kill(cluster->nodes[i].pid, SIGTERM);
        }
    node_on_fail(NULL, NULL);
    session_close(&cluster->session);
    session_close(&cluster->pages);
    for (unsigned i = 0; i < cluster->count; i++)
        node_free(&cluster->nodes[i]);
}

/* ---- requests ---- */

struct answer cluster_post_join(struct cluster *cluster, unsigned via, const char *id,
                                const char *raft_address)
{
    char body[256];
    int length =
        snprintf(body, sizeof(body), "{\"ID\":\"%s\",\"RaftAddr\":\"%s\"}", id, raft_address);
    return session_do(&cluster->session, via, "POST", "/join", body, (size_t)length, NULL);
}

struct answer cluster_post_id(struct cluster *cluster, unsigned via, const char *target,
                              const char *id)
{
    char body[128];
    int length = snprintf(body, sizeof(body), "{\"ID\":\"%s\"}", id);
    return session_do(&cluster->session, via, "POST", target, body, (size_t)length, NULL);
}

struct answer cluster_put(struct cluster *cluster, unsigned via, const char *key, const char *value)
{
    char target[128];
    key_target(target, sizeof(target), key, strlen(key));
    return session_do(&cluster->session, via, "PUT", target, value, strlen(value), NULL);
}

struct answer cluster_get(struct cluster *cluster, unsigned via, const char *key)
{
    char target[128];
    key_target(target, sizeof(target), key, strlen(key));
    return session_do(&cluster->session, via, "GET", target, NULL, 0, NULL);
}

bool cluster_is_up(const struct cluster *cluster, unsigned node)
{
    return cluster->nodes[node].pid && !cluster->nodes[node].frozen[0] &&
           !cluster->is_isolated[node];
}

int cluster_leader(struct cluster *cluster)
{
    int leader = CLUSTER_NONE;
    uint64_t term = 0;
    for (unsigned i = 0; i < cluster->count; i++) {
        if (!cluster_is_up(cluster, i))
            continue;
        struct node_status status = status_of(&cluster->pages, i);
        if (status.is_leader && status.term > term) {
            leader = (int)i;
            term = status.term;
        }
    }
    return leader;
}

unsigned cluster_wait_leader(struct cluster *cluster, int other_than, unsigned wait_ms)
{
    int leader = CLUSTER_NONE;
    CLUSTER_WAIT(cluster,
                 (leader = cluster_leader(cluster)) != CLUSTER_NONE && leader != other_than,
                 wait_ms);
    return (unsigned)leader;
}

unsigned cluster_follower(struct cluster *cluster)
{
    unsigned leader = cluster_wait_leader(cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    for (unsigned i = 0; i < cluster->count; i++)
        if (i != leader && cluster_is_up(cluster, i))
            return i;
    cluster_fail(cluster, __FILE__, __LINE__, "there is no follower");
}

bool cluster_has_voters(struct cluster *cluster, unsigned voters)
{
    for (unsigned i = 0; i < cluster->count; i++) {
        if (!cluster_is_up(cluster, i))
            continue;
        struct node_members members = members_of(&cluster->pages, i);
        if (members.voters != voters || members.staging || !node_is_ready(&cluster->nodes[i]))
            return false;
    }
    return true;
}

bool cluster_is_led(struct cluster *cluster)
{
    char leader[32] = "";
    for (unsigned i = 0; i < cluster->count; i++) {
        if (!cluster_is_up(cluster, i))
            continue;
        struct node_status status = status_of(&cluster->pages, i);
        if (!status.leader_id[0] || (leader[0] && strcmp(leader, status.leader_id)) ||
            !node_is_ready(&cluster->nodes[i]))
            return false;
        strcpy(leader, status.leader_id);
    }
    return true;
}

bool cluster_is_same(struct cluster *cluster)
{
    struct node_status first = {0};
    for (unsigned i = 0; i < cluster->count; i++) {
        if (!cluster_is_up(cluster, i))
            continue;
        struct node_status status = status_of(&cluster->pages, i);
        if (!status.storaged_up || status.applied_index != status.commit_index)
            return false;
        if (!first.answered)
            first = status;
        if (status.applied_index != first.applied_index)
            return false;
        CLUSTER_CHECK(cluster,
                      status.state_hash[0] && !strcmp(status.state_hash, first.state_hash));
    }
    return first.answered;
}

void cluster_wait_same(struct cluster *cluster, unsigned wait_ms)
{
    CLUSTER_WAIT(cluster, cluster_is_same(cluster), wait_ms);
}

bool cluster_takes_a_write(struct cluster *cluster, unsigned via)
{
    return cluster_put(cluster, via, "cluster/probe", "x").status == 200;
}

bool cluster_proposes(struct cluster *cluster, unsigned via, const char *command,
                      const char *status)
{
    const struct node *node = &cluster->nodes[via];
    char output[512];
    (void)run_command(output, sizeof(output), "%s %s %s %s",
                      binary("tests/system/integration_propose"), node->data, node->id, command);
    bool is_expected = !strncmp(output, status, strlen(status));
    if (!is_expected)
        fprintf(stderr, "%s at %s: %s", command, node->id, output);
    return is_expected;
}

unsigned cluster_log_count(const struct cluster *cluster, const char *a, const char *b,
                           const char *c)
{
    unsigned count = 0;
    for (unsigned i = 0; i < cluster->count; i++)
        count += node_log_count(&cluster->nodes[i], a, b, c);
    return count;
}

bool cluster_is_quiet(const struct cluster *cluster)
{
    return !cluster_log_count(cluster, "level=error", NULL, NULL) &&
           cluster_log_count(cluster, "level=warning", NULL, NULL) ==
               cluster_log_count(cluster, "level=warning", "event=member_silent", NULL);
}

void cluster_check_logs(const struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->count; i++) {
        const struct node *node = &cluster->nodes[i];
        unsigned restarts = node_log_count(node, "event=child_restart", NULL, NULL);
        unsigned kills = node_log_count(node, "event=child_restart", "signal 9", NULL);
        unsigned errors = node_log_count(node, "level=error", NULL, NULL);
        if (restarts != kills || errors) {
            char lines[4000];
            (void)run_command(lines, sizeof(lines),
                              "grep -nE 'level=error|event=child_restart' %s | grep -v 'signal 9'",
                              node->log);
            fprintf(stderr, "%s, by itself:\n%s", node->id, lines);
        }
        CLUSTER_CHECK(cluster, restarts == kills && errors == 0);
    }
}

/* ---- faults ---- */

void cluster_kill_daemon(struct cluster *cluster, unsigned node, const char *daemon)
{
    pid_t pid = 0;
    CLUSTER_WAIT(cluster, (pid = node_daemon_pid(&cluster->nodes[node], daemon)) > 0,
                 CLUSTER_SETTLE_MS);
    (void)kill(pid, SIGKILL); /* the process may just have ended */
}

static void block(struct cluster *cluster, unsigned node, bool blocks_outgoing,
                  bool blocks_incoming)
{
    ck_assert(cluster->has_network);
    for (unsigned i = 0; i < cluster->count; i++) {
        if (i != node && blocks_outgoing)
            network_block(node + 1, i + 1);
        if (i != node && blocks_incoming)
            network_block(i + 1, node + 1);
    }
    cluster->is_isolated[node] = true;
}

void cluster_isolate(struct cluster *cluster, unsigned node)
{
    block(cluster, node, true, true);
}

void cluster_block_outgoing(struct cluster *cluster, unsigned node)
{
    block(cluster, node, true, false);
}

void cluster_block_incoming(struct cluster *cluster, unsigned node)
{
    block(cluster, node, false, true);
}

void cluster_unplug(struct cluster *cluster, unsigned node)
{
    network_unplug(node + 1);
    cluster->is_isolated[node] = true;
}

void cluster_heal(struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->count; i++) {
        network_plug(i + 1);
        for (unsigned j = 0; j < cluster->count; j++)
            if (i != j)
                network_heal(i + 1, j + 1);
        cluster->is_isolated[i] = false;
    }
}
