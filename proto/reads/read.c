#include "proto/reads/read.h"

#include "common/limits.h"
#include "proto/format_table.h"
#include "proto/message.h"

UNROLL_MEMBERS(read_key, BLOB(read_key, key, 1, LIMIT_KEY_BYTES_CAP), MEMBER(read_key, at));
static const struct format key_format = {UNROLLED(read_key)};

const struct format read_format = {sizeof(struct read_head),
                                   MEMBERS(MEMBER(read_head, index_min), MEMBER(read_head, wait_ms),
                                           MEMBER(read_head, with_lineage),
                                           MEMBER(read_head, only_cached)),
                                   .record = &key_format};

UNROLL_MEMBERS(read_record, MEMBER_UP_TO(read_record, status, PROTO_STATUS_NO_SPACE),
               MEMBER(read_record, revision), BLOB(read_record, value, 0, LIMIT_VALUE_BYTES_CAP),
               LINEAGE(read_record, lineage));
static const struct format record_format = {UNROLLED(read_record)};

const struct format read_ok_format = {
    sizeof(struct read_ok_head),
    MEMBERS(MEMBER(read_ok_head, applied_index), MEMBER(read_ok_head, knows_at)),
    .record = &record_format};
