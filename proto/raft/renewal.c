#include "proto/raft/renewal.h"

#include "proto/format_table.h"
#include "proto/message.h"

static const struct format renew_record_format = {
    sizeof(struct renew_record), MEMBERS(MEMBER(renew_record, id), MEMBER(renew_record, token))};

const struct format renew_format = {sizeof(struct renew_head),
                                    MEMBERS(MEMBER(renew_head, clears_deadlines)),
                                    .record = &renew_record_format};

static const struct format key_record_format = {
    sizeof(struct renew_record),
    MEMBERS(BLOB(renew_record, key, 1, LIMIT_KEY_BYTES_CAP), MEMBER(renew_record, token),
            MEMBER(renew_record, only_shows))};

const struct format renew_keys_format = {sizeof(struct renew_head),
                                         MEMBERS(MEMBER(renew_head, clears_deadlines)),
                                         .record = &key_record_format};

static bool contains(const struct renew_use *use, const struct format *format)
{
    struct wire_reader body = wire_reader_of(use->renew, use->renew_bytes);
    return !format_decode_list(&body, format, &(struct renew_head){}, &(struct message_list){});
}

static bool has_leases(const void *use)
{
    return contains(use, &renew_format);
}

static bool has_keys(const void *use)
{
    return contains(use, &renew_keys_format);
}

#define USE_MEMBERS                                                                                \
    MEMBERS(MEMBER(renew_use, leadership), MEMBER(renew_use, index_min), REST(renew_use, renew, 0))
const struct format renew_use_format = {sizeof(struct renew_use), USE_MEMBERS,
                                        .is_valid = has_leases};
const struct format renew_keys_use_format = {sizeof(struct renew_use), USE_MEMBERS,
                                             .is_valid = has_keys};

static const struct format renewed_record_format = {
    sizeof(struct renewed_record),
    MEMBERS(MEMBER_UP_TO(renewed_record, status, PROTO_STATUS_MAX), MEMBER(renewed_record, ttl_ms),
            MEMBER(renewed_record, fence), MEMBER(renewed_record, keys_count))};

const struct format renewed_format = {sizeof(struct renewed_head),
                                      MEMBERS(MEMBER_UP_TO(renewed_head, status, PROTO_STATUS_MAX)),
                                      .record = &renewed_record_format};

static const struct format key_result_format = {
    sizeof(struct renewed_record),
    MEMBERS(MEMBER_UP_TO(renewed_record, status, PROTO_STATUS_MAX), MEMBER(renewed_record, ttl_ms),
            MEMBER(renewed_record, remaining_ms), MEMBER(renewed_record, revision),
            MEMBER(renewed_record, lease), MEMBER(renewed_record, is_own))};

const struct format keys_renewed_format = {
    sizeof(struct renewed_head), MEMBERS(MEMBER_UP_TO(renewed_head, status, PROTO_STATUS_MAX)),
    .record = &key_result_format};

const struct renew_messages *renew_messages_of(uint16_t type)
{
    static const struct renew_messages all[] = {
        {PROTO_RENEW, PROTO_RENEW_USE, PROTO_RENEWED, &renew_format, &renew_use_format,
         &renewed_format},
        {PROTO_RENEW_KEYS, PROTO_RENEW_KEYS_USE, PROTO_KEYS_RENEWED, &renew_keys_format,
         &renew_keys_use_format, &keys_renewed_format},
    };
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++)
        if (type == all[i].call || type == all[i].use)
            return &all[i];
    return nullptr;
}

const struct format lease_due_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(UINT64_MAX))};

const struct format barrier_format = {
    sizeof(struct barrier),
    MEMBERS(MEMBER(barrier, number), KIND(barrier, state, BARRIER_ASKED, BARRIER_PASSED))};
