#include "proto/commands/lease.h"

#include "proto/commands/envelope.h"
#include "proto/format_table.h"

/* ---- commands ---- */

const struct format lease_grant_format = {
    sizeof(struct lease_grant),
    MEMBERS(TAG(COMMAND_GRANT_LEASE),
            MEMBER_FROM_TO(lease_grant, ttl_ms, LIMIT_TTL_MS_MIN, LIMIT_TTL_MS_MAX))};

const struct format lease_grant_as_format = {
    sizeof(struct lease_grant_as),
    MEMBERS(TAG(COMMAND_GRANT_LEASE_AS),
            MEMBER_FROM_TO(lease_grant_as, ttl_ms, LIMIT_TTL_MS_MIN, LIMIT_TTL_MS_MAX),
            MEMBER_NOT_EMPTY(lease_grant_as, id))};

const struct format lease_revoke_format = {
    sizeof(struct lease_revoke),
    MEMBERS(TAG(COMMAND_REVOKE_LEASE), MEMBER(lease_revoke, id), MEMBER(lease_revoke, is_expired))};

uint64_t lease_named_by(struct bytes entry)
{
    struct envelope envelope;
    struct bytes command = envelope_content(envelope_decode(entry, &envelope));
    uint8_t operation = command_operation_of(command);
    struct lease_grant_as grant;
    struct lease_revoke revoke;
    if (operation == COMMAND_GRANT_LEASE_AS)
        return lease_grant_as_decode(command.bytes, command.length, &grant) ? 0 : grant.id;
    if (operation == COMMAND_REVOKE_LEASE)
        return lease_revoke_decode(command.bytes, command.length, &revoke) ? 0 : revoke.id;
    return 0;
}

static bool deadlines_are_whole(const void *value)
{
    return ((const struct save_deadlines *)value)->deadlines_bytes % LEASE_DEADLINE_BYTES == 0;
}

const struct format save_deadlines_format = {
    sizeof(struct save_deadlines),
    MEMBERS(TAG(COMMAND_SAVE_DEADLINES), MEMBER(save_deadlines, clock_ms),
            MEMBER(save_deadlines, applied_index),
            BLOB(save_deadlines, deadlines, 0, (LEASE_DEADLINES_MAX * LEASE_DEADLINE_BYTES))),
    .is_valid = deadlines_are_whole};

const struct format clear_deadline_format = {
    sizeof(struct clear_deadline),
    MEMBERS(TAG(COMMAND_CLEAR_DEADLINE), MEMBER(clear_deadline, id))};

/* ---- messages ---- */

/* The members of a lease_request in a struct that is one, or contains one. */
#define LEASE_REQUEST(type, in)                                                                    \
    KIND(type, in action, LEASE_SHOW, LEASE_LEAVE), MEMBER(type, in id), MEMBER(type, in token),   \
        COPY(type, in lock)

static bool request_is_valid(const void *value)
{
    const struct lease_request *request = value;
    return request->action == LEASE_SHOW || !request->lock_bytes;
}

const struct format lease_format = {sizeof(struct lease_request),
                                    MEMBERS(LEASE_REQUEST(lease_request, )),
                                    .is_valid = request_is_valid};

static bool use_is_valid(const void *value)
{
    return request_is_valid(&((const struct lease_use *)value)->request);
}

const struct format lease_use_format = {sizeof(struct lease_use),
                                        MEMBERS(MEMBER(lease_use, leadership),
                                                MEMBER(lease_use, index_min),
                                                LEASE_REQUEST(lease_use, request.)),
                                        .is_valid = use_is_valid};

static const struct format key_format = {sizeof(struct lease_key),
                                         MEMBERS(BLOB(lease_key, key, 0, LIMIT_KEY_BYTES_CAP))};

const struct format lease_ok_format = {
    sizeof(struct lease_reply),
    MEMBERS(MEMBER(lease_reply, status), MEMBER(lease_reply, ttl_ms),
            MEMBER(lease_reply, remaining_ms), MEMBER(lease_reply, fence),
            MEMBER(lease_reply, keys_count)),
    .record = &key_format};

const struct format lease_poll_format = {
    sizeof(struct lease_poll),
    MEMBERS(MEMBER(lease_poll, leadership), MEMBER(lease_poll, index_min),
            MEMBER(lease_poll, may_save), MEMBER(lease_poll, key_budget))};
