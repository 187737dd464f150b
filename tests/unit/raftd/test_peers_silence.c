/* A member that is silent may only be late. Nothing relies on it, but nothing in flight is lost. */
#include "tests/unit/raftd/peers_nodes.h"

#define LONG_MS 600000u /* no call of these tests reaches its deadline */

static struct proxy proxy;

static void start(void)
{
    nodes_start_with_proxy(&proxy);
    WAIT_FOR(nodes_are_connected(0, 1));
}

static void stop(void)
{
    proxy_close(&proxy);
    nodes_stop();
}

static void reply_to_call(unsigned count)
{
    WAIT_FOR(nodes[1].calls == count);
    bus_reply(&nodes[1].route, PROTO_SNAPSHOT_TAKEN, NULL);
    WAIT_FOR(call_ends.replied == count || call_ends.gone);
    ck_assert_uint_eq(call_ends.gone, 0);
}

START_TEST(test_late_member_gets_messages_but_no_calls)
{
    start();
    proxy_set_mode(&proxy, PROXY_DELAY);
    ck_assert_int_eq(call_member(0, 1, "early", LONG_MS), 0);
    WAIT_FOR(nodes[0].silences);
    ck_assert(!node_is_connected(0, 1));
    ck_assert_int_eq(call_member(0, 1, "late", LONG_MS), BUS_DOWN);
    send_message(0, 1, 7);
    proxy_set_mode(&proxy, PROXY_PASS);
    WAIT_FOR(nodes[1].last.round == 7 && node_is_connected(0, 1));
    reply_to_call(1);
    WAIT_FOR(proxy_connections(&proxy) == 2);
    stop();
}
END_TEST

/* As after an outage, when TCP waits long before it retransmits. */
START_TEST(test_replaced_connection_still_delivers_its_call)
{
    start();
    proxy_hold(&proxy, true);
    ck_assert_int_eq(call_member(0, 1, "held", LONG_MS), 0);
    WAIT_FOR(nodes[0].lost && node_is_connected(0, 1));
    ck_assert_int_eq(call_member(0, 1, "new", LONG_MS), 0);
    reply_to_call(1);
    proxy_hold(&proxy, false);
    reply_to_call(2);
    WAIT_FOR(proxy_connections(&proxy) == 2);
    stop();
}
END_TEST

static void expect_calls_abandoned(void)
{
    unsigned gone = call_ends.gone;
    peers_abandon(nodes[0].peers, nodes[1].self.number);
    WAIT_FOR(call_ends.gone == gone + 1);
}

START_TEST(test_only_silent_connections_are_abandoned)
{
    start();
    ck_assert_int_eq(call_member(0, 1, "working", LONG_MS), 0);
    peers_abandon(nodes[0].peers, nodes[1].self.number);
    reply_to_call(1);

    proxy_hold(&proxy, true);
    ck_assert_int_eq(call_member(0, 1, "replaced", LONG_MS), 0);
    WAIT_FOR(nodes[0].lost && node_is_connected(0, 1));
    expect_calls_abandoned();

    proxy_set_mode(&proxy, PROXY_SWALLOW);
    ck_assert_int_eq(call_member(0, 1, "silent", LONG_MS), 0);
    WAIT_FOR(!node_is_connected(0, 1));
    expect_calls_abandoned();
    proxy_set_mode(&proxy, PROXY_PASS);
    WAIT_FOR(node_is_connected(0, 1));
    stop();
}
END_TEST

START_TEST(test_connections_that_stay_silent_are_closed)
{
    nodes_silence_ms = 2 * PEERS_PING_MS;
    start();
    uint64_t began_ms = clock_monotonic_ms();
    proxy_set_mode(&proxy, PROXY_SWALLOW);
    ck_assert_int_eq(call_member(0, 1, "lost", LONG_MS), 0);
    WAIT_FOR(call_ends.gone);
    ck_assert_uint_ge(clock_monotonic_ms() - began_ms, (PEERS_SILENCES_MAX - 2) * nodes_silence_ms);
    proxy_set_mode(&proxy, PROXY_PASS);
    WAIT_FOR(node_is_connected(0, 1));
    stop();
}
END_TEST

START_TEST(test_entries_are_late_until_a_later_ping_is_answered)
{
    nodes_silence_ms = LONG_MS;
    start();
    proxy_set_mode(&proxy, PROXY_DELAY);
    ck_assert(send_entries(0, 1, 1, 100));
    WAIT_FOR(nodes[0].late_entries >= 2);
    proxy_set_mode(&proxy, PROXY_PASS);
    WAIT_FOR(nodes[1].entries == 1);
    ck_assert_int_eq(call_member(0, 1, "after the PINGs", LONG_MS), 0);
    reply_to_call(1);
    uint64_t late_entries = nodes[0].late_entries;
    proxy_set_mode(&proxy, PROXY_DELAY);
    turn_for(3ull * PEERS_PING_MS);
    ck_assert_uint_eq(nodes[0].late_entries, late_entries);
    stop();
}
END_TEST

START_TEST(test_full_socket_is_reported_and_its_queue_is_not_sent)
{
    nodes_silence_ms = LONG_MS;
    start();
    ck_assert(!peers_is_blocked(nodes[0].peers, nodes[1].self.number));
    proxy_set_mode(&proxy, PROXY_DELAY);
    ck_assert(send_entries(0, 1, 2, 16u << 20));
    WAIT_FOR(peers_is_blocked(nodes[0].peers, nodes[1].self.number));
    ck_assert_int_eq(call_member(0, 1, "queued", LONG_MS), 0);
    proxy_close(&proxy);
    WAIT_FOR(call_ends.not_sent + call_ends.gone);
    ck_assert_uint_eq(call_ends.not_sent, 1);
    nodes_stop();
}
END_TEST

UNIT_MAIN("peers: silence", test_late_member_gets_messages_but_no_calls,
          test_replaced_connection_still_delivers_its_call,
          test_only_silent_connections_are_abandoned, test_connections_that_stay_silent_are_closed,
          test_entries_are_late_until_a_later_ping_is_answered,
          test_full_socket_is_reported_and_its_queue_is_not_sent)
