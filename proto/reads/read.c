#include "proto/reads/read.h"

#include "common/limits.h"
#include "proto/format_table.h"
#include "proto/message.h"

static const struct format key_format = {
    sizeof(struct read_key),
    MEMBERS(BLOB(read_key, key, 1, LIMIT_KEY_BYTES_CAP), MEMBER(read_key, at))};

const struct format read_format = {sizeof(struct read_head),
                                   MEMBERS(MEMBER(read_head, index_min), MEMBER(read_head, wait_ms),
                                           MEMBER(read_head, with_lineage),
                                           MEMBER(read_head, only_cached)),
                                   .record = &key_format};

static const struct format record_format = {
    sizeof(struct read_record),
    MEMBERS(MEMBER_UP_TO(read_record, status, PROTO_STATUS_NO_SPACE), MEMBER(read_record, revision),
            BLOB(read_record, value, 0, LIMIT_VALUE_BYTES_CAP), LINEAGE(read_record, lineage))};

const struct format read_ok_format = {
    sizeof(struct read_ok_head),
    MEMBERS(MEMBER(read_ok_head, applied_index), MEMBER(read_ok_head, knows_at)),
    .record = &record_format};
