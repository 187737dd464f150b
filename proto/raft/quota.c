#include "proto/raft/quota.h"

#include "proto/format_table.h"
#include "proto/message.h"

const struct format quota_state_format = {sizeof(uint64_t), MEMBERS(NUMBER_UP_TO(1))};

const struct format quota_check_format = {sizeof(struct quota_check),
                                          MEMBERS(MEMBER(quota_check, index_min)),
                                          .record = &propose_record_format};

static bool has_only_verdicts(const void *value)
{
    const struct quota_checked *checked = value;
    for (size_t i = 0; i < checked->verdicts_bytes; i++) {
        uint8_t each = checked->verdicts[i];
        if (each != PROTO_STATUS_OK && each != PROTO_STATUS_OVER_QUOTA && each != PROTO_STATUS_BUSY)
            return false;
    }
    return true;
}

const struct format quota_checked_format = {
    sizeof(struct quota_checked),
    MEMBERS(BLOB(quota_checked, verdicts, 0, LIMIT_BATCH_RECORDS_MAX)),
    .is_valid = has_only_verdicts};
