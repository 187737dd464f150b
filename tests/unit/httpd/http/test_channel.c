/* Encrypted connections with a real certificate and a client of GnuTLS. */
#include "httpd/http/channel.h"

#include "common/buffer.h"
#include "httpd/http/certificate.h"
#include "tests/unit/httpd/http/certificates.h"
#include "tests/unit/unit.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define SERVED "NORMAL"
#define ANSWERS 100u

static struct config config;
static char folder[64];
static gnutls_certificate_credentials_t trust;

/* ---- the certificate ---- */

static void replace_certificate(void)
{
    make_certificate("CN=node", config.tls_cert, config.tls_key);
}

static void begin(void)
{
    struct error error = {""};
    snprintf(folder, sizeof(folder), "/tmp/conure-channel-XXXXXX");
    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(config.tls_cert, sizeof(config.tls_cert), "%s/cert.pem", folder);
    snprintf(config.tls_key, sizeof(config.tls_key), "%s/key.pem", folder);
    replace_certificate();
    ck_assert_msg(!certificate_open(&config, &error), "%s", error.text);
    ck_assert_int_eq(gnutls_certificate_allocate_credentials(&trust), 0);
}

static void end(void)
{
    certificate_close();
    gnutls_certificate_free_credentials(trust);
    (void)unlink(config.tls_cert);
    (void)unlink(config.tls_key);
    ck_assert_int_eq(rmdir(folder), 0);
}

/* ---- a connection ---- */

struct pair {
    struct channel server;
    gnutls_session_t client;
    int client_fd;
    int client_code, server_code; /* of their handshakes */
};

static void pair_open(struct pair *pair, const char *priorities)
{
    int fds[2], small = 1;
    ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    ck_assert_int_eq(setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof(small)), 0);
    ck_assert_int_eq(channel_open(&pair->server, fds[0], true), 0);
    pair->client_fd = fds[1];
    gnutls_init(&pair->client, GNUTLS_CLIENT | GNUTLS_NONBLOCK);
    ck_assert_int_eq(gnutls_priority_set_direct(pair->client, priorities, NULL), 0);
    gnutls_credentials_set(pair->client, GNUTLS_CRD_CERTIFICATE, trust);
    gnutls_transport_set_int(pair->client, fds[1]);
    pair->client_code = GNUTLS_E_AGAIN;
    pair->server_code = -EAGAIN;
}

/* One step of each side. Returns 0 when both are ready. */
static int pair_greet(struct pair *pair)
{
    if (pair->client_code)
        pair->client_code = gnutls_handshake(pair->client);
    if (pair->server_code)
        pair->server_code = channel_greet(&pair->server);
    return pair->server_code                     ? pair->server_code
           : pair->client_code == GNUTLS_E_AGAIN ? -EAGAIN
                                                 : pair->client_code;
}

static int pair_finish_greeting(struct pair *pair)
{
    int code = -EAGAIN;
    for (unsigned i = 0; i < 100 && code == -EAGAIN; i++)
        code = pair_greet(pair);
    return code;
}

static void pair_close(struct pair *pair)
{
    channel_close(&pair->server);
    gnutls_deinit(pair->client);
    close(pair->client_fd);
}

/* ---- tests ---- */

/* Which of the certificates the client has received. */
static unsigned serial_of(const struct pair *pair)
{
    unsigned count = 0;
    unsigned char serial = 0;
    size_t bytes = sizeof(serial);
    gnutls_x509_crt_t certificate;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(pair->client, &count);
    ck_assert_uint_eq(count, 1);
    ck_assert_int_eq(gnutls_x509_crt_init(&certificate), 0);
    ck_assert_int_eq(gnutls_x509_crt_import(certificate, chain, GNUTLS_X509_FMT_DER), 0);
    ck_assert_int_eq(gnutls_x509_crt_get_serial(certificate, &serial, &bytes), 0);
    gnutls_x509_crt_deinit(certificate);
    return serial;
}

/* The client has connected, but its first message arrives only later. */
START_TEST(test_channel_keeps_a_certificate_that_was_replaced_during_the_handshake)
{
    struct pair slow, others[3];
    begin();
    pair_open(&slow, SERVED);
    for (unsigned i = 0; i < 3; i++) {
        replace_certificate();
        pair_open(&others[i], SERVED);
        ck_assert_int_eq(pair_finish_greeting(&others[i]), 0);
        ck_assert_uint_eq(serial_of(&others[i]), i + 2);
    }
    ck_assert_int_eq(pair_finish_greeting(&slow), 0);
    ck_assert_uint_eq(serial_of(&slow), 1);
    pair_close(&slow);
    for (unsigned i = 0; i < 3; i++)
        pair_close(&others[i]);
    end();
}
END_TEST

START_TEST(test_channel_refuses_the_key_exchange_of_rsa)
{
    struct pair pair;
    begin();
    pair_open(&pair, "NORMAL:-VERS-ALL:+VERS-TLS1.2:-KX-ALL:+RSA");
    ck_assert_int_eq(pair_finish_greeting(&pair), -EPROTO);
    pair_close(&pair);
    pair_open(&pair, "NORMAL:-VERS-ALL:+VERS-TLS1.2");
    ck_assert_int_eq(pair_finish_greeting(&pair), 0);
    pair_close(&pair);
    end();
}
END_TEST

/* The protocol that a client with these preferences gets. */
static void expect_protocol(const char *first, const char *second, bool offers_http2,
                            const char *expected)
{
    const gnutls_datum_t wanted[] = {{(uint8_t *)(uintptr_t)first, (unsigned)strlen(first)},
                                     {(uint8_t *)(uintptr_t)second, (unsigned)strlen(second)}};
    gnutls_datum_t chosen = {NULL, 0};
    struct pair pair;
    pair_open(&pair, SERVED);
    if (offers_http2)
        channel_offer_http2(&pair.server);
    ck_assert_int_eq(gnutls_alpn_set_protocols(pair.client, wanted, 2, 0), 0);
    ck_assert_int_eq(pair_finish_greeting(&pair), 0);
    (void)gnutls_alpn_get_selected_protocol(pair.client, &chosen);
    ck_assert_uint_eq(chosen.size, strlen(expected));
    ck_assert_int_eq(memcmp(chosen.data ? chosen.data : (const uint8_t *)"", expected, chosen.size),
                     0);
    pair_close(&pair);
}

START_TEST(test_channel_tells_the_client_that_it_may_use_http2)
{
    begin();
    expect_protocol("http/1.1", "h2", true, "h2");
    expect_protocol("http/1.1", "http/1.0", true, "http/1.1");
    expect_protocol("spdy/3", "http/1.0", true, ""); /* it may use HTTP/1.1 */
    expect_protocol("http/1.1", "h2", false, "");
    end();
}
END_TEST

/* The name of a client whose certificate has this subject. */
static void expect_name(const char *subject, bool needs_certificate, const char *expected)
{
    struct error error = {""};
    char path[128], key[128], name[9];
    struct pair pair;
    begin();
    snprintf(path, sizeof(path), "%s/client.pem", folder);
    snprintf(key, sizeof(key), "%s/client.key", folder);
    make_certificate(subject, path, key);
    ck_assert_int_eq(gnutls_certificate_set_x509_key_file(trust, path, key, GNUTLS_X509_FMT_PEM),
                     0);
    snprintf(config.tls_client_ca, sizeof(config.tls_client_ca), "%s",
             needs_certificate ? path : "");
    certificate_close();
    ck_assert_msg(!certificate_open(&config, &error), "%s", error.text);
    pair_open(&pair, SERVED);
    ck_assert_int_eq(pair_finish_greeting(&pair), 0);
    ck_assert_int_eq(channel_check_client(&pair.server, &(bool){false}), DISTRUST_NONE);
    (void)channel_read_client(&pair.server, name, sizeof(name));
    ck_assert_str_eq(name, expected);
    pair_close(&pair);
    ck_assert_int_eq(unlink(path) | unlink(key), 0);
    config.tls_client_ca[0] = '\0';
    end();
}

START_TEST(test_channel_reads_the_name_of_the_client)
{
    expect_name("CN=ci,O=x", true, "ci");
    expect_name("CN=12345678", true, "12345678");
    expect_name("CN=123456789", true, "");     /* longer than the space for it */
    expect_name("CN=ci,CN=admin", true, "ci"); /* this notation begins with the last one */
    expect_name("CN=8,CN=7,CN=6,CN=5,CN=4,CN=3,CN=2,CN=1", true, "8");
    expect_name("CN=9,CN=8,CN=7,CN=6,CN=5,CN=4,CN=3,CN=2,CN=1", true, "");
    expect_name("CN=123456\\,\\+", true, "123456,+");
    expect_name("O=ci", true, "");
    expect_name("CN=ci", false, ""); /* nobody has checked it */
}
END_TEST

static uint8_t byte_at(uint64_t at)
{
    return (uint8_t)(at * 31 >> 3);
}

/* The client reads a little. Returns whether there was something. */
static bool read_some(struct pair *pair, uint64_t *at, size_t bytes_max)
{
    uint8_t received[512];
    ssize_t count = gnutls_record_recv(pair->client, received, bytes_max);
    if (count == GNUTLS_E_AGAIN)
        return false;
    ck_assert_int_gt(count, 0);
    for (ssize_t i = 0; i < count; i++)
        ck_assert_uint_eq(received[i], byte_at((*at)++));
    return true;
}

/* The server must respond with an update of its own keys. */
static void request_key_update(struct pair *pair)
{
    char byte;
    ck_assert_int_eq(gnutls_session_key_update(pair->client, GNUTLS_KU_PEER), 0);
    ck_assert_int_eq((int)channel_receive(&pair->server, &byte, 1), -EAGAIN);
}

/* GnuTLS accepts only a few key updates in a second. */
static void send_to_slow_client(unsigned key_updates)
{
    static uint8_t bytes[20000];
    struct pair pair;
    uint64_t sent = 0, received = 0;
    unsigned waits = 0;
    begin();
    pair_open(&pair, SERVED);
    ck_assert_int_eq(pair_finish_greeting(&pair), 0);
    for (unsigned i = 0; i < ANSWERS; i++) {
        size_t length = 1 + i * 997 % sizeof(bytes), head = length / 3;
        for (size_t k = 0; k < length; k++)
            bytes[k] = byte_at(sent + k);
        for (size_t at = 0; at < length;) {
            size_t first = at < head ? head - at : 0;
            const struct iovec parts[] = {{bytes + at, first},
                                          {bytes + at + first, length - at - first}};
            ssize_t count = channel_send(&pair.server, parts, 2);
            ck_assert(count > 0 || count == -EAGAIN);
            at += count > 0 ? (size_t)count : 0;
            if (count == -EAGAIN && key_updates && waits % 100 == 50) {
                request_key_update(&pair);
                key_updates--;
            }
            if (count == -EAGAIN) /* the client may still lack the end of a record */
                (void)read_some(&pair, &received, 1 + ++waits % 500);
        }
        sent += length;
    }
    while (read_some(&pair, &received, 512))
        ;
    ck_assert_uint_eq(received, sent);
    ck_assert_uint_gt(waits, ANSWERS / 10);
    ck_assert_uint_eq(key_updates, 0);
    pair_close(&pair);
    end();
}

START_TEST(test_channel_loses_nothing_if_the_client_is_slow)
{
    send_to_slow_client(0);
}
END_TEST

START_TEST(test_channel_updates_its_keys_while_the_socket_is_full)
{
    send_to_slow_client(3);
}
END_TEST

static int last_send_flags;

__typeof__(send) __real_send, __wrap_send;
ssize_t __wrap_send(int fd, const void *bytes, size_t length, int flags)
{
    last_send_flags = flags;
    return __real_send(fd, bytes, length, flags);
}

/* After MSG_MORE, TCP keeps the bytes for 200 ms unless more follow. A record has up to 16 KiB. */
START_TEST(test_channel_sends_the_end_of_a_response_at_once)
{
    static const size_t sizes[][2] = {{100, 0}, {100, 100}, {16384, 0}, {16385, 0}, {32768, 0}};
    static uint8_t bytes[32768];
    int room = 4 * sizeof(bytes);
    begin();
    for (size_t i = 0; i < sizeof(sizes) / sizeof(*sizes); i++) {
        struct pair pair;
        size_t head = sizes[i][0], body = sizes[i][1];
        pair_open(&pair, SERVED);
        ck_assert(!setsockopt(pair.server.fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof(room)));
        ck_assert_int_eq(pair_finish_greeting(&pair), 0);
        for (size_t at = 0; at < head + body;) {
            const struct iovec parts[] = {{bytes, head - at}, {bytes, body}};
            last_send_flags = 0;
            ssize_t count = channel_send(&pair.server, parts, 2);
            ck_assert_int_gt(count, 0);
            at += (size_t)count;
            ck_assert_int_eq(last_send_flags, MSG_NOSIGNAL | (at < head + body ? MSG_MORE : 0));
        }
        pair_close(&pair);
    }
    end();
}
END_TEST

/* The requests arrive together, and the socket tells of them only once. */
START_TEST(test_channel_says_that_it_has_received_more)
{
    struct pair pair;
    char text[16];
    begin();
    pair_open(&pair, SERVED);
    ck_assert_int_eq(pair_finish_greeting(&pair), 0);
    for (unsigned i = 0; i < 20; i++)
        ck_assert_int_eq((int)gnutls_record_send(pair.client, "0123456789", 10), 10);
    ck_assert_int_eq(gnutls_session_key_update(pair.client, GNUTLS_KU_PEER), 0);
    ck_assert_int_eq((int)gnutls_record_send(pair.client, "0123456789", 10), 10);
    for (unsigned i = 0; i < 21; i++) {
        ck_assert(i == 0 || channel_has_received(&pair.server));
        ck_assert_int_eq((int)channel_receive(&pair.server, text, sizeof(text)), 10);
        ck_assert_mem_eq(text, "0123456789", 10);
    }
    ck_assert(!channel_has_received(&pair.server));
    ck_assert_int_eq((int)channel_receive(&pair.server, text, sizeof(text)), -EAGAIN);
    ck_assert_int_eq((int)gnutls_record_send(pair.client, "0123456789", 10), 10);
    ck_assert_int_eq((int)channel_receive(&pair.server, text, 4), 4); /* a part of the record */
    ck_assert(channel_has_received(&pair.server));
    ck_assert_int_eq((int)channel_receive(&pair.server, text, sizeof(text)), 6);
    pair_close(&pair);
    end();
}
END_TEST

START_TEST(test_channel_names_a_certificate_that_is_not_utf8)
{
    static char text[] = "\xff\xfe-";
    struct error error = {""};
    begin();
    certificate_close();
    write_pem(config.tls_cert, &(gnutls_datum_t){(uint8_t *)text, sizeof(text)});
    ck_assert_int_eq(certificate_open(&config, &error), -EINVAL);
    ck_assert_msg(strstr(error.text, "cert.pem: the text is encoded in UTF-16"), "%s", error.text);
    end();
}
END_TEST

static const char damaged[] = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";

/* LeakSanitizer notices if anything of it remains. */
START_TEST(test_channel_refuses_a_damaged_certificate_anywhere_in_a_file)
{
    char path[sizeof(folder) + 16], text[4096];
    gnutls_datum_t good;
    begin();
    certificate_close();
    ck_assert_int_eq(gnutls_load_file(config.tls_cert, &good), 0);
    ck_assert(certificate_is_list(&good));
    snprintf(path, sizeof(path), "%s/damaged.pem", folder);
    const char *const rows[][2] = {
        {damaged, ""}, {damaged, (char *)good.data}, {(char *)good.data, damaged}, {"", ""}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        int length = snprintf(text, sizeof(text), "%s%s", rows[i][0], rows[i][1]);
        gnutls_datum_t pem = {(uint8_t *)text, (unsigned)length};
        ck_assert(!certificate_is_list(&pem));
        write_pem(path, &pem);
        for (int is_authority = 0; is_authority < 2; is_authority++) {
            struct config flawed = config;
            struct error error = {""};
            memcpy(is_authority ? flawed.tls_client_ca : flawed.tls_cert, path, sizeof(path));
            ck_assert_int_eq(certificate_open(&flawed, &error), -EINVAL);
            ck_assert_ptr_nonnull(strstr(error.text, path));
            certificate_close();
        }
    }
    gnutls_free(good.data);
    ck_assert_int_eq(unlink(path), 0);
    end();
}
END_TEST

/* GnuTLS ignores the rest of the file, so a node of any release starts with it. */
START_TEST(test_channel_reads_16_certificates_of_a_chain)
{
    struct buffer chain = {0};
    gnutls_datum_t good;
    begin();
    certificate_close();
    ck_assert_int_eq(gnutls_load_file(config.tls_cert, &good), 0);
    for (unsigned count = 1; count <= 17; count++) {
        buffer_append(&chain, good.data, good.size);
        buffer_append(&chain, damaged, strlen(damaged));
        write_pem(config.tls_cert, &(gnutls_datum_t){chain.bytes, (unsigned)chain.length});
        ck_assert_int_eq(certificate_open(&config, &(struct error){""}), count < 16 ? -EINVAL : 0);
        certificate_close();
        chain.length -= strlen(damaged);
    }
    buffer_free(&chain);
    gnutls_free(good.data);
    end();
}
END_TEST

UNIT_MAIN("channel", test_channel_reads_16_certificates_of_a_chain,
          test_channel_refuses_a_damaged_certificate_anywhere_in_a_file,
          test_channel_names_a_certificate_that_is_not_utf8,
          test_channel_keeps_a_certificate_that_was_replaced_during_the_handshake,
          test_channel_refuses_the_key_exchange_of_rsa,
          test_channel_tells_the_client_that_it_may_use_http2,
          test_channel_reads_the_name_of_the_client,
          test_channel_loses_nothing_if_the_client_is_slow,
          test_channel_updates_its_keys_while_the_socket_is_full,
          test_channel_sends_the_end_of_a_response_at_once,
          test_channel_says_that_it_has_received_more)
