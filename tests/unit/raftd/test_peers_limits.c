/* What a slow or silent connection may hold up, and how much is queued for it. */
#include "tests/unit/raftd/peers_nodes.h"

#include <string.h>

/* A turn that is slow because the machine is busy delays everything. */
static uint64_t turn_us_max;

static void turn_measured(void)
{
    uint64_t before_us = clock_monotonic_us();
    loop_turn(loop, 5);
    uint64_t turn_us = clock_monotonic_us() - before_us;
    turn_us_max = turn_us > turn_us_max ? turn_us : turn_us_max;
}

START_TEST(test_peers_control_over_its_bound_is_dropped_and_counted)
{
    nodes_start(2);
    for (uint64_t round = 1; round <= 50000; round++)
        send_message(0, 1, round); /* all in one turn */
    struct peers_counters counters = peers_counters(nodes[0].peers, nodes[1].self.number);
    ck_assert_uint_gt(counters.messages_dropped, 10000);
    ck_assert_uint_eq(counters.messages_sent + counters.messages_dropped, 50000);
    ck_assert_uint_le(counters.messages_sent * 60, LIMIT_PEER_CONTROL_BYTES_MAX);
    WAIT_FOR(nodes[1].messages == counters.messages_sent);
    ck_assert_uint_eq(nodes[1].order_errors, 0);
    nodes_stop();
}
END_TEST

/* Returns false if the machine was so busy that a connection timed out. */
static bool bulk_is_bounded(struct proxy *proxy)
{
    unsigned sent = 1;
    nodes[1].entries = 0;
    /* So that the proxy knows which connection to stall. */
    ck_assert(send_entries(0, 1, 1, 1u << 20));
    WAIT_FOR(nodes[1].entries == sent || nodes[0].lost);
    proxy_set_mode(proxy, PROXY_STALL);
    for (; send_entries(0, 1, 1, 2u << 20); turn_for(10))
        ck_assert_uint_lt(++sent, 100);
    ck_assert_uint_le(peers_counters(nodes[0].peers, nodes[1].self.number).bytes_unsent,
                      LIMIT_PEER_UNSENT_BYTES_MAX + (3u << 20));
    proxy_set_mode(proxy, PROXY_PASS);
    WAIT_FOR(nodes[1].entries == sent || nodes[0].lost);
    return !nodes[0].lost && peers_may_send(nodes[0].peers, nodes[1].self.number);
}

START_TEST(test_peers_bulk_to_a_stalled_member_is_bounded)
{
    struct proxy proxy;
    unsigned rounds = 0;
    nodes_start_with_proxy(&proxy);
    for (unsigned attempt = 0; attempt < 8 && rounds < 2; attempt++) {
        WAIT_FOR(nodes_are_connected(0, 1));
        nodes[0].lost = 0;
        rounds += bulk_is_bounded(&proxy);
    }
    ck_assert_uint_eq(rounds, 2);
    proxy_close(&proxy);
    nodes_stop();
}
END_TEST

static void on_end(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    (void)context, (void)end, (void)type, (void)body;
}

/* Calls end at their deadline, but their bytes remain in the queue. */
START_TEST(test_peers_calls_to_a_stalled_member_are_bounded)
{
    struct proxy proxy;
    struct buffer body = {0};
    int outcome = 0;
    memset(buffer_reserve(&body, 16u << 20), 0, 16u << 20);
    body.length = 16u << 20;
    nodes_start_with_proxy(&proxy);
    ck_assert(send_entries(0, 1, 1, 1u << 20));
    WAIT_FOR(nodes[1].entries == 1);
    proxy_set_mode(&proxy, PROXY_STALL);
    for (unsigned i = 0; i < 8 && !outcome; i++, turn_for(10))
        outcome = peers_call(nodes[0].peers, nodes[1].self.number, PROTO_FORWARD, &body,
                             clock_monotonic_ms() + 1, on_end, NULL);
    ck_assert_int_eq(outcome, BUS_FULL);
    ck_assert_uint_le(peers_counters(nodes[0].peers, nodes[1].self.number).bytes_unsent,
                      LIMIT_UNCOMMITTED_BYTES_MAX + 1000);
    buffer_free(&body);
    proxy_close(&proxy);
    nodes_stop();
}
END_TEST

/* `control` works, but no bytes arrive on `bulk`. */
START_TEST(test_peers_silent_bulk_is_reconnected)
{
    struct proxy proxy;
    output_capture();
    nodes_start_with_proxy(&proxy);
    ck_assert(send_entries(0, 1, 1, 1u << 20));
    WAIT_FOR(nodes[1].entries == 1);
    proxy_set_mode(&proxy, PROXY_STALL);
    ck_assert(send_entries(0, 1, 1, 16u << 20));
    WAIT_FOR(output_count("connection=bulk") == 1);
    WAIT_FOR(nodes[0].lost >= 1);
    WAIT_FOR(node_is_connected(0, 1)); /* the proxy does not stall the new connection */
    ck_assert(send_entries(0, 1, 1, 1000));
    WAIT_FOR(nodes[1].entries == 2);
    proxy_close(&proxy);
    nodes_stop();
}
END_TEST

/* A PING waits for more than ten seconds, because many bytes are sent before it. */
START_TEST(test_peers_slow_bulk_stays_connected)
{
    struct proxy proxy;
    uint64_t before_ms = clock_monotonic_ms();
    output_capture();
    nodes_start_with_proxy(&proxy);
    proxy_slow_down(&proxy, 12000);
    ck_assert(send_entries(0, 1, 1, 16u << 20));
    WAIT_FOR(nodes[1].entries == 1);
    ck_assert_uint_gt(clock_monotonic_ms() - before_ms, PEERS_SILENCES_MAX * nodes_silence_ms);
    ck_assert_uint_eq(output_count("connection=bulk"), 0);
    ck_assert_uint_gt(nodes[0].movements, 10);
    proxy_close(&proxy);
    nodes_stop();
}
END_TEST

/* Sends entries as fast as the connection allows, for three seconds. Returns false if the machine
 * was so busy that a connection timed out. */
static bool heartbeats_pass_entries(void)
{
    unsigned sent = 0, full = 0;
    uint64_t rounds = 0, next_ms = 0, end_ms = clock_monotonic_ms() + 3000;
    nodes[1].messages = nodes[1].entries = nodes[1].latency_us_max = 0;
    turn_us_max = 0;
    while (clock_monotonic_ms() < end_ms || rounds < 20) {
        while (sent < 64 && send_entries(0, 1, 1, 1u << 20))
            sent++;
        full += !peers_may_send(nodes[0].peers, nodes[1].self.number);
        if (clock_monotonic_ms() >= next_ms) {
            send_message(0, 1, ++rounds);
            next_ms = clock_monotonic_ms() + 20;
        }
        turn_measured();
    }
    bool is_full = full > 10 && nodes[1].entries < sent; /* megabytes were queued all the time */
    WAIT_FOR(nodes[1].messages == rounds || nodes[0].lost);
    return is_full && !nodes[0].lost;
}

START_TEST(test_peers_heartbeats_do_not_wait_for_entries)
{
    struct proxy proxy;
    bool is_measured = false;
    nodes_start_with_proxy(&proxy);
    proxy_slow_down(&proxy, 60000);
    for (unsigned attempt = 0; attempt < 4 && !is_measured; attempt++) {
        WAIT_FOR(nodes_are_connected(0, 1));
        nodes[0].lost = 0;
        is_measured = heartbeats_pass_entries();
    }
    ck_assert(is_measured);
    TIMING_BOUND(nodes[1].latency_us_max, <, 300000 + 5 * turn_us_max);
    proxy_close(&proxy);
    nodes_stop();
}
END_TEST

START_TEST(test_peers_sends_64_mib_of_entries_and_heartbeats)
{
    unsigned sent = 0;
    /* Fewer entries if the machine is busy. */
    uint64_t rounds = 0, end_ms = clock_monotonic_ms() + 15000;
    nodes_start(2);
    while (nodes[1].entries < 64 && clock_monotonic_ms() < end_ms) {
        while (sent < 64 && send_entries(0, 1, 1, 1u << 20))
            sent++;
        send_message(0, 1, ++rounds);
        loop_turn(loop, 5);
    }
    WAIT_FOR(nodes[1].messages == rounds && nodes[1].entries == sent);
    ck_assert_uint_eq(nodes[1].order_errors, 0);
    ck_assert_uint_eq(nodes[1].entry_bytes, (uint64_t)sent << 20);
    nodes_stop();
}
END_TEST

UNIT_MAIN("peers: limits", test_peers_control_over_its_bound_is_dropped_and_counted,
          test_peers_bulk_to_a_stalled_member_is_bounded,
          test_peers_calls_to_a_stalled_member_are_bounded, test_peers_silent_bulk_is_reconnected,
          test_peers_slow_bulk_stays_connected, test_peers_heartbeats_do_not_wait_for_entries,
          test_peers_sends_64_mib_of_entries_and_heartbeats)
