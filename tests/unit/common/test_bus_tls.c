/* Encrypted connections of the bus, and what strangers can do with them. */
#include "tests/unit/common/bus_fixture.h"

#include "common/bus/tls.h"
#include "tests/unit/injected_clock.h"

#include <errno.h>
#include <fcntl.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Keys with this byte. 0: `none`. */
static struct cluster_keys keys_of(uint8_t first, uint8_t second)
{
    struct cluster_keys keys = {.count = second ? 2 : 1,
                                .list = {{.is_none = !first}, {.is_none = !second}}};
    memset(keys.list[0].bytes, first, CLUSTER_KEY_BYTES);
    memset(keys.list[1].bytes, second, CLUSTER_KEY_BYTES);
    return keys;
}

#define NONE_TOO 0xff

/* Like keys_of, with `none` as the second line. */
static struct cluster_keys keys_or_none(uint8_t first)
{
    struct cluster_keys keys = keys_of(first, 1);
    keys.list[1] = cluster_key_none;
    return keys;
}

static struct cluster_keys server_keys, client_keys;
static struct tls server_tls, client_tls;

static void start_encrypted(struct cluster_keys of_server, struct cluster_keys of_client)
{
    start_tcp_loop();
    server_keys = of_server;
    client_keys = of_client;
    ck_assert_int_eq(tls_open(&server_tls, &server_keys, NULL), 0);
    ck_assert_int_eq(tls_open(&client_tls, &client_keys, NULL), 0);
    tls = &server_tls;
    start_server(11);
    tls = &client_tls;
    start_client();
}

START_TEST(test_bus_tls_carries_calls)
{
    start_encrypted(keys_of(1, 0), keys_of(1, 0));
    WAIT_FOR(ups == 1);
    ck_assert(bus_client_is_encrypted(client));
    ck_assert_int_eq(call(TYPE_ECHO, "hello", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    ck_assert_str_eq(last_reply, "hello");
    finish();
}
END_TEST

/* The calls exceed the socket's buffers, and the server ends after it has read some of them. */
START_TEST(test_bus_tls_tells_which_calls_were_not_sent)
{
    enum { CALLS = 48, BODY_BYTES = 700000 };
    static char text[BODY_BYTES + 1];
    memset(text, 'x', BODY_BYTES);
    start_encrypted(keys_of(1, 0), keys_of(1, 0));
    for (unsigned round = 1; round <= 6; round++) {
        WAIT_FOR(ups == round);
        gone = not_sent = requests = 0;
        for (unsigned i = 0; i < CALLS; i++)
            ck_assert_int_eq(call(TYPE_SILENCE, text, TIMING_PATIENCE_MS), 0);
        WAIT_FOR(requests >= round - 1);
        bus_client_reset(client);
        WAIT_FOR(downs == round && parted == round);
        ck_assert_uint_ge(gone, requests);
        ck_assert_uint_gt(not_sent, 0);
        ck_assert_uint_eq(gone + not_sent, CALLS);
    }
    finish();
}
END_TEST

/* ---- who may connect ---- */

static const struct {
    uint8_t server[2], client;
    bool is_accepted, is_encrypted;
    const char *refusal;
} pairs[] = {
    {{1, 2}, 1, true, true, ""},
    {{1, 2}, 2, true, true, ""},
    {{1, 2}, 3, false, false, "not encrypted with a key of cluster_key_file"},
    {{1, 2}, 0, false, false, "not encrypted with a key of cluster_key_file"},
    {{1, NONE_TOO}, 0, true, false, ""},
    {{1, NONE_TOO}, 1, true, true, ""},
    {{0, 1}, 1, true, true, ""},
    {{0, 0}, 1, false, false, "not encrypted with a key of cluster_key_file"},
};

START_TEST(test_bus_tls_accepts_every_key_of_the_file)
{
    for (unsigned i = 0; i < sizeof(pairs) / sizeof(*pairs); i++) {
        const uint8_t *first = pairs[i].server;
        ups = refused = 0;
        last_refusal[0] = '\0';
        start_encrypted(first[1] == NONE_TOO ? keys_or_none(first[0]) : keys_of(first[0], first[1]),
                        keys_of(pairs[i].client, 0));
        WAIT_FOR(ups == 1 || refused > 1);
        ck_assert_int_eq(ups == 1, pairs[i].is_accepted);
        ck_assert_int_eq(bus_client_is_encrypted(client), pairs[i].is_encrypted);
        ck_assert_str_eq(last_refusal, pairs[i].refusal);
        if (pairs[i].client && !ups)
            WAIT_FOR(bus_client_dial_code(client) == -EKEYREJECTED);
        finish();
    }
}
END_TEST

START_TEST(test_bus_tls_server_without_a_key_says_what_is_missing)
{
    start_tcp_loop();
    start_server(11);
    client_keys = keys_of(1, 0);
    ck_assert_int_eq(tls_open(&client_tls, &client_keys, NULL), 0);
    tls = &client_tls;
    start_client();
    WAIT_FOR(refused > 0);
    ck_assert_str_eq(last_refusal, "encrypted, but this node has no cluster_key_file");
    ck_assert_uint_eq(ups, 0);
    finish();
}
END_TEST

/* ---- frames ---- */

static size_t reply_bytes;

static void on_large_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    (void)context;
    (void)type;
    ck_assert_int_eq(end, BUS_REPLIED);
    for (size_t i = 0; i < body->left; i += 4099)
        ck_assert_uint_eq(body->at[i], (uint8_t)(i / 4099));
    reply_bytes += body->left;
}

static void call_large(size_t bytes)
{
    struct buffer body = {0};
    memset(buffer_reserve(&body, bytes), 0, bytes);
    body.length = bytes;
    for (size_t i = 0; i < bytes; i += 4099)
        body.bytes[i] = (uint8_t)(i / 4099);
    ck_assert_int_eq(
        bus_call(client, TYPE_ECHO, &body, clock_monotonic_ms() + 300000, on_large_reply, NULL), 0);
    buffer_free(&body);
}

START_TEST(test_bus_tls_carries_large_frames)
{
    start_encrypted(keys_of(1, 0), keys_of(1, 0));
    WAIT_FOR(ups == 1);
    for (unsigned i = 0; i < 4; i++)
        call_large(16u << 20);
    ck_assert_uint_gt(bus_client_unsent_bytes(client), 64u << 20);
    WAIT_FOR(reply_bytes == 64u << 20);
    ck_assert_uint_eq(bus_client_unsent_bytes(client), 0);
    finish();
}
END_TEST

/* GnuTLS renews the keys of a connection after 2^24 records, which the long version reaches. */
START_TEST(test_bus_tls_carries_many_small_frames)
{
    unsigned turns = getenv("CONURE_NIGHTLY") ? 17u << 20 : 10000;
    struct buffer body = {.bytes = (uint8_t *)(uintptr_t) "x", .length = 1};
    start_encrypted(keys_of(1, 0), keys_of(1, 0));
    WAIT_FOR(ups == 1);
    for (unsigned i = 0; i < turns; i++) {
        ck_assert_int_eq(bus_cast(client, TYPE_SILENCE, &body), 0);
        bus_client_flush(client); /* one record for each frame */
        if (i % 100 == 0)
            loop_turn(loop, 0);
    }
    WAIT_FOR(requests == turns);
    ck_assert_uint_eq(downs, 0);
    finish();
}
END_TEST

START_TEST(test_bus_tls_vanished_server_ends_calls)
{
    static uint8_t bytes[1u << 20];
    struct buffer body = {.bytes = bytes};
    start_encrypted(keys_of(1, 0), keys_of(1, 0));
    for (unsigned round = 1; round <= 20; round++) {
        WAIT_FOR(ups == round);
        body.length = sizeof(bytes) / round;
        ck_assert_int_eq(bus_cast(client, TYPE_SILENCE, &body), 0);
        ck_assert_int_eq(call(TYPE_SILENCE, "", 60000), 0);
        for (unsigned turns = 0; turns < round / 4; turns++)
            loop_turn(loop, 0);
        bus_server_free(server);
        tls = &server_tls;
        start_server(11 + round);
        WAIT_FOR(gone + not_sent == round);
    }
    finish();
}
END_TEST

/* ---- peers that are not the bus ---- */

static gnutls_session_t raw_session(int fd, unsigned flags, const char *priorities,
                                    gnutls_credentials_type_t type, void *credentials)
{
    gnutls_session_t session;
    ck_assert_int_eq(gnutls_init(&session, flags | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL), 0);
    ck_assert_int_eq(gnutls_priority_set_direct(session, priorities, NULL), 0);
    ck_assert_int_eq(gnutls_credentials_set(session, type, credentials), 0);
    gnutls_transport_set_int(session, fd);
    return session;
}

static int any_name(gnutls_session_t session, const char *name, gnutls_datum_t *ret_key)
{
    (void)session;
    ck_assert_uint_eq(strlen(name), 32);
    ret_key->data = gnutls_malloc(CLUSTER_KEY_BYTES);
    ret_key->size = CLUSTER_KEY_BYTES;
    memset(ret_key->data, 1, CLUSTER_KEY_BYTES);
    return 0;
}

static void raw_send_encrypted(gnutls_session_t session, uint16_t type, uint64_t correlation,
                               const char *text)
{
    uint8_t frame[FRAME_HEADER_BYTES + 64];
    size_t length = raw_encode(frame, type, correlation, 0, text);
    ck_assert_int_eq(gnutls_record_send(session, frame, length), (ssize_t)length);
}

/* GnuTLS interrupts reading when a server changes the keys of the session, even if more records
 * have arrived. */
START_TEST(test_bus_tls_reads_on_when_the_session_keys_change)
{
    gnutls_psk_server_credentials_t credentials;
    uint8_t hello[FRAME_HEADER_BYTES + 1];
    ssize_t length = 0;
    int fd = -1, code = 0;
    start_tcp_loop();
    int listener = tcp_listen();
    client_keys = keys_of(1, 0);
    ck_assert_int_eq(tls_open(&client_tls, &client_keys, NULL), 0);
    tls = &client_tls;
    start_client();
    WAIT_FOR((fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)) >= 0);
    gnutls_psk_allocate_server_credentials(&credentials);
    gnutls_psk_set_server_credentials_function(credentials, any_name);
    gnutls_session_t session =
        raw_session(fd, GNUTLS_SERVER, "NORMAL:-KX-ALL:+ECDHE-PSK", GNUTLS_CRD_PSK, credentials);
    WAIT_FOR((code = gnutls_handshake(session)) != GNUTLS_E_AGAIN);
    ck_assert_int_eq(code, 0);
    WAIT_FOR((length = gnutls_record_recv(session, hello, sizeof(hello))) != GNUTLS_E_AGAIN);
    ck_assert_int_eq(length, sizeof(hello));
    ck_assert_int_eq(gnutls_session_key_update(session, GNUTLS_KU_PEER), 0);
    raw_send_encrypted(session, FRAME_TYPE_WELCOME, wire_load_u64(hello + 8), "epoch 11");
    WAIT_FOR(ups == 1);
    gnutls_deinit(session);
    gnutls_psk_free_server_credentials(credentials);
    close(fd);
    close(listener);
    finish();
}
END_TEST

/* ---- curves ---- */

#define WITH_GROUPS(groups) "NONE:+VERS-TLS1.3:+ECDHE-PSK:+AES-128-GCM:+AEAD:+SIGN-ALL:" groups

/* The first is what release 0.7 offers. */
static const struct {
    const char *priorities;
    int outcome;
} offers[] = {
    {WITH_GROUPS("+GROUP-X25519"), 0},
    {WITH_GROUPS("+GROUP-SECP256R1"), 0},
    {WITH_GROUPS("+GROUP-SECP384R1"), FRAME_NOT_NEGOTIATED},
};

static struct buffer to_raw, from_raw;
static char key_name[64];

static ssize_t raw_push(gnutls_transport_ptr_t session, const void *bytes, size_t length)
{
    (void)session;
    buffer_append(&from_raw, bytes, length);
    return (ssize_t)length;
}

static ssize_t raw_pull(gnutls_transport_ptr_t session, void *into, size_t length)
{
    if (!to_raw.length) {
        gnutls_transport_set_errno(session, EAGAIN);
        return -1;
    }
    length = length < to_raw.length ? length : to_raw.length;
    memcpy(into, to_raw.bytes, length);
    to_raw.length -= length;
    memmove(to_raw.bytes, to_raw.bytes + length, to_raw.length);
    return (ssize_t)length;
}

static gnutls_session_t memory_session(unsigned flags, const char *priorities, void *credentials)
{
    gnutls_session_t session = raw_session(-1, flags, priorities, GNUTLS_CRD_PSK, credentials);
    gnutls_transport_set_ptr(session, session);
    gnutls_transport_set_push_function(session, raw_push);
    gnutls_transport_set_pull_function(session, raw_pull);
    buffer_free(&to_raw);
    buffer_free(&from_raw);
    return session;
}

static int note_name(gnutls_session_t session, const char *name, gnutls_datum_t *ret_key)
{
    (void)snprintf(key_name, sizeof(key_name), "%s", name);
    return any_name(session, name, ret_key);
}

static void expect_as_client(const char *priorities, int outcome)
{
    gnutls_psk_server_credentials_t credentials;
    struct buffer plain = {0};
    gnutls_psk_allocate_server_credentials(&credentials);
    gnutls_psk_set_server_credentials_function(credentials, note_name);
    gnutls_session_t raw = memory_session(GNUTLS_SERVER, priorities, credentials);
    struct tls_session *session = client_tls.begin(&client_tls, false, &from_raw, &to_raw);
    int code = gnutls_handshake(raw);
    if (code != GNUTLS_E_AGAIN)
        gnutls_alert_send_appropriate(raw, code);
    ck_assert_int_eq(client_tls.receive(session, &plain), outcome);
    ck_assert_int_eq(session->is_ready, !outcome);
    client_tls.end(session);
    buffer_free(&plain);
    gnutls_deinit(raw);
    gnutls_psk_free_server_credentials(credentials);
}

/* The client uses the name of the server's key, and a key that consists of `key_byte`. */
static void expect_as_server(const char *priorities, uint8_t key_byte, int outcome, int raw_code)
{
    gnutls_psk_client_credentials_t credentials;
    struct cluster_keys keys = keys_of(key_byte, 0);
    gnutls_datum_t key = {keys.list[0].bytes, CLUSTER_KEY_BYTES};
    struct buffer plain = {0};
    gnutls_psk_allocate_client_credentials(&credentials);
    gnutls_psk_set_client_credentials(credentials, key_name, &key, GNUTLS_PSK_KEY_RAW);
    gnutls_session_t raw = memory_session(GNUTLS_CLIENT, priorities, credentials);
    struct tls_session *session = client_tls.begin(&client_tls, true, &from_raw, &to_raw);
    ck_assert_int_eq(gnutls_handshake(raw), GNUTLS_E_AGAIN);
    ck_assert_int_eq(client_tls.receive(session, &plain), outcome);
    ck_assert_int_eq(gnutls_handshake(raw), raw_code);
    client_tls.end(session);
    buffer_free(&plain);
    gnutls_deinit(raw);
    gnutls_psk_free_client_credentials(credentials);
}

/* A wrong key gets no answer, and is the reason even if the curves differ, too. */
START_TEST(test_bus_tls_agrees_on_a_curve_in_one_round_trip)
{
    client_keys = keys_of(1, 0);
    ck_assert_int_eq(tls_open(&client_tls, &client_keys, NULL), 0);
    ck_assert(!client_tls.is_forbidden);
    for (unsigned i = 0; i < sizeof(offers) / sizeof(*offers); i++) {
        int outcome = offers[i].outcome;
        expect_as_client(offers[i].priorities, outcome);
        expect_as_server(offers[i].priorities, 1, outcome,
                         outcome ? GNUTLS_E_FATAL_ALERT_RECEIVED : 0);
        expect_as_server(offers[i].priorities, 2, FRAME_NOT_ENCRYPTED, GNUTLS_E_AGAIN);
    }
    buffer_free(&to_raw);
    buffer_free(&from_raw);
}
END_TEST

/* ---- strangers ---- */

static int stranger_connect(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&tcp_address, sizeof(tcp_address)), 0);
    ck_assert_int_eq(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
    return fd;
}

static int stranger_says(const char *bytes, size_t length)
{
    int fd = stranger_connect();
    ck_assert_int_eq(send(fd, bytes, length, MSG_NOSIGNAL), (ssize_t)length);
    return fd;
}

/* The server answers with nothing, closes the connections, and still serves its client. */
START_TEST(test_bus_tls_strangers_are_disconnected)
{
    static const char too_long[8000] = "\x16\x03\x01\x40\x00";
    gnutls_certificate_credentials_t credentials;
    start_encrypted(keys_of(1, 0), keys_of(1, 0));
    WAIT_FOR(ups == 1);
    int old = stranger_connect(), code;
    gnutls_certificate_allocate_credentials(&credentials);
    gnutls_session_t session = raw_session(old, GNUTLS_CLIENT, "NORMAL:-VERS-ALL:+VERS-TLS1.2",
                                           GNUTLS_CRD_CERTIFICATE, credentials);
    WAIT_FOR((code = gnutls_handshake(session)) != GNUTLS_E_AGAIN);
    ck_assert_int_lt(code, 0);
    int flood = stranger_says(too_long, sizeof(too_long));
    WAIT_FOR(raw_is_closed(flood));
    uint64_t before_ms = clock_monotonic_ms();
    int slow = stranger_says(too_long, 100), silent = stranger_connect();
    WAIT_FOR(raw_is_closed(slow) && raw_is_closed(silent));
    uint64_t took_ms = clock_monotonic_ms() - before_ms;
    ck_assert_uint_gt(took_ms, LIMIT_GREETING_MS_MAX / 2);
    TIMING_BOUND(took_ms, <, 2 * LIMIT_GREETING_MS_MAX);
    ck_assert_int_eq(call(TYPE_ECHO, "hello", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 1);
    ck_assert_uint_eq(downs, 0);
    gnutls_deinit(session);
    gnutls_certificate_free_credentials(credentials);
    close(old);
    close(flood);
    close(slow);
    close(silent);
    finish();
}
END_TEST

/* ---- another key ---- */

/* The client replaces its connection after the last call. */
START_TEST(test_bus_tls_key_changes_without_losing_calls)
{
    start_encrypted(keys_of(1, 2), keys_of(1, 2));
    WAIT_FOR(ups == 1);
    bus_client_change_key(client); /* the first key is the same */
    ck_assert_int_eq(call(TYPE_ECHO, "1", TIMING_PATIENCE_MS), 0);
    client_keys = keys_of(2, 1);
    bus_client_change_key(client);
    ck_assert_int_eq(call(TYPE_ECHO, "2", TIMING_PATIENCE_MS), BUS_DOWN);
    ck_assert(bus_client_is_up(client));
    WAIT_FOR(ups == 2);
    ck_assert_uint_eq(replied, 1);
    server_keys = keys_of(2, 0);
    bus_server_change_keys(server);
    ck_assert_int_eq(call(TYPE_ECHO, "3", TIMING_PATIENCE_MS), 0);
    WAIT_FOR(replied == 2);
    ck_assert_uint_eq(gone, 0);
    ck_assert_int_eq(call(TYPE_SILENCE, "", 60000), 0); /* does not keep the old key */
    client_keys = keys_of(0, 0);
    server_keys = keys_of(0, 0);
    bus_client_change_key(client);
    WAIT_FOR(ups == 3);
    ck_assert_uint_eq(gone, 1);
    ck_assert(!bus_client_is_encrypted(client));
    finish();
}
END_TEST

START_TEST(test_bus_tls_removed_key_ends_connections)
{
    start_encrypted(keys_of(1, 2), keys_of(1, 0));
    WAIT_FOR(ups == 1);
    server_keys = keys_of(2, 0);
    bus_server_change_keys(server);
    WAIT_FOR(downs == 1 && bus_client_dial_code(client) == -EKEYREJECTED);
    client_keys = keys_of(2, 0);
    WAIT_FOR(ups == 2);
    ck_assert_int_eq(bus_client_dial_code(client), 0);
    finish();
}
END_TEST

/* Returns the client's next connection, once its handshake has begun. */
static int accept_handshake(int listener)
{
    uint8_t first;
    int fd = -1;
    WAIT_FOR((fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC)) >= 0);
    WAIT_FOR(raw_receive(fd, &first, 1));
    return fd;
}

START_TEST(test_bus_tls_rejection_holds_until_the_next_result)
{
    start_tcp_loop();
    int listener = tcp_listen();
    client_keys = keys_of(1, 0);
    ck_assert_int_eq(tls_open(&client_tls, &client_keys, NULL), 0);
    tls = &client_tls;
    clock_stop_after_ms(0);
    loop_turn(loop, 0); /* the client's timers begin at the loop's time */
    start_client();
    close(accept_handshake(listener));
    WAIT_FOR(bus_client_dial_code(client) == -EKEYREJECTED);
    clock_advance_us(1000ull * LIMIT_RECONNECT_TCP_MS_MAX);
    int silent = accept_handshake(listener);
    ck_assert_int_eq(bus_client_dial_code(client), -EKEYREJECTED);
    clock_advance_us(1000ull * LIMIT_DIAL_TCP_MS_MAX);
    WAIT_FOR(bus_client_dial_code(client) == 0);
    clock_resume();
    close(silent);
    close(listener);
    finish();
}
END_TEST

UNIT_MAIN("bus_tls", test_bus_tls_carries_calls, test_bus_tls_accepts_every_key_of_the_file,
          test_bus_tls_server_without_a_key_says_what_is_missing, test_bus_tls_carries_large_frames,
          test_bus_tls_carries_many_small_frames, test_bus_tls_vanished_server_ends_calls,
          test_bus_tls_reads_on_when_the_session_keys_change,
          test_bus_tls_agrees_on_a_curve_in_one_round_trip, test_bus_tls_strangers_are_disconnected,
          test_bus_tls_key_changes_without_losing_calls, test_bus_tls_removed_key_ends_connections,
          test_bus_tls_rejection_holds_until_the_next_result,
          test_bus_tls_tells_which_calls_were_not_sent)
