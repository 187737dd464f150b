#include "common/bus/bus_stream.h"

#include "common/buffer.h"
#include "common/bus/bus_descriptor.h"
#include "common/limits.h"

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
#include <unistd.h>

/* Enough for the records of a turn. Larger frames get as much as they need. */
#define RECEIVE_BYTES (64u << 10)
#define COPIED_BYTES_MAX (64u << 10) /* a larger body is sent from its own buffer */
/* What is written to TCP without nng's threads, which would cost two more wake-ups. A Unix socket has no
 * such limit. */
#define QUICK_BYTES_MAX (320u << 10)
/* The buffer of a Unix socket, if net.core.wmem_max allows it. The kernel doubles it, so a batch fits. */
#define SOCKET_BYTES LIMIT_BATCH_BYTES_SOFT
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
    int socket_fd;               /* a duplicate, only for waiting; -1: unknown */
    struct loop_source *socket;  /* NULL: nng's threads receive */
    nng_aio *receive_now;        /* receives bytes that have arrived, without a callback */
    struct bus_transfer receive; /* used by nng's threads */
    struct bus_transfer send;
    nng_aio *quick_send;         /* for small writes, without a callback */
    nng_aio *stopped;            /* by aio_end_now, or NULL */
    struct buffer in;            /* received bytes; nng writes after its length */
    struct tls_session *session; /* NULL: the frames are not encrypted */
    struct buffer sealed;        /* received bytes that must be decrypted */
    struct buffer plain;         /* queued bytes that must be encrypted */
    size_t encrypted;            /* bytes of `plain` that are done */
    struct frames sending;       /* belongs to nng during a write */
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
    bool is_draining; /* a receive failed; the next one returns the remaining bytes or fails, too */
    bool has_received; /* has received at least once */
    bool is_ipc;       /* known together with socket_fd */
};

struct outcome {
    int code; /* of nng */
    size_t bytes;
};

/* Ends the operation of an aio without a callback, because its result is undefined until then.
 * NNG_ECANCELED: it would have had to wait.
 *
 * nng 1.5 cannot tell whether an aio is busy. In later releases, nng_aio_cancel may overwrite the
 * result of a completed operation. nng_aio_stop does not, but the aio cannot be used again. It is
 * freed only after a further call has locked the connection: with nng 1.10, the thread that
 * completes it may still use it until then. */
static struct outcome aio_end_now(struct bus_stream *stream, nng_aio **aio)
{
#if NNG_MAJOR_VERSION == 1 && NNG_MINOR_VERSION < 6
    (void)stream;
    nng_aio_cancel(*aio);
    nng_aio_wait(*aio);
#else
    if (nng_aio_busy(*aio)) {
        nng_aio_stop(*aio);
        struct outcome outcome = {nng_aio_result(*aio), nng_aio_count(*aio)};
        nng_aio_free(stream->stopped);
        stream->stopped = *aio;
        if (nng_aio_alloc(aio, NULL, NULL))
            memory_fail(0);
        return outcome;
    }
#endif
    return (struct outcome){nng_aio_result(*aio), nng_aio_count(*aio)};
}

/* The buffer into which nng writes. */
static struct buffer *stream_arrivals(struct bus_stream *stream)
{
    return stream->session ? &stream->sealed : &stream->in;
}

static void stream_fill(struct bus_stream *stream, nng_aio *aio)
{
    const struct buffer *into = stream_arrivals(stream);
    nng_iov iov = {.iov_buf = into->bytes + into->length, .iov_len = into->capacity - into->length};
    assert(iov.iov_len > 0);
    int code = nng_aio_set_iov(aio, 1, &iov);
    assert(code == 0);
    nng_stream_recv(stream->options.connection, aio);
}

/* Prepares to receive the next bytes. `want` is the number of bytes that must fit into the
 * buffer. */
static void stream_receive(struct bus_stream *stream, size_t want)
{
    struct buffer *into = stream_arrivals(stream);
    size_t space = want > RECEIVE_BYTES && !stream->session ? want : RECEIVE_BYTES;
    if (into->length < space)
        (void)buffer_reserve(into, space - into->length);
    if (stream->socket)
        return;
    bus_transfer_begin(&stream->receive);
    stream_fill(stream, stream->receive.aio);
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

static void stream_pause(struct bus_stream *stream, bool is_paused)
{
    if (stream->socket && stream->is_paused != is_paused)
        (void)loop_watch_change(stream->options.loop, stream->socket, is_paused ? 0 : EPOLLIN);
    stream->is_paused = is_paused;
}

static void stream_process(struct bus_stream *stream)
{
    size_t want = stream_parse(stream);
    stream_pause(stream, stream_is_backlogged(stream));
    if (!stream->in.length)
        buffer_clear(&stream->in, KEEP_BYTES_MAX);
    if (!stream->has_ended && !stream->is_paused)
        stream_receive(stream, want);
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
static unsigned frames_after(const struct frames *frames, size_t sent, nng_iov parts[2])
{
    const struct buffer *buffers[] = {&frames->first, &frames->rest};
    unsigned count = 0;
    for (unsigned i = 0; i < 2; i++) {
        size_t skipped = sent < buffers[i]->length ? sent : buffers[i]->length;
        sent -= skipped;
        if (skipped < buffers[i]->length)
            parts[count++] = (nng_iov){.iov_buf = buffers[i]->bytes + skipped,
                                       .iov_len = buffers[i]->length - skipped};
    }
    return count;
}

/* Errors of a write to a peer that has disconnected. The stream does not end yet, because the last
 * frames of the peer may still be unread; the receive will fail after them. */
static bool is_disconnect(int nng_code)
{
    return nng_code == NNG_ECLOSED || nng_code == NNG_ECONNSHUT || nng_code == NNG_ECONNRESET;
}

static void stream_on_sent(struct bus_stream *stream, struct outcome outcome)
{
    stream->sent += outcome.bytes;
    stream->written_bytes += outcome.bytes;
    if (!outcome.code)
        return;
    stream_discard_queued(stream);
    stream->has_ended = stream->has_ended || !is_disconnect(outcome.code);
}

static void stream_check_sent(struct bus_stream *stream)
{
    int code;
    if (bus_transfer_take(&stream->send, &code))
        stream_on_sent(stream, (struct outcome){code, nng_aio_count(stream->send.aio)});
}

static void stream_send_rest(struct bus_stream *stream, nng_aio *aio)
{
    nng_iov parts[2];
    int code = nng_aio_set_iov(aio, frames_after(&stream->sending, stream->sent, parts), parts);
    assert(code == 0);
    nng_stream_send(stream->options.connection, aio);
}

/* nng may write fewer bytes than requested. The remaining ones are sent first. */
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
    if (frames_bytes(sending) - stream->sent <= QUICK_BYTES_MAX || stream->is_ipc) {
        stream_send_rest(stream, stream->quick_send);
        struct outcome outcome = aio_end_now(stream, &stream->quick_send);
        if (outcome.code != NNG_ECANCELED) {
            stream_on_sent(stream, outcome);
            return;
        }
    }
    bus_transfer_begin(&stream->send);
    stream_send_rest(stream, stream->send.aio);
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
        loop_wakeup_send(stream->options.wakeup);
    else
        buffer_clear(plain, KEEP_BYTES_MAX);
}

static void stream_flush(void *context)
{
    struct bus_stream *stream = context;
    stream_check_sent(stream);
    if (stream->plain.length)
        stream_encrypt(stream);
    while (!stream->has_ended && !stream->is_peer_gone && bus_transfer_is_idle(&stream->send) &&
           stream_unwritten_bytes(stream)) {
        stream_write(stream);
        stream_check_sent(stream);
    }
    if (stream->has_ended || (stream->is_paused && !stream_is_backlogged(stream)))
        loop_wakeup_send(stream->options.wakeup);
}

static void stream_on_socket(void *context, uint32_t epoll_events);

/* Called after the first bytes have arrived, or the peer has proved that it knows the key. nng's
 * threads receive until then, because nng 1.5.2 polls a socket in a busy loop after its peer has
 * disconnected unless it has waited for it once. */
static void stream_watch_socket(struct bus_stream *stream)
{
    stream->has_received = true;
    stream->socket_fd = bus_descriptor_dup(stream->options.connection, stream->options.is_callee);
    if (stream->socket_fd < 0)
        return;
    (void)loop_watch(stream->options.loop, stream->socket_fd, EPOLLIN, stream_on_socket, stream,
                     &stream->socket);
    stream->is_ipc = bus_stream_peer_pid(stream) != 0;
    if (stream->is_ipc) /* TCP adjusts its buffer by itself */
        (void)setsockopt(stream->socket_fd, SOL_SOCKET, SO_SNDBUF, &(int){SOCKET_BYTES},
                         sizeof(int));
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

/* The handshake may have an answer, and frames may wait for its end. */
static void stream_decrypt(struct bus_stream *stream)
{
    stream->damage = stream->options.tls->receive(stream->session, &stream->in);
    stream->has_ended = stream->has_ended || stream->damage;
    if (stream_queued_bytes(stream))
        loop_before_wait(stream->options.loop, &stream->flush, stream_flush, stream);
}

static void stream_on_bytes(struct bus_stream *stream)
{
    if (!stream->has_received && !stream->session && stream->options.tls &&
        stream->options.is_callee)
        stream_accept_key(stream);
    if (stream->session)
        stream_decrypt(stream);
    if (!stream->has_received && !stream->has_ended &&
        (!stream->session || stream->session->is_ready))
        stream_watch_socket(stream);
    stream_process(stream);
}

/* Processes the end of a receive. If a peer exits with unread frames, the connection is reset, and
 * nng reports an error although replies may still wait in the socket. Another receive returns
 * these, or fails immediately. Returns false after the last bytes. */
static bool stream_on_received(struct bus_stream *stream, struct outcome outcome)
{
    stream_arrivals(stream)->length += outcome.bytes;
    stream->received_ms = loop_now_ms(stream->options.loop);
    if (!outcome.code)
        stream_on_bytes(stream);
    else if (!stream->is_draining)
        stream_receive(stream, FRAME_HEADER_BYTES);
    else
        return false;
    stream->is_draining = outcome.code != 0;
    return true;
}

/* Calls on_end, which frees the stream, if the stream has ended. */
static void stream_finish_if_ended(struct bus_stream *stream, bool is_open)
{
    if (!is_open || stream->has_ended)
        stream->options.on_end(stream->options.context, stream->damage);
}

/* Receives the bytes that have arrived, which nng does immediately. If there are none after all, the
 * loop goes on waiting for the socket. */
static bool stream_receive_now(struct bus_stream *stream)
{
    stream_fill(stream, stream->receive_now);
    struct outcome outcome = aio_end_now(stream, &stream->receive_now);
    return outcome.code == NNG_ECANCELED || stream_on_received(stream, outcome);
}

/* If the peer disconnects while the stream waits for it to read its replies, the replies are
 * discarded, and the frames that the peer had sent are still processed. */
static void stream_on_socket(void *context, uint32_t epoll_events)
{
    struct bus_stream *stream = context;
    bool is_open = true;
    if (!stream->is_paused && !stream->has_ended) {
        is_open = stream_receive_now(stream);
    } else if (epoll_events & (EPOLLHUP | EPOLLERR)) {
        stream_discard_queued(stream);
        stream_process(stream);
    }
    stream_finish_if_ended(stream, is_open);
}

void bus_stream_on_wakeup(struct bus_stream *stream)
{
    bool is_open = true;
    int code;
    if (bus_transfer_take(&stream->receive, &code))
        is_open =
            stream_on_received(stream, (struct outcome){code, nng_aio_count(stream->receive.aio)});
    if (stream->is_paused && !stream_is_backlogged(stream))
        stream_process(stream);
    stream_check_sent(stream);
    if (stream_unwritten_bytes(stream) || stream->plain.length)
        loop_before_wait(stream->options.loop, &stream->flush, stream_flush, stream);
    stream_finish_if_ended(stream, is_open);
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
    stream->queued.rest = *body;
    *body = empty;
    if (at_once)
        stream_flush(stream);
    if (stream_unwritten_bytes(stream) || !bus_transfer_is_idle(&stream->send))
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
    loop_before_wait(stream->options.loop, &stream->flush, stream_flush, stream);
}

void bus_stream_flush(struct bus_stream *stream)
{
    loop_task_cancel(stream->options.loop, &stream->flush);
    stream_flush(stream);
}

size_t bus_stream_unsent_bytes(struct bus_stream *stream)
{
    stream_check_sent(stream);
    return stream->plain.length - stream->encrypted + stream_unwritten_bytes(stream);
}

bool bus_stream_is_blocked(struct bus_stream *stream)
{
    stream_check_sent(stream);
    return !bus_transfer_is_idle(&stream->send);
}

void bus_stream_pace(struct bus_stream *stream, uint64_t bytes_per_s)
{
    uint32_t rate = bytes_per_s && bytes_per_s < UINT32_MAX ? (uint32_t)bytes_per_s : UINT32_MAX;
    if (stream->socket_fd >= 0)
        (void)setsockopt(stream->socket_fd, SOL_SOCKET, SO_MAX_PACING_RATE, &rate, sizeof(rate));
}

uint64_t bus_stream_delivered_bytes(struct bus_stream *stream)
{
    int kept_bytes = 0; /* bytes that the kernel keeps until the peer has acknowledged them */
    stream_check_sent(stream);
    if (stream->socket_fd >= 0)
        (void)ioctl(stream->socket_fd, SIOCOUTQ, &kept_bytes);
    uint64_t kept = (uint64_t)kept_bytes;
    return kept < stream->written_bytes ? stream->written_bytes - kept : 0;
}

uint64_t bus_stream_retransmitted_ms(const struct bus_stream *stream)
{
    struct tcp_info info = {0};
    if (stream->socket_fd >= 0)
        (void)getsockopt(stream->socket_fd, IPPROTO_TCP, TCP_INFO, &info,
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
    nng_aio_stop(stream->send.aio); /* nng's thread could complete its write at any moment */
    stream_check_sent(stream);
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
    loop_wakeup_send(stream->options.wakeup);
}

void bus_stream_abort(struct bus_stream *stream)
{
    if (stream->socket_fd >= 0)
        (void)setsockopt(stream->socket_fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1},
                         sizeof(struct linger));
    bus_stream_close(stream);
}

pid_t bus_stream_peer_pid(const struct bus_stream *stream)
{
    uint64_t pid;
    return nng_stream_get_uint64(stream->options.connection, NNG_OPT_IPC_PEER_PID, &pid)
               ? 0
               : (pid_t)pid;
}

void bus_stream_trust(struct bus_stream *stream)
{
    stream->body_bytes_max = LIMIT_FRAME_BODY_BYTES_MAX;
}

struct bus_stream *bus_stream_new(const struct bus_stream_options *options)
{
    struct bus_stream *stream = memory_new_zeroed(1, sizeof(*stream));
    stream->options = *options;
    stream->socket_fd = -1;
    stream->body_bytes_max = LIMIT_GREETING_BYTES_MAX;
    stream->received_ms = loop_now_ms(options->loop);
    if (bus_transfer_init(&stream->receive, options->wakeup) ||
        bus_transfer_init(&stream->send, options->wakeup) ||
        nng_aio_alloc(&stream->quick_send, NULL, NULL) ||
        nng_aio_alloc(&stream->receive_now, NULL, NULL)) {
        bus_stream_free(stream);
        return NULL;
    }
    if (options->tls && !options->is_callee && !options->tls->keys->list[0].is_none)
        stream->session =
            options->tls->begin(options->tls, false, &stream->sealed, &stream->queued.first);
    stream_receive(stream, FRAME_HEADER_BYTES);
    return stream;
}

static void aio_end(nng_aio *aio)
{
    if (aio)
        nng_aio_stop(aio);
    nng_aio_free(aio);
}

void bus_stream_free(struct bus_stream *stream)
{
    if (!stream)
        return;
    loop_task_cancel(stream->options.loop, &stream->flush);
    loop_unwatch(stream->options.loop, stream->socket);
    if (stream->socket_fd >= 0)
        (void)close(stream->socket_fd);
    nng_stream_close(stream->options.connection);
    bus_transfer_end(&stream->receive, false);
    bus_transfer_end(&stream->send, false);
    aio_end(stream->receive_now);
    aio_end(stream->quick_send);
    aio_end(stream->stopped);
    nng_stream_free(stream->options.connection);
    if (stream->session)
        stream->options.tls->end(stream->session);
    buffer_free(&stream->sealed);
    buffer_free(&stream->plain);
    buffer_free(&stream->in);
    frames_free(&stream->sending);
    frames_free(&stream->queued);
    free(stream);
}
