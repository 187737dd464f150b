#include "proto/status/availability.h"

#include "proto/format_table.h"

const struct format availability_format = {
    sizeof(struct availability_call),
    MEMBERS(MEMBER(availability_call, known_version), MEMBER(availability_call, must_forward))};

static bool reply_is_valid(const void *value)
{
    const struct availability_reply *reply = value;
    return reply->proofs.hashes_bytes % AVAILABILITY_PROOF_BYTES == 0;
}

const struct format availability_ok_format = {
    sizeof(struct availability_reply),
    MEMBERS(MEMBER(availability_reply, version),
            MEMBER_UP_TO(availability_reply, state.kind, AVAILABILITY_KIND_MAX),
            MEMBER(availability_reply, state.reason.text), COPY(availability_reply, proofs.hashes),
            MEMBER(availability_reply, state.reason.code),
            MEMBER(availability_reply, state.has_doubt), MEMBER(availability_reply, ailment.code),
            MEMBER(availability_reply, ailment.text),
            MEMBER_UP_TO(availability_reply, others, OTHERS_MAY_SERVE),
            MEMBER(availability_reply, conditions)),
    .is_valid = reply_is_valid};

const struct format node_state_format = {
    sizeof(struct node_state),
    MEMBERS(MEMBER(node_state, cluster), MEMBER(node_state, term),
            MEMBER(node_state, applied_index), MEMBER(node_state, is_full),
            MEMBER(node_state, version_min), MEMBER(node_state, key_budget),
            MEMBER(node_state, is_behind), MEMBER(node_state, member_id),
            MEMBER(node_state, stays_learner), MEMBER(node_state, acknowledged_index),
            MEMBER(node_state, short_key_budget))};

const char *availability_name(unsigned kind)
{
    static const char *const names[] = {
        [AVAILABILITY_UNKNOWN] = "unknown",   [AVAILABILITY_WAITING] = "waiting",
        [AVAILABILITY_LEARNING] = "learning", [AVAILABILITY_MEMBER] = "member",
        [AVAILABILITY_REMOVED] = "removed",   [AVAILABILITY_DISPLACED] = "displaced",
    };
    return kind <= AVAILABILITY_KIND_MAX ? names[kind] : "unknown";
}
