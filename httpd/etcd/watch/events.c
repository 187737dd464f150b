#include "httpd/etcd/watch/events.h"

#include "httpd/etcd/codec/gaps.h"
#include "httpd/etcd/rpc/frame.h"
#include "httpd/etcd/rpc/identity.h"
#include "proto/message.h"

/* A message ends with the revision that exceeds this size. */
#define MESSAGE_BYTES_SOFT HTTPD_WATCH_CHUNK_BYTES_SOFT

/* What a watch does after it has had its turn. */
enum next { NEXT_WAIT, NEXT_GO_ON, NEXT_NO_MEMORY };

/* The events of the message that is being made. All streams use it in turn. */
static struct buffer events;

/* ---- messages ---- */

static bool is_wanted(const struct etcd_watch *watch, const struct watch_change *change)
{
    return change->kind == WATCH_PUT ? !watch->skips_puts : !watch->skips_deletes;
}

/* Returns the size of the event. `into` is NULL if it is only measured. */
static size_t add_event(const struct etcd_watch *watch, const struct watch_change *change,
                        bool is_first, struct buffer *into)
{
    const struct field *field = gap_field(&etcd_watch_response_schema);
    const struct lineage *new = &change->lineage, *old = &change->replaced_lineage;
    bool is_put = change->kind == WATCH_PUT;
    struct etcd_key_value kv = {.key = {change->key, change->key_bytes},
                                .value = {change->value, change->value_bytes},
                                .mod_revision = (int64_t)change->index,
                                .create_revision = (int64_t) new->created,
                                .version = (int64_t) new->version,
                                .lease = (int64_t) new->lease};
    struct etcd_key_value before = {.key = kv.key,
                                    .value = {change->replaced_value, change->replaced_value_bytes},
                                    .mod_revision = (int64_t)change->replaced_revision,
                                    .create_revision = (int64_t)old->created,
                                    .version = (int64_t)old->version,
                                    .lease = (int64_t)old->lease};
    bool has_before = watch->watcher.watch.with_replaced && change->replaced_revision &&
                      change->index != watch->compacted;
    struct etcd_event event = {.type = is_put ? ETCD_EVENT_PUT : ETCD_EVENT_DELETE,
                               .kv = &kv,
                               .prev_kv = has_before ? &before : NULL};
    if (!is_wanted(watch, change))
        return 0;
    return into ? gap_add_record(field, watch->stream->duplex.encoding, &event, is_first, into)
                : gap_record_bytes(field, &event);
}

/* Writes what precedes `bytes` of events, and keeps what follows them. */
static void begin_message(struct etcd_watch *watch, uint64_t revision, uint64_t bytes,
                          bool is_fragment)
{
    struct watch_stream *stream = watch->stream;
    struct buffer *into = &stream->duplex.unsent;
    identity_on_applied(stream->duplex.front, revision);
    struct etcd_response_header header = identity_header(stream->duplex.front, revision);
    struct etcd_watch_response response = {
        .header = &header, .watch_id = watch->id, .fragment = is_fragment};
    struct gap gap = {&response.events, bytes};
    (void)frame_with_gaps(stream->duplex.encoding, true, &etcd_watch_response_schema, &response,
                          &gap, 1, into);
    buffer_append(&stream->suffix, into->bytes + gap.offset, into->length - gap.offset);
    into->length = gap.offset;
    watch->had_events = true;
    watch->told = revision;
    if (revision > stream->delivered)
        stream->delivered = revision;
}

static void send_events(struct watch_stream *stream, bool ends_message)
{
    duplex_send_bytes(&stream->duplex, &events);
    buffer_clear(&events, 2 * MESSAGE_BYTES_SOFT);
    if (!ends_message)
        return;
    duplex_send_bytes(&stream->duplex, &stream->suffix);
    stream->suffix.length = 0;
}

static void on_memory(struct request *request)
{
    stream_wake(request->answer.stream);
}

/* A message is made in one go, so it counts as unsent before anybody else asks. Without the memory for a
 * chunk, it has only its first revision. */
static bool has_memory(const struct etcd_watch *watch, const struct feed_event *event)
{
    struct budget_claim *claim = &watch->stream->duplex.out.request->claim;
    const struct watch_change *change = &event->change;
    size_t bytes =
        change->ordinal ? event->chunk->bytes : change->value_bytes + change->replaced_value_bytes;
    if (events.length)
        return events.length < MESSAGE_BYTES_SOFT && budget_admits(claim, events.length + bytes);
    return budget_reserve(claim, bytes + 1, on_memory);
}

/* ---- long revisions ---- */

static void set_long(struct watch_stream *stream, struct etcd_watch *watch, uint64_t revision)
{
    stream->long_revision = (struct long_revision){.watch = watch, .revision = revision};
    stream->duplex.is_paused = watch != NULL;
}

static bool peek_long(const struct long_revision *large, struct feed_event *ret_event)
{
    struct watcher *watcher = &large->watch->watcher;
    return watcher->watch.from == large->revision && watcher_peek(watcher, ret_event) &&
           ret_event->change.index == large->revision;
}

/* A revision that cannot be one message is as good as compacted: the client has to list again. */
static enum next measure_long(struct long_revision *large)
{
    struct etcd_watch *watch = large->watch;
    struct feed_event event;
    while (peek_long(large, &event)) {
        large->bytes += add_event(watch, &event.change, false, NULL);
        watcher_take(&watch->watcher, &event);
    }
    if (watch->watcher.watch.from == large->revision)
        return NEXT_WAIT;
    watcher_rewind(&watch->watcher, large->revision);
    large->is_measured = true;
    if (large->bytes > ETCD_RESPONSE_BYTES_MAX - HTTPD_RESPONSE_SMALL_BYTES &&
        !watch->wants_fragments) {
        request_overrun(watch->stream->duplex.out.request, OVERRUN_RESPONSE_SIZE);
        watch->watcher.gone_oldest = large->revision + 1;
    }
    return NEXT_GO_ON;
}

/* The client drops what it has of the revision, and resumes before it. */
static void break_off(struct watch_stream *stream)
{
    events.length = 0;
    duplex_end(&stream->duplex, etcd_error_of_status(PROTO_STATUS_UNKNOWN));
}

/* The size shows that the revision has no further event, even if the last reply did not. */
static void end_long(const struct long_revision *large)
{
    watcher_take(&large->watch->watcher, &(struct feed_event){.change.index = large->revision});
    set_long(large->watch->stream, NULL, 0);
}

static enum next send_long(struct long_revision *large)
{
    struct etcd_watch *watch = large->watch;
    struct feed_event event;
    bool begins = !large->sent_bytes || watch->wants_fragments, has_event;
    uint64_t bytes = 0, left = large->bytes - large->sent_bytes;
    while ((has_event = peek_long(large, &event)) && has_memory(watch, &event)) {
        bytes += add_event(watch, &event.change, begins && !bytes, &events);
        watcher_take(&watch->watcher, &event);
    }
    if (bytes > left || (bytes < left && watch->watcher.watch.from > large->revision)) {
        break_off(watch->stream);
        return NEXT_WAIT;
    }
    if (!bytes)
        return has_event ? NEXT_NO_MEMORY : NEXT_WAIT;
    if (begins)
        begin_message(watch, large->revision, watch->wants_fragments ? bytes : left,
                      watch->wants_fragments && bytes < left);
    send_events(watch->stream, watch->wants_fragments || bytes == left);
    large->sent_bytes += bytes;
    if (bytes == left)
        end_long(large);
    return NEXT_GO_ON;
}

/* ---- other revisions ---- */

/* Writes one message. Its header has the progress of the watch, because some clients resume from there. */
static enum next send_revisions(struct etcd_watch *watch)
{
    struct feed_event event;
    uint64_t bytes = 0, revision = 0;
    bool has_event;
    while ((has_event = watcher_peek(&watch->watcher, &event))) {
        if (is_wanted(watch, &event.change) && event.change.index != revision) {
            if (!event.has_revision || !has_memory(watch, &event))
                break;
            revision = event.change.index;
        }
        bytes += add_event(watch, &event.change, !bytes, &events);
        watcher_take(&watch->watcher, &event);
    }
    if (bytes) {
        begin_message(watch, watcher_progress(&watch->watcher), bytes, false);
        send_events(watch->stream, true);
    }
    if (has_event && !event.has_revision)
        set_long(watch->stream, watch, event.change.index);
    return !has_event ? NEXT_WAIT : bytes || !event.has_revision ? NEXT_GO_ON : NEXT_NO_MEMORY;
}

/* The changes that it needs are gone. Patroni ignores this message, but begins again if the stream
 * ends. */
static void cancel_gone(struct etcd_watch *watch)
{
    struct watch_stream *stream = watch->stream;
    if (stream->long_revision.sent_bytes)
        break_off(stream);
    set_long(stream, NULL, 0);
    watch_stream_send(
        stream, 0,
        (struct etcd_watch_response){.watch_id = watch->id,
                                     .canceled = true,
                                     .compact_revision = (int64_t)watch->watcher.gone_oldest});
    watch_stream_remove(watch);
    if (stream->duplex.encoding == ENCODING_JSON)
        duplex_end(&stream->duplex, NULL);
}

void events_send(struct watch_stream *stream)
{
    struct long_revision *large = &stream->long_revision;
    enum next next = NEXT_GO_ON;
    while (next != NEXT_NO_MEMORY && !stream->duplex.has_ended &&
           stream->duplex.unsent.length < MESSAGE_BYTES_SOFT) {
        struct etcd_watch *watch = large->watch ? large->watch : TAILQ_FIRST(&stream->news);
        if (!watch || !watch->has_news)
            break;
        if (watch->watcher.gone_oldest) {
            cancel_gone(watch);
            continue;
        }
        next = !large->watch        ? send_revisions(watch)
               : large->is_measured ? send_long(large)
                                    : measure_long(large);
        budget_release(&stream->duplex.out.request->claim);
        if (next != NEXT_NO_MEMORY)
            watch_set_news(watch, next == NEXT_GO_ON);
    }
    budget_release(&stream->duplex.out.request->claim);
}
