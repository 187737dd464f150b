/* Byte streams that behave like TCP: a link that is cut delays bytes, and loses none. nng, the sockets of the
 * daemons and the clients all use them. */
#pragma once

#include "common/buffer.h"
#include "tests/search/cluster/machine/process.h"

#define STREAM_WAITS (-1)
#define STREAM_RESET (-2)

/* One direction between two machines, or the inside of one. */
struct link {
    uint64_t delay_us; /* from half of this to all of it */
    uint64_t bytes_per_ms;
    unsigned cuts;
    bool has_queue; /* all streams share its speed, and wait behind each other */
    uint64_t busy_until_us;
};
extern struct link links[NODES_MAX + 1][NODES_MAX + 1]; /* from, to */

/* Who is told about each change of a stream or listener. The function must not wait. */
struct observer {
    void (*fn)(void *context);
    void *context;
};

struct stream {
    struct machine *machine;
    struct process *owner; /* NULL: a client, or not accepted yet */
    struct stream *peer;
    struct observer observer;
    bool is_connected, has_ended, is_reset; /* by the peer */
    bool is_shut, is_closed;
    bool is_held; /* nothing that it sends arrives */
    char address[48];
    STAILQ_HEAD(, packet) sent;
    struct timer timer;
    uint64_t busy_until_us, retry_us;
    uint64_t pace_bytes_per_s, paced_until_us; /* SO_MAX_PACING_RATE; 0: none */
    struct timer pace_timer;
    size_t unread_bytes; /* of those that it has sent */
    size_t buffer_bytes; /* stream_set_buffer */
    struct buffer received;
    LIST_ENTRY(stream) link;
    STAILQ_ENTRY(stream) in_backlog;
};

struct listener {
    struct machine *machine;
    struct process *owner; /* NULL: the launcher */
    struct observer observer;
    char address[48];
    STAILQ_HEAD(, stream) backlog;
    LIST_ENTRY(listener) link;
};

struct listener *listener_open(struct machine *machine, struct process *owner, const char *address);
struct stream *listener_accept(struct listener *listener);
void listener_close(struct listener *listener);

/* From the running process, or else from a client. A refused stream is reset before it is connected. */
struct stream *stream_connect(struct machine *to, const char *address);
size_t stream_room(const struct stream *stream);
/* Both return a number of bytes, STREAM_WAITS or STREAM_RESET. Reading returns 0 at the end. */
long stream_write(struct stream *stream, const void *bytes, size_t length);
long stream_read(struct stream *stream, void *into, size_t length);
/* SO_RCVBUF: the peer may send so many bytes that are not read yet. 0: the default. */
void stream_set_buffer(struct stream *stream, size_t bytes);
void stream_shut(struct stream *stream);
void stream_close(struct stream *stream);

/* Holds the present streams between these daemons of the machine, as if their receivers read late. Each daemon is a bit. */
void network_hold(const struct machine *machine, unsigned senders, unsigned receivers);
void network_release(const struct machine *machine);
/* Closes the streams and listeners of `owner`. Without power, the machine tells no peer. */
void network_forget(const struct machine *machine, const struct process *owner);
