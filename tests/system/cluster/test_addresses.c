/* Machines with only IPv4 or only IPv6, and host names with several addresses. */
#include "tests/unit/unit.h"

#include "tests/support/harness/cluster.h"

#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* ---- one machine ---- */

static const struct machine {
    const char *ip;        /* what changes the addresses of the loopback device */
    const char *raft_addr; /* must be possible then */
    const char *more;      /* further lines of node.yaml */
} machines[] = {
    {"addr add fd00:77::1 dev lo nodad", "127.0.0.1:7001"}, /* a network with only IPv6 */
    {"addr add fd00:77::1 dev lo nodad", "localhost:7001"},
    {"addr add 10.77.0.1 dev lo", "[::1]:7001"}, /* a network with only IPv4 */
    {"addr add 10.77.0.1 dev lo", ":7001", "insecure: true\n"},
    {"addr del 127.0.0.1/8 dev lo", "127.0.0.1:7001"}, /* the default, although there is no IPv4 */
    {"addr del 127.0.0.1/8 dev lo", ":7001"},
    {"addr del ::1/128 dev lo", ":7001"},
    {"addr del ::1/128 dev lo", "localhost:7001"},
    {"addr add fe80::77/64 dev lo nodad", "[fe80::77%lo]:7001", "insecure: true\n"},
};

static void check_machine(const struct machine *machine)
{
    struct node node;
    char output[256];
    ck_assert(network_enter() && network_ip(0, "%s", machine->ip));
    node_new_with(
        &node, &(struct node_options){.http_port = 8081, .raft_port = 7001, .http_addr = ":8081"});
    snprintf(node.raft_address, sizeof(node.raft_address), "\"%s\"", machine->raft_addr);
    snprintf(node.url, sizeof(node.url), "http://localhost:8081");
    node_configure(&node, machine->more);
    node_start(&node);
    ck_assert_msg(!run_command(output, sizeof(output), "%s put color blue", binary("conure-repl")),
                  "%s, then raft_addr %s: %s", machine->ip, machine->raft_addr, output);
    node_free(&node);
}

START_TEST(test_addresses_that_the_machine_has_can_be_used)
{
    if (!network_enter() || !network_name("127.0.0.1 localhost\n::1 localhost\n"))
        return;
    for (unsigned i = 0; i < sizeof(machines) / sizeof(*machines); i++)
        check_machine(&machines[i]);
}
END_TEST

START_TEST(test_addresses_without_a_host_include_ipv4)
{
    struct node node;
    struct sockaddr_in raft = {AF_INET, htons(7001), {htonl(INADDR_LOOPBACK)}};
    if (!network_enter())
        return;
    FILE *setting = fopen("/proc/sys/net/ipv6/bindv6only", "w");
    if (!setting) { /* as in many containers */
        perror("skipped: net.ipv6.bindv6only cannot be set");
        return;
    }
    ck_assert(fputs("1", setting) >= 0 && !fclose(setting));
    node_new_with(&node, &(struct node_options){.http_port = 8081, .raft_port = 7001});
    snprintf(node.raft_address, sizeof(node.raft_address), "\":7001\"");
    node_configure(&node, "insecure: true\n");
    node_start(&node);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&raft, sizeof(raft)), 0);
    close(fd);
    node_free(&node);
}
END_TEST

/* ---- a cluster ---- */

/* Each node has one of the addresses of its name. Nobody has the second one of node1 and node2, so that
 * connections to it are not answered. That of node3 belongs to node1, which refuses them. */
static const char names[] = "127.0.0.1 localhost\n"
                            "10.77.0.1 node1\nfd00:77::91 node1\n"
                            "fd00:77::2 node2\n10.77.0.92 node2\n"
                            "10.77.0.3 node3\nfd00:77::1 node3\n";

START_TEST(test_addresses_of_a_name_are_all_tried)
{
    static struct cluster cluster;
    char moved[sizeof(names) + 16];
    cluster_new(&cluster,
                &(struct cluster_options){.count = 3, .has_network = true, .has_names = true});
    if (!cluster.has_network || !network_name(names))
        return;
    ck_assert(network_ip(0, "addr add fd00:77::100/64 dev hub nodad"));
    for (unsigned i = 1; i <= 3; i++)
        ck_assert(i == 3 || network_ip(i, "addr add fd00:77::%u/64 dev eth0 nodad", i));
    ck_assert(network_ip(3, "addr add fd00:77::103/64 dev eth0 nodad"));
    ck_assert(network_ip(2, "addr del 10.77.0.2/24 dev eth0"));
    ck_assert(network_ip(2, "addr add 10.77.0.102/24 dev eth0"));
    cluster_start(&cluster);
    for (unsigned i = 0; i < 3; i++)
        CLUSTER_WAIT(&cluster, cluster_takes_a_write(&cluster, i), CLUSTER_SETTLE_MS);

    /* The machine of node3 gets another address, and its name is changed. */
    node_stop(&cluster.nodes[2]);
    ck_assert(network_ip(3, "addr del 10.77.0.3/24 dev eth0"));
    ck_assert(network_ip(3, "addr add 10.77.0.33/24 dev eth0"));
    const char *address = strstr(names, " node3");
    snprintf(moved, sizeof(moved), "%.*s3%s", (int)(address - names), names, address);
    ck_assert(network_name(moved));
    node_launch(&cluster.nodes[2]);
    CLUSTER_WAIT(&cluster, node_is_ready(&cluster.nodes[2]), CLUSTER_SETTLE_MS);
    cluster_free(&cluster);
}
END_TEST

UNIT_MAIN("addresses", test_addresses_that_the_machine_has_can_be_used,
          test_addresses_without_a_host_include_ipv4, test_addresses_of_a_name_are_all_tried)
