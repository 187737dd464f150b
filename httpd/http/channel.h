/* The bytes of a connection, which GnuTLS encrypts if the node uses HTTPS.
 *
 * Functions that return a ssize_t or an int return a negative errno if they fail; -EAGAIN means that
 * the socket is not ready, and the call must be repeated. -EPROTONOSUPPORT means that the client has
 * begun with plain HTTP instead of TLS, or the reverse. The channel is then not encrypted, and may only
 * be used to tell the client so. */
#pragma once

#include "httpd/http/distrust.h"

#include <stdbool.h>
#include <stddef.h>
#include <sys/uio.h>

struct channel {
    int fd;
    bool has_begun;          /* the client has sent its first byte */
    bool is_lent;            /* to the sender's thread, which only sends and receives (outbox.h) */
    struct channel_tls *tls; /* NULL: the connection is not encrypted */
};

/* Takes the descriptor, which must not block. */
int channel_open(struct channel *channel, int fd, bool is_encrypted);
void channel_close(struct channel *channel);
/* Tells the client during the handshake that it may use HTTP/2 (ALPN). Does nothing without
 * encryption. */
void channel_offer_http2(struct channel *channel);

/* Must be repeated until it returns 0. Does nothing without encryption. */
int channel_greet(struct channel *channel);
/* What channel_greet waits for: whether it wants to send. */
bool channel_greets_by_sending(const struct channel *channel);
/* DISTRUST_NONE if the client has a certificate that this node trusts, or needs none. *ret_is_limited:
 * that certificate has only the purpose of proto/contracts/limited_purpose.h. */
enum distrust channel_check_client(const struct channel *channel, bool *ret_is_limited);
struct channel_client {
    int64_t expires_s; /* since 1970; 0: it has no certificate */
    bool is_own;       /* it is this node's tls_cert */
};
/* Reads the client's certificate, trusted or not. The name is its last common name. "": there is none, or
 * it is longer. */
struct channel_client channel_read_client(const struct channel *channel, char *ret_name,
                                          size_t bytes_max);

/* 0: the client has sent everything. */
ssize_t channel_receive(struct channel *channel, void *into, size_t bytes_max);
/* Whether there are received bytes of which the socket will not tell. */
bool channel_has_received(const struct channel *channel);
/* Sends the beginning of these parts together, with few system calls. If it returns -EAGAIN, the
 * next call must begin with the same bytes. */
ssize_t channel_send(struct channel *channel, const struct iovec *parts, unsigned count);
/* Removes so many bytes from the beginning of the parts. Returns how many of the first ones are empty. */
unsigned channel_drop_sent(struct iovec *parts, unsigned count, size_t sent);
/* Tells the client that nothing more follows. */
void channel_end(struct channel *channel);
