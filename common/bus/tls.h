/* Encrypts the connections between nodes with TLS 1.3 and a key that all nodes have
 * (common/config/cluster_key.h), so there are no certificates that can expire. Each connection also has a
 * new key of its own (ECDHE): who learns the shared key later cannot decrypt recorded messages.
 *
 * A session only converts bytes. The stream (bus_stream.h) sends and receives them, so nothing here
 * blocks. An unknown or wrong key is detected before the expensive part of the handshake.
 *
 * The client names the key by a keyed hash, which reveals nothing about the key. Both sides prove
 * that they know it, but not which node they are: the greeting does that (raftd/peers/peers.h).
 *
 * This is a library of its own, which storaged does not link. The bus calls it only through struct
 * tls. */
#pragma once

#include "common/buffer.h"
#include "common/config/cluster_key.h"

#include <stdbool.h>

/* The first byte that a client sends. Frames begin with another one. */
#define TLS_FIRST_BYTE 0x16

#define TLS_NEEDS "TLS 1.3 with ECDHE-PSK, AES-128-GCM, and X25519 or P-256"
#define TLS_FORBIDDEN "the crypto policy of this machine must allow " TLS_NEEDS

struct tls_session {
    struct cluster_key key;
    bool is_key_named; /* the client has named this key */
    bool is_ready;     /* the other node has proved that it knows the key */
};

struct tls {
    const struct cluster_keys *keys; /* may change at any time */
    bool is_forbidden;               /* by the system's crypto policy: every handshake will fail */

    /* Begins a session. The client uses the first key. The session reads from `received`, and
     * appends what must be sent to `queued`. */
    struct tls_session *(*begin)(const struct tls *tls, bool is_server, struct buffer *received,
                                 struct buffer *queued);
    /* Processes all of `received`, and appends the decrypted bytes to `into`. Returns 0 or a
     * frame_outcome, after which the session must be ended. With FRAME_NOT_NEGOTIATED, `queued` has
     * an alert that gives the other node the reason. */
    int (*receive)(struct tls_session *session, struct buffer *into);
    /* Encrypts the bytes. The session must be ready. Errors as above. */
    int (*send)(struct tls_session *session, const struct buffer *bytes);
    void (*end)(struct tls_session *session);
};

/* The proof with which a node that wants to join shows that it has the key (proto/contracts/client_header.h),
 * in hexadecimal, and its SHA-256. The key cannot be calculated from it. */
#define TLS_PROOF_BYTES 65u
#define TLS_HASH_BYTES 32u
void tls_prove(const struct cluster_key *key, char ret_proof[TLS_PROOF_BYTES],
               uint8_t ret_hash[TLS_HASH_BYTES]);

/* `keys` must remain valid. `is_forbidden` alone is no error, because a single node needs no
 * handshake. Errors: negative errno with a line. */
int tls_open(struct tls *tls, const struct cluster_keys *keys, struct error *error);
