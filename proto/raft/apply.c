#include "proto/raft/apply.h"

#include "proto/format_table.h"
#include "proto/message.h"
#include "proto/raft/propose.h"

static bool entry_is_valid(const void *value)
{
    const struct apply_entry *entry = value;
    return entry->kind != ENTRY_CONFIGURATION || entry->data_bytes <= LIMIT_CONFIGURATION_BYTES_MAX;
}

UNROLL_MEMBERS(apply_entry, MEMBER_UP_TO(apply_entry, term, LIMIT_RAFT_STORED_MAX),
               KIND(apply_entry, kind, ENTRY_COMMAND, ENTRY_CONFIGURATION),
               BLOB(apply_entry, data, 0, PROPOSE_BLOB_BYTES_MAX));
const struct format apply_entry_format = {UNROLLED(apply_entry), .is_valid = entry_is_valid};

const struct format apply_format = {
    sizeof(struct apply_head),
    MEMBERS(MEMBER_FROM_TO(apply_head, first_index, 1, LIMIT_RAFT_STORED_MAX)),
    .record = &apply_entry_format};

uint16_t apply_version_min(const uint8_t *configuration, size_t bytes)
{
    struct wire_reader reader = wire_reader_of(configuration, bytes);
    size_t length;
    for (uint32_t members = wire_get_u32(&reader); members > 0 && !reader.failed; members--) {
        (void)wire_get_bytes(&reader, 9); /* its number, and whether it is a voter */
        for (unsigned text = 0; text < 3; text++)
            (void)wire_get_blob(&reader, bytes, &length);
    }
    return reader.left && !reader.failed ? wire_get_u16(&reader) : 0;
}

static const struct format applied_result_format = {
    sizeof(struct applied_result),
    MEMBERS(BLOB(applied_result, result, 0, PROPOSE_BLOB_BYTES_MAX))};

/* Both structs begin with an applied_head. */
static bool head_is_valid(const void *value)
{
    const struct applied_head *head = value;
    return head->durable_index <= head->applied_index;
}

/* The members of an applied_head. */
#define APPLIED_HEAD(type, prefix)                                                                 \
    MEMBER_UP_TO(type, prefix status, PROTO_STATUS_NO_SPACE),                                      \
        MEMBER_UP_TO(type, prefix applied_index, LIMIT_RAFT_STORED_MAX),                           \
        MEMBER_UP_TO(type, prefix durable_index, LIMIT_RAFT_STORED_MAX),                           \
        MEMBER_UP_TO(type, prefix health, PROTO_STATUS_NO_SPACE), MEMBER(type, prefix state_hash), \
        MEMBER_UP_TO(type, prefix mark_index, LIMIT_RAFT_STORED_MAX),                              \
        MEMBER(type, prefix mark_hash)

const struct format applied_format = {sizeof(struct applied_head),
                                      MEMBERS(APPLIED_HEAD(applied_head, )),
                                      .record = &applied_result_format, .is_valid = head_is_valid};

static const struct format waiting_call_format = {
    sizeof(struct waiting_call),
    MEMBERS(MEMBER_NOT_EMPTY(waiting_call, front), MEMBER_NOT_EMPTY(waiting_call, correlation),
            MEMBER_FROM_TO(waiting_call, first_index, 1, LIMIT_RAFT_STORED_MAX),
            MEMBER_NOT_EMPTY(waiting_call, count))};

const struct format waiting_calls_format = {0, NO_MEMBERS, .record = &waiting_call_format};

const struct format apply_and_answer_format = {
    sizeof(struct apply_and_answer_head),
    MEMBERS(MEMBER_FROM_TO(apply_and_answer_head, first_index, 1, LIMIT_RAFT_STORED_MAX),
            BLOB(apply_and_answer_head, calls, 0, LIMIT_FRAME_BODY_BYTES_MAX)),
    .record = &apply_entry_format};

const struct format applied_and_answered_format = {
    sizeof(struct applied_and_answered_head),
    MEMBERS(APPLIED_HEAD(applied_and_answered_head, applied.),
            MEMBER_UP_TO(applied_and_answered_head, answered_index, LIMIT_RAFT_STORED_MAX)),
    .record = &applied_result_format, .is_valid = head_is_valid};

const struct format call_result_format = {
    sizeof(struct call_result),
    MEMBERS(MEMBER_NOT_EMPTY(call_result, correlation), REST(call_result, result, 0))};
