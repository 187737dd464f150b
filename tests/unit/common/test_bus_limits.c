#include "tests/unit/common/bus_fixture.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

START_TEST(test_bus_calls_in_flight_are_bounded)
{
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        ck_assert_int_eq(call(TYPE_SILENCE, "", 300), 0);
    ck_assert_int_eq(call(TYPE_ECHO, "", 300), BUS_FULL);
    WAIT_FOR(timed_out == LIMIT_BUS_CALLS_MAX);
    ck_assert_int_eq(call(TYPE_ECHO, "", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    finish();
}
END_TEST

START_TEST(test_bus_strangers_cannot_displace_greeted_callers)
{
    int strangers[2 * LIMIT_BUS_PEERS_MAX];
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (unsigned i = 0; i < 2 * LIMIT_BUS_PEERS_MAX; i++) {
        strangers[i] = raw_connect();
        loop_turn(loop, 0);
    }
    WAIT_FOR(raw_is_closed(strangers[0])); /* replaced by a later connection */
    ck_assert_int_eq(call(TYPE_ECHO, "here", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    WAIT_FOR(raw_is_closed(
        strangers[2 * LIMIT_BUS_PEERS_MAX - 1])); /* closed because it has not sent HELLO */
    ck_assert_uint_eq(downs, 0);
    for (unsigned i = 0; i < 2 * LIMIT_BUS_PEERS_MAX; i++)
        close(strangers[i]);
    finish();
}
END_TEST

/* If a client does not read its replies, the server stores no more of them than the limit and one
 * batch. The client receives all replies once it reads them. */
START_TEST(test_bus_unread_answers_are_bounded)
{
    const size_t calls_count = 100, bytes = 1u << 20;
    struct buffer out = {0};
    uint8_t *sink = memory_new(bytes);
    uint64_t got = 0, all = calls_count * (FRAME_HEADER_BYTES + bytes);
    start_loop();
    start_server(11);
    int fd = raw_connect();
    raw_send(fd, FRAME_TYPE_HELLO, 1, 0, "h");
    WAIT_FOR(raw_receive(fd, sink, FRAME_HEADER_BYTES + sizeof(uint64_t)));
    for (size_t i = 0; i < calls_count; i++) {
        struct frame frame = {.type = TYPE_ECHO,
                              .correlation = i + 2,
                              .epoch = 11,
                              .body = memory_new_zeroed(1, bytes),
                              .body_bytes = (uint32_t)bytes};
        frame_encode_header(&frame, buffer_reserve(&out, FRAME_HEADER_BYTES));
        out.length += FRAME_HEADER_BYTES;
        buffer_append(&out, frame.body, bytes);
        free((void *)(uintptr_t)frame.body);
    }
    size_t sent = 0;
    for (unsigned idle_turns = 0; idle_turns < 20;) {
        ssize_t count = send(fd, out.bytes + sent, out.length - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
        sent += count > 0 ? (size_t)count : 0;
        idle_turns = count > 0 ? 0 : idle_turns + 1;
        loop_turn(loop, 10);
    }
    ck_assert_uint_lt(requests, 40); /* 34 MiB of replies, and the buffers of the sockets */
    while (got < all) {
        ssize_t count = recv(fd, sink, bytes, MSG_DONTWAIT);
        got += count > 0 ? (uint64_t)count : 0;
        ck_assert_int_ne(count, 0);
        if (sent < out.length) {
            count = send(fd, out.bytes + sent, out.length - sent, MSG_DONTWAIT | MSG_NOSIGNAL);
            sent += count > 0 ? (size_t)count : 0;
        }
        loop_turn(loop, 1);
    }
    ck_assert_uint_eq(requests, calls_count);
    free(sink);
    buffer_free(&out);
    close(fd);
    finish();
}
END_TEST

UNIT_MAIN("bus_limits", test_bus_calls_in_flight_are_bounded,
          test_bus_strangers_cannot_displace_greeted_callers, test_bus_unread_answers_are_bounded)
