/* Lost connections, ended processes and partitions: how soon they are noticed, and how they
 * heal. */
#include "tests/unit/raftd/peers_nodes.h"

#include <stdio.h>
#include <sys/resource.h>

START_TEST(test_peers_restarted_member_is_connected_again)
{
    nodes_start(2);
    for (unsigned round = 1; round <= 20; round++) {
        node_close(&nodes[1]);
        node_open(&nodes[1]); /* before the other node has noticed the end of the old connections */
        WAIT_FOR(nodes[0].lost == round);
        WAIT_FOR(nodes_are_connected(0, 1));
        uint64_t before = nodes[1].messages;
        send_message(0, 1, 0);
        WAIT_FOR(nodes[1].messages == before + 1);
    }
    ck_assert_uint_eq(nodes[0].gone, 0);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_end_of_a_process_is_noticed_at_once)
{
    uint64_t slowest_ms = 0;
    nodes_start(3);
    for (unsigned round = 0; round < 5; round++) {
        uint64_t before_ms = clock_monotonic_ms();
        nodes[0].gone = nodes[2].gone = 0;
        node_close(&nodes[1]);
        WAIT_FOR(nodes[0].gone == nodes[1].self.number && nodes[2].gone == nodes[1].self.number);
        uint64_t noticed_ms = clock_monotonic_ms() - before_ms;
        slowest_ms = noticed_ms > slowest_ms ? noticed_ms : slowest_ms;
        nodes[0].gone = 0;
        turn_for(100);
        /* Reported only once, although every attempt to connect is refused. */
        ck_assert_uint_eq(nodes[0].gone, 0);
        node_open(&nodes[1]);
        WAIT_FOR(nodes_are_connected(0, 1) && nodes_are_connected(2, 1));
    }
    printf("noticed after %llu ms at most\n", (unsigned long long)slowest_ms);
    TIMING_BOUND(slowest_ms, <, 200); /* some 12 ms on an idle machine */
    nodes_stop();
}
END_TEST

START_TEST(test_peers_member_may_have_ended_until_it_answers_or_disconnects)
{
    nodes_start(2);
    uint64_t number = nodes[1].self.number, since_us = clock_monotonic_us();
    ck_assert(peers_may_have_ended(nodes[0].peers, number, since_us));
    WAIT_FOR(!peers_may_have_ended(nodes[0].peers, number, since_us));
    node_close(&nodes[1]);
    since_us = clock_monotonic_us();
    ck_assert(peers_may_have_ended(nodes[0].peers, number, since_us));
    WAIT_FOR(!peers_may_have_ended(nodes[0].peers, number, since_us));
    ck_assert_uint_eq(nodes[0].gone, number);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_members_that_start_late_are_found)
{
    nodes_prepare(2);
    output_capture();
    node_open(&nodes[0]);
    WAIT_FOR(output_count("event=member_unreachable node_id=n2") ==
             1); /* by now, the pauses between attempts are long */
    ck_assert_uint_eq(output_count("Connection refused"), 1);
    send_message(0, 1, 1);
    ck_assert_uint_eq(peers_counters(nodes[0].peers, nodes[1].self.number).messages_dropped, 1);
    node_open(&nodes[1]);
    uint64_t before_ms = clock_monotonic_ms();
    WAIT_FOR(nodes_are_connected(0, 1));
    /* Half a second on an idle machine. */
    TIMING_BOUND(clock_monotonic_ms() - before_ms, <, 3000);
    nodes_stop();
}
END_TEST

/* The network loses all bytes, but closes no connection. This is noticed within about a second.
 * When the network works again, the nodes reconnect soon. */
START_TEST(test_peers_partition_is_noticed_and_heals)
{
    struct proxy proxies[2];
    nodes_start(0);
    for (unsigned i = 0; i < 2; i++) {
        proxy_open(&proxies[i], loop, nodes[i].port);
        nodes[i].advertised = proxies[i].port;
    }
    for (unsigned i = 0; i < 2; i++) {
        node_set_members(&nodes[i], 2);
        node_open(&nodes[i]);
    }
    WAIT_FOR(nodes_are_connected(0, 1));
    for (unsigned round = 1; round <= 4; round++) {
        uint64_t before_ms = clock_monotonic_ms();
        for (unsigned i = 0; i < 2; i++)
            proxy_set_mode(&proxies[i], PROXY_SWALLOW);
        WAIT_FOR(!node_is_connected(0, 1) && !node_is_connected(1, 0));
        uint64_t noticed_ms = clock_monotonic_ms() - before_ms;
        ck_assert_uint_ge(noticed_ms, nodes_silence_ms / 4); /* short delays are tolerated */
        TIMING_BOUND(noticed_ms, <, nodes_silence_ms + PEERS_PING_MS + 1500);
        turn_for(round * 400);
        before_ms = clock_monotonic_ms();
        for (unsigned i = 0; i < 2; i++)
            proxy_set_mode(&proxies[i], PROXY_PASS);
        WAIT_FOR(nodes_are_connected(0, 1));
        uint64_t healed_ms = clock_monotonic_ms() - before_ms;
        TIMING_BOUND(healed_ms, <, 3000);
        printf("noticed after %llu ms, healed after %llu ms\n", (unsigned long long)noticed_ms,
               (unsigned long long)healed_ms);
    }
    ck_assert_uint_ge(nodes[0].lost, 4);
    ck_assert_uint_eq(nodes[0].gone, 0);
    send_message(0, 1, 9);
    WAIT_FOR(nodes[1].last.round == 9);
    for (unsigned i = 0; i < 2; i++)
        proxy_close(&proxies[i]);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_member_is_dialled_after_a_lack_of_descriptors)
{
    struct rlimit limit;
    nodes_prepare(2);
    node_open(&nodes[1]);
    nodes[0].members.count = 1;
    node_open(&nodes[0]);
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, limit.rlim_max}), 0);
    node_set_members(&nodes[0], 2);
    for (unsigned turn = 0; turn < 10; turn++)
        loop_turn(loop, 1);
    ck_assert(!node_is_connected(0, 1));
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
    WAIT_FOR(nodes_are_connected(0, 1));
    nodes_stop();
}
END_TEST

UNIT_MAIN("peers: reconnecting", test_peers_member_is_dialled_after_a_lack_of_descriptors,
          test_peers_restarted_member_is_connected_again,
          test_peers_end_of_a_process_is_noticed_at_once,
          test_peers_member_may_have_ended_until_it_answers_or_disconnects,
          test_peers_members_that_start_late_are_found, test_peers_partition_is_noticed_and_heals)
