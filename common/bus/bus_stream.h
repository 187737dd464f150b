/* One connection of the bus: sends and receives complete frames over a socket (bus_socket.h). Private
 * to bus_*.c.
 *
 * Frames are collected during a turn of the loop and sent with one write at its end. Frames that are
 * queued during a write are sent with the next one. The first large body of a write is not copied,
 * and a local one (frame.h) does not wait for the end of the turn.
 *
 * Encrypted frames pass through two more buffers, `plain` before and `sealed` after the network. */
#pragma once

#include "common/bus/bus.h"
#include "common/bus/bus_socket.h"
#include "common/bus/frame.h"
#include "common/bus/tls.h"
#include "common/loop.h"

struct bus_stream;

struct bus_stream_options {
    /* The stream becomes its owner, and uses the same loop and wakeup. */
    struct bus_socket *socket;
    /* NULL: frames are not encrypted. A client encrypts them if its first key is not `none`. A
     * server decides when the first byte arrives. */
    const struct tls *tls;
    /* The stream does not accept further frames while more than LIMIT_BUS_ANSWERS_BYTES_MAX of its
     * replies are unread. Only servers may do this, because two ends would wait for each other. */
    bool is_callee;
    /* Receives a frame. Must not free the stream. */
    void (*on_frame)(void *context, const struct frame *frame);
    /* Called once, after all complete frames were delivered: the peer has disconnected, sent an
     * invalid frame (`damage` is then a frame_outcome, otherwise 0), or the stream was closed. Must
     * free the stream. */
    void (*on_end)(void *context, int damage);
    void *context;
};

struct bus_stream *bus_stream_new(const struct bus_stream_options *options);
/* Frames that were not written yet are lost. */
void bus_stream_free(struct bus_stream *stream);
/* Before this call, only frames up to LIMIT_GREETING_BYTES_MAX are accepted, so that a stranger
 * cannot make this process allocate much memory. */
void bus_stream_trust(struct bus_stream *stream);
/* The process at the other end of an ipc connection; 0 for tcp. */
pid_t bus_stream_peer_pid(const struct bus_stream *stream);
/* Whether the peer may be heard, once it has sent a frame. Over TCP, it needs a key or a trusted user
 * (common/process/socket_owner.h). Returns 0, -ENOTCONN if it is gone, or -EACCES with a line. */
int bus_stream_check_owner(const struct bus_stream *stream, struct error *error);
/* The key with which the frames are encrypted, or `none`. NULL: the peer has not proved yet that it
 * knows the key. */
const struct cluster_key *bus_stream_key(const struct bus_stream *stream);
/* Whether the client has at least named a key. */
bool bus_stream_is_key_named(const struct bus_stream *stream);
/* The number of bytes that have not been passed to the kernel yet. */
size_t bus_stream_unsent_bytes(const struct bus_stream *stream);
/* Whether a write is waiting for the socket. */
bool bus_stream_is_blocked(const struct bus_stream *stream);
/* As bus_client_pace. */
void bus_stream_pace(struct bus_stream *stream, uint64_t bytes_per_s);
/* The number of bytes that the peer's kernel has received. If the socket is unknown: that this
 * kernel has accepted. */
uint64_t bus_stream_delivered_bytes(const struct bus_stream *stream);
uint64_t bus_stream_retransmitted_ms(const struct bus_stream *stream);
/* The total length of all frames so far, including those that were discarded. */
uint64_t bus_stream_position(const struct bus_stream *stream);
/* During on_end: the peer cannot have received a frame that ends after the returned position. */
uint64_t bus_stream_stop_sending(struct bus_stream *stream);
/* When bytes last arrived (loop_now_ms). 0 while the stream does not read because the peer has to
 * read first. */
uint64_t bus_stream_received_ms(const struct bus_stream *stream);
/* Ends the stream in a later turn. No further frames are sent or delivered. May be called from
 * on_frame. */
void bus_stream_close(struct bus_stream *stream);
/* The same, and the kernel does not go on sending what it has accepted. */
void bus_stream_abort(struct bus_stream *stream);
/* Queues the frame. `body` contains its body and may be taken (bus_call), or is NULL. */
void bus_stream_send(struct bus_stream *stream, const struct frame *frame, struct buffer *body);
/* Sends the queued frames now instead of at the end of the turn. */
void bus_stream_flush(struct bus_stream *stream);
/* Must be called when the wakeup has fired. May call on_frame and on_end. */
void bus_stream_on_wakeup(struct bus_stream *stream);
