#include "common/bus/tls.h"

#include "common/bus/frame.h"
#include "common/clock.h"
#include "common/limits.h"

#include <errno.h>
#include <gnutls/crypto.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* No choice is weaker than another, so nothing can be downgraded. P-256 is for crypto policies that
 * forbid X25519, such as FIPS. A client sends a key share for both, so neither needs a further
 * round trip. Signatures are not used, but GnuTLS requires them. */
#define PRIORITIES                                                                                 \
    "NONE:+VERS-TLS1.3:+ECDHE-PSK:+GROUP-X25519:+GROUP-SECP256R1:+AES-128-GCM:+AEAD:+SIGN-ALL"
#define RECORD_BYTES_MAX (16u << 10) /* as TLS defines it */
/* With a known key. Each needs 0.3 ms of processor time. Clients that are refused try again. All
 * members of a cluster can connect within one period. */
#define HANDSHAKES_PER_PERIOD_MAX 100u
#define HANDSHAKE_PERIOD_MS 500u
/* The name of a key, in hex with a NUL. */
#define NAME_BYTES 33u

struct session {
    struct tls_session public;
    const struct tls *tls;
    gnutls_session_t gnutls;
    struct buffer *received, *queued;
    size_t received_at; /* how much of `received` was read */
    size_t handshake_bytes;
};

/* They refer to the functions below, which find the keys of a session. */
static gnutls_priority_t priorities;
static gnutls_psk_client_credentials_t client_credentials;
static gnutls_psk_server_credentials_t server_credentials;

static void must(int code)
{
    if (code < 0)
        memory_fail(0); /* the arguments are correct */
}

/* ---- keys ---- */

/* Writes digits of a keyed hash, which is different for each purpose, and a NUL. */
static void derive(const struct cluster_key *key, const char *purpose, char *into,
                   size_t into_bytes)
{
    uint8_t hash[TLS_HASH_BYTES];
    must(gnutls_hmac_fast(GNUTLS_MAC_SHA256, key->bytes, sizeof(key->bytes), purpose,
                          strlen(purpose) + 1, hash));
    for (size_t i = 0; i < into_bytes / 2; i++)
        sprintf(into + i * 2, "%02x", hash[i]);
}

static void name_of(const struct cluster_key *key, char into[NAME_BYTES])
{
    derive(key, "conuredb cluster key 1", into, NAME_BYTES);
}

void tls_prove(const struct cluster_key *key, char ret_proof[TLS_PROOF_BYTES],
               uint8_t ret_hash[TLS_HASH_BYTES])
{
    derive(key, "conuredb node that joins 1", ret_proof, TLS_PROOF_BYTES);
    must(gnutls_hash_fast(GNUTLS_DIG_SHA256, ret_proof, TLS_PROOF_BYTES - 1, ret_hash));
}

/* GnuTLS frees the copy. */
static void copy_key(const struct cluster_key *key, gnutls_datum_t *into)
{
    into->data = gnutls_malloc(sizeof(key->bytes));
    into->size = sizeof(key->bytes);
    if (!into->data)
        memory_fail(into->size);
    memcpy(into->data, key->bytes, sizeof(key->bytes));
}

static int on_client_key(gnutls_session_t gnutls, char **ret_name, gnutls_datum_t *ret_key)
{
    const struct session *session = gnutls_session_get_ptr(gnutls);
    char name[NAME_BYTES];
    name_of(&session->public.key, name);
    *ret_name = gnutls_strdup(name);
    if (!*ret_name)
        memory_fail(sizeof(name));
    copy_key(&session->public.key, ret_key);
    return 0;
}

/* An attacker who has recorded the first message of a client can send it again. The server notices
 * this only after the expensive part of the handshake. */
static bool may_continue(void)
{
    static uint64_t period_ms, count;
    uint64_t now_ms = clock_monotonic_ms();
    if (now_ms >= period_ms + HANDSHAKE_PERIOD_MS) {
        period_ms = now_ms;
        count = 0;
    }
    return ++count <= HANDSHAKES_PER_PERIOD_MAX;
}

static int on_server_key(gnutls_session_t gnutls, const char *wanted, gnutls_datum_t *ret_key)
{
    struct session *session = gnutls_session_get_ptr(gnutls);
    const struct cluster_keys *keys = session->tls->keys;
    for (uint32_t i = 0; i < keys->count; i++) {
        char name[NAME_BYTES];
        name_of(&keys->list[i], name);
        if (keys->list[i].is_none || strcmp(name, wanted) != 0)
            continue;
        if (!may_continue())
            return -1;
        session->public.key = keys->list[i];
        session->public.is_key_named = true;
        copy_key(&keys->list[i], ret_key);
        return 0;
    }
    return -1;
}

/* ---- bytes ---- */

/* A stranger gets no answer, not even a request for another elliptic curve. A server whose policy
 * forbids the handshake may not learn who calls, and sends its alert to everyone. */
static ssize_t on_push(gnutls_transport_ptr_t context, const void *bytes, size_t length)
{
    struct session *session = context;
    if (!session->public.is_key_named && !session->tls->is_forbidden) {
        gnutls_transport_set_errno(session->gnutls, EACCES);
        return -1;
    }
    buffer_append(session->queued, bytes, length);
    return (ssize_t)length;
}

static ssize_t on_pull(gnutls_transport_ptr_t context, void *into, size_t length)
{
    struct session *session = context;
    size_t left = session->received->length - session->received_at;
    if (!left) {
        gnutls_transport_set_errno(session->gnutls, EAGAIN);
        return -1;
    }
    if (length > left)
        length = left;
    memcpy(into, session->received->bytes + session->received_at, length);
    session->received_at += length;
    return (ssize_t)length;
}

/* Whether the handshake has failed because of its algorithms, and not because of the key. */
static bool has_no_agreement(const struct session *session, int code)
{
    if (code == GNUTLS_E_FATAL_ALERT_RECEIVED)
        return gnutls_alert_get(session->gnutls) == GNUTLS_A_HANDSHAKE_FAILURE;
    return session->tls->is_forbidden ||
           (session->public.is_key_named &&
            (code == GNUTLS_E_NO_COMMON_KEY_SHARE || code == GNUTLS_E_NO_CIPHER_SUITES));
}

static int shake_hands(struct session *session)
{
    session->handshake_bytes += session->received->length;
    int code = gnutls_handshake(session->gnutls);
    session->public.is_ready = code == GNUTLS_E_SUCCESS;
    bool may_continue =
        code == GNUTLS_E_AGAIN && session->handshake_bytes <= LIMIT_GREETING_BYTES_MAX;
    if (session->public.is_ready || may_continue)
        return 0;
    if (!has_no_agreement(session, code))
        return FRAME_NOT_ENCRYPTED;
    (void)gnutls_alert_send(session->gnutls, GNUTLS_AL_FATAL, GNUTLS_A_HANDSHAKE_FAILURE);
    return FRAME_NOT_NEGOTIATED;
}

/* GnuTLS returns GNUTLS_E_AGAIN when it has read everything, but also after a message that renews
 * the keys of the session, which it sends every 2^24 records. */
static int decrypt(struct session *session, struct buffer *into)
{
    while (session->received_at < session->received->length) {
        uint8_t *at = buffer_reserve(into, RECORD_BYTES_MAX);
        ssize_t length = gnutls_record_recv(session->gnutls, at, RECORD_BYTES_MAX);
        if (length > 0)
            into->length += (size_t)length;
        else if (length != GNUTLS_E_AGAIN)
            return FRAME_BAD_CHECKSUM;
    }
    return 0;
}

static int session_receive(struct tls_session *public, struct buffer *into)
{
    struct session *session = (struct session *)public;
    int code = public->is_ready ? 0 : shake_hands(session);
    if (!code && public->is_ready)
        code = decrypt(session, into);
    session->received->length = 0;
    session->received_at = 0;
    return code;
}

static int session_send(struct tls_session *public, const struct buffer *bytes)
{
    struct session *session = (struct session *)public;
    for (size_t at = 0; at < bytes->length;) {
        ssize_t length = gnutls_record_send(session->gnutls, bytes->bytes + at, bytes->length - at);
        if (length < 0)
            return FRAME_NOT_ENCRYPTED;
        at += (size_t)length;
    }
    return 0;
}

/* ---- life ---- */

/* Fails if the system's crypto policy forbids TLS 1.3 or the cipher. */
static int prepare(struct error *error)
{
    int code = priorities ? 0 : gnutls_priority_init(&priorities, PRIORITIES, NULL);
    if (code)
        return error_set(error, -ENOTSUP, "cannot encrypt connections to other nodes: %s (%s)",
                         TLS_FORBIDDEN, gnutls_strerror(code));
    if (client_credentials)
        return 0;
    must(gnutls_psk_allocate_client_credentials(&client_credentials));
    must(gnutls_psk_allocate_server_credentials(&server_credentials));
    gnutls_psk_set_client_credentials_function(client_credentials, on_client_key);
    gnutls_psk_set_server_credentials_function(server_credentials, on_server_key);
    return 0;
}

static struct tls_session *session_begin(const struct tls *tls, bool is_server,
                                         struct buffer *received, struct buffer *queued)
{
    struct session *session = memory_new_zeroed(1, sizeof(*session));
    unsigned flags = GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL | GNUTLS_NO_TICKETS;
    session->tls = tls;
    session->received = received;
    session->queued = queued;
    must(gnutls_init(&session->gnutls, flags | (is_server ? GNUTLS_SERVER : GNUTLS_CLIENT)));
    must(gnutls_priority_set(session->gnutls, priorities));
    must(gnutls_credentials_set(session->gnutls, GNUTLS_CRD_PSK,
                                is_server ? (void *)server_credentials : client_credentials));
    gnutls_handshake_set_max_packet_length(session->gnutls, LIMIT_GREETING_BYTES_MAX);
    gnutls_session_set_ptr(session->gnutls, session);
    gnutls_transport_set_ptr(session->gnutls, session);
    gnutls_transport_set_push_function(session->gnutls, on_push);
    gnutls_transport_set_pull_function(session->gnutls, on_pull);
    if (!is_server) {
        session->public.key = tls->keys->list[0];
        session->public.is_key_named = true;
        (void)shake_hands(session);
    }
    return &session->public;
}

static void session_end(struct tls_session *public)
{
    struct session *session = (struct session *)public;
    if (!session)
        return;
    gnutls_deinit(session->gnutls);
    explicit_bzero(session, sizeof(*session));
    free(session);
}

/* GnuTLS accepts priorities whose groups or key exchange the policy forbids, and may still list
 * them. Only a handshake shows whether they work. */
static bool can_shake_hands(void)
{
    static const struct cluster_keys any = {.count = 1};
    const struct tls tls = {.keys = &any};
    struct buffer to_client = {0}, to_server = {0}, plain = {0};
    struct tls_session *client = session_begin(&tls, false, &to_client, &to_server);
    struct tls_session *server = session_begin(&tls, true, &to_server, &to_client);
    while (to_server.length && !session_receive(server, &plain) && !session_receive(client, &plain))
        continue;
    bool works = server->is_ready;
    session_end(client);
    session_end(server);
    buffer_free(&to_client);
    buffer_free(&to_server);
    buffer_free(&plain);
    return works;
}

int tls_open(struct tls *tls, const struct cluster_keys *keys, struct error *error)
{
    *tls = (struct tls){.keys = keys,
                        .begin = session_begin,
                        .receive = session_receive,
                        .send = session_send,
                        .end = session_end};
    int code = prepare(error);
    tls->is_forbidden = code || !can_shake_hands();
    return code;
}
