#include "tests/unit/common/bus_fixture.h"
#include "tests/unit/injected_clock.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

START_TEST(test_bus_damaged_frames_close_the_connection)
{
    static const char damage[] = "nonsense that is no frame, and as long as its header";
    start_loop();
    start_server(11);
    for (unsigned i = 1; i <= 3; i++) {
        uint8_t bytes[FRAME_HEADER_BYTES];
        struct frame frame = {.type = FRAME_TYPE_HELLO, .body = bytes};
        frame.body_bytes = i == 2 ? LIMIT_GREETING_BYTES_MAX + 1 : 0; /* not allowed before HELLO */
        if (i == 2)
            frame.body = memory_new_zeroed(1, frame.body_bytes);
        frame_encode_header(&frame, bytes);
        bytes[8] ^= i == 3; /* a flipped bit */
        int fd = raw_connect();
        ck_assert_int_eq(send(fd, i == 1 ? (const void *)damage : bytes, FRAME_HEADER_BYTES, 0),
                         FRAME_HEADER_BYTES);
        WAIT_FOR(raw_is_closed(fd));
        ck_assert_uint_eq(bus_server_counters(server).refused, i);
        close(fd);
        if (i == 2)
            free((void *)(uintptr_t)frame.body);
    }
    finish();
}
END_TEST

START_TEST(test_bus_ungreeted_and_stale_frames_are_refused)
{
    uint8_t answer[FRAME_HEADER_BYTES];
    start_loop();
    start_server(11);
    int fd = raw_connect();
    raw_send(fd, TYPE_ECHO, 1, 11, ""); /* valid, but HELLO is missing */
    WAIT_FOR(bus_server_counters(server).refused == 1);
    WAIT_FOR(raw_receive(fd, answer, sizeof(answer)));
    ck_assert_uint_eq(wire_load_u16(answer + 6), FRAME_TYPE_REFUSED);
    raw_send(fd, TYPE_ECHO, 2, 10, ""); /* sent to the previous process */
    WAIT_FOR(bus_server_counters(server).refused == 2);
    ck_assert_uint_eq(requests, 0);
    start_client(); /* the server still works */
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_ECHO, "fine", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    close(fd);
    finish();
}
END_TEST

/* The peers disconnect while connecting, like processes that are killed at that moment. */
START_TEST(test_bus_server_accepts_callers_after_others_vanished)
{
    start_loop();
    start_server(11);
    for (unsigned i = 0; i < 300; i++) {
        int fd = raw_connect();
        if (i % 3 == 1)
            ck_assert_int_eq(send(fd, "CNRF", 4, 0), 4);
        close(fd);
        if (i % 3 == 2)
            loop_turn(loop, 0);
    }
    start_client();
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_ECHO, "heard", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    finish();
}
END_TEST

START_TEST(test_bus_client_connects_after_servers_vanished)
{
    start_loop();
    start_client();
    for (unsigned i = 0; i < 30; i++) {
        int accepted = -1, fd = raw_listen();
        if (i % 3) {
            WAIT_FOR((accepted = accept4(fd, NULL, NULL, SOCK_CLOEXEC)) >= 0);
        } else {
            loop_turn(loop, 20); /* the client is in the backlog or is about to connect */
        }
        if (i % 3 == 2)
            raw_send(accepted, FRAME_TYPE_REFUSED, 1, 0, "");
        if (accepted >= 0)
            close(accepted);
        close(fd);
    }
    unlink(url + strlen("ipc://"));
    start_server(11);
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_ECHO, "found", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    finish();
}
END_TEST

/* The server exits with unread frames, so the kernel resets the connection instead of closing it.
 * The test repeats this, because the order in which nng sees the replies and the reset varies. */
START_TEST(test_bus_answers_sent_before_the_server_died_are_delivered)
{
    uint8_t frame[FRAME_HEADER_BYTES + 1];
    uint8_t answers[2 * (FRAME_HEADER_BYTES + 64)];
    start_loop();
    int listener = raw_listen();
    for (unsigned round = 1; round <= 100; round++) {
        start_client();
        int fd = raw_welcome(listener);
        WAIT_FOR(ups == round);
        for (unsigned i = 0; i < 3; i++)
            ck_assert_int_eq(call(TYPE_ECHO, "?", 5000), 0);
        WAIT_FOR(raw_receive(fd, frame, sizeof(frame)));
        uint64_t first = wire_load_u64(frame + 8);
        size_t length = raw_encode(answers, TYPE_REPLY, first, 0, "answer");
        length += raw_encode(answers + length, TYPE_REPLY, first + 1, 0, "answer");
        ck_assert_int_eq(send(fd, answers, length, MSG_NOSIGNAL), (ssize_t)length);
        close(fd);
        WAIT_FOR(gone == round);
        ck_assert_uint_eq(replied, 2 * round);
        ck_assert_uint_eq(downs, round);
        bus_client_free(client);
    }
    client = NULL;
    close(listener);
    finish();
}
END_TEST

START_TEST(test_bus_call_after_the_server_died_is_not_sent)
{
    uint8_t frame[FRAME_HEADER_BYTES + 1];
    start_loop();
    int listener = raw_listen();
    start_client();
    for (unsigned round = 1; round <= 10; round++) {
        int fd = raw_welcome(listener);
        WAIT_FOR(ups == round);
        ck_assert_int_eq(call(TYPE_ECHO, "?", 60000), 0);
        WAIT_FOR(raw_receive(fd, frame, sizeof(frame)));
        close(fd);
        ck_assert_int_eq(call(TYPE_ECHO, "", 60000), 0);
        bus_client_flush(client); /* this write fails */
        ck_assert_int_eq(call(TYPE_ECHO, "", 60000), 0);
        WAIT_FOR(downs == round);
        ck_assert_uint_eq(gone, round);
        ck_assert_uint_eq(not_sent, 2 * round);
    }
    close(listener);
    finish();
}
END_TEST

/* The calls exceed the socket's buffer, so the server dies in the middle of a write. */
START_TEST(test_bus_call_that_arrived_is_never_reported_as_not_sent)
{
    enum { CALLS = 16, BODY_BYTES = 700000 };
    static char text[BODY_BYTES + 1], sink[FRAME_HEADER_BYTES + BODY_BYTES];
    memset(text, 'x', BODY_BYTES);
    start_loop();
    int listener = raw_listen();
    start_client();
    for (unsigned arrived = 0; arrived <= CALLS; arrived++) {
        int fd = raw_welcome(listener);
        WAIT_FOR(ups == arrived + 1);
        gone = not_sent = 0;
        for (unsigned i = 0; i < CALLS; i++)
            ck_assert_int_eq(call(TYPE_ECHO, text, 60000), 0);
        for (size_t left = arrived * sizeof(sink); left > 0;) {
            ssize_t got;
            WAIT_UNTIL((got = recv(fd, sink, MIN(left, sizeof(sink)), MSG_DONTWAIT)) > 0,
                       loop_turn(loop, 1));
            left -= (size_t)got;
        }
        close(fd);
        WAIT_FOR(downs == arrived + 1);
        ck_assert_uint_ge(gone, arrived);
        ck_assert_uint_eq(gone + not_sent, CALLS);
    }
    close(listener);
    finish();
}
END_TEST

/* The server stops reading because its replies are unread. It must still notice that the client has
 * disconnected, and discard its calls. */
START_TEST(test_bus_caller_that_disconnects_without_reading_is_noticed)
{
    const uint32_t bytes = 1u << 20;
    struct buffer out = {0};
    start_loop();
    start_server(11);
    int fd = raw_connect();
    raw_send(fd, FRAME_TYPE_HELLO, 1, 0, "h");
    struct frame frame = {.type = TYPE_ECHO, .correlation = 2, .epoch = 11, .body_bytes = bytes};
    frame.body = memory_new_zeroed(1, bytes);
    frame_encode_header(&frame, buffer_reserve(&out, FRAME_HEADER_BYTES));
    out.length += FRAME_HEADER_BYTES;
    buffer_append(&out, frame.body, bytes);
    free((void *)(uintptr_t)frame.body);
    size_t sent = 0;
    for (unsigned idle_turns = 0; idle_turns < 20;) { /* until the server stops reading */
        size_t at = sent % out.length;
        ssize_t count = send(fd, out.bytes + at, out.length - at, MSG_DONTWAIT | MSG_NOSIGNAL);
        sent += count > 0 ? (size_t)count : 0;
        idle_turns = count > 0 ? 0 : idle_turns + 1;
        loop_turn(loop, 10);
    }
    ck_assert_uint_ge(requests, 32);
    close(fd);
    WAIT_FOR(parted == 1);
    buffer_free(&out);
    start_client(); /* the slot of the connection is free again */
    WAIT_FOR(ups == 1);
    finish();
}
END_TEST

/* nng 1.5.2 would poll the closed socket in a busy loop. */
START_TEST(test_bus_closed_connection_uses_no_cpu_while_the_loop_is_busy)
{
    start_loop();
    int listener = raw_listen();
    start_client();
    int fd = raw_welcome(listener);
    WAIT_FOR(ups == 1);
    loop_turn(loop, 0);
    close(fd);
    clock_t before = clock();
    usleep(500000); /* a callback that takes long */
    ck_assert_int_lt(clock() - before, CLOCKS_PER_SEC / 20);
    WAIT_FOR(downs == 1);
    close(listener);
    finish();
}
END_TEST

/* The peer reads late, so that a small write does not complete at once. Nothing else happens on
 * this connection that could wake the client. */
START_TEST(test_bus_small_frames_arrive_after_the_socket_was_full)
{
    static uint8_t bytes[1u << 16];
    struct buffer body = {.bytes = bytes, .length = 10000};
    size_t sent = 0, received = 0;
    start_loop();
    int listener = raw_listen();
    start_client();
    int fd = raw_welcome(listener);
    WAIT_FOR(ups == 1);
    for (unsigned round = 0; round < 20; round++) {
        do {
            ck_assert_int_eq(bus_cast(client, TYPE_SILENCE, &body), 0);
            sent += FRAME_HEADER_BYTES + body.length;
            loop_turn(loop, 0);
        } while (!bus_client_unsent_bytes(client));
        ck_assert_int_eq(bus_cast(client, TYPE_SILENCE, &body), 0); /* queued during a write */
        sent += FRAME_HEADER_BYTES + body.length;
        loop_turn(loop, 0);
        for (uint64_t until_ms = clock_monotonic_ms() + TIMING_PATIENCE_MS; received < sent;) {
            ssize_t got = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);
            received += got > 0 ? (size_t)got : 0;
            ck_assert_uint_lt(clock_monotonic_ms(), until_ms);
            loop_turn(loop, 1);
        }
        ck_assert_uint_eq(bus_client_unsent_bytes(client), 0);
    }
    close(fd);
    close(listener);
    finish();
}
END_TEST

/* Clients that send something now and then stay connected. */
START_TEST(test_bus_silent_callers_are_disconnected_after_silence_ms_max)
{
    uint8_t welcome[FRAME_HEADER_BYTES + sizeof(uint64_t)];
    silence_ms_max = 400;
    start_tcp_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    clock_stop_after_ms(0);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&tcp_address, sizeof(tcp_address)), 0);
    raw_send(fd, FRAME_TYPE_HELLO, 1, 0, "h");
    WAIT_FOR(raw_receive(fd, welcome, sizeof(welcome)));
    uint64_t last_ms = clock_monotonic_ms() + 2000;
    unsigned calls = 0;
    while (clock_monotonic_ms() < last_ms) {
        ck_assert_int_eq(call(TYPE_ECHO, "here", TIMING_PATIENCE_MS), 0);
        calls++;
        WAIT_FOR(replied == calls || downs);
        clock_advance_us(50000);
    }
    WAIT_FOR(parted);
    ck_assert_uint_eq(downs, 0);
    ck_assert_uint_eq(parted, 1);
    WAIT_FOR(raw_is_closed(fd));
    close(fd);
    clock_resume();
    finish();
}
END_TEST

UNIT_MAIN("bus_peers", test_bus_damaged_frames_close_the_connection,
          test_bus_ungreeted_and_stale_frames_are_refused,
          test_bus_server_accepts_callers_after_others_vanished,
          test_bus_client_connects_after_servers_vanished,
          test_bus_answers_sent_before_the_server_died_are_delivered,
          test_bus_call_after_the_server_died_is_not_sent,
          test_bus_call_that_arrived_is_never_reported_as_not_sent,
          test_bus_caller_that_disconnects_without_reading_is_noticed,
          test_bus_closed_connection_uses_no_cpu_while_the_loop_is_busy,
          test_bus_small_frames_arrive_after_the_socket_was_full,
          test_bus_silent_callers_are_disconnected_after_silence_ms_max)
