#include "httpd/http/channel.h"

#include "common/buffer.h"
#include "httpd/http/certificate.h"
#include "proto/contracts/limited_purpose.h"

#include <assert.h>
#include <ctype.h>
#include <errno.h>
#include <gnutls/x509.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

/* Most requests are shorter. Longer ones need more system calls. */
#define RECEIVED_BYTES_MAX 1024u
#define RECORD_BYTES_MAX (16u << 10) /* the largest one of TLS */
#define HANDSHAKE_RECORD 22          /* the first byte of TLS (RFC 8446, 5.1) */
/* Each search reads the whole subject. A certificate with more, or a longer one, names nobody. */
#define COMMON_NAMES_MAX 8u
#define ESCAPED_NAME_BYTES_MAX 1024u

/* TLS 1.0 and 1.1 are broken, but GnuTLS still offers them. With the key exchange of RSA, an attacker
 * who gets the key of the certificate later can read what was recorded earlier.
 *
 * Kubernetes' guide makes certificates whose key usage lacks digitalSignature, and etcd ignores that.
 * The last keyword only lets this server sign with such a key; for clients, see on_client_signature. */
#define PRIORITIES                                                                                 \
    "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-RSA:%DEBUG_ALLOW_KEY_USAGE_VIOLATIONS"

struct channel_tls {
    gnutls_session_t session;
    struct certificate *certificate; /* the session may use it until its end */
    int fd;
    bool has_more; /* another record follows at once, so both can share a segment */
    /* GnuTLS forgets a record that waits for the socket if the client then requests a key update. So
     * while `is_sending`, the socket seems to take everything, and the rest waits here. */
    bool is_sending;
    struct buffer unsent;
    ssize_t taken; /* of the caller's bytes; channel_send reports them once `unsent` is empty */
    /* GnuTLS reads the length of a record before its content. Both are received together, and these
     * are the bytes that it has not read yet. */
    size_t received_begin, received_end;
    uint8_t received[RECEIVED_BYTES_MAX];
};

/* ---- the socket, for GnuTLS ---- */

static ssize_t on_push(gnutls_transport_ptr_t context, const void *bytes, size_t length)
{
    struct channel_tls *tls = context;
    int flags = MSG_NOSIGNAL | (tls->has_more ? MSG_MORE : 0);
    ssize_t sent = tls->unsent.length ? 0 : send(tls->fd, bytes, length, flags);
    if (!tls->is_sending)
        return sent;
    sent = MAX(sent, 0); /* send_unsent gets an error again */
    buffer_append(&tls->unsent, (const uint8_t *)bytes + sent, length - (size_t)sent);
    return (ssize_t)length;
}

static ssize_t on_pull(gnutls_transport_ptr_t context, void *into, size_t length)
{
    struct channel_tls *tls = context;
    if (tls->received_begin == tls->received_end) {
        if (length >= RECEIVED_BYTES_MAX)
            return recv(tls->fd, into, length, 0);
        ssize_t count = recv(tls->fd, tls->received, RECEIVED_BYTES_MAX, 0);
        if (count <= 0)
            return count;
        tls->received_begin = 0;
        tls->received_end = (size_t)count;
    }
    size_t left = tls->received_end - tls->received_begin;
    size_t taken = length < left ? length : left;
    memcpy(into, tls->received + tls->received_begin, taken);
    tls->received_begin += taken;
    return (ssize_t)taken;
}

static bool must_wait(ssize_t gnutls_code)
{
    return gnutls_code == GNUTLS_E_AGAIN || gnutls_code == GNUTLS_E_INTERRUPTED;
}

/* ---- start and end ---- */

/* Only the compatibility mode ignores the key usage of a client. It would also turn off the extended
 * master secret and encrypt-then-MAC, so it begins after these were negotiated. The signature is still
 * verified, and channel_check_client checks the chain and the extended key usage. */
static int on_client_signature(gnutls_session_t session, unsigned type, unsigned when,
                               unsigned is_incoming, const gnutls_datum_t *message)
{
    (void)type, (void)when, (void)message;
    if (is_incoming)
        gnutls_session_enable_compatibility_mode(session);
    return 0;
}

static int on_server_name(gnutls_session_t session, const unsigned char *bytes, size_t length)
{
    (void)session, (void)bytes, (void)length;
    return 0;
}

/* GnuTLS ends a handshake if the server name (SNI) has an underscore, as the names of Docker Swarm and
 * Compose do. There is one certificate and no resumption, so the name is not needed. GnuTLS has no option
 * for this, and refuses a second parser for extension 0, but keeps only 16 bits of the number. If it
 * refuses this one too, all other names still work. */
static void ignore_server_name(gnutls_session_t session)
{
    (void)gnutls_session_ext_register(session, "ignored server name", UINT16_MAX + 1,
                                      GNUTLS_EXT_TLS, on_server_name, NULL, NULL, NULL, NULL, 0);
}

static int tls_new(struct channel_tls **ret_tls, int fd)
{
    struct channel_tls *tls = memory_new_zeroed(1, sizeof(*tls));
    *ret_tls = tls;
    tls->fd = fd;
    int code = gnutls_init(&tls->session, GNUTLS_SERVER | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL);
    if (!code)
        code = gnutls_priority_set_direct(tls->session, PRIORITIES, NULL);
    if (code)
        return -EIO;
    tls->certificate = certificate_take();
    if (gnutls_credentials_set(tls->session, GNUTLS_CRD_CERTIFICATE,
                               certificate_credentials(tls->certificate)))
        return -EIO;
    if (certificate_clients_need_one())
        gnutls_certificate_server_set_request(tls->session, GNUTLS_CERT_REQUEST);
    gnutls_handshake_set_hook_function(tls->session, GNUTLS_HANDSHAKE_CERTIFICATE_VERIFY,
                                       GNUTLS_HOOK_PRE, on_client_signature);
    ignore_server_name(tls->session);
    gnutls_transport_set_ptr(tls->session, tls);
    gnutls_transport_set_push_function(tls->session, on_push);
    gnutls_transport_set_pull_function(tls->session, on_pull);
    return 0;
}

int channel_open(struct channel *channel, int fd, bool is_encrypted)
{
    *channel = (struct channel){.fd = fd};
    return is_encrypted ? tls_new(&channel->tls, fd) : 0;
}

static void drop_tls(struct channel *channel)
{
    if (!channel->tls)
        return;
    gnutls_deinit(channel->tls->session);
    certificate_release(channel->tls->certificate);
    buffer_free(&channel->tls->unsent);
    free(channel->tls);
    channel->tls = NULL;
}

void channel_close(struct channel *channel)
{
    assert(!channel->is_lent);
    drop_tls(channel);
    (void)close(channel->fd);
    *channel = (struct channel){.fd = -1};
}

void channel_offer_http2(struct channel *channel)
{
    static const gnutls_datum_t protocols[] = {{(unsigned char *)(uintptr_t) "h2", 2},
                                               {(unsigned char *)(uintptr_t) "http/1.1", 8}};
    if (channel->tls)
        (void)gnutls_alpn_set_protocols(channel->tls->session, protocols, 2,
                                        GNUTLS_ALPN_SERVER_PRECEDENCE);
}

/* Each method of HTTP begins with a capital letter, and no record of TLS does. */
static int expect_tls(struct channel *channel)
{
    uint8_t first = 0;
    if (recv(channel->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) < 0)
        return errno == EAGAIN || errno == EINTR ? -EAGAIN : -EPROTO;
    channel->has_begun = true;
    if (first < 'A' || first > 'Z')
        return 0;
    drop_tls(channel);
    return -EPROTONOSUPPORT;
}

int channel_greet(struct channel *channel)
{
    int refusal = channel->tls && !channel->has_begun ? expect_tls(channel) : 0;
    if (refusal)
        return refusal;
    int code = channel->tls ? gnutls_handshake(channel->tls->session) : 0;
    while (code && !must_wait(code) && !gnutls_error_is_fatal(code))
        code = gnutls_handshake(channel->tls->session);
    if (code && !must_wait(code))
        (void)gnutls_alert_send_appropriate(channel->tls->session, code);
    return must_wait(code) ? -EAGAIN : code ? -EPROTO : 0;
}

bool channel_greets_by_sending(const struct channel *channel)
{
    return channel->has_begun && gnutls_record_get_direction(channel->tls->session) == 1;
}

static enum distrust verify_for(const struct channel *channel, const char *oid)
{
    gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID,
                                     .data = (unsigned char *)(uintptr_t)oid};
    unsigned status = 0;
    int code = gnutls_certificate_verify_peers(channel->tls->session, &purpose, 1, &status);
    if (code)
        return code == GNUTLS_E_NO_CERTIFICATE_FOUND ? DISTRUST_MISSING : DISTRUST_INVALID;
    return distrust_of(status);
}

/* A certificate that names its purposes must name that of a client (RFC 5280, 4.2.1.12). */
enum distrust channel_check_client(const struct channel *channel, bool *ret_is_limited)
{
    assert(!channel->is_lent);
    enum distrust cause = channel->tls && certificate_clients_need_one()
                              ? verify_for(channel, GNUTLS_KP_TLS_WWW_CLIENT)
                              : DISTRUST_NONE;
    *ret_is_limited = cause == DISTRUST_WRONG_PURPOSE &&
                      verify_for(channel, LIMITED_PURPOSE_OID) == DISTRUST_NONE;
    return *ret_is_limited ? DISTRUST_NONE : cause;
}

/* GnuTLS returns a name as in RFC 4514: special characters follow a backslash. Hexadecimal digits stand
 * for a NUL or a value that is not text, and such a name is refused. */
static bool unescape_name(const char *text, char *into, size_t bytes_max)
{
    size_t length = 0;
    if (*text == '#')
        return false;
    for (; *text && length + 1 < bytes_max; text++) {
        if (*text == '\\' && !ispunct((unsigned char)*++text) && *text != ' ')
            return false;
        into[length++] = *text;
    }
    into[length] = '\0';
    return !*text;
}

/* As in etcd, the last of several common names counts. */
static bool read_name(gnutls_x509_crt_t certificate, char *into, size_t bytes_max)
{
    const char *oid = GNUTLS_OID_X520_COMMON_NAME;
    char escaped[ESCAPED_NAME_BYTES_MAX];
    size_t length = sizeof(escaped);
    unsigned count = 0;
    while (gnutls_x509_crt_get_dn_by_oid(certificate, oid, count, 1, NULL, &(size_t){0}) !=
           GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE)
        if (++count > COMMON_NAMES_MAX)
            return false;
    return count &&
           !gnutls_x509_crt_get_dn_by_oid(certificate, oid, count - 1, 0, escaped, &length) &&
           strlen(escaped) == length && unescape_name(escaped, into, bytes_max);
}

struct channel_client channel_read_client(const struct channel *channel, char *ret_name,
                                          size_t bytes_max)
{
    unsigned count = 0;
    struct channel_client client = {0};
    gnutls_x509_crt_t certificate;
    const gnutls_datum_t *chain = channel->tls && certificate_clients_need_one()
                                      ? gnutls_certificate_get_peers(channel->tls->session, &count)
                                      : NULL;
    ret_name[0] = '\0';
    if (!chain || !count || gnutls_x509_crt_init(&certificate))
        return client;
    if (!gnutls_x509_crt_import(certificate, chain, GNUTLS_X509_FMT_DER)) {
        client.expires_s = gnutls_x509_crt_get_expiration_time(certificate);
        client.is_own = certificate_equals(channel->tls->certificate, certificate);
        if (!read_name(certificate, ret_name, bytes_max))
            ret_name[0] = '\0';
    }
    gnutls_x509_crt_deinit(certificate);
    return client;
}

void channel_end(struct channel *channel)
{
    assert(!channel->is_lent);
    if (channel->tls)
        (void)gnutls_bye(channel->tls->session, GNUTLS_SHUT_WR);
    (void)shutdown(channel->fd, SHUT_WR);
}

/* ---- bytes ---- */

/* After a client has renewed its keys, GnuTLS wants to be called again, although the next request
 * may already have arrived. */
static ssize_t tls_receive(struct channel_tls *tls, void *into, size_t bytes_max)
{
    ssize_t count;
    do
        count = gnutls_record_recv(tls->session, into, bytes_max);
    while (must_wait(count) && tls->received_begin < tls->received_end);
    /* Many clients close the connection without saying so to TLS. The ends of requests do not depend
     * on it. */
    if (count == GNUTLS_E_PREMATURE_TERMINATION)
        return 0;
    return count >= 0 ? count : must_wait(count) ? -EAGAIN : -EPROTO;
}

ssize_t channel_receive(struct channel *channel, void *into, size_t bytes_max)
{
    if (channel->tls)
        return tls_receive(channel->tls, into, bytes_max);
    ssize_t count = recv(channel->fd, into, bytes_max, MSG_DONTWAIT);
    if (count > 0 && !channel->has_begun) {
        channel->has_begun = true;
        if (*(const uint8_t *)into == HANDSHAKE_RECORD)
            return -EPROTONOSUPPORT;
    }
    return count >= 0 ? count : errno == EINTR ? -EAGAIN : -errno;
}

bool channel_has_received(const struct channel *channel)
{
    const struct channel_tls *tls = channel->tls;
    assert(!channel->is_lent);
    return tls && (tls->received_begin < tls->received_end ||
                   gnutls_record_check_pending(tls->session) > 0);
}

/* Copies the beginning of all parts, so that one record has them. */
static size_t fill_record(uint8_t *record, size_t bytes_max, const struct iovec *parts,
                          unsigned count)
{
    size_t length = 0;
    for (unsigned i = 0; i < count && length < bytes_max; i++) {
        size_t left = bytes_max - length;
        size_t taken = parts[i].iov_len < left ? parts[i].iov_len : left;
        if (taken)
            memcpy(record + length, parts[i].iov_base, taken);
        length += taken;
    }
    return length;
}

/* Returns how many bytes it has taken. */
static ssize_t seal(struct channel_tls *tls, const struct iovec *parts, unsigned count)
{
    static _Thread_local uint8_t record[RECORD_BYTES_MAX];
    size_t bytes_max = MIN(gnutls_record_get_max_size(tls->session), sizeof(record)), total = 0;
    for (; count > 1 && !parts->iov_len; count--)
        parts++;
    for (unsigned i = 0; i < count && total <= bytes_max; i++)
        total += parts[i].iov_len;
    tls->has_more = total > bytes_max;
    tls->is_sending = true;
    ssize_t taken = parts->iov_len >= MIN(total, bytes_max)
                        ? gnutls_record_send(tls->session, parts->iov_base, MIN(total, bytes_max))
                        : gnutls_record_send(tls->session, record,
                                             fill_record(record, bytes_max, parts, count));
    tls->has_more = tls->is_sending = false;
    return taken;
}

static int send_unsent(struct channel_tls *tls)
{
    struct buffer *unsent = &tls->unsent;
    ssize_t sent = send(tls->fd, unsent->bytes, unsent->length, MSG_NOSIGNAL);
    if (sent < 0)
        return errno == EAGAIN || errno == EINTR ? -EAGAIN : -EPROTO;
    unsent->length -= (size_t)sent;
    memmove(unsent->bytes, unsent->bytes + sent, unsent->length);
    if (unsent->length)
        return -EAGAIN;
    buffer_free(unsent);
    return 0;
}

static ssize_t tls_send(struct channel_tls *tls, const struct iovec *parts, unsigned count)
{
    if (!tls->unsent.length)
        tls->taken = seal(tls, parts, count);
    if (tls->taken < 0)
        return -EPROTO;
    int code = tls->unsent.length ? send_unsent(tls) : 0;
    return code ? code : tls->taken;
}

ssize_t channel_send(struct channel *channel, const struct iovec *parts, unsigned count)
{
    if (channel->tls)
        return tls_send(channel->tls, parts, count);
    struct msghdr message = {.msg_iov = (struct iovec *)(uintptr_t)parts, .msg_iovlen = count};
    ssize_t sent = sendmsg(channel->fd, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
    return sent >= 0 ? sent : errno == EINTR ? -EAGAIN : -errno;
}

unsigned channel_drop_sent(struct iovec *parts, unsigned count, size_t sent)
{
    unsigned done = 0;
    for (; done < count && parts[done].iov_len <= sent; done++) {
        sent -= parts[done].iov_len;
        parts[done].iov_len = 0;
    }
    if (sent)
        parts[done] =
            (struct iovec){(uint8_t *)parts[done].iov_base + sent, parts[done].iov_len - sent};
    return done;
}
