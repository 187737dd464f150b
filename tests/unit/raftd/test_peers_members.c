/* Who is accepted as a member, and how members are found that moved. */
#include "tests/unit/raftd/peers_nodes.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

START_TEST(test_peers_other_cluster_is_refused_with_the_reason_once)
{
    output_capture();
    nodes_prepare(2);
    nodes[1].self.cluster_id[0]++;
    node_open(&nodes[0]);
    node_open(&nodes[1]);
    WAIT_FOR(output_count("n2 belongs to another cluster") >= 1);
    WAIT_FOR(output_count("n1 belongs to another cluster") >= 1);
    turn_for(1500); /* the nodes try again in the meantime */
    ck_assert_uint_eq(output_count("event=member_refuses node_id=n2"), 1);
    ck_assert_uint_eq(output_count("event=member_refuses node_id=n1"), 1);
    ck_assert_uint_le(output_count("event=caller_refused"), 2);
    ck_assert(!node_is_connected(0, 1) && !node_is_connected(1, 0));
    ck_assert_uint_gt(nodes[0].claims, 0); /* the other cluster has a member at this address */
    ck_assert(peers_counters(nodes[0].peers, FIRST_NUMBER + 1).is_refused);
    send_message(0, 1, 1);
    turn_for(100);
    ck_assert_uint_eq(nodes[1].messages, 0);
    nodes[1].self.cluster_id[0]--; /* the node joins this cluster, and the next attempt succeeds */
    peers_set_self(nodes[1].peers, &nodes[1].self);
    WAIT_FOR(nodes_are_connected(0, 1));
    nodes_stop();
}
END_TEST

START_TEST(test_peers_replaced_disk_is_refused)
{
    output_capture();
    nodes_start(2);
    node_close(&nodes[1]);
    nodes[1].self.number = FIRST_NUMBER + 50; /* the same name, cluster and address */
    node_open(&nodes[1]);
    WAIT_FOR(output_count("n2 is not the expected member") >= 1);
    ck_assert(!peers_counters(nodes[0].peers, FIRST_NUMBER + 1).is_connected);
    node_close(&nodes[1]);
    nodes[1].self.number = 0; /* an empty disk */
    node_open(&nodes[1]);
    WAIT_FOR(output_count("n2 is in no cluster") >= 1);
    node_close(&nodes[1]);
    nodes[1].self.number = FIRST_NUMBER + 1; /* the old disk is back */
    node_open(&nodes[1]);
    WAIT_FOR(nodes_are_connected(0, 1));
    nodes_stop();
}
END_TEST

static void on_forward_refused(void *status, enum bus_end end, uint16_t type,
                               struct wire_reader *body)
{
    ck_assert_int_eq(end, BUS_REPLIED);
    ck_assert_uint_eq(type, PROTO_REFUSED);
    *(uint16_t *)status = wire_get_u16(body);
}

/* n2 does not know yet that it was removed. Its clients must be told to try another node. */
START_TEST(test_peers_removed_member_has_no_leader)
{
    struct buffer body = {0};
    uint16_t status = PROTO_STATUS_OK;
    nodes_start(2);
    node_set_members(&nodes[0], 1);
    peers_set_members(nodes[0].peers, &nodes[0].members);
    peer_forward_encode(&body, &(struct peer_forward){.type = PROTO_READ_INDEX});
    ck_assert_int_eq(peers_call_small(nodes[1].peers, nodes[0].self.number, PROTO_FORWARD, &body,
                                      clock_monotonic_ms() + 120000, on_forward_refused, &status),
                     0);
    WAIT_FOR(status != PROTO_STATUS_OK);
    ck_assert_uint_eq(status, PROTO_STATUS_NOT_LEADER);
    buffer_free(&body);
    nodes_stop();
}
END_TEST

/* The log of the cluster contains commands that n2 cannot apply. */
START_TEST(test_peers_member_of_an_earlier_release_is_refused)
{
    output_capture();
    nodes_start(2);
    ck_assert_uint_eq(peers_version(nodes[0].peers, FIRST_NUMBER + 1), MESSAGES_VERSION);
    node_close(&nodes[1]);
    nodes[1].self.version_max = MESSAGES_VERSION - 1;
    node_open(&nodes[1]);
    WAIT_FOR(nodes_are_connected(0, 1));
    ck_assert_uint_eq(peers_version(nodes[0].peers, FIRST_NUMBER + 1), MESSAGES_VERSION - 1);
    node_close(&nodes[1]);
    nodes[0].members.version_min = MESSAGES_VERSION;
    peers_set_members(nodes[0].peers, &nodes[0].members);
    node_open(&nodes[1]);
    /* Both nodes say why. */
    WAIT_FOR(output_count("event=caller_refused reason=\"n2 runs an earlier release") >= 1);
    WAIT_FOR(output_count("event=member_refuses node_id=n1") >= 1);
    ck_assert(!node_is_connected(0, 1) && !node_is_connected(1, 0));
    WAIT_FOR(peers_counters(nodes[0].peers, FIRST_NUMBER + 1).is_incompatible);
    WAIT_FOR(peers_counters(nodes[1].peers, FIRST_NUMBER).is_incompatible);
    node_close(&nodes[1]);
    WAIT_FOR(!peers_counters(nodes[0].peers, FIRST_NUMBER + 1).is_incompatible);
    nodes[1].self.version_max = MESSAGES_VERSION;
    node_open(&nodes[1]);
    WAIT_FOR(nodes_are_connected(0, 1));
    ck_assert(!peers_counters(nodes[0].peers, FIRST_NUMBER + 1).is_incompatible);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_same_node_id_and_own_address_are_refused)
{
    output_capture();
    nodes_prepare(2);
    nodes[0].members.servers[1].raft_address[0] = '\0';
    snprintf(nodes[0].members.servers[1].raft_address, LIMIT_ADDRESS_BYTES_MAX, "127.0.0.1:%u",
             nodes[0].port);
    /* It connects to itself, because its membership has its own address for n2. */
    node_open(&nodes[0]);
    WAIT_FOR(output_count("this is n1 itself") >= 1);
    memcpy(nodes[1].self.node_id, "n1", 3);
    node_open(&nodes[1]);
    WAIT_FOR(output_count("n1 is the name of this node too") >= 1);
    nodes_stop();
}
END_TEST

/* A second node has a copy of the disk of a member. Only one of the two is accepted. */
START_TEST(test_peers_copied_disk_is_refused_while_the_member_is_connected)
{
    output_capture();
    nodes_start(2);
    nodes[2].self = nodes[1].self;
    node_set_members(&nodes[2], 2);
    snprintf(nodes[2].members.servers[1].raft_address, LIMIT_ADDRESS_BYTES_MAX, "127.0.0.1:%u",
             nodes[2].port);
    node_open(&nodes[2]);
    WAIT_FOR(nodes[2].copy_reports);
    ck_assert_uint_eq(nodes[1].copy_reports, 0);
    ck_assert(!node_is_connected(2, 0));
    ck_assert(nodes_are_connected(0, 1));
    ck_assert_uint_eq(nodes[0].lost + nodes[1].lost, 0);
    ck_assert_uint_ge(output_count("its disk is a copy"), 1);
    node_close(&nodes[1]);
    turn_for(3000);
    ck_assert(
        !node_is_connected(2, 0)); /* an earlier release ignores the report, as this node does */
    node_close(&nodes[2]);
    node_open(&nodes[2]);
    WAIT_FOR(nodes_are_connected(0, 2)); /* the member is gone: its disk has moved */
    nodes_stop();
}
END_TEST

/* When the identity of a node changes, all members must reconnect. */
START_TEST(test_peers_connections_to_an_old_identity_are_closed)
{
    nodes_start(2);
    nodes[1].self.cluster_id[15]++;
    peers_set_self(nodes[1].peers, &nodes[1].self);
    send_message(0, 1, 1);
    WAIT_FOR(nodes[0].lost == 1);
    turn_for(500);
    ck_assert(!node_is_connected(0, 1));
    ck_assert_uint_eq(nodes[1].messages, 0);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_unlisted_node_is_answered)
{
    nodes_prepare(2);
    node_set_members(&nodes[1], 0); /* it has no configuration yet */
    node_open(&nodes[1]);
    node_open(&nodes[0]);
    WAIT_FOR(nodes_are_connected(0, 1));
    send_message(0, 1, 1);
    WAIT_FOR(nodes[1].messages == 1);
    send_message(1, 0, 2);
    WAIT_FOR(nodes[0].messages == 1);
    node_set_members(&nodes[1], 2); /* it has caught up, and the connection stays */
    peers_set_members(nodes[1].peers, &nodes[1].members);
    turn_for(100);
    ck_assert(nodes_are_connected(0, 1));
    /* The connection also stays if the configuration is rolled back, because answers may be due. */
    node_set_members(&nodes[1], 0);
    peers_set_members(nodes[1].peers, &nodes[1].members);
    turn_for(100);
    ck_assert(nodes_are_connected(0, 1));
    ck_assert_uint_eq(nodes[0].lost + nodes[1].lost, 0);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_unlisted_node_that_left_is_forgotten)
{
    nodes_prepare(2);
    node_set_members(&nodes[1], 0);
    node_open(&nodes[1]);
    node_open(&nodes[0]);
    WAIT_FOR(nodes_are_connected(0, 1));
    node_close(&nodes[0]);
    WAIT_FOR(peers_counters(nodes[1].peers, nodes[0].self.number).connects == 0);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_moved_member_is_followed)
{
    nodes_start(2);
    node_close(&nodes[1]);
    nodes[1].port = nodes[1].advertised = proxy_free_port();
    node_open(&nodes[1]); /* the configuration of n1 still has the old address */
    WAIT_FOR(nodes_are_connected(0, 1));
    char address[LIMIT_ADDRESS_BYTES_MAX];
    snprintf(address, sizeof(address), "127.0.0.1:%u", nodes[1].port);
    ck_assert_str_eq(nodes[0].seen_address, address);
    uint64_t lost = nodes[0].lost;
    /* The new address is in the configuration, and the connection stays. */
    node_set_members(&nodes[0], 2);
    peers_set_members(nodes[0].peers, &nodes[0].members);
    turn_for(100);
    ck_assert(nodes_are_connected(0, 1));
    ck_assert_uint_eq(nodes[0].lost, lost);
    nodes_stop();
}
END_TEST

/* The member advertises a wrong address, but the one in the configuration is correct. */
START_TEST(test_peers_member_with_a_wrong_advertised_address_is_found)
{
    nodes_start(2);
    node_close(&nodes[1]);
    nodes[1].advertised = proxy_free_port();
    node_open(&nodes[1]);
    WAIT_FOR(node_is_connected(1, 0) && nodes[0].seen_address[0]);
    WAIT_FOR(nodes_are_connected(0, 1));
    nodes_stop();
}
END_TEST

/* Both members have moved, so neither finds the other. A wrong report does no harm. */
START_TEST(test_peers_reported_addresses_are_tried)
{
    char address[LIMIT_ADDRESS_BYTES_MAX];
    nodes_prepare(3);
    for (unsigned i = 0; i < 3; i++)
        nodes[i].port = nodes[i].advertised = proxy_free_port();
    for (unsigned i = 0; i < 3; i++)
        node_open(&nodes[i]);
    snprintf(address, sizeof(address), "127.0.0.1:%u", nodes[2].port);
    peers_try_address(nodes[0].peers, "n2", address); /* this is n3 */
    peers_try_address(nodes[0].peers, "n4", address); /* not a member */
    turn_for(1000);
    ck_assert(!node_is_connected(0, 1) && !node_is_connected(0, 2));
    snprintf(address, sizeof(address), "127.0.0.1:%u", nodes[1].port);
    peers_try_address(nodes[0].peers, "n2", address);
    WAIT_FOR(nodes_are_connected(0, 1));
    peers_try_address(nodes[0].peers, "n2", "127.0.0.1:1"); /* ignored, because n2 is connected */
    turn_for(500);
    ck_assert_uint_eq(nodes[0].lost, 0);
    snprintf(address, sizeof(address), "127.0.0.1:%u", nodes[0].port);
    peers_try_address(nodes[2].peers, "n1", address);
    WAIT_FOR(nodes_are_connected(0, 2));
    WAIT_FOR(nodes_are_connected(1, 2)); /* n1 has told both */
    nodes_stop();
}
END_TEST

START_TEST(test_peers_members_may_be_changed_in_a_callback)
{
    nodes_start(3);
    nodes[0].moves_members_in_callbacks = true;
    ck_assert_int_eq(call_member(0, 1, "", 20000), 0);
    ck_assert_int_eq(call_member(0, 1, "", 20000), 0);
    WAIT_FOR(call_ends.refused + call_ends.gone == 2); /* then all connections are closed */
    ck_assert_uint_ge(call_ends.refused, 1);
    WAIT_FOR(nodes[0].lost >= 2);
    nodes[0].moves_members_in_callbacks = false;
    peers_set_members(nodes[0].peers, &nodes[0].members);
    WAIT_FOR(nodes_are_connected(0, 1) && nodes_are_connected(0, 2));
    nodes_stop();
}
END_TEST

START_TEST(test_peers_address_in_use_is_named)
{
    struct peers *second = NULL;
    struct error error = {""};
    char want[64];
    nodes_start(2);
    struct peers_options options = {
        .loop = loop, .listen = &nodes[0].listen, .silence_ms = nodes_silence_ms};
    ck_assert_int_eq(peers_new(&second, &options, &error), -EADDRINUSE);
    snprintf(want, sizeof(want), "cannot listen on tcp://127.0.0.1:%u: Address already in use",
             nodes[0].port);
    ck_assert_str_eq(error.text, want);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_empty_host_listens_everywhere_and_ipv6_is_understood)
{
    nodes_prepare(2);
    nodes[0].listen.host[0] = '\0';
    node_open(&nodes[0]);
    node_open(&nodes[1]);
    WAIT_FOR(nodes_are_connected(0, 1));
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    bool has_six = fd >= 0 && bind(fd, (struct sockaddr *)&six, sizeof(six)) == 0;
    close(fd);
    if (has_six) {
        snprintf(nodes[1].members.servers[0].raft_address, LIMIT_ADDRESS_BYTES_MAX, "[::1]:%u",
                 nodes[0].port);
        peers_set_members(nodes[1].peers, &nodes[1].members);
        WAIT_FOR(nodes[1].lost == 1);
        WAIT_FOR(nodes_are_connected(0, 1));
    }
    nodes_stop();
}
END_TEST

/* Removed members keep their slots for a while, so many changes in a short time use up all. */
START_TEST(test_peers_new_member_displaces_a_removed_one)
{
    nodes_prepare(2);
    node_set_members(&nodes[0], 1);
    node_open(&nodes[0]);
    node_set_members(&nodes[0], 2);
    struct membership passing = nodes[0].members;
    snprintf(passing.servers[1].raft_address, LIMIT_ADDRESS_BYTES_MAX, "127.0.0.1:%u",
             nodes[2].port);
    for (unsigned i = 0; i < 4 * RAFT_MEMBERS_MAX; i++) {
        passing.numbers[1] = 1000 + i;
        peers_set_members(nodes[0].peers, &passing);
    }
    peers_set_members(nodes[0].peers, &nodes[0].members);
    node_open(&nodes[1]);
    WAIT_FOR(nodes_are_connected(0, 1));
    nodes_stop();
}
END_TEST

UNIT_MAIN("peers: members", test_peers_other_cluster_is_refused_with_the_reason_once,
          test_peers_member_of_an_earlier_release_is_refused, test_peers_replaced_disk_is_refused,
          test_peers_removed_member_has_no_leader,
          test_peers_same_node_id_and_own_address_are_refused,
          test_peers_copied_disk_is_refused_while_the_member_is_connected,
          test_peers_connections_to_an_old_identity_are_closed,
          test_peers_unlisted_node_is_answered, test_peers_unlisted_node_that_left_is_forgotten,
          test_peers_moved_member_is_followed,
          test_peers_member_with_a_wrong_advertised_address_is_found,
          test_peers_reported_addresses_are_tried, test_peers_members_may_be_changed_in_a_callback,
          test_peers_address_in_use_is_named,
          test_peers_empty_host_listens_everywhere_and_ipv6_is_understood,
          test_peers_new_member_displaces_a_removed_one)
