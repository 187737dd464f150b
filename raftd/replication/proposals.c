#include "raftd/replication/proposals.h"

#include "common/buffer.h"
#include "common/clock.h"
#include "common/file.h"
#include "common/limits.h"
#include "common/sizing.h"
#include "proto/message.h"
#include "proto/raft/apply.h"
#include "raftd/replication/backlog.h"
#include "raftd/replication/result_space.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/queue.h>

/* The results that fit into a frame if the rest of the batch has none. */
#define RESULTS_BYTES_MAX (LIMIT_FRAME_BODY_BYTES_MAX - 32u * LIMIT_BATCH_RECORDS_MAX)

struct proposal {
    TAILQ_ENTRY(proposal) link;
    struct bus_route route;
    uint64_t first_index, last_index; /* of the accepted commands */
    uint64_t next_index;              /* the first of them without a result */
    size_t body_bytes;
    struct buffer result; /* the answer, which grows as entries are applied */
    struct backlog_steps steps;
    uint64_t sent_ms;            /* to storaged, for the first time; 0: it is not committed */
    uint32_t count, count_ended; /* of all commands; how many are in `result` */
    bool is_listed;              /* by proposals_list_calls */
    uint8_t refusals[];          /* for each command: its status, or OK if it was accepted */
};

struct proposals {
    struct consensus *consensus;
    TAILQ_HEAD(, proposal) waiting;
    uint64_t bytes;          /* of all waiting batches: at most SIZING_UNCOMMITTED_BYTES */
    uint64_t answered_index; /* as storaged reported it last */
    uint16_t store_health;
    struct backlog backlog;
    struct result_space result_space;
};

struct proposals *proposals_new(struct consensus *consensus)
{
    struct proposals *proposals = memory_new_zeroed(1, sizeof(*proposals));
    proposals->consensus = consensus;
    TAILQ_INIT(&proposals->waiting);
    return proposals;
}

static void proposal_free(struct proposals *proposals, struct proposal *proposal)
{
    backlog_remove(&proposals->backlog, proposal->steps);
    buffer_free(&proposal->result);
    free(proposal);
}

static void proposals_drop(struct proposals *proposals, struct proposal *proposal)
{
    TAILQ_REMOVE(&proposals->waiting, proposal, link);
    proposals->bytes -= proposal->body_bytes;
    proposal_free(proposals, proposal);
}

void proposals_free(struct proposals *proposals)
{
    while (!proposals_is_empty(proposals))
        proposals_drop(proposals, TAILQ_FIRST(&proposals->waiting));
    free(proposals);
}

bool proposals_is_empty(const struct proposals *proposals)
{
    return TAILQ_EMPTY(&proposals->waiting);
}

/* A command that has a refusal of its own keeps it. */
static void refuse_all(const struct bus_route *route, uint32_t count, const uint8_t *refusals,
                       uint16_t status, const struct leader_hint *hint)
{
    struct buffer result = {0};
    result_begin(&result, &(struct result_head){*hint});
    for (uint32_t i = 0; i < count; i++)
        result_add_refusal(&result, refusals && refusals[i] ? refusals[i] : status);
    bus_reply(route, PROTO_RESULT, &result);
    buffer_free(&result);
}

void proposals_refuse(const struct bus_route *route, uint32_t count, uint16_t status,
                      const struct leader_hint *hint)
{
    refuse_all(route, count, NULL, status, hint);
}

static uint16_t status_of_outcome(enum raft_outcome outcome, const struct leader_hint *hint)
{
    if (outcome == RAFT_NOT_LEADER && hint->id[0])
        return PROTO_STATUS_NOT_LEADER;
    return outcome == RAFT_BUSY ? PROTO_STATUS_BUSY : PROTO_STATUS_UNAVAILABLE;
}

/* ---- disk space ---- */

/* OK, or the status with which commands that let the store grow are refused. The free space of the
 * disk is checked only if many bytes are not applied yet, because this is a system call. */
static uint16_t growth_status(const struct proposals *proposals, size_t body_bytes)
{
    uint64_t pending = proposals->bytes + body_bytes, free_bytes;
    if (!consensus_is_leader(proposals->consensus))
        return PROTO_STATUS_OK; /* the proposal is refused for that reason */
    if (proposals->store_health == PROTO_STATUS_NO_SPACE ||
        log_is_disk_full(consensus_log(proposals->consensus)))
        return PROTO_STATUS_NO_SPACE;
    if (pending <= LIMIT_DISK_TIGHT_UNCOMMITTED_BYTES ||
        file_free_bytes("log.space", ".", &free_bytes))
        return PROTO_STATUS_OK;
    /* In the log, and in pages of the store. */
    if (free_bytes >= LIMIT_DISK_TIGHT_BYTES + 3 * pending)
        return PROTO_STATUS_OK;
    if (proposals->bytes > 0)
        return PROTO_STATUS_BUSY;
    return free_bytes >= LIMIT_DISK_RESERVE_BYTES + 3 * pending ? PROTO_STATUS_OK
                                                                : PROTO_STATUS_NO_SPACE;
}

static bool fits_reserve(struct proposals *proposals, struct bytes command, bool is_checked)
{
    return proposals->store_health != PROTO_STATUS_NO_SPACE ||
           result_space_admit(&proposals->result_space, command, is_checked,
                              consensus_raft(proposals->consensus)->terms.last_index);
}

/* ---- proposing ---- */

static struct backlog_batch batch_of(const struct proposals *proposals,
                                     const struct bus_route *route)
{
    const struct proposal *first = TAILQ_FIRST(&proposals->waiting);
    uint64_t now_ms = clock_monotonic_ms(), sent_ms = first ? first->sent_ms : 0;
    return (struct backlog_batch){
        .route = route, .now_ms = now_ms, .behind_ms = sent_ms ? now_ms - sent_ms : 0};
}

/* Puts the accepted commands into `commands`, which has space for the whole batch. */
static struct proposal *proposal_new(struct proposals *proposals, const struct bus_route *route,
                                     struct message_list list, size_t body_bytes,
                                     const uint8_t *verdicts, struct bytes *commands,
                                     uint32_t *ret_accepted)
{
    struct proposal *proposal = memory_new_zeroed(1, sizeof(*proposal) + list.left);
    struct backlog_batch batch = batch_of(proposals, route);
    uint16_t growth = growth_status(proposals, body_bytes);
    bool is_leader = consensus_is_leader(proposals->consensus);
    struct propose_record record;
    proposal->route = *route;
    proposal->body_bytes = body_bytes;
    proposal->count = list.left;
    *ret_accepted = 0;
    for (uint32_t i = 0; propose_next(&list, &record); i++) {
        struct bytes command = {record.command, record.command_bytes};
        if (verdicts && verdicts[i] != PROTO_STATUS_OK)
            proposal->refusals[i] = growth == PROTO_STATUS_NO_SPACE ? (uint8_t)growth : verdicts[i];
        else if (growth != PROTO_STATUS_OK &&
                 !(record.may_use_reserve && fits_reserve(proposals, command, verdicts != NULL)))
            proposal->refusals[i] = (uint8_t)growth;
        else if (is_leader && !backlog_admit(&proposals->backlog, &batch, command))
            proposal->refusals[i] = PROTO_STATUS_BUSY;
        else
            commands[(*ret_accepted)++] = command;
    }
    proposal->steps = batch.steps;
    result_begin(&proposal->result, NULL);
    return proposal;
}

static void proposals_wait(struct proposals *proposals, struct proposal *proposal,
                           uint64_t first_index, uint32_t count)
{
    proposal->first_index = proposal->next_index = first_index;
    proposal->last_index = first_index + count - 1;
    TAILQ_INSERT_TAIL(&proposals->waiting, proposal, link);
    proposals->bytes += proposal->body_bytes;
}

/* Returns OK, or the status with which the whole batch is refused. */
static uint16_t proposals_propose(struct proposals *proposals, struct proposal *proposal,
                                  const struct bytes *commands, uint32_t count,
                                  const struct leader_hint *hint)
{
    enum raft_outcome outcome = RAFT_BUSY;
    uint64_t first_index = 0;
    /* An ENTRY_CLOCK may precede the commands. */
    uint64_t log_bytes = proposal->body_bytes + (count + 1ull) * (RECORD_HEADER_BYTES + 8ull);
    if (!count)
        return proposal->refusals[0];
    if (consensus_is_leader(proposals->consensus) &&
        !log_has_space(consensus_log(proposals->consensus), log_bytes))
        return PROTO_STATUS_NO_SPACE;
    if (proposals->bytes + proposal->body_bytes <= sizing_of(SIZING_UNCOMMITTED_BYTES))
        outcome = consensus_propose(proposals->consensus, commands, count, &first_index);
    if (outcome != RAFT_DONE)
        return status_of_outcome(outcome, hint);
    proposals_wait(proposals, proposal, first_index, count);
    return PROTO_STATUS_OK;
}

void proposals_propose_batch(struct proposals *proposals, const struct bus_route *route,
                             struct message_list list, size_t body_bytes, const uint8_t *verdicts,
                             const struct leader_hint *hint)
{
    struct bytes *commands = memory_new(list.left * sizeof(*commands));
    uint32_t accepted;
    struct proposal *proposal =
        proposal_new(proposals, route, list, body_bytes, verdicts, commands, &accepted);
    uint16_t status = proposals_propose(proposals, proposal, commands, accepted, hint);
    if (status != PROTO_STATUS_OK) {
        refuse_all(route, list.left, proposal->refusals, status, hint);
        proposal_free(proposals, proposal);
    }
    free(commands);
}

/* ---- results ---- */

static void proposal_end_refused(struct proposal *proposal)
{
    while (proposal->count_ended < proposal->count && proposal->refusals[proposal->count_ended])
        result_add_refusal(&proposal->result, proposal->refusals[proposal->count_ended++]);
}

static void proposal_end_one(struct proposal *proposal, const struct result_record *record)
{
    proposal_end_refused(proposal);
    if (proposal->result.length + record->result_bytes <= RESULTS_BYTES_MAX)
        result_add(&proposal->result, record);
    else /* the result is larger than the proposer allowed */
        result_add(&proposal->result,
                   &(struct result_record){.status = PROTO_STATUS_UNKNOWN, .index = record->index});
    proposal->count_ended++;
    proposal->next_index = record->index + 1;
    proposal_end_refused(proposal);
}

static void proposals_add(struct proposals *proposals, const struct result_record *record)
{
    struct proposal *proposal = TAILQ_FIRST(&proposals->waiting);
    if (!proposal || record->index < proposal->next_index)
        return; /* no batch waits for this entry: it is a time or a configuration, it is older
                   than this process, or storaged has applied it again after a restart */
    assert(record->index == proposal->next_index);
    bool is_answered = proposal->is_listed && proposal->last_index <= proposals->answered_index;
    if (is_answered)
        proposal->next_index++;
    else
        proposal_end_one(proposal, record);
    if (record->index < proposal->last_index)
        return;
    if (!is_answered)
        bus_reply(&proposal->route, PROTO_RESULT, &proposal->result);
    proposals_drop(proposals, proposal);
}

static bool has_refused_commands(const struct proposal *proposal)
{
    return proposal->last_index - proposal->first_index + 1 < proposal->count;
}

/* Batches before `first` are in an APPLY_AND_ANSWER in flight, so their flags must not change. */
void proposals_list_calls(struct proposals *proposals, uint64_t first, uint64_t last,
                          struct buffer *calls)
{
    waiting_calls_begin(calls);
    for (struct proposal *proposal = TAILQ_FIRST(&proposals->waiting);
         proposal && proposal->last_index <= last; proposal = TAILQ_NEXT(proposal, link)) {
        if (proposal->last_index < first)
            continue;
        if (!proposal->sent_ms)
            proposal->sent_ms = clock_monotonic_ms();
        struct waiting_call call = {.front = bus_route_name(&proposal->route),
                                    .correlation = proposal->route.correlation,
                                    .first_index = proposal->first_index,
                                    .count = proposal->count};
        proposal->is_listed =
            call.front && proposal->first_index >= first && !has_refused_commands(proposal);
        if (proposal->is_listed)
            waiting_calls_add(calls, &call);
    }
}

void proposals_on_answered(struct proposals *proposals, uint64_t index)
{
    proposals->answered_index = index;
}

void proposals_on_applied(struct proposals *proposals, uint64_t index, const uint8_t *result,
                          size_t result_bytes)
{
    struct result_record record = {
        .status = PROTO_STATUS_OK, .index = index, .result = result, .result_bytes = result_bytes};
    proposals_add(proposals, &record);
}

void proposals_on_skipped(struct proposals *proposals, uint64_t index)
{
    const struct proposal *first;
    while ((first = TAILQ_FIRST(&proposals->waiting)) && first->next_index <= index) {
        struct result_record record = {.status = PROTO_STATUS_UNKNOWN, .index = first->next_index};
        proposals_add(proposals, &record);
    }
}

void proposals_on_store_health(struct proposals *proposals, uint16_t health)
{
    proposals->store_health = health;
    if (health != PROTO_STATUS_NO_SPACE || !consensus_is_leader(proposals->consensus))
        proposals->result_space = (struct result_space){0};
}

void proposals_on_store_status(struct proposals *proposals, const struct store_status *status)
{
    result_space_on_status(&proposals->result_space, status);
}

bool proposals_lack_result_space(const struct proposals *proposals)
{
    return result_space_is_used_up(&proposals->result_space);
}

/* Another leader has replaced the entries on this node, but a later leader may still have them. So
 * the outcome of all commands without a result is unknown. */
static void proposal_end_unknown(struct proposal *proposal)
{
    while (proposal->next_index <= proposal->last_index)
        proposal_end_one(proposal, &(struct result_record){.status = PROTO_STATUS_UNKNOWN,
                                                           .index = proposal->next_index});
    bus_reply(&proposal->route, PROTO_RESULT, &proposal->result);
}

void proposals_on_truncated(struct proposals *proposals, uint64_t index)
{
    for (struct proposal *proposal = TAILQ_FIRST(&proposals->waiting), *next; proposal;
         proposal = next) {
        next = TAILQ_NEXT(proposal, link);
        if (proposal->last_index < index)
            continue;
        proposal_end_unknown(proposal);
        proposals_drop(proposals, proposal);
    }
}
