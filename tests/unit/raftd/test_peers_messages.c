/* Messages, entries and calls between members. */
#include "tests/unit/raftd/peers_nodes.h"

#include "proto/status/nodes.h"

#include <stdio.h>

START_TEST(test_peers_messages_arrive_in_order_both_ways)
{
    nodes_start(3);
    for (uint64_t round = 1; round <= 3000; round++) {
        send_message(0, 1, round);
        send_message(1, 0, round);
        send_message(2, 0, 0);
        if (round % 100 == 0)
            loop_turn(loop, 0);
    }
    WAIT_FOR(nodes[1].last.round == 3000 && nodes[0].messages == 6000);
    ck_assert_uint_eq(nodes[1].messages, 3000);
    ck_assert_uint_eq(nodes[1].order_errors, 0);
    struct peers_counters counters = peers_counters(nodes[0].peers, nodes[1].self.number);
    ck_assert_uint_eq(counters.messages_sent, 3000);
    ck_assert_uint_eq(counters.messages_dropped, 0);
    ck_assert_uint_eq(counters.connects, 2);
    WAIT_FOR(peers_counters(nodes[0].peers, nodes[1].self.number).round_trip_us > 0);
    ck_assert_uint_eq(peers_counters(nodes[0].peers, 7).messages_sent, 0); /* not a member */
    ck_assert_uint_gt(nodes[0].seen, FIRST_NUMBER);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_entries_calls_and_states_arrive)
{
    struct peer_state state = {.applied_index = FIRST_NUMBER + 1};
    struct buffer samples = {0};
    nodes_start(2);
    ck_assert(send_entries(0, 1, 1000, 50));
    ck_assert(send_entries(0, 1, 1, LIMIT_VALUE_BYTES_CAP));
    ck_assert(!send_entries(0, 1, 1, 1)); /* over the limit */
    WAIT_FOR(nodes[1].entries == 1001);
    ck_assert_uint_eq(nodes[1].entry_bytes, 1000 * 50 + LIMIT_VALUE_BYTES_CAP);
    WAIT_FOR(peers_may_send(nodes[0].peers, nodes[1].self.number));
    ck_assert(send_entries(0, 1, 0, 1)); /* an APPEND without entries */
    WAIT_FOR(nodes[1].last.count == 0);
    ck_assert_uint_eq(peers_counters(nodes[0].peers, nodes[1].self.number).entries_sent, 1001);
    peers_send_state(nodes[0].peers, nodes[1].self.number, &state);
    peers_send_diverged(nodes[0].peers, nodes[1].self.number, FIRST_NUMBER + 2);
    peers_send_removed(nodes[0].peers, nodes[1].self.number,
                       &(struct peer_removed){.term = 3, .configuration_index = 9});
    node_samples_begin(&samples);
    for (unsigned i = 0; i < 200; i++)
        node_samples_add(&samples, &(struct node_sample){.time_ms = FIRST_NUMBER});
    ck_assert(peers_send_samples(nodes[0].peers, nodes[1].self.number, &samples));
    WAIT_FOR(nodes[1].states == 1 && nodes[1].diverged == 1 && nodes[1].removed_index == 9 &&
             nodes[1].samples == 200);
    ck_assert(!peers_send_samples(nodes[0].peers, 7, &samples)); /* not a member */
    buffer_free(&samples);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_every_call_ends_once)
{
    nodes_start(2);
    ck_assert_int_eq(call_member(0, 1, "part", 20000), 0);
    WAIT_FOR(nodes[1].calls == 1);
    bus_reply(&nodes[1].route, PROTO_SNAPSHOT_TAKEN, NULL);
    WAIT_FOR(call_ends.replied == 1);
    ck_assert_int_eq(call_member(0, 1, "part", 50), 0);
    WAIT_FOR(call_ends.timed_out == 1);
    ck_assert_int_eq(call_member(0, 1, "", 20000), 0); /* the body is invalid */
    WAIT_FOR(call_ends.refused == 1);
    ck_assert_int_eq(call_member(0, 1, "part", 20000), 0);
    WAIT_FOR(nodes[1].calls == 4);
    node_close(&nodes[1]);
    WAIT_FOR(call_ends.gone == 1);
    ck_assert_uint_eq(nodes[0].lost, 1);
    ck_assert_int_eq(call_member(0, 1, "part", 20000), BUS_DOWN);
    nodes_stop();
}
END_TEST

/* If the address of a member changes, calls to it end as if the connection were lost. */
START_TEST(test_peers_calls_end_if_the_member_moves)
{
    nodes_start(2);
    ck_assert_int_eq(call_member(0, 1, "part", 20000), 0);
    WAIT_FOR(nodes[1].calls == 1);
    snprintf(nodes[0].members.servers[1].raft_address, LIMIT_ADDRESS_BYTES_MAX, "127.0.0.1:%u",
             nodes[2].port);
    peers_set_members(nodes[0].peers, &nodes[0].members);
    WAIT_FOR(call_ends.gone == 1 && nodes[0].lost == 1);
    nodes_stop();
}
END_TEST

UNIT_MAIN("peers: messages", test_peers_messages_arrive_in_order_both_ways,
          test_peers_entries_calls_and_states_arrive, test_peers_every_call_ends_once,
          test_peers_calls_end_if_the_member_moves)
