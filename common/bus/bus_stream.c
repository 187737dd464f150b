#include "common/bus/bus_stream.h"

#include "common/buffer.h"
#include "common/limits.h"
#include "common/process/socket_owner.h"

#include <assert.h>
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/socket.h>

/* Enough for the records of a turn. Larger frames get as much as they need. */
#define RECEIVE_BYTES (64u << 10)
#define COPIED_BYTES_MAX (64u << 10)                 /* a larger body is sent from its own buffer */
#define KEEP_BYTES_MAX (2u * LIMIT_BATCH_BYTES_SOFT) /* memory that an idle stream may keep */
/* What is encrypted in one turn of the loop, so that a large frame does not delay heartbeats. */
#define ENCRYPTED_BYTES_MAX (2u * LIMIT_BATCH_BYTES_SOFT)

/* Frames in the order in which they are sent. */
struct frames {
    struct buffer first;
    struct buffer rest; /* begins with a large body, which was not copied, or is empty */
};

struct bus_stream {
    struct bus_stream_options options;
    struct bus_socket *socket;
    struct loop *loop;
    struct buffer in;            /* received bytes; the socket writes after its length */
    struct tls_session *session; /* NULL: the frames are not encrypted */
    struct buffer sealed;        /* received bytes that must be decrypted */
    struct buffer plain;         /* queued bytes that must be encrypted */
    size_t encrypted;            /* bytes of `plain` that are done */
    struct frames sending;       /* belongs to the socket during a write */
    size_t sent;                 /* bytes of `sending` that were sent */
    uint64_t written_bytes;      /* total of this connection */
    uint64_t position;           /* the end of the last frame */
    uint64_t sending_position;   /* where the frames in `sending` begin, */
    uint64_t queued_position;    /* and those in `queued` */
    struct frames queued;
    struct loop_task flush;
    size_t body_bytes_max;
    uint64_t received_ms; /* when bytes last arrived */
    bool has_ended;       /* on_end will be called, even if the peer is still connected */
    int damage;           /* a frame_outcome if the peer sent an invalid frame */
    bool is_paused;       /* does not read, because the peer has to read first */
    bool is_peer_gone;    /* the peer has disconnected, but its last frames may still be unread */
    bool is_blocked;      /* a write waits for the socket */
    bool has_received;    /* at least once */
};

/* The buffer into which the socket writes. */
static struct buffer *stream_arrivals(struct bus_stream *stream)
{
    return stream->session ? &stream->sealed : &stream->in;
}

static struct iovec stream_space(struct bus_stream *stream)
{
    const struct buffer *into = stream_arrivals(stream);
    return (struct iovec){into->bytes + into->length, into->capacity - into->length};
}

/* Prepares to receive the next bytes. `want` is the number of bytes that must fit into the
 * buffer. */
static void stream_expect(struct bus_stream *stream, size_t want)
{
    struct buffer *into = stream_arrivals(stream);
    size_t space = want > RECEIVE_BYTES && !stream->session ? want : RECEIVE_BYTES;
    if (into->length < space)
        (void)buffer_reserve(into, space - into->length);
    assert(into->length < into->capacity);
    stream->socket->transport->expect(stream->socket, stream_space(stream));
}

static void stream_wake(const struct bus_stream *stream)
{
    loop_wakeup_send(stream->socket->owner.wakeup);
}

static size_t frames_bytes(const struct frames *frames)
{
    return frames->first.length + frames->rest.length;
}

static void frames_clear(struct frames *frames)
{
    buffer_clear(&frames->first, KEEP_BYTES_MAX);
    buffer_clear(&frames->rest, KEEP_BYTES_MAX);
}

static size_t stream_queued_bytes(const struct bus_stream *stream)
{
    return stream->plain.length - stream->encrypted + frames_bytes(&stream->queued);
}

static void stream_discard_queued(struct bus_stream *stream)
{
    stream->is_peer_gone = true;
    stream->plain.length = stream->encrypted = 0;
    frames_clear(&stream->queued);
}

static bool stream_is_backlogged(const struct bus_stream *stream)
{
    return stream->options.is_callee && stream_queued_bytes(stream) > LIMIT_BUS_ANSWERS_BYTES_MAX;
}

/* Delivers the complete frames. Returns the length of the next, incomplete frame. */
static size_t stream_parse(struct bus_stream *stream)
{
    size_t at = 0, want = 0;
    while (!stream->has_ended && !stream_is_backlogged(stream)) {
        const uint8_t *bytes = stream->in.bytes + at;
        size_t length = stream->in.length - at;
        struct frame frame;
        int code = frame_measure(bytes, length, stream->body_bytes_max, &want);
        if (code == FRAME_SHORT || (!code && want > length))
            break;
        if (!code)
            code = frame_decode(bytes, want, &frame);
        if (code) {
            stream->has_ended = true;
            stream->damage = code;
            break;
        }
        stream->options.on_frame(stream->options.context, &frame);
        at += want;
    }
    stream->in.length -= at;
    if (at)
        memmove(stream->in.bytes, stream->in.bytes + at, stream->in.length);
    return want;
}

static void stream_process(struct bus_stream *stream)
{
    size_t want = stream_parse(stream);
    stream->is_paused = stream_is_backlogged(stream);
    if (!stream->in.length)
        buffer_clear(&stream->in, KEEP_BYTES_MAX);
    if (stream->is_paused)
        stream->socket->transport->expect(stream->socket, (struct iovec){0});
    else if (!stream->has_ended)
        stream_expect(stream, want);
}

/* The number of bytes that can be written now. */
static size_t stream_unwritten_bytes(const struct bus_stream *stream)
{
    return frames_bytes(&stream->queued) + frames_bytes(&stream->sending) - stream->sent;
}

static void frames_free(struct frames *frames)
{
    buffer_free(&frames->first);
    buffer_free(&frames->rest);
}

/* What follows the first `sent` bytes. Returns the number of parts. */
static unsigned frames_after(const struct frames *frames, size_t sent, struct iovec parts[2])
{
    const struct buffer *buffers[] = {&frames->first, &frames->rest};
    unsigned count = 0;
    for (unsigned i = 0; i < 2; i++) {
        size_t skipped = sent < buffers[i]->length ? sent : buffers[i]->length;
        sent -= skipped;
        if (skipped < buffers[i]->length)
            parts[count++] =
                (struct iovec){buffers[i]->bytes + skipped, buffers[i]->length - skipped};
    }
    return count;
}

/* The socket may take fewer bytes than requested. The remaining ones are sent first.
 *
 * If the peer has disconnected, the stream does not end yet, because its last frames may still be
 * unread; the receive will fail after them. */
static void stream_write(struct bus_stream *stream)
{
    struct frames *sending = &stream->sending;
    if (stream->sent == frames_bytes(sending)) {
        struct frames written = *sending;
        *sending = stream->queued;
        stream->queued = written;
        frames_clear(&stream->queued);
        stream->sent = 0;
        stream->sending_position = stream->queued_position;
        stream->queued_position = stream->position - (stream->plain.length - stream->encrypted);
    }
    struct iovec parts[2];
    unsigned parts_count = frames_after(sending, stream->sent, parts);
    ssize_t count = stream->socket->transport->send(stream->socket, parts, parts_count);
    stream->is_blocked = count == -EAGAIN;
    if (count >= 0) {
        stream->sent += (size_t)count;
        stream->written_bytes += (size_t)count;
    } else if (!stream->is_blocked) {
        stream_discard_queued(stream);
        stream->has_ended = stream->has_ended || count != -EPIPE;
    }
}

static void stream_encrypt(struct bus_stream *stream)
{
    if (stream->has_ended || !stream->session->is_ready)
        return;
    struct buffer *plain = &stream->plain;
    struct buffer part = {.bytes = plain->bytes + stream->encrypted,
                          .length = MIN(plain->length - stream->encrypted, ENCRYPTED_BYTES_MAX)};
    stream->damage = stream->options.tls->send(stream->session, &part);
    stream->has_ended = stream->damage != 0;
    stream->encrypted += part.length;
    size_t left = plain->length - stream->encrypted;
    if (left <= stream->encrypted / 4) { /* moving the rest costs little now */
        memmove(plain->bytes, plain->bytes + stream->encrypted, left);
        plain->length = left;
        stream->encrypted = 0;
    }
    if (left)
        stream_wake(stream);
    else
        buffer_clear(plain, KEEP_BYTES_MAX);
}

static void stream_flush(void *context)
{
    struct bus_stream *stream = context;
    if (stream->plain.length)
        stream_encrypt(stream);
    while (!stream->has_ended && !stream->is_peer_gone && stream_unwritten_bytes(stream)) {
        stream_write(stream);
        if (stream->is_blocked)
            break;
    }
    if (stream->has_ended || (stream->is_paused && !stream_is_backlogged(stream)))
        stream_wake(stream);
}

/* Called for the first bytes from a client, which must use one of the keys. */
static void stream_accept_key(struct bus_stream *stream)
{
    const struct tls *tls = stream->options.tls;
    if (stream->in.length && stream->in.bytes[0] == TLS_FIRST_BYTE) {
        stream->session = tls->begin(tls, true, &stream->sealed, &stream->queued.first);
        stream->sealed = stream->in;
        stream->in = (struct buffer){0};
    } else if (!cluster_keys_contain(tls->keys, &cluster_key_none)) {
        stream->has_ended = true;
        stream->damage = FRAME_NOT_ENCRYPTED;
    }
}

/* Returns false after the last bytes. */
static bool stream_receive(struct bus_stream *stream)
{
    ssize_t count = stream->socket->transport->receive(stream->socket, stream_space(stream));
    if (count <= 0)
        return count == -EAGAIN;
    stream_arrivals(stream)->length += (size_t)count;
    stream->received_ms = loop_now_ms(stream->loop);
    if (!stream->has_received && stream->options.tls && stream->options.is_callee)
        stream_accept_key(stream);
    stream->has_received = true;
    if (stream->session) {
        stream->damage = stream->options.tls->receive(stream->session, &stream->in);
        if (stream->damage == FRAME_NOT_NEGOTIATED)
            stream_flush(stream); /* the alert */
        stream->has_ended = stream->has_ended || stream->damage;
    }
    stream_process(stream);
    return true;
}

/* If the peer disconnects while the stream waits for it to read its replies, the replies are
 * discarded, and the frames that the peer had sent are still processed. */
static void stream_advance(void *context)
{
    struct bus_stream *stream = context;
    bool is_open = true;
    if (stream->is_paused && stream->socket->ready & (EPOLLHUP | EPOLLERR))
        stream_discard_queued(stream);
    if (!stream->is_paused && !stream->has_ended)
        is_open = stream_receive(stream);
    else if (stream->is_paused && !stream_is_backlogged(stream))
        stream_process(stream);
    if (stream->is_blocked) /* now, so that the owner can queue more in this turn */
        stream_flush(stream);
    else if (stream_unwritten_bytes(stream) || stream->plain.length) /* as after a handshake */
        loop_before_wait(stream->loop, &stream->flush, stream_flush, stream);
    if (!is_open || stream->has_ended)
        stream->options.on_end(stream->options.context, stream->damage); /* frees the stream */
}

void bus_stream_on_wakeup(struct bus_stream *stream)
{
    stream_advance(stream);
}

/* The buffer to which the next frame is appended. */
static struct buffer *stream_queue_end(struct bus_stream *stream)
{
    struct frames *queued = &stream->queued;
    if (stream->session)
        return &stream->plain;
    return queued->rest.length ? &queued->rest : &queued->first;
}

/* A body that leaves at once is still in the processor's cache, and so is its memory for the next one. */
static void queue_without_copy(struct bus_stream *stream, struct buffer *body, bool at_once)
{
    struct buffer empty = stream->queued.rest;
    assert(!body->is_borrowed);
    stream->queued.rest = *body;
    *body = empty;
    if (at_once)
        stream_flush(stream);
    if (stream_unwritten_bytes(stream))
        return;
    frames_clear(&stream->sending);
    stream->sent = 0;
    stream->sending_position = stream->queued_position;
    *body = stream->sending.rest;
    stream->sending.rest = empty;
}

void bus_stream_send(struct bus_stream *stream, const struct frame *frame, struct buffer *body)
{
    stream->position += FRAME_HEADER_BYTES + frame->body_bytes;
    if (stream->has_ended || stream->is_peer_gone)
        return;
    struct buffer *into = stream_queue_end(stream);
    frame_encode_header(frame, buffer_reserve(into, FRAME_HEADER_BYTES));
    into->length += FRAME_HEADER_BYTES;
    bool is_large = frame->body_bytes > COPIED_BYTES_MAX;
    if (is_large && body && body->capacity > 0 && into == &stream->queued.first)
        queue_without_copy(stream, body, frame->is_local);
    else
        buffer_append(into, frame->body, frame->body_bytes);
    loop_before_wait(stream->loop, &stream->flush, stream_flush, stream);
}

void bus_stream_flush(struct bus_stream *stream)
{
    loop_task_cancel(stream->loop, &stream->flush);
    stream_flush(stream);
}

size_t bus_stream_unsent_bytes(const struct bus_stream *stream)
{
    return stream->plain.length - stream->encrypted + stream_unwritten_bytes(stream);
}

bool bus_stream_is_blocked(const struct bus_stream *stream)
{
    return stream->is_blocked;
}

void bus_stream_pace(struct bus_stream *stream, uint64_t bytes_per_s)
{
    uint32_t rate = bytes_per_s && bytes_per_s < UINT32_MAX ? (uint32_t)bytes_per_s : UINT32_MAX;
    if (stream->socket->fd >= 0)
        (void)setsockopt(stream->socket->fd, SOL_SOCKET, SO_MAX_PACING_RATE, &rate, sizeof(rate));
}

uint64_t bus_stream_delivered_bytes(const struct bus_stream *stream)
{
    int kept_bytes = 0; /* bytes that the kernel keeps until the peer has acknowledged them */
    if (stream->socket->fd >= 0)
        (void)ioctl(stream->socket->fd, SIOCOUTQ, &kept_bytes);
    uint64_t kept = (uint64_t)kept_bytes;
    return kept < stream->written_bytes ? stream->written_bytes - kept : 0;
}

uint64_t bus_stream_retransmitted_ms(const struct bus_stream *stream)
{
    struct tcp_info info = {0};
    if (stream->socket->fd >= 0)
        (void)getsockopt(stream->socket->fd, IPPROTO_TCP, TCP_INFO, &info,
                         &(socklen_t){sizeof(info)});
    return info.tcpi_retransmits ? info.tcpi_last_data_sent : 0;
}

uint64_t bus_stream_position(const struct bus_stream *stream)
{
    return stream->position;
}

/* TLS records are longer than their content, so their bytes are an upper bound. */
uint64_t bus_stream_stop_sending(struct bus_stream *stream)
{
    stream->sent += stream->socket->transport->stop_sending(stream->socket);
    return MIN(stream->sending_position + stream->sent, stream->queued_position);
}

const struct cluster_key *bus_stream_key(const struct bus_stream *stream)
{
    if (!stream->session)
        return &cluster_key_none;
    return stream->session->is_ready ? &stream->session->key : NULL;
}

bool bus_stream_is_key_named(const struct bus_stream *stream)
{
    return stream->session && stream->session->is_key_named;
}

uint64_t bus_stream_received_ms(const struct bus_stream *stream)
{
    return stream->is_paused ? 0 : stream->received_ms;
}

void bus_stream_close(struct bus_stream *stream)
{
    stream->has_ended = true;
    stream_wake(stream);
}

void bus_stream_abort(struct bus_stream *stream)
{
    if (stream->socket->fd >= 0)
        (void)setsockopt(stream->socket->fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
                         sizeof(struct linger));
    bus_stream_close(stream);
}

pid_t bus_stream_peer_pid(const struct bus_stream *stream)
{
    return stream->socket->peer_pid;
}

int bus_stream_check_owner(const struct bus_stream *stream, struct error *error)
{
    if (stream->socket->transport != &bus_tcp || stream->session)
        return 0;
    enum socket_owner owner = socket_owner_of_peer(stream->socket->fd);
    if (owner != SOCKET_FOREIGN)
        return owner == SOCKET_TRUSTED ? 0 : -ENOTCONN;
    return error_set(error, -EACCES,
                     "the two nodes run as different users, so they need the same "
                     "cluster_key_file");
}

void bus_stream_trust(struct bus_stream *stream)
{
    stream->body_bytes_max = LIMIT_FRAME_BODY_BYTES_MAX;
}

struct bus_stream *bus_stream_new(const struct bus_stream_options *options)
{
    struct bus_stream *stream = memory_new_zeroed(1, sizeof(*stream));
    stream->options = *options;
    stream->socket = options->socket;
    stream->socket->owner.on_ready = stream_advance;
    stream->socket->owner.context = stream;
    stream->loop = stream->socket->owner.loop;
    stream->body_bytes_max = LIMIT_GREETING_BYTES_MAX;
    stream->received_ms = loop_now_ms(stream->loop);
    if (options->tls && !options->is_callee && !options->tls->keys->list[0].is_none)
        stream->session =
            options->tls->begin(options->tls, false, &stream->sealed, &stream->queued.first);
    stream_expect(stream, FRAME_HEADER_BYTES);
    return stream;
}

void bus_stream_free(struct bus_stream *stream)
{
    if (!stream)
        return;
    loop_task_cancel(stream->loop, &stream->flush);
    bus_socket_close(stream->socket);
    if (stream->session)
        stream->options.tls->end(stream->session);
    buffer_free(&stream->sealed);
    buffer_free(&stream->plain);
    buffer_free(&stream->in);
    frames_free(&stream->sending);
    frames_free(&stream->queued);
    free(stream);
}
