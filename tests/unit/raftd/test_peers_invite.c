/* Invitations to nodes that are not members yet. */
#include "tests/unit/raftd/peers_nodes.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

static unsigned invited_count;
static struct invited invited;

static void on_invited(void *context, const struct invited *answer)
{
    (void)context;
    invited_count++;
    invited = *answer;
}

static int invite_node(unsigned from, unsigned to, uint64_t wait_ms)
{
    struct invite message = {.cluster_id = {1, 2, 3}};
    char address[LIMIT_ADDRESS_BYTES_MAX];
    memcpy(message.node_id, nodes[to].self.node_id, sizeof(message.node_id));
    snprintf(address, sizeof(address), "127.0.0.1:%u", nodes[to].port);
    return peers_invite(nodes[from].peers, address, &message, clock_monotonic_ms() + wait_ms,
                        on_invited, NULL);
}

START_TEST(test_peers_invitation_is_answered)
{
    nodes_prepare(1);
    nodes[1].self.number = 0; /* it belongs to no cluster */
    nodes[1].answer = (struct invited){.status = PROTO_STATUS_OK, .number = 77, .node_id = "n2"};
    node_open(&nodes[0]);
    node_open(&nodes[1]);
    ck_assert_int_eq(invite_node(0, 1, 20000), 0);
    ck_assert_int_eq(invite_node(0, 1, 20000), 0); /* replaces the first one */
    WAIT_FOR(invited_count == 1);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_OK);
    ck_assert_uint_eq(invited.number, 77);
    ck_assert_uint_eq(nodes[1].invites, 1);
    nodes[1].answer = (struct invited){.status = PROTO_STATUS_REFUSED, .reason = "it has data"};
    ck_assert_int_eq(invite_node(0, 1, 20000), 0);
    WAIT_FOR(invited_count == 2);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_REFUSED);
    ck_assert_str_eq(invited.reason, "it has data");
    nodes_stop();
}
END_TEST

START_TEST(test_peers_node_of_an_earlier_release_is_not_invited)
{
    nodes_prepare(1);
    nodes[0].members.version_min = MESSAGES_VERSION;
    nodes[1].self.number = 0;
    nodes[1].self.version_max = MESSAGES_VERSION - 1;
    node_open(&nodes[0]);
    node_open(&nodes[1]);
    ck_assert_int_eq(invite_node(0, 1, 20000), 0);
    WAIT_FOR(invited_count == 1);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_REFUSED);
    ck_assert_ptr_nonnull(strstr(invited.reason, "n2 runs an earlier release"));
    ck_assert_uint_eq(nodes[1].invites, 0);
    nodes_stop();
}
END_TEST

/* It may leave its own new cluster. */
START_TEST(test_peers_node_of_an_earlier_release_may_invite)
{
    nodes_prepare(1);
    nodes[0].self.version_max = MESSAGES_VERSION - 1;
    nodes[1].members.version_min = MESSAGES_VERSION;
    nodes[1].answer = (struct invited){.status = PROTO_STATUS_OK, .number = 77, .node_id = "n2"};
    node_open(&nodes[0]);
    node_open(&nodes[1]);
    ck_assert_int_eq(invite_node(0, 1, 20000), 0);
    WAIT_FOR(invited_count == 1);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_OK);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_invitation_without_an_answer_ends_at_its_deadline)
{
    nodes_prepare(1);
    node_open(&nodes[0]);
    uint64_t before_ms = clock_monotonic_ms();
    ck_assert_int_eq(invite_node(0, 1, 300), 0);
    WAIT_FOR(invited_count == 1);
    ck_assert_uint_ge(clock_monotonic_ms() - before_ms, 300);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_UNREACHABLE);
    ck_assert_ptr_nonnull(strstr(invited.reason, "Connection refused"));
    nodes[1].answer = (struct invited){.status = PROTO_STATUS_OK, .number = 77, .node_id = "n2"};
    ck_assert_int_eq(invite_node(0, 1, 20000), 0); /* the node starts a little later */
    turn_for(300);
    node_open(&nodes[1]);
    WAIT_FOR(invited_count == 2);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_OK);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_failed_invitation_has_a_reason)
{
    struct proxy proxy;
    nodes_prepare(1);
    node_open(&nodes[0]);
    nodes[1].port = nodes[0].port; /* this is the address of n1 itself */
    ck_assert_int_eq(invite_node(0, 1, 20000), 0);
    WAIT_FOR(invited_count == 1);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_REFUSED);
    ck_assert_str_eq(invited.reason, "this is n1 itself");
    proxy_open(&proxy, loop, nodes[0].port);
    proxy_set_mode(&proxy, PROXY_SWALLOW);
    nodes[1].port = proxy.port;
    ck_assert_int_eq(invite_node(0, 1, 300), 0);
    WAIT_FOR(invited_count == 2);
    ck_assert_uint_eq(invited.status, PROTO_STATUS_UNREACHABLE);
    ck_assert_ptr_nonnull(strstr(invited.reason, "did not answer in time"));
    proxy_close(&proxy);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_members_are_accepted_in_a_callback_of_the_invitation)
{
    nodes_prepare(1);
    nodes[1].answer = (struct invited){.status = PROTO_STATUS_OK, .number = 102, .node_id = "n2"};
    node_open(&nodes[0]);
    node_open(&nodes[1]);
    ck_assert_int_eq(invite_node(0, 1, 20000), 0);
    WAIT_FOR(invited_count == 1);
    node_set_members(&nodes[0], 2);
    peers_set_members(nodes[0].peers, &nodes[0].members);
    WAIT_FOR(nodes_are_connected(0, 1));
    nodes_stop();
}
END_TEST

UNIT_MAIN("peers: invitations", test_peers_invitation_is_answered,
          test_peers_node_of_an_earlier_release_is_not_invited,
          test_peers_node_of_an_earlier_release_may_invite,
          test_peers_invitation_without_an_answer_ends_at_its_deadline,
          test_peers_failed_invitation_has_a_reason,
          test_peers_members_are_accepted_in_a_callback_of_the_invitation)
