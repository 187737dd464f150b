#include "raftd/replication/snapshot_out.h"

#include "common/buffer.h"
#include "common/crc32c.h"
#include "common/logger.h"
#include "proto/message.h"
#include "proto/raft/snapshot.h"
#include "proto/status/conditions.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/queue.h>

struct sent_chunk {
    size_t bytes;
    uint32_t records;
    uint64_t sent_ms;
};

/* One transfer. It is freed when it is over and its last call has ended. */
struct stream {
    struct snapshot_out *out;
    LIST_ENTRY(stream) link; /* in snapshot_out.all */
    uint64_t member;
    bool is_wanted; /* the member has asked for it */
    bool is_over;
    unsigned calls;            /* in flight */
    uint64_t view, view_epoch; /* the number is valid only in the storaged with this boot epoch */
    struct install_end end;    /* index, term, keys, hash; the configuration is `configuration` */
    uint8_t configuration[LIMIT_CONFIGURATION_BYTES_MAX];
    uint32_t chunks_read, chunks_sent, chunks_accepted;
    struct sent_chunk in_flight[SNAPSHOT_OUT_WINDOW_MAX]; /* at number % WINDOW_MAX */
    size_t window_bytes;                                  /* their sum */
    unsigned window;
    uint64_t shortest_ms; /* of the member's response times */
    bool is_reading, has_last;
    uint64_t records, bytes, began_ms;      /* for the log */
    uint64_t accepted_records, accepted_ms; /* the time is 0 until BEGIN is accepted */
};

/* What follows a member's last transfer: a pause after a failure, or else its catch-up from the log.
 * The other members do not wait for either. */
struct receiver {
    uint64_t member, until_ms;
    uint64_t index;      /* it needs the entries after this one; 0: the transfer has failed */
    uint32_t reason_crc; /* a refusal that only repeats the last one is not logged */
};

struct snapshot_out {
    struct snapshot_out_options options;
    struct stream *stream;   /* NULL: none */
    LIST_HEAD(, stream) all; /* also those that are over and wait for their calls */
    struct receiver receivers[RAFT_MEMBERS_MAX];
    uint64_t largest_bytes; /* of all transfers so far */
    bool has_met_damage;    /* so all further transfers of this leader would fail, too */
};

static void stream_pump(struct stream *stream);

/* ---- calls ---- */

static uint64_t stream_now_ms(const struct stream *stream)
{
    return loop_now_ms(stream->out->options.loop);
}

static void stream_unref(struct stream *stream)
{
    if (!stream->is_over || stream->calls > 0)
        return;
    LIST_REMOVE(stream, link);
    free(stream);
}

static int stream_ask_storaged(struct stream *stream, uint16_t type, struct buffer *body,
                               bus_reply_fn *fn)
{
    struct feed *feed = stream->out->options.feed;
    if (stream->view && stream->view_epoch != feed_storaged_hello(feed)->boot_epoch)
        return BUS_DOWN;
    int code = bus_call(feed_storaged(feed), type, body,
                        stream_now_ms(stream) + SNAPSHOT_OUT_CHUNK_MS_MAX, fn, stream);
    stream->calls += code == 0;
    return code;
}

static int stream_ask_member(struct stream *stream, uint16_t type, const struct buffer *body,
                             unsigned ms_max, bus_reply_fn *fn)
{
    int code = peers_call(stream->out->options.peers, stream->member, type, body,
                          stream_now_ms(stream) + ms_max, fn, stream);
    stream->calls += code == 0;
    return code;
}

/* ---- ending ---- */

static void on_closed(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct stream *stream = context;
    (void)end;
    (void)type;
    (void)body;
    stream->calls--;
    stream_unref(stream);
}

static void stream_close(struct stream *stream)
{
    struct snapshot_out *out = stream->out;
    struct buffer body = {0};
    assert(out->stream == stream);
    out->stream = NULL;
    stream->is_over = true;
    snapshot_close_encode(&body, stream->view);
    if (stream->view) /* a view that storaged may have opened meanwhile ends at its deadline */
        (void)stream_ask_storaged(stream, PROTO_SNAPSHOT_CLOSE, &body, on_closed);
    buffer_free(&body);
}

static void stream_log(const struct stream *stream, const char *event, const char *reason)
{
    const struct raft_server *server =
        membership_server(consensus_membership(stream->out->options.consensus), stream->member);
    char quoted[SNAPSHOT_REASON_BYTES_MAX + 64];
    logger_info(event, "node_id=%s index=%llu records=%llu keys=%llu bytes=%llu ms=%llu reason=%s",
                server ? server->id : "\"\"", (unsigned long long)stream->end.index,
                (unsigned long long)stream->records, (unsigned long long)stream->end.keys,
                (unsigned long long)stream->bytes,
                (unsigned long long)(stream_now_ms(stream) - stream->began_ms),
                logger_quoted(quoted, sizeof(quoted), reason));
}

/* If the member has no slot, it gets the one that ends first. */
static struct receiver *receiver_of(struct snapshot_out *out, uint64_t member)
{
    struct receiver *first = out->receivers;
    for (struct receiver *each = first; each < out->receivers + RAFT_MEMBERS_MAX; each++) {
        if (each->member == member)
            return each;
        first = each->until_ms < first->until_ms ? each : first;
    }
    *first = (struct receiver){.member = member};
    return first;
}

static void stream_fail(struct stream *stream, const char *reason)
{
    struct snapshot_out *out = stream->out;
    if (stream->is_over)
        return;
    struct receiver *receiver = receiver_of(out, stream->member);
    uint32_t reason_crc = crc32c(0, reason, strlen(reason));
    if (stream->chunks_read || reason_crc != receiver->reason_crc)
        stream_log(stream, "snapshot_failed", reason);
    stream_close(stream);
    receiver->index = 0;
    receiver->reason_crc = reason_crc;
    receiver->until_ms = stream_now_ms(stream) + SNAPSHOT_OUT_PAUSE_MS;
    consensus_snapshot_sent(out->options.consensus, stream->member, stream->end.index, false);
}

static void stream_succeed(struct stream *stream)
{
    struct snapshot_out *out = stream->out;
    uint64_t election_ms = consensus_raft(out->options.consensus)->timing.election_ms;
    stream_log(stream, "snapshot_sent", "");
    stream_close(stream);
    *receiver_of(out, stream->member) =
        (struct receiver){.member = stream->member,
                          .until_ms = stream_now_ms(stream) + SNAPSHOT_OUT_KEEP_MS(election_ms),
                          .index = stream->end.index};
    consensus_snapshot_sent(out->options.consensus, stream->member, stream->end.index, true);
}

/* A call has ended. Returns false if the transfer is over, or if the call failed. */
static bool stream_returned(struct stream *stream, enum bus_end end, const char *who)
{
    char reason[64];
    stream->calls--;
    if (stream->is_over)
        return false;
    if (end == BUS_REPLIED)
        return true;
    snprintf(reason, sizeof(reason), "%s %s", who,
             end == BUS_TIMED_OUT ? "did not answer in time" : "was disconnected");
    stream_fail(stream, reason);
    return false;
}

/* The member's answer to BEGIN, CHUNK or END. */
static bool stream_accepted(struct stream *stream, enum bus_end end, uint16_t type,
                            struct wire_reader *body)
{
    struct install_reply reply;
    if (!stream_returned(stream, end, "the member"))
        return false;
    if (type != PROTO_SNAPSHOT_TAKEN || install_ok_decode(body, &reply)) {
        stream_fail(stream, "the member gave an invalid answer");
        return false;
    }
    if (reply.status == PROTO_STATUS_OK)
        return true;
    stream_fail(stream, reply.reason[0] ? reply.reason : proto_status_name(reply.status));
    return false;
}

/* ---- chunks ---- */

static void on_end_accepted(void *context, enum bus_end end, uint16_t type,
                            struct wire_reader *body)
{
    struct stream *stream = context;
    if (stream_accepted(stream, end, type, body))
        stream_succeed(stream);
    stream_unref(stream);
}

static void stream_adapt_window(struct stream *stream, uint64_t response_ms)
{
    stream->shortest_ms = MIN(stream->shortest_ms, response_ms);
    if (response_ms < 2 * stream->shortest_ms)
        stream->window = MIN(stream->window + 1, SNAPSHOT_OUT_WINDOW_MAX);
    else
        stream->window = MAX(stream->window - 1, SNAPSHOT_OUT_WINDOW_MIN);
}

static void on_chunk_accepted(void *context, enum bus_end end, uint16_t type,
                              struct wire_reader *body)
{
    struct stream *stream = context;
    if (stream_accepted(stream, end, type, body)) {
        const struct sent_chunk *chunk =
            &stream->in_flight[stream->chunks_accepted++ % SNAPSHOT_OUT_WINDOW_MAX];
        stream->window_bytes -= chunk->bytes;
        stream->accepted_records += chunk->records;
        stream->accepted_ms = stream_now_ms(stream);
        stream_adapt_window(stream, stream_now_ms(stream) - chunk->sent_ms);
        stream_pump(stream);
    }
    stream_unref(stream);
}

static void stream_forward(struct stream *stream, const struct snapshot_part *part)
{
    struct install_chunk chunk = {stream->chunks_sent, part->chunk, part->chunk_bytes};
    uint32_t records = snapshot_chunk_count(part->chunk, part->chunk_bytes);
    struct buffer body = {0};
    assert(stream->chunks_sent - stream->chunks_accepted < SNAPSHOT_OUT_WINDOW_MAX);
    install_chunk_encode(&body, &chunk);
    stream->in_flight[stream->chunks_sent % SNAPSHOT_OUT_WINDOW_MAX] =
        (struct sent_chunk){part->chunk_bytes, records, stream_now_ms(stream)};
    stream->window_bytes += part->chunk_bytes;
    stream->records += records;
    stream->bytes += part->chunk_bytes;
    stream->out->largest_bytes = MAX(stream->out->largest_bytes, stream->bytes);
    if (stream_ask_member(stream, PROTO_SNAPSHOT_CHUNK_TO, &body, SNAPSHOT_OUT_CHUNK_MS_MAX,
                          on_chunk_accepted))
        stream_fail(stream, "the member is not connected");
    stream->chunks_sent++;
    buffer_free(&body);
}

static void on_chunk(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct stream *stream = context;
    struct snapshot_part part;
    assert(stream->is_reading);
    stream->is_reading = false;
    if (stream_returned(stream, end, "storaged")) {
        if (type != PROTO_SNAPSHOT_CHUNK || snapshot_part_decode(body, &part)) {
            stream_fail(stream, "storaged gave an invalid answer");
        } else if (part.status != PROTO_STATUS_OK) {
            stream->out->has_met_damage = part.status == PROTO_STATUS_DAMAGED;
            stream_fail(stream, part.status == PROTO_STATUS_TIMEOUT
                                    ? "the read view has expired"
                                    : proto_status_name(part.status));
        } else {
            stream->has_last = part.is_last;
            stream_forward(stream, &part);
            stream_pump(stream);
        }
    }
    stream_unref(stream);
}

static void stream_read(struct stream *stream)
{
    struct snapshot_read read = {.view = stream->view, .chunk = stream->chunks_read};
    struct buffer body = {0};
    snapshot_read_encode(&body, &read);
    if (stream_ask_storaged(stream, PROTO_SNAPSHOT_READ, &body, on_chunk)) {
        stream_fail(stream, "storaged is not connected");
    } else {
        stream->is_reading = true;
        stream->chunks_read++;
    }
    buffer_free(&body);
}

static void stream_end(struct stream *stream)
{
    struct buffer body = {0};
    install_end_encode(&body, &stream->end);
    if (stream_ask_member(stream, PROTO_SNAPSHOT_END_TO, &body, SNAPSHOT_OUT_END_MS_MAX,
                          on_end_accepted))
        stream_fail(stream, "the member is not connected");
    buffer_free(&body);
}

static bool stream_may_send(const struct stream *stream)
{
    return stream->chunks_sent - stream->chunks_accepted < stream->window &&
           stream->window_bytes < (size_t)stream->window * SNAPSHOT_OUT_CHUNK_BYTES;
}

static bool stream_is_delivered(const struct stream *stream)
{
    return stream->has_last && stream->chunks_accepted == stream->chunks_sent;
}

static void stream_pump(struct stream *stream)
{
    if (stream->is_over || stream->is_reading)
        return;
    if (!stream->has_last && stream_may_send(stream))
        stream_read(stream);
    else if (stream_is_delivered(stream))
        stream_end(stream);
}

/* ---- beginning ---- */

static void on_begin_accepted(void *context, enum bus_end end, uint16_t type,
                              struct wire_reader *body)
{
    struct stream *stream = context;
    if (stream_accepted(stream, end, type, body)) {
        stream_log(stream, "snapshot_begin", "");
        stream->accepted_ms = stream_now_ms(stream);
        stream->window = SNAPSHOT_OUT_WINDOW_MIN;
        stream->shortest_ms = stream_now_ms(stream) - stream->began_ms;
        stream_pump(stream);
    }
    stream_unref(stream);
}

static void stream_begin(struct stream *stream)
{
    const struct raft *raft = consensus_raft(stream->out->options.consensus);
    struct snapshot_begin begin = {
        .index = stream->end.index, .term = stream->end.term, .leader_term = raft->hard_state.term};
    struct buffer body = {0};
    snapshot_begin_encode(&body, &begin);
    if (stream_ask_member(stream, PROTO_SNAPSHOT_BEGIN_TO, &body, SNAPSHOT_OUT_CHUNK_MS_MAX,
                          on_begin_accepted))
        stream_fail(stream, "the member is not connected");
    buffer_free(&body);
}

static void on_opened(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct stream *stream = context;
    struct snapshot_opened opened;
    if (stream_returned(stream, end, "storaged")) {
        if (type != PROTO_SNAPSHOT_OPENED || snapshot_opened_decode(body, &opened)) {
            stream_fail(stream, "storaged gave an invalid answer");
        } else if (opened.status != PROTO_STATUS_OK) {
            stream_fail(stream, proto_status_name(opened.status));
        } else {
            stream->view = opened.view;
            stream->view_epoch = feed_storaged_hello(stream->out->options.feed)->boot_epoch;
            stream->end = (struct install_end){.index = opened.index,
                                               .term = opened.term,
                                               .keys = opened.keys,
                                               .configuration = stream->configuration,
                                               .configuration_bytes = opened.configuration_bytes};
            memcpy(stream->end.state_hash, opened.state_hash, sizeof(opened.state_hash));
            memcpy(stream->configuration, opened.configuration, opened.configuration_bytes);
            stream_begin(stream);
        }
    }
    stream_unref(stream);
}

void snapshot_out_begin(struct snapshot_out *out, uint64_t member)
{
    struct buffer body = {0};
    if (out->stream || out->has_met_damage ||
        conditions_with(*out->options.conditions, NO_SNAPSHOT))
        return;
    const struct receiver *receiver = receiver_of(out, member);
    if (!receiver->index && loop_now_ms(out->options.loop) < receiver->until_ms)
        return;
    struct stream *stream = memory_new_zeroed(1, sizeof(*stream));
    stream->out = out;
    stream->member = member;
    stream->began_ms = loop_now_ms(out->options.loop);
    LIST_INSERT_HEAD(&out->all, stream, link);
    out->stream = stream;
    snapshot_open_encode(&body, &(struct snapshot_open){SNAPSHOT_OUT_IDLE_MS_MAX});
    if (stream_ask_storaged(stream, PROTO_SNAPSHOT_OPEN, &body, on_opened)) {
        stream_fail(stream, "storaged is not connected");
        stream_unref(stream);
    }
    buffer_free(&body);
}

void snapshot_out_begin_wanted(struct snapshot_out *out, uint64_t member)
{
    if (out->stream)
        return;
    snapshot_out_begin(out, member);
    if (out->stream)
        out->stream->is_wanted = true;
}

bool snapshot_out_is_sending(const struct snapshot_out *out, uint64_t member)
{
    return out->stream && out->stream->member == member && !out->stream->is_wanted;
}

uint64_t snapshot_out_receiver(const struct snapshot_out *out)
{
    return out->stream ? out->stream->member : 0;
}

/* The records of the keys come first. */
struct snapshot_progress snapshot_out_progress(const struct snapshot_out *out)
{
    const struct stream *stream = out->stream;
    struct snapshot_progress progress = {0};
    if (!stream || !stream->accepted_ms)
        return progress;
    const struct raft_server *server =
        membership_server(consensus_membership(out->options.consensus), stream->member);
    if (!server)
        return progress;
    memcpy(progress.node_id, server->id, sizeof(progress.node_id));
    progress.bytes = stream->bytes - stream->window_bytes;
    progress.keys = MIN(stream->accepted_records, stream->end.keys);
    progress.keys_total = stream->end.keys;
    progress.elapsed_ms = stream_now_ms(stream) - stream->began_ms;
    progress.idle_ms = stream_now_ms(stream) - stream->accepted_ms;
    progress.phase = stream_is_delivered(stream)           ? SNAPSHOT_INSTALLING
                     : progress.keys < progress.keys_total ? SNAPSHOT_KEYS
                                                           : SNAPSHOT_HISTORY;
    return progress;
}

void snapshot_out_stop_all(struct snapshot_out *out, const char *reason)
{
    struct stream *stream = out->stream;
    out->has_met_damage = false;
    if (!stream)
        return;
    stream_log(stream, "snapshot_stopped", reason);
    stream_close(stream);
    stream_unref(stream);
}

/* ---- keeping the log ---- */

/* Returns false if the member has caught up, or has stopped taking entries. */
static bool receiver_follow(struct receiver *receiver, const struct raft *raft, uint64_t now_ms)
{
    const struct progress *progress = raft_progress(raft, receiver->member);
    if (now_ms < receiver->until_ms && progress && progress->match > receiver->index) {
        receiver->index = progress->match;
        receiver->until_ms = progress->match < raft->commit_index
                                 ? now_ms + SNAPSHOT_OUT_KEEP_MS(raft->timing.election_ms)
                                 : 0;
    }
    return now_ms < receiver->until_ms;
}

uint64_t snapshot_out_keep_after(struct snapshot_out *out)
{
    const struct raft *raft = consensus_raft(out->options.consensus);
    uint64_t index = out->stream && out->stream->view ? out->stream->end.index : UINT64_MAX;
    for (struct receiver *each = out->receivers; each < out->receivers + RAFT_MEMBERS_MAX; each++)
        if (each->index && receiver_follow(each, raft, loop_now_ms(out->options.loop)))
            index = MIN(index, each->index);
    return index;
}

uint64_t snapshot_out_keep_bytes(const struct snapshot_out *out)
{
    return MIN(LIMIT_LOG_HELD_BYTES + out->largest_bytes, SNAPSHOT_OUT_KEEP_BYTES_MAX);
}

/* ---- life ---- */

struct snapshot_out *snapshot_out_new(const struct snapshot_out_options *options)
{
    struct snapshot_out *out = memory_new_zeroed(1, sizeof(*out));
    out->options = *options;
    return out;
}

/* The callbacks of calls in flight are not called: their clients have been freed. */
void snapshot_out_free(struct snapshot_out *out)
{
    while (out && !LIST_EMPTY(&out->all)) {
        struct stream *stream = LIST_FIRST(&out->all);
        LIST_REMOVE(stream, link);
        free(stream);
    }
    free(out);
}
