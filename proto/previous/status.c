#include "proto/previous/status.h"

#include "proto/format_table.h"
#include "proto/message.h"

#include <stdlib.h>

const struct format process_format = {
    sizeof(struct process),
    MEMBERS(MEMBER(process, restarts), MEMBER(process, memory_bytes), MEMBER(process, cpu_us),
            MEMBER(process, disk_free_bytes), MEMBER(process, disk_bytes))};
const struct format archive_status_format = {
    sizeof(struct archive_status),
    MEMBERS(MEMBER(archive_status, is_healthy), MEMBER(archive_status, index),
            MEMBER(archive_status, time_ms), MEMBER(archive_status, reason))};
const struct format history_status_format = {sizeof(struct history_status),
                                             MEMBERS(MEMBER(history_status, compacted_revision),
                                                     MEMBER(history_status, limit_bytes),
                                                     MEMBER(history_status, dropped_bytes))};

static const struct format traits_format = {
    sizeof(struct status_member),
    MEMBERS(MEMBER(status_member, server.id), MEMBER(status_member, server.raft_address),
            MEMBER(status_member, server.http_url), MEMBER(status_member, server.voter),
            MEMBER(status_member, server.traits.member_id),
            MEMBER(status_member, server.traits.etcd_port),
            MEMBER(status_member, server.traits.stays_learner),
            MEMBER(status_member, server.traits.is_https))};
const struct format member_status_format = {sizeof(struct raft_status), raft_summary_head,
                                            &traits_format};

static const struct format traffic_format = {sizeof(struct status_member),
                                             MEMBERS(MEMBER(status_member, server.id),
                                                     MEMBER(status_member, peer.bytes_sent),
                                                     MEMBER(status_member, peer.bytes_received),
                                                     MEMBER(status_member, peer.messages_dropped),
                                                     HISTOGRAM(status_member, peer.round_trips))};
const struct format raft_metrics_format = {
    sizeof(struct raft_status),
    MEMBERS(MEMBER(raft_status, metrics.leaders), HISTOGRAM(raft_status, metrics.syncs)),
    &traffic_format};

union status {
    struct raft_status raft;
    struct store_status store;
};

static const struct part {
    uint16_t call, current_call;
    bool is_metrics;
    const struct format *format;
    size_t offset; /* of its struct in union status */
} parts[] = {
    {PROTO_MEMBER_STATUS, PROTO_RAFT_STATUS, false, &member_status_format, 0},
    {PROTO_RAFT_METRICS, PROTO_RAFT_STATUS, true, &raft_metrics_format, 0},
    {PROTO_RAFTD_PROCESS, PROTO_RAFT_STATUS, true, &process_format,
     offsetof(struct raft_status, process)},
    {PROTO_ARCHIVE_STATUS, PROTO_STORE_STATUS, false, &archive_status_format,
     offsetof(struct store_status, archive)},
    {PROTO_HISTORY_STATUS, PROTO_STORE_STATUS, true, &history_status_format,
     offsetof(struct store_status, history)},
    {PROTO_STORAGED_PROCESS, PROTO_STORE_STATUS, true, &process_format,
     offsetof(struct store_status, process)},
    {0},
};

static int decode_current(uint16_t call, struct wire_reader *body, union status *ret_status)
{
    return call == PROTO_RAFT_STATUS
               ? raft_status_decode(body, &raft_status_format, &ret_status->raft)
               : store_status_decode(body, &ret_status->store);
}

/* ---- for a front end of 0.4 ---- */

static const struct part *part_of(uint16_t call)
{
    const struct part *part = parts;
    while (part->call && part->call != call)
        part++;
    return part;
}

bool previous_status_is_call(uint16_t type)
{
    return part_of(type)->call != 0;
}

uint16_t previous_status_received(uint16_t call, struct wire_reader *body, struct buffer *space)
{
    const struct part *part = part_of(call);
    if (body->left)
        return call; /* which is refused */
    status_request_encode(
        space, &(struct status_request){.wants_metrics = part->is_metrics, .omits_hash = true});
    *body = wire_reader_of(space->bytes, space->length);
    return part->current_call;
}

uint16_t previous_status_to_send(uint16_t call, struct wire_reader *body, struct buffer *space)
{
    static union status status;
    const struct raft_status *raft = &status.raft;
    const struct part *part = part_of(call);
    (void)decode_current(part->current_call, body, &status); /* this process has encoded it */
    if (part->format->record) {
        format_begin(space, part->format, raft);
        for (uint32_t i = 0; i < raft->servers_count; i++)
            if (call != PROTO_RAFT_METRICS || raft_status_is_peer(raft, i))
                format_add(space, part->format,
                           &(struct status_member){raft->servers[i], raft->peers[i]});
    } else {
        format_encode(space, part->format, (const char *)&status + part->offset);
    }
    *body = wire_reader_of(space->bytes, space->length);
    return call + 1;
}

/* ---- from a daemon of 0.4 ---- */

struct completion {
    struct previous_status_options options;
    const struct part *part; /* in flight */
    union status status;
};

/* The members may have changed between two replies, so they are matched by their ids. */
static int merge(const struct part *part, struct wire_reader *body, union status *status)
{
    static struct raft_status got;
    struct raft_status *raft = &status->raft;
    if (!part->format->record)
        return format_decode(body, part->format, (char *)status + part->offset);
    int code = raft_status_decode(body, part->format, &got);
    for (uint32_t i = 0; !code && i < got.servers_count; i++) {
        uint32_t at = raft_status_find(raft, got.servers[i].id);
        if (at < raft->servers_count && part->call == PROTO_MEMBER_STATUS) {
            got.peers[i] = raft->peers[at];
        } else if (at < raft->servers_count) {
            raft->peers[at].bytes_sent = got.peers[i].bytes_sent;
            raft->peers[at].bytes_received = got.peers[i].bytes_received;
            raft->peers[at].round_trips = got.peers[i].round_trips;
        }
    }
    if (part->call == PROTO_MEMBER_STATUS)
        *raft = got;
    else
        raft->metrics = got.metrics;
    return code;
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body);

/* Asks for the next part from `part` on, or ends. */
static void proceed(struct completion *completion, const struct part *part, unsigned error)
{
    const struct previous_status_options *options = &completion->options;
    while (part->call &&
           (part->current_call != options->call || (part->is_metrics && !options->wants_metrics)))
        part++;
    completion->part = part;
    if (!error && part->call) {
        if (!bus_call(options->client, part->call, NULL, options->deadline_ms, on_reply,
                      completion))
            return;
        error = PROTO_STATUS_UNAVAILABLE;
    }
    struct buffer reply = {0};
    if (!error && options->call == PROTO_RAFT_STATUS)
        raft_status_encode(&reply, &raft_status_format, &completion->status.raft);
    else if (!error)
        store_status_encode(&reply, &completion->status.store);
    struct wire_reader body = wire_reader_of(reply.bytes, reply.length);
    options->on_end(options->context, error, error ? NULL : &body);
    buffer_free(&reply);
    free(completion);
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct completion *completion = context;
    const struct part *part = completion->part;
    unsigned error = end == BUS_TIMED_OUT ? PROTO_STATUS_TIMEOUT : PROTO_STATUS_UNAVAILABLE;
    if (end == BUS_REPLIED && type == part->call + 1 && !merge(part, body, &completion->status))
        error = PROTO_STATUS_OK;
    proceed(completion, part + 1, error);
}

void previous_status_complete(const struct previous_status_options *options,
                              struct wire_reader *reply)
{
    struct completion *completion = memory_new(sizeof(*completion));
    completion->options = *options;
    bool is_valid = !decode_current(options->call, reply, &completion->status);
    proceed(completion, parts, is_valid ? PROTO_STATUS_OK : PROTO_STATUS_UNAVAILABLE);
}
