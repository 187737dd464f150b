#include "raftd/requests/quota_checks.h"

#include "proto/message.h"
#include "proto/raft/quota.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

struct batch {
    STAILQ_ENTRY(batch) link;
    struct request request;
    uint64_t index_min, deadline_ms;
    uint8_t body[];
};

struct quota_checks {
    struct quota_checks_options options;
    STAILQ_HEAD(, batch) waiting;
    size_t bytes;
    uint32_t sent_commands; /* of the first batch; 0: no call is in flight */
};

struct quota_checks *quota_checks_new(const struct quota_checks_options *options)
{
    struct quota_checks *checks = memory_new_zeroed(1, sizeof(*checks));
    checks->options = *options;
    STAILQ_INIT(&checks->waiting);
    return checks;
}

bool quota_checks_are_idle(const struct quota_checks *checks)
{
    return STAILQ_EMPTY(&checks->waiting);
}

static struct batch *pop(struct quota_checks *checks)
{
    struct batch *batch = STAILQ_FIRST(&checks->waiting);
    STAILQ_REMOVE_HEAD(&checks->waiting, link);
    assert(checks->bytes >= batch->request.body.left);
    checks->bytes -= batch->request.body.left;
    checks->sent_commands = 0;
    return batch;
}

void quota_checks_free(struct quota_checks *checks)
{
    while (checks && !quota_checks_are_idle(checks))
        free(pop(checks));
    free(checks);
}

/* A full disk accepts no put anyway. */
static bool must_check(const struct writes *writes)
{
    bool is_at_limit = feed_health(writes->feed) == PROTO_STATUS_NO_SPACE
                           ? proposals_lack_result_space(writes->proposals)
                           : feed_needs_quota_checks(writes->feed);
    return is_at_limit && consensus_is_leader(writes->consensus) && writes_are_accepted(writes);
}

bool quota_checks_take(struct quota_checks *checks, const struct request *request)
{
    const struct writes *writes = checks->options.writes;
    size_t bytes = request->body.left;
    if (request->verdicts || !must_check(writes))
        return false;
    if (bytes + sizeof(struct quota_check) > LIMIT_FRAME_BODY_BYTES_MAX ||
        (bytes > QUOTA_CHECKS_SMALL_BYTES && checks->bytes + bytes > QUOTA_CHECKS_BYTES_MAX)) {
        writes_refuse(request, PROTO_STATUS_BUSY);
        return true;
    }
    struct batch *batch = memory_new(sizeof(*batch) + bytes);
    batch->request = *request;
    batch->request.message = (struct buffer){0};
    batch->request.body = wire_reader_of(memcpy(batch->body, request->body.at, bytes), bytes);
    batch->index_min = consensus_raft(writes->consensus)->terms.last_index;
    batch->deadline_ms = loop_now_ms(checks->options.loop) + QUOTA_CHECK_WAIT_MS;
    STAILQ_INSERT_TAIL(&checks->waiting, batch, link);
    checks->bytes += bytes;
    return true;
}

static void return_first(struct quota_checks *checks, const uint8_t *verdicts)
{
    struct batch *batch = pop(checks);
    batch->request.verdicts = verdicts;
    checks->options.on_checked(checks->options.context, batch->request);
    free(batch);
}

static void refuse_first(struct quota_checks *checks)
{
    struct batch *batch = pop(checks);
    writes_refuse(&batch->request, PROTO_STATUS_BUSY);
    free(batch);
}

static void on_reply(void *context, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct quota_checks *checks = context;
    struct quota_checked reply;
    assert(checks->sent_commands); /* so the first batch is still the one that was sent */
    if (bus_is_disconnect(end))
        return_first(checks, NULL);
    else if (end == BUS_REPLIED && type == PROTO_QUOTA_CHECKED &&
             !quota_checked_decode(body, &reply) && reply.verdicts_bytes == checks->sent_commands)
        return_first(checks, reply.verdicts);
    else
        refuse_first(checks);
}

static bool send_first(struct quota_checks *checks)
{
    const struct batch *batch = STAILQ_FIRST(&checks->waiting);
    struct wire_reader body = batch->request.body;
    struct message_list list;
    struct propose_record record;
    struct buffer message = {0};
    (void)propose_decode_any(batch->request.type, &body, &(struct propose_head){0}, &list);
    assert(list.left); /* raftd_on_propose has checked the message */
    checks->sent_commands = list.left;
    quota_check_begin(&message, &(struct quota_check){batch->index_min});
    while (propose_next(&list, &record))
        quota_check_add(&message, &record);
    bool is_sent = !bus_call(feed_storaged(checks->options.writes->feed), PROTO_QUOTA_CHECK,
                             &message, batch->deadline_ms, on_reply, checks);
    buffer_free(&message);
    return is_sent;
}

void quota_checks_flush(struct quota_checks *checks)
{
    while (!quota_checks_are_idle(checks) && !checks->sent_commands)
        if (!consensus_is_leader(checks->options.writes->consensus) || !send_first(checks))
            return_first(checks, NULL);
}
