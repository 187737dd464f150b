#include "tests/unit/common/bus_fixture.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

START_TEST(test_bus_calls_fail_until_the_server_is_up)
{
    start_loop();
    start_client();
    ck_assert_int_eq(call(TYPE_ECHO, "early", 1000), BUS_DOWN);
    start_server(11);
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_ECHO, "hello", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    ck_assert_str_eq(last_reply, "hello");
    finish();
}
END_TEST

START_TEST(test_bus_unanswered_call_ends_at_its_deadline)
{
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    uint64_t before_ms = clock_monotonic_ms();
    ck_assert_int_eq(call(TYPE_SILENCE, "", 100), 0);
    WAIT_FOR(timed_out == 1);
    ck_assert_uint_ge(clock_monotonic_ms() - before_ms, 100);
    ck_assert(bus_client_is_up(client));
    finish();
}
END_TEST

START_TEST(test_bus_restarted_server_ends_calls_and_is_connected_again)
{
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (unsigned round = 1; round <= 20; round++) {
        unsigned requests_before = requests;
        ck_assert_int_eq(call(TYPE_SILENCE, "", 60000), 0);
        WAIT_FOR(requests == requests_before + 1);
        bus_server_free(server);
        start_server(11 + round);
        WAIT_FOR(gone == round);
        WAIT_FOR(ups == round + 1);
        ck_assert_uint_eq(downs, round);
        ck_assert_int_eq(call(TYPE_ECHO, "again", TIMING_PATIENCE_MS), 0);
        WAIT_FOR(replied == round);
    }
    ck_assert_uint_eq(requests, 40); /* no call was repeated by the bus */
    finish();
}
END_TEST

static void fill(struct buffer *body, char letter, size_t bytes)
{
    body->length = 0;
    memset(buffer_reserve(body, bytes), letter, bytes);
    body->length = bytes;
}

START_TEST(test_bus_carries_the_largest_frames)
{
    struct buffer body = {0};
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (unsigned i = 1; i <= 3; i++) {
        fill(&body, 'x', LIMIT_FRAME_BODY_BYTES_MAX);
        ck_assert_int_eq(
            bus_call(client, TYPE_ECHO, &body, clock_monotonic_ms() + 30000, on_reply, NULL), 0);
        WAIT_FOR(replied == i);
        ck_assert_str_eq(last_reply, "xxxxxxxxxxxxxxx");
    }
    buffer_free(&body);
    finish();
}
END_TEST

static char replies[16];
static size_t replies_bytes;

static void note_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    (void)context;
    (void)type;
    ck_assert_int_eq(end, BUS_REPLIED);
    ck_assert_mem_eq(body->at, body->at + 1, body->left - 1);
    replies[replied++] = (char)body->at[0];
    replies_bytes += body->left;
}

static void send_letter(struct buffer *body, char letter, size_t bytes)
{
    fill(body, letter, bytes);
    ck_assert_int_eq(
        bus_call(client, TYPE_ECHO, body, clock_monotonic_ms() + 30000, note_reply, NULL), 0);
}

START_TEST(test_bus_takes_a_large_body_instead_of_copying_it)
{
    struct buffer body = {0};
    start_tcp_loop(); /* a Unix socket may take it at once (test_bus_local.c) */
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    for (unsigned round = 0; round < 3; round++) {
        replied = 0;
        replies_bytes = 0;
        send_letter(&body, 'a', 10);
        ck_assert_uint_eq(body.length, 10);
        body.length = 0;
        const uint8_t *bytes = buffer_reserve(&body, 1u << 20);
        send_letter(&body, 'b', 1u << 20);
        ck_assert_uint_eq(body.length, 0);
        ck_assert_ptr_ne(body.bytes, bytes);
        send_letter(&body, 'c', 20);
        send_letter(&body, 'd', 2u << 20);
        struct buffer borrowed = {.bytes = body.bytes, .length = 3};
        ck_assert_int_eq(
            bus_call(client, TYPE_ECHO, &borrowed, clock_monotonic_ms() + 30000, note_reply, NULL),
            0);
        send_letter(&body, 'e', 30);
        WAIT_FOR(replied == 6);
        ck_assert_mem_eq(replies, "abcdde", 6);
        ck_assert_uint_eq(replies_bytes, 10 + (1u << 20) + 20 + (2u << 20) + 3 + 30);
    }
    buffer_free(&body);
    finish();
}
END_TEST

START_TEST(test_bus_does_not_take_a_body_that_the_caller_needs)
{
    struct buffer body = {0};
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    fill(&body, 'x', 1u << 20);
    struct buffer borrowed = {.bytes = body.bytes, .length = body.length};
    ck_assert_int_eq(
        bus_call(client, TYPE_ECHO, &borrowed, clock_monotonic_ms() + 30000, note_reply, NULL), 0);
    ck_assert_ptr_eq(borrowed.bytes, body.bytes);
    memset(body.bytes, 'y', body.length); /* after it was copied */
    WAIT_FOR(replied == 1);
    ck_assert_int_eq(replies[0], 'x');
    buffer_free(&body);
    finish();
}
END_TEST

START_TEST(test_bus_casts_arrive_in_order_with_calls_and_are_not_answered)
{
    struct buffer body = {0};
    start_loop();
    start_server(11);
    start_client();
    ck_assert_int_eq(bus_cast(client, TYPE_ECHO, &body), BUS_DOWN);
    WAIT_FOR(ups == 1);
    for (unsigned i = 0; i < 100; i++)
        ck_assert_int_eq(bus_cast(client, TYPE_ECHO, &body), 0); /* replies to casts are ignored */
    ck_assert_int_eq(call(TYPE_ECHO, "last", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    ck_assert_uint_eq(requests, 101);
    finish();
}
END_TEST

START_TEST(test_bus_unsent_bytes_are_those_the_kernel_has_not_accepted)
{
    struct buffer body = {0};
    size_t bytes = 1u << 20;
    start_tcp_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    ck_assert_uint_eq(bus_client_unsent_bytes(client), 0);
    for (unsigned round = 0; round < 5; round++) {
        for (unsigned i = 0; i < 8; i++) {
            fill(&body, 'x', bytes);
            ck_assert_int_eq(bus_cast(client, TYPE_SILENCE, &body), 0);
        }
        ck_assert_uint_ge(bus_client_unsent_bytes(client), 8 * bytes);
        WAIT_FOR(bus_client_unsent_bytes(client) ==
                 0); /* without any reply that wakes the client */
    }
    WAIT_FOR(requests == 40);
    buffer_free(&body);
    finish();
}
END_TEST

START_TEST(test_bus_reset_ends_calls_and_reconnects)
{
    start_loop();
    start_server(11);
    start_client();
    bus_client_reset(client); /* has no effect before there is a connection */
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_SILENCE, "", 60000), 0);
    WAIT_FOR(requests == 1);
    ck_assert_int_eq(call(TYPE_SILENCE, "queued", 60000), 0);
    bus_client_reset(client);
    ck_assert_int_eq(call(TYPE_SILENCE, "discarded", 60000), 0);
    WAIT_FOR(gone == 1 && not_sent == 2 && downs == 1);
    WAIT_FOR(ups == 2);
    WAIT_FOR(parted == 1);
    ck_assert_uint_eq(requests, 1);
    ck_assert_int_eq(call(TYPE_ECHO, "again", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    finish();
}
END_TEST

START_TEST(test_bus_retired_client_ends_its_calls)
{
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_SILENCE, "", 60000), 0);
    bus_client_retire(client);
    client = NULL;
    ck_assert_uint_eq(gone, 1);
    ck_assert_uint_eq(downs, 1);
    WAIT_FOR(parted == 1);
    finish();
}
END_TEST

START_TEST(test_bus_refused_greeting_tells_the_caller_why)
{
    struct error error = {""};
    struct bus_client_options options = {.loop = NULL,
                                         .url = url,
                                         .hello = (const uint8_t *)"x",
                                         .hello_bytes = 1,
                                         .on_welcome = on_welcome,
                                         .on_refused = on_refused,
                                         .on_up = on_up,
                                         .on_down = on_down};
    start_loop();
    options.loop = loop;
    start_server(11);
    ck_assert_int_eq(bus_client_new(&client, &options, &error), 0);
    WAIT_FOR(refused == 2); /* the client tries again */
    ck_assert_str_eq(last_refusal, "not h");
    ck_assert_uint_eq(ups + parted, 0);
    finish();
}
END_TEST

START_TEST(test_bus_dropped_callers_are_disconnected)
{
    start_loop();
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_SILENCE, "", 60000), 0);
    WAIT_FOR(requests == 1);
    bus_server_drop(server, 4); /* not the number of this client */
    bus_server_drop(server, 5);
    WAIT_FOR(gone == 1 && parted == 1);
    WAIT_FOR(ups == 2);
    finish();
}
END_TEST

/* Counts the context switches of all threads except the first. */
static unsigned long long switches_of_others(void)
{
    char path[300], line[128];
    unsigned long long sum = 0, count;
    DIR *folder = opendir("/proc/self/task");
    ck_assert_ptr_nonnull(folder);
    for (struct dirent *entry; (entry = readdir(folder));) {
        snprintf(path, sizeof(path), "/proc/self/task/%s/status", entry->d_name);
        bool is_other = entry->d_name[0] != '.' && atoi(entry->d_name) != getpid();
        FILE *file = is_other ? fopen(path, "r") : NULL;
        while (file && fgets(line, sizeof(line), file))
            if (sscanf(line, "voluntary_ctxt_switches: %llu", &count) == 1)
                sum += count;
        if (file)
            fclose(file);
    }
    closedir(folder);
    return sum;
}

static struct bus_route silent_route;

static int on_hello_with_name(void *context, struct wire_reader *body, uint32_t *ret_peer,
                              struct buffer *welcome, struct error *error)
{
    bus_server_name_client(server, 21);
    return on_hello(context, body, ret_peer, welcome, error);
}

static void on_silent_request(void *context, struct bus_request *request)
{
    (void)context;
    requests++;
    silent_route = request->route;
}

/* The body begins with the correlation of the call. */
static void take_reply(void *context, uint16_t type, struct wire_reader *body)
{
    (void)context;
    bus_client_take_reply(client, wire_get_u64(body), type, body);
}

static void cast_reply(const char *text)
{
    struct buffer body = {0};
    wire_put_u64(&body, silent_route.correlation);
    wire_put_bytes(&body, text, strlen(text));
    ck_assert(bus_server_cast(server, bus_route_name(&silent_route), TYPE_REPLY, &body));
    buffer_free(&body);
}

START_TEST(test_bus_reply_may_arrive_on_another_way)
{
    struct error error = {""};
    start_loop();
    struct bus_server_options options = {
        .loop = loop, .url = url, .on_hello = on_hello_with_name, .on_request = on_silent_request};
    on_cast = take_reply;
    ck_assert_msg(bus_server_new(&server, &options, &error) == 0, "%s", error.text);
    start_client();
    WAIT_FOR(ups == 1);
    ck_assert_int_eq(call(TYPE_SILENCE, "", 30000), 0);
    WAIT_FOR(requests == 1);
    ck_assert_uint_eq(bus_route_name(&silent_route), 21);
    ck_assert_uint_eq(bus_route_name(&(struct bus_route){0}), 0);
    cast_reply("answer");
    WAIT_FOR(replied == 1);
    ck_assert_str_eq(last_reply, "answer");
    cast_reply("again"); /* the call has ended */
    ck_assert_int_eq(call(TYPE_SILENCE, "", 30000), 0);
    WAIT_FOR(requests == 2);
    loop_turn(loop, 0);
    ck_assert_uint_eq(replied, 1);
    ck_assert(!bus_server_cast(server, 22, TYPE_REPLY, NULL));
    bus_client_free(client);
    client = NULL;
    WAIT_FOR(!bus_server_cast(server, 21, TYPE_REPLY, NULL));
    ck_assert_uint_eq(bus_route_name(&silent_route), 0);
    finish();
}
END_TEST

static void check_wakes_no_thread(void)
{
    start_server(11);
    start_client();
    WAIT_FOR(ups == 1);
    unsigned long long before = switches_of_others();
    for (unsigned i = 1; i <= 500; i++) {
        ck_assert_int_eq(call(TYPE_ECHO, "hello", TIMING_PATIENCE_MS), 0);
        loop_turn(loop, 0); /* sends the call */
        WAIT_FOR(replied == i);
    }
    unsigned long long switches = switches_of_others() - before;
    /* Without its socket, an ipc connection wakes the threads of nng at both ends for each message. */
    if (getenv("CONURE_FAULT") && !strncmp(url, "ipc", 3))
        ck_assert_uint_ge(switches, 500);
    else
        ck_assert_uint_lt(switches, 50);
    finish();
}

START_TEST(test_bus_wakes_no_thread_of_nng)
{
    start_loop();
    check_wakes_no_thread();
}
END_TEST

START_TEST(test_bus_tcp_wakes_no_thread_of_nng)
{
    start_tcp_loop();
    check_wakes_no_thread();
}
END_TEST

UNIT_MAIN("bus", test_bus_calls_fail_until_the_server_is_up,
          test_bus_unanswered_call_ends_at_its_deadline,
          test_bus_restarted_server_ends_calls_and_is_connected_again,
          test_bus_carries_the_largest_frames, test_bus_takes_a_large_body_instead_of_copying_it,
          test_bus_does_not_take_a_body_that_the_caller_needs,
          test_bus_casts_arrive_in_order_with_calls_and_are_not_answered,
          test_bus_unsent_bytes_are_those_the_kernel_has_not_accepted,
          test_bus_reset_ends_calls_and_reconnects, test_bus_retired_client_ends_its_calls,
          test_bus_refused_greeting_tells_the_caller_why, test_bus_dropped_callers_are_disconnected,
          test_bus_reply_may_arrive_on_another_way, test_bus_wakes_no_thread_of_nng,
          test_bus_tcp_wakes_no_thread_of_nng)
