/* Connections between nodes with a cluster_key_file. What passes between the nodes is recorded, so
 * the tests see whether it can be read. Without the right to record, they check everything else. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"
#include "tests/support/harness/raw.h"

#include <arpa/inet.h>
#include <linux/if_ether.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define NODES 3u
#define KEY_1 "MTExMTExMTExMTExMTExMTExMTExMTExMTExMTExMTE=\n"
#define KEY_2 "MjIyMjIyMjIyMjIyMjIyMjIyMjIyMjIyMjIyMjIyMjI=\n"
#define STRANGERS_PER_SECOND 1000u
#define FLOOD_MS 2000u
#define FORWARD "follower_mode: forward\n"

static struct cluster cluster;

/* What clients write before and after the connections are encrypted. */
static const char *const values[] = {"everybody may read this", "this must remain secret"};
static atomic_uint value;

/* ---- the wire ---- */

static struct {
    int fd; /* -1: packets cannot be recorded */
    pthread_t thread;
    atomic_bool has_to_stop;
    atomic_uint packets;     /* between nodes */
    atomic_uint readable[2]; /* those that contain each of the values */
} wire;

/* With its IP header. Clients use other ports. */
static bool is_between_nodes(const uint8_t *packet, size_t length)
{
    const struct iphdr *ip = (const struct iphdr *)packet;
    const struct tcphdr *tcp = (const struct tcphdr *)(packet + ip->ihl * 4u);
    uint16_t port = htons(cluster.nodes[0].raft_port);
    return length > sizeof(*ip) + sizeof(*tcp) && ip->version == 4 && ip->protocol == IPPROTO_TCP &&
           (tcp->source == port || tcp->dest == port);
}

static void *record(void *context)
{
    static uint8_t packet[1u << 17];
    struct pollfd ready = {.fd = wire.fd, .events = POLLIN};
    while (!atomic_load(&wire.has_to_stop)) {
        ssize_t length = poll(&ready, 1, 20) > 0 ? recv(wire.fd, packet, sizeof(packet), 0) : 0;
        if (length <= 0 || !is_between_nodes(packet, (size_t)length))
            continue;
        atomic_fetch_add(&wire.packets, 1);
        for (unsigned i = 0; i < 2; i++)
            if (memmem(packet, (size_t)length, values[i], strlen(values[i])))
                atomic_fetch_add(&wire.readable[i], 1);
    }
    return context;
}

static void wire_open(void)
{
    wire.fd =
        cluster.has_network ? socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, htons(ETH_P_ALL)) : -1;
    if (wire.fd < 0)
        fprintf(stderr, "skipped: packets cannot be recorded\n");
    else
        ck_assert_int_eq(pthread_create(&wire.thread, NULL, record, NULL), 0);
}

/* Checks that only the first value could be read. */
static void wire_close(void)
{
    if (wire.fd < 0)
        return;
    atomic_store(&wire.has_to_stop, true);
    ck_assert_int_eq(pthread_join(wire.thread, NULL), 0);
    close(wire.fd);
    fprintf(stderr, "%u packets between the nodes; %u with the first value, %u with the second\n",
            wire.packets, wire.readable[0], wire.readable[1]);
    CLUSTER_CHECK(&cluster, wire.readable[0] && !wire.readable[1]);
}

/* ---- clients ---- */

static struct writer {
    unsigned node;
    pthread_t thread;
    atomic_uint acknowledged;
} writers[NODES];
static atomic_bool writers_must_stop;
/* Clients use another node, as they do when a load balancer knows that this one is being stopped. */
static atomic_uint avoided_node;

static void *write_until_stopped(void *context)
{
    struct writer *writer = context;
    struct client *clients[NODES];
    for (unsigned i = 0; i < NODES; i++)
        clients[i] = client_new(cluster.nodes[i].url, CLUSTER_SETTLE_MS);
    while (!atomic_load(&writers_must_stop)) {
        unsigned node = (writer->node + (writer->node == atomic_load(&avoided_node))) % NODES;
        const char *text = values[atomic_load(&value)];
        struct answer answer = client_do(clients[node], "PUT", "/kv/k", text, strlen(text), NULL);
        if (answer.status != 200) {
            fprintf(stderr, "%s: status %d, curl %d: %s\n", cluster.nodes[node].id, answer.status,
                    answer.curl_code, answer.body);
            break;
        }
        atomic_fetch_add(&writer->acknowledged, 1);
    }
    for (unsigned i = 0; i < NODES; i++)
        client_free(clients[i]);
    return NULL;
}

static void writers_start(void)
{
    atomic_store(&avoided_node, NODES);
    for (unsigned i = 0; i < NODES; i++) {
        writers[i].node = i;
        ck_assert_int_eq(pthread_create(&writers[i].thread, NULL, write_until_stopped, &writers[i]),
                         0);
    }
}

/* Each client has sent a write and received its answer since this call. */
static void writers_continue(void)
{
    for (unsigned i = 0; i < NODES; i++) {
        unsigned before = atomic_load(&writers[i].acknowledged);
        CLUSTER_WAIT(&cluster, atomic_load(&writers[i].acknowledged) > before + 1,
                     CLUSTER_SETTLE_MS);
    }
}

static void writers_stop(void)
{
    writers_continue();
    atomic_store(&writers_must_stop, true);
    for (unsigned i = 0; i < NODES; i++)
        ck_assert_int_eq(pthread_join(writers[i].thread, NULL), 0);
}

/* ---- keys ---- */

static bool is_encrypted(unsigned node)
{
    struct answer answer = session_do(&cluster.pages, node, "GET", "/metrics", NULL, 0, NULL);
    unsigned count = 0;
    for (const char *at = answer.status == 200 ? answer.body : NULL;
         at && (at = strstr(at, "conure_raft_peer_encrypted{")); at++)
        count += strstr(at, "} 1") == strchr(at, '}');
    return count == NODES - 1;
}

/* Changes the files of all nodes. The nodes notice this at different times. */
static void change_keys(const char *lines)
{
    unsigned before[NODES];
    for (unsigned i = 0; i < NODES; i++) {
        before[i] = node_log_count(&cluster.nodes[i], "event=cluster_keys_changed", NULL, NULL);
        node_write_key(&cluster.nodes[i], lines);
    }
    for (unsigned i = 0; i < NODES; i++)
        CLUSTER_WAIT(&cluster,
                     node_log_count(&cluster.nodes[i], "event=cluster_keys_changed", NULL, NULL) >
                         before[i],
                     CLUSTER_SETTLE_MS);
}

/* Leadership is transferred before the node stops: otherwise, a write that another node has just
 * forwarded to it may have an unknown outcome. */
static void restart_with_key_file(unsigned i)
{
    const char *successor = cluster.nodes[(i + 1) % NODES].id;
    struct node *node = &cluster.nodes[i];
    node->is_encrypted = true;
    node_write_key(node, "none\n" KEY_1);
    node_configure(node, FORWARD);
    atomic_store(&avoided_node, i);
    if (status_of(&cluster.pages, i).is_leader)
        CLUSTER_CHECK(&cluster, cluster_post_id(&cluster, i, "/transfer", successor).status == 200);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
    writers_continue();
    node_stop(node);
    node_launch(node);
    CLUSTER_WAIT(&cluster, cluster_is_led(&cluster), CLUSTER_SETTLE_MS);
}

/* A cluster begins to encrypt, and then replaces its key, as deploy/docs/security.md says. All
 * nodes are restarted once, because their configuration changes. */
START_TEST(test_encryption_begins_and_changes_its_key_without_a_failed_write)
{
    cluster_new(&cluster, &(struct cluster_options){.count = NODES, .has_network = true});
    for (unsigned i = 0; i < NODES; i++) {
        cluster.nodes[i].is_encrypted = false;
        node_configure(&cluster.nodes[i], FORWARD);
    }
    wire_open();
    cluster_start(&cluster);
    writers_start();
    for (unsigned i = 0; i < NODES; i++)
        restart_with_key_file(i);
    atomic_store(&avoided_node, NODES);
    writers_continue();
    change_keys(KEY_1 "none\n");
    for (unsigned i = 0; i < NODES; i++)
        CLUSTER_WAIT(&cluster, is_encrypted(i), CLUSTER_SETTLE_MS);
    atomic_store(&value, 1);
    change_keys(KEY_1);
    change_keys(KEY_1 KEY_2);
    change_keys(KEY_2 KEY_1);
    change_keys(KEY_2);
    for (unsigned i = 0; i < NODES; i++)
        CLUSTER_CHECK(&cluster, is_encrypted(i));
    writers_stop();
    cluster_wait_same(&cluster, CLUSTER_SETTLE_MS);
    wire_close();
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

/* ---- strangers ---- */

static void make_encrypted_cluster(void)
{
    cluster_new(&cluster, &(struct cluster_options){.count = NODES});
    for (unsigned i = 0; i < NODES; i++) {
        cluster.nodes[i].is_encrypted = true;
        node_write_key(&cluster.nodes[i], KEY_1);
        node_configure(&cluster.nodes[i], FORWARD);
    }
    cluster_start(&cluster);
}

/* A program that speaks TLS does not get a single byte, whatever it tries. */
static void expect_no_handshake(const struct node *node)
{
    static const char *const options[] = {"", "-tls1_2", "-groups P-256:X25519", "-groups X25519",
                                          "-tls1_3 -psk 31 -psk_identity conuredb"};
    char output[8192];
    for (unsigned i = 0; i < sizeof(options) / sizeof(*options); i++) {
        (void)run_command(output, sizeof(output),
                          "timeout 10 openssl s_client -connect %s %s </dev/null",
                          node->raft_address, options[i]);
        ck_assert_msg(strstr(output, "SSL handshake has read 0 bytes") != NULL, "%s: %s",
                      options[i], output);
    }
}

/* A node that greets without encryption is disconnected without an answer. */
static void expect_no_welcome(const struct node *node)
{
    static const char frame[64] = "CNRF";
    char byte;
    int fd = raw_connect_raft(node);
    ck_assert_int_eq(send(fd, frame, sizeof(frame), MSG_NOSIGNAL), sizeof(frame));
    ck_assert_int_le(recv(fd, &byte, 1, 0), 0);
    close(fd);
}

/* It has a key, but not that of the cluster. */
static void expect_no_join(void)
{
    struct node *node = &cluster.nodes[cluster_add(&cluster, NULL)];
    node->is_encrypted = true;
    node_write_key(node, KEY_2);
    node_configure(node, NULL);
    node_start(node);
    struct answer answer = cluster_post_join(&cluster, 0, node->id, node->raft_address);
    CLUSTER_CHECK(&cluster, answer.status == 502 && strstr(answer.body, "Key was rejected"));
    node_stop(node);
    cluster.count--;
    node_free(node);
}

/* Opens connections, each of which sends a few bytes and remains open for 0.2 s. */
static void flood(const struct node *node, unsigned ms)
{
    static const char *const greetings[] = {"", "\x16\x03\x01\x01\x18", "GET / HTTP/1.1\r\n\r\n"};
    int fds[STRANGERS_PER_SECOND / 5] = {0};
    uint64_t began_ms = now_ms();
    for (unsigned i = 0; now_ms() < began_ms + ms;) {
        if (i >= (now_ms() - began_ms) * STRANGERS_PER_SECOND / 1000) {
            node_pause();
            continue;
        }
        int *fd = &fds[i % (STRANGERS_PER_SECOND / 5)];
        const char *greeting = greetings[i++ % 3];
        if (*fd)
            close(*fd);
        *fd = raw_connect_raft(node);
        (void)send(*fd, greeting, strlen(greeting), MSG_NOSIGNAL);
    }
    for (unsigned i = 0; i < STRANGERS_PER_SECOND / 5; i++)
        if (fds[i])
            close(fds[i]);
}

static void expect_key_nowhere(void)
{
    char output[4096];
    for (unsigned i = 0; i < NODES; i++) {
        const struct node *node = &cluster.nodes[i];
        ck_assert_int_eq(run_command(output, sizeof(output), "grep -rlF -e %.43s -e %s %s %s",
                                     KEY_1, "1111111111111111", node->data, node->log),
                         1);
    }
}

START_TEST(test_encryption_keeps_strangers_out)
{
    make_encrypted_cluster();
    unsigned leader = cluster_wait_leader(&cluster, CLUSTER_NONE, CLUSTER_SETTLE_MS);
    const struct node *node = &cluster.nodes[leader];
    uint64_t term = status_of(&cluster.pages, leader).term;
    expect_no_handshake(node);
    expect_no_welcome(node);
    expect_no_join();
    writers_start();
    flood(node, FLOOD_MS);
    writers_stop();
    CLUSTER_CHECK(&cluster, status_of(&cluster.pages, leader).term == term);
    expect_key_nowhere();
    cluster_check_logs(&cluster);
    cluster_free(&cluster);
}
END_TEST

/* ---- nodes that join ---- */

static bool shows(unsigned node, const char *words, const char *text)
{
    char output[8192];
    (void)run_command(output, sizeof(output), "env -u CONURE_TOKEN %s --data-dir %s %s",
                      binary("conure-repl"), cluster.nodes[node].data, words);
    return strstr(output, text) != NULL;
}

/* Each node on a machine of its own, with the same seeds and this key. Only nodes with the key of the
 * cluster may use each other's httpd. */
static void launch_with_seeds(unsigned i, const char *key)
{
    char more[256];
    snprintf(more, sizeof(more), "seeds: [\"%s\", \"%s\", \"%s\"]\n", cluster.nodes[0].url,
             cluster.nodes[1].url, cluster.nodes[2].url);
    cluster.nodes[i].is_open = false;
    node_write_key(&cluster.nodes[i], key);
    node_configure(&cluster.nodes[i], more);
    node_launch(&cluster.nodes[i]);
}

START_TEST(test_encryption_key_is_enough_to_join)
{
    char expected[16];
    cluster_new(&cluster, &(struct cluster_options){.count = 5, .has_network = true});
    if (!cluster.has_network) {
        cluster_free(&cluster);
        return;
    }
    for (unsigned i = 0; i < NODES; i++)
        launch_with_seeds(i, KEY_1);
    for (unsigned i = 0; i < NODES; i++) {
        snprintf(expected, sizeof(expected), "node%u ", i + 1);
        CLUSTER_WAIT(&cluster, shows(0, "members", expected), CLUSTER_SETTLE_MS);
    }
    CLUSTER_CHECK(&cluster, cluster_put(&cluster, 0, "k", "v").status == 403);
    CLUSTER_CHECK(&cluster, shows(0, "token create ci --all", "conure_ci_"));
    launch_with_seeds(3, KEY_2 KEY_1);
    CLUSTER_WAIT(&cluster,
                 node_log_count(&cluster.nodes[3], "level=error", "event=seeds_wrong",
                                "does not contain the key of this cluster") == 1,
                 CLUSTER_SETTLE_MS);
    CLUSTER_CHECK(&cluster, !shows(0, "members", "node4 "));
    node_write_key(&cluster.nodes[3], KEY_1);
    launch_with_seeds(4, KEY_1);
    for (unsigned i = 3; i < 5; i++) {
        snprintf(expected, sizeof(expected), "node%u ", i + 1);
        CLUSTER_WAIT(&cluster, shows(0, "members", expected), CLUSTER_SETTLE_MS);
    }
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("encryption", test_encryption_begins_and_changes_its_key_without_a_failed_write,
          test_encryption_keeps_strangers_out, test_encryption_key_is_enough_to_join)
