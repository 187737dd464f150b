#include "proto/raft/renewal.h"

#include "proto/format_table.h"
#include "proto/message.h"

static const struct format renew_record_format = {
    sizeof(struct renew_record), MEMBERS(MEMBER(renew_record, id), MEMBER(renew_record, token))};

const struct format renew_format = {sizeof(struct renew_head),
                                    MEMBERS(MEMBER(renew_head, clears_deadlines)),
                                    .record = &renew_record_format};

static bool use_is_valid(const void *value)
{
    const struct renew_use *use = value;
    struct wire_reader body = wire_reader_of(use->renew, use->renew_bytes);
    struct renew_head head;
    struct message_list list;
    return !renew_decode(&body, &head, &list);
}

const struct format renew_use_format = {
    sizeof(struct renew_use),
    MEMBERS(MEMBER(renew_use, leadership), MEMBER(renew_use, index_min), REST(renew_use, renew, 0)),
    .is_valid = use_is_valid};

static const struct format renewed_record_format = {
    sizeof(struct renewed_record),
    MEMBERS(MEMBER_UP_TO(renewed_record, status, PROTO_STATUS_MAX), MEMBER(renewed_record, ttl_ms),
            MEMBER(renewed_record, fence), MEMBER(renewed_record, keys_count))};

const struct format renewed_format = {sizeof(struct renewed_head),
                                      MEMBERS(MEMBER_UP_TO(renewed_head, status, PROTO_STATUS_MAX)),
                                      .record = &renewed_record_format};

const struct format lease_due_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

const struct format barrier_format = {
    sizeof(struct barrier),
    MEMBERS(MEMBER(barrier, number), KIND(barrier, state, BARRIER_ASKED, BARRIER_PASSED))};
