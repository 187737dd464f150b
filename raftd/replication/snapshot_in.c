#include "raftd/replication/snapshot_in.h"

#include "common/buffer.h"
#include "common/logger.h"
#include "proto/message.h"
#include "proto/raft/snapshot.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>

struct snapshot_in {
    struct snapshot_in_options options;
    uint64_t from; /* the member that sends a snapshot; 0: none */
    uint64_t index, term, leader_term;
    unsigned transfers;         /* changes when one begins or fails */
    LIST_HEAD(, passed) passed; /* calls that storaged has not answered yet */
    bool keeps_log;             /* only the store is being replaced */
    bool must_answer_end;       /* the leader waits for the answer to END */
    struct bus_route end_route;
    char end_reason[SNAPSHOT_REASON_BYTES_MAX];
};

/* A call that was passed to storaged. */
struct passed {
    LIST_ENTRY(passed) link;
    struct snapshot_in *in;
    struct bus_route route;
    uint16_t type;
    unsigned transfer;
};

static int answer(const struct bus_route *route, uint16_t status, const char *reason)
{
    struct install_reply reply = {.status = status};
    struct buffer body = {0};
    snprintf(reply.reason, sizeof(reply.reason), "%s", reason);
    install_ok_encode(&body, &reply);
    bus_reply(route, PROTO_SNAPSHOT_TAKEN, &body);
    buffer_free(&body);
    return 0;
}

/* ---- passing calls to storaged ---- */

static void passed_free(struct passed *passed)
{
    LIST_REMOVE(passed, link);
    free(passed);
}

static void on_end_answered(struct snapshot_in *in, bool is_installed)
{
    if (in->keeps_log)
        snapshot_in_on_install_ended(in, is_installed);
    feed_request_status(in->options.feed);
}

static void on_answered(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct passed *passed = context;
    struct snapshot_in *in = passed->in;
    struct install_reply reply = {.status = PROTO_STATUS_UNAVAILABLE,
                                  .reason = "storaged does not answer"};
    bool is_answer =
        end == BUS_REPLIED && type == PROTO_INSTALL_OK && !install_ok_decode(body, &reply);
    if (passed->type == PROTO_INSTALL_BEGIN && reply.status == PROTO_STATUS_OK) {
        logger_info("snapshot_receiving", "index=%llu term=%llu", (unsigned long long)in->index,
                    (unsigned long long)in->term);
        repair_on_begun(in->options.repair);
    }
    /* After the first refusal, storaged also refuses the chunks that were on their way. */
    if (is_answer && reply.status != PROTO_STATUS_OK && passed->transfer == in->transfers) {
        in->transfers++;
        in->from = 0;
        repair_on_refused(in->options.repair, reply.status);
    }
    if (passed->type == PROTO_INSTALL_END) {
        if (is_answer)
            memcpy(in->end_reason, reply.reason, sizeof(in->end_reason));
        on_end_answered(in, reply.status == PROTO_STATUS_OK);
    } else {
        answer(&passed->route, reply.status, reply.reason);
    }
    passed_free(passed);
}

void snapshot_in_on_install_ended(struct snapshot_in *in, bool is_installed)
{
    if (is_installed)
        repair_on_installed(in->options.repair);
    if (!in->must_answer_end)
        return;
    in->must_answer_end = false;
    answer(&in->end_route, is_installed ? PROTO_STATUS_OK : PROTO_STATUS_REFUSED,
           is_installed ? "" : in->end_reason);
}

static int pass_on(struct snapshot_in *in, const struct bus_route *route, uint16_t type,
                   struct buffer *body, uint64_t ms_max)
{
    struct bus_client *client = feed_storaged(in->options.feed);
    struct passed *passed = memory_new_zeroed(1, sizeof(*passed));
    *passed = (struct passed){.in = in, .route = *route, .type = type, .transfer = in->transfers};
    LIST_INSERT_HEAD(&in->passed, passed, link);
    if (!bus_call(client, type, body, loop_now_ms(in->options.loop) + ms_max, on_answered, passed))
        return 0;
    passed_free(passed);
    return -EAGAIN;
}

static int pass_or_refuse(struct snapshot_in *in, const struct bus_route *route, uint16_t type,
                          struct buffer *body)
{
    if (pass_on(in, route, type, body, SNAPSHOT_IN_MS_MAX))
        answer(route, PROTO_STATUS_UNAVAILABLE, "storaged is not connected");
    return 0;
}

/* ---- the three calls ---- */

/* Without a log, the node cannot tell whether another snapshot has all that it has acknowledged. */
static bool is_needed(const struct snapshot_in *in, uint64_t index, uint64_t term)
{
    return repair_takes(in->options.repair, index) ||
           (consensus_is_running(in->options.consensus) &&
            raft_needs_snapshot(consensus_raft(in->options.consensus), index, term));
}

static void tell_core(struct snapshot_in *in, uint64_t from, struct snapshot_begin begin)
{
    struct raft_message message = {.type = RAFT_SNAPSHOT,
                                   .from = from,
                                   .to = consensus_raft(in->options.consensus)->self,
                                   .term = begin.leader_term,
                                   .index = begin.index,
                                   .log_term = begin.term};
    consensus_message(in->options.consensus, &message);
}

/* After a stall of the network, this node may have given up its leader, whose chunks then arrive before
 * the next heartbeat. The core ignores them if there is a later term. */
static void hear_sender(struct snapshot_in *in, uint64_t from)
{
    if (in->from == from && !consensus_raft(in->options.consensus)->leader)
        tell_core(in, from,
                  (struct snapshot_begin){
                      .index = in->index, .term = in->term, .leader_term = in->leader_term});
}

static int on_begin(struct snapshot_in *in, uint64_t from, struct bus_request *request)
{
    const struct raft *raft = consensus_raft(in->options.consensus);
    struct snapshot_begin begin;
    struct buffer body = {0};
    int code = snapshot_begin_decode(&request->body, &begin);
    if (code)
        return code;
    tell_core(in, from, begin);
    if (!consensus_takes_snapshots(in->options.consensus) || raft->leader != from ||
        begin.leader_term != raft->hard_state.term || !is_needed(in, begin.index, begin.term))
        return answer(&request->route, PROTO_STATUS_REFUSED,
                      "this node does not need the snapshot, or has another leader");
    in->transfers++;
    in->from = from;
    in->index = begin.index;
    in->term = begin.term;
    in->leader_term = begin.leader_term;
    install_begin_encode(&body, &(struct install_begin){.index = begin.index, .term = begin.term});
    code = pass_or_refuse(in, &request->route, PROTO_INSTALL_BEGIN, &body);
    buffer_free(&body);
    return code;
}

static bool is_expected(const struct snapshot_in *in, uint64_t from)
{
    return in->from == from && consensus_takes_snapshots(in->options.consensus) &&
           consensus_raft(in->options.consensus)->leader == from;
}

static int on_chunk(struct snapshot_in *in, uint64_t from, struct bus_request *request)
{
    struct buffer body = {0};
    hear_sender(in, from);
    if (!is_expected(in, from))
        return answer(&request->route, PROTO_STATUS_REFUSED,
                      "there was no matching SNAPSHOT_BEGIN_TO");
    wire_put_bytes(&body, request->body.at, request->body.left);
    int code = pass_or_refuse(in, &request->route, PROTO_INSTALL_CHUNK, &body);
    buffer_free(&body);
    return code;
}

static int prepare_install(struct snapshot_in *in, const struct install_end *end)
{
    struct consensus *consensus = in->options.consensus;
    if (!is_needed(in, end->index, end->term))
        return -ESTALE;
    in->keeps_log = !raft_needs_snapshot(consensus_raft(consensus), end->index, end->term);
    return in->keeps_log ? consensus_install_store(consensus, end->index, end->term)
                         : consensus_install_begin(consensus, end->index, end->term,
                                                   end->configuration, end->configuration_bytes);
}

static int on_end(struct snapshot_in *in, uint64_t from, struct bus_request *request)
{
    struct wire_reader whole = request->body;
    struct install_end end;
    struct buffer body = {0};
    int code = install_end_decode(&request->body, &end);
    if (code)
        return code;
    hear_sender(in, from);
    if (!is_expected(in, from) || end.index != in->index || end.term != in->term)
        return answer(&request->route, PROTO_STATUS_REFUSED,
                      "there was no matching SNAPSHOT_BEGIN_TO");
    in->from = 0;
    code = prepare_install(in, &end);
    if (code == -EPROTO)
        return code;
    if (code)
        return answer(&request->route, PROTO_STATUS_UNAVAILABLE,
                      code == -EAGAIN ? "storaged is busy"
                                      : "this node does not need the snapshot any more");
    in->must_answer_end = true;
    in->end_route = request->route;
    snprintf(in->end_reason, sizeof(in->end_reason), "the connection to storaged was lost");
    wire_put_bytes(&body, whole.at, whole.left);
    if (pass_on(in, &request->route, PROTO_INSTALL_END, &body, SNAPSHOT_IN_END_MS_MAX))
        on_end_answered(in, false);
    buffer_free(&body);
    return 0;
}

int snapshot_in_on_call(struct snapshot_in *in, uint64_t from, struct bus_request *request)
{
    switch (request->type) {
    case PROTO_SNAPSHOT_BEGIN_TO:
        return on_begin(in, from, request);
    case PROTO_SNAPSHOT_CHUNK_TO:
        return on_chunk(in, from, request);
    case PROTO_SNAPSHOT_END_TO:
        return on_end(in, from, request);
    }
    return -EPROTO;
}

bool snapshot_in_is_installing(const struct snapshot_in *in)
{
    return in->must_answer_end ||
           (in->from && is_expected(in, in->from) && is_needed(in, in->index, in->term));
}

struct snapshot_in *snapshot_in_new(const struct snapshot_in_options *options)
{
    struct snapshot_in *in = memory_new_zeroed(1, sizeof(*in));
    in->options = *options;
    return in;
}

/* The callbacks of calls in flight are not called: their client has been freed. */
void snapshot_in_free(struct snapshot_in *in)
{
    while (in && !LIST_EMPTY(&in->passed))
        passed_free(LIST_FIRST(&in->passed));
    free(in);
}
