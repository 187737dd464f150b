#include "tests/search/cluster/machine/network.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#define WINDOW_BYTES (256u << 10)
#define PACKET_BYTES_MAX (16u << 10)
#define PACED_BYTES_MAX 4096u /* at a time */
#define RETRY_US_MIN (200 * MS)
#define RETRY_US_MAX (3200 * MS)

enum packet_kind { PACKET_OPEN, PACKET_ACCEPT, PACKET_DATA, PACKET_END, PACKET_RESET };

struct packet {
    enum packet_kind kind;
    uint64_t due_us;
    size_t length;
    STAILQ_ENTRY(packet) link;
    uint8_t bytes[];
};

struct link links[NODES_MAX + 1][NODES_MAX + 1];
static LIST_HEAD(, stream) streams; /* the open ones */
static LIST_HEAD(, listener) listeners;

static void tell(struct observer observer)
{
    if (observer.fn)
        observer.fn(observer.context);
}

/* ---- packets ---- */

static struct link *link_of(const struct stream *stream)
{
    return &links[stream->machine->number][stream->peer->machine->number];
}

static void transmit(struct stream *stream, enum packet_kind kind, const void *bytes, size_t length)
{
    struct link *link = link_of(stream);
    uint64_t *busy_until_us = link->has_queue ? &link->busy_until_us : &stream->busy_until_us;
    struct packet *packet = memory_new(sizeof(*packet) + length);
    *busy_until_us = MAX(*busy_until_us, now_us) + length * MS / link->bytes_per_ms;
    uint64_t due_us = *busy_until_us + link->delay_us - random_below(link->delay_us / 2);
    *packet = (struct packet){.kind = kind, .due_us = due_us, .length = length};
    memcpy(packet->bytes, bytes, length);
    if (STAILQ_EMPTY(&stream->sent))
        timer_set(&stream->timer, due_us);
    STAILQ_INSERT_TAIL(&stream->sent, packet, link);
}

static void arrive(struct stream *stream)
{
    struct listener *listener = LIST_FIRST(&listeners);
    while (listener && (listener->machine != stream->machine ||
                        strcmp(listener->address, stream->address) != 0))
        listener = LIST_NEXT(listener, link);
    transmit(stream, listener ? PACKET_ACCEPT : PACKET_RESET, "", 0);
    if (!listener)
        return;
    stream->is_connected = true;
    stream->is_closed = false;
    LIST_INSERT_HEAD(&streams, stream, link);
    STAILQ_INSERT_TAIL(&listener->backlog, stream, in_backlog);
    tell(listener->observer);
}

static void receive(struct stream *stream, const struct packet *packet)
{
    if (packet->kind == PACKET_OPEN) {
        arrive(stream);
    } else if (!stream->is_closed) {
        stream->is_connected |= packet->kind == PACKET_ACCEPT;
        stream->has_ended |= packet->kind == PACKET_END;
        stream->is_reset |= packet->kind == PACKET_RESET;
        buffer_append(&stream->received, packet->bytes, packet->length);
        tell(stream->observer);
    } else if (packet->kind == PACKET_DATA) {
        transmit(stream, PACKET_RESET, "", 0);
    }
}

static void deliver(void *context)
{
    struct stream *stream = context;
    struct packet *packet = STAILQ_FIRST(&stream->sent);
    if (stream->is_held)
        return;
    if (link_of(stream)->cuts || !stream->peer->machine->has_power) {
        stream->retry_us = MIN(MAX(2 * stream->retry_us, RETRY_US_MIN), RETRY_US_MAX);
        timer_set(&stream->timer, now_us + stream->retry_us);
        return;
    }
    stream->retry_us = 0;
    STAILQ_REMOVE_HEAD(&stream->sent, link);
    if (!STAILQ_EMPTY(&stream->sent))
        timer_set(&stream->timer, STAILQ_FIRST(&stream->sent)->due_us);
    receive(stream->peer, packet);
    free(packet);
}

static void drop_packets(struct stream *stream)
{
    for (struct packet *packet; (packet = STAILQ_FIRST(&stream->sent)); free(packet))
        STAILQ_REMOVE_HEAD(&stream->sent, link);
    timer_set(&stream->timer, NEVER);
}

/* ---- streams ---- */

static void on_paced(void *context)
{
    tell(((struct stream *)context)->observer);
}

struct stream *stream_connect(struct machine *to, const char *address)
{
    struct process *owner = running_process();
    struct stream *ends = memory_new_zeroed(2, sizeof(*ends));
    ends[0] = (struct stream){owner ? owner->machine : CLIENT_MACHINE, owner, &ends[1]};
    ends[1] = (struct stream){to, NULL, &ends[0], .is_closed = true};
    for (unsigned i = 0; i < 2; i++) {
        ends[i].timer = (struct timer){.fn = deliver, .context = &ends[i]};
        ends[i].pace_timer = (struct timer){.fn = on_paced, .context = &ends[i]};
        STAILQ_INIT(&ends[i].sent);
        snprintf(ends[i].address, sizeof(ends[i].address), "%s", address);
    }
    LIST_INSERT_HEAD(&streams, ends, link);
    transmit(ends, PACKET_OPEN, "", 0);
    return ends;
}

size_t stream_room(const struct stream *stream)
{
    size_t window = stream->peer->buffer_bytes ? stream->peer->buffer_bytes : WINDOW_BYTES;
    size_t room = now_us < stream->paced_until_us ? 0 : window - stream->unread_bytes;
    return stream->pace_bytes_per_s ? MIN(room, PACED_BYTES_MAX) : room;
}

long stream_write(struct stream *stream, const void *bytes, size_t length)
{
    size_t count = MIN(length, stream_room(stream));
    if (stream->is_reset || stream->is_shut)
        return STREAM_RESET;
    for (size_t done = 0; done < count; done += PACKET_BYTES_MAX)
        transmit(stream, PACKET_DATA, (const char *)bytes + done,
                 MIN(count - done, PACKET_BYTES_MAX));
    stream->unread_bytes += count;
    if (count && stream->pace_bytes_per_s) {
        stream->paced_until_us = now_us + count * SECOND / stream->pace_bytes_per_s;
        timer_set(&stream->pace_timer, stream->paced_until_us);
    }
    return count || !length ? (long)count : STREAM_WAITS;
}

long stream_read(struct stream *stream, void *into, size_t length)
{
    struct buffer *received = &stream->received;
    size_t count = MIN(length, received->length);
    if (!count)
        return stream->has_ended ? 0 : stream->is_reset ? STREAM_RESET : STREAM_WAITS;
    memcpy(into, received->bytes, count);
    memmove(received->bytes, received->bytes + count, received->length -= count);
    bool was_full = !stream_room(stream->peer);
    stream->peer->unread_bytes -= count;
    if (was_full)
        tell(stream->peer->observer);
    return (long)count;
}

void stream_set_buffer(struct stream *stream, size_t bytes)
{
    stream->buffer_bytes = MIN(bytes, WINDOW_BYTES);
    tell(stream->peer->observer);
}

void stream_shut(struct stream *stream)
{
    if (!stream->is_shut)
        transmit(stream, PACKET_END, "", 0);
    stream->is_shut = true;
}

void stream_close(struct stream *stream)
{
    if (stream->is_closed)
        return;
    if (stream->received.length)
        transmit(stream, PACKET_RESET, "", 0);
    stream_shut(stream);
    if (!stream->machine->has_power || !(stream->is_connected || stream->peer->is_connected))
        drop_packets(stream);
    stream->is_closed = true;
    stream->observer.fn = NULL;
    buffer_free(&stream->received);
    LIST_REMOVE(stream, link);
}

/* ---- listeners ---- */

struct listener *listener_open(struct machine *machine, struct process *owner, const char *address)
{
    struct listener *listener = memory_new(sizeof(*listener));
    *listener = (struct listener){.machine = machine, .owner = owner};
    snprintf(listener->address, sizeof(listener->address), "%s", address);
    STAILQ_INIT(&listener->backlog);
    LIST_INSERT_HEAD(&listeners, listener, link);
    return listener;
}

struct stream *listener_accept(struct listener *listener)
{
    struct stream *stream = STAILQ_FIRST(&listener->backlog);
    if (stream)
        STAILQ_REMOVE_HEAD(&listener->backlog, in_backlog);
    return stream;
}

void listener_close(struct listener *listener)
{
    for (struct stream *stream; (stream = listener_accept(listener));)
        stream_close(stream);
    if (listener->machine)
        LIST_REMOVE(listener, link);
    listener->machine = NULL;
}

void network_forget(const struct machine *machine, const struct process *owner)
{
    for (struct listener *each = LIST_FIRST(&listeners), *next; each; each = next) {
        next = LIST_NEXT(each, link);
        if (each->machine == machine && each->owner == owner)
            listener_close(each);
    }
    for (struct stream *each = LIST_FIRST(&streams), *next; each; each = next) {
        next = LIST_NEXT(each, link);
        if (each->machine == machine && each->owner == owner)
            stream_close(each);
    }
}

/* ---- holds ---- */

static bool is_among(const struct stream *stream, const struct machine *machine, unsigned daemons)
{
    return stream->machine == machine && stream->owner && daemons >> stream->owner->daemon & 1;
}

void network_hold(const struct machine *machine, unsigned senders, unsigned receivers)
{
    for (struct stream *each = LIST_FIRST(&streams); each; each = LIST_NEXT(each, link))
        each->is_held |=
            is_among(each, machine, senders) && is_among(each->peer, machine, receivers);
}

/* The sender may have ended, so the list only has the receiver. If that has ended, nothing needs to arrive. */
void network_release(const struct machine *machine)
{
    for (struct stream *each = LIST_FIRST(&streams); each; each = LIST_NEXT(each, link)) {
        struct stream *sender = each->peer;
        if (sender->machine != machine || !sender->is_held)
            continue;
        sender->is_held = false;
        if (!STAILQ_EMPTY(&sender->sent))
            timer_set(&sender->timer, now_us + random_below(100));
    }
}
