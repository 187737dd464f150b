#include "proto/reads/watch.h"

#include "common/limits.h"
#include "proto/author.h"
#include "proto/format_table.h"
#include "proto/message.h"

#include <string.h>

const struct format watch_format = {
    sizeof(struct watch),
    MEMBERS(MEMBER(watch, from), MEMBER(watch, skip), MEMBER_UP_TO(watch, filter, WATCH_RANGE),
            MEMBER(watch, with_replaced), MEMBER(watch, wait_ms), MEMBER(watch, bytes_soft),
            BLOB(watch, key, 0, LIMIT_KEY_BYTES_CAP), BLOB(watch, end, 0, LIMIT_KEY_BYTES_CAP + 1),
            MEMBER(watch, with_lineage), MEMBER(watch, hides_compacted),
            MEMBER(watch, with_authors))};

bool watch_accepts(const struct watch *watch, const uint8_t *key, size_t key_bytes)
{
    struct bytes changed = {key, key_bytes};
    struct bytes first = {watch->key, watch->key_bytes}, end = {watch->end, watch->end_bytes};
    if (watch->filter == WATCH_RANGE)
        return bytes_compare(changed, first) >= 0 &&
               (!end.length || bytes_compare(changed, end) < 0);
    if (watch->filter == WATCH_NOTHING || key_bytes < watch->key_bytes)
        return false;
    if (watch->filter == WATCH_KEY && key_bytes != watch->key_bytes)
        return false;
    return !watch->key_bytes || !memcmp(key, watch->key, watch->key_bytes);
}

struct watch watch_copy(const struct watch *watch, uint8_t *into)
{
    struct watch copy = *watch;
    copy.key = into;
    copy.end = into + watch->key_bytes;
    if (watch->key_bytes)
        memcpy(into, watch->key, watch->key_bytes);
    if (watch->end_bytes)
        memcpy(into + watch->key_bytes, watch->end, watch->end_bytes);
    return copy;
}

static bool change_is_valid(const void *value)
{
    const struct watch_change *change = value;
    bool is_deletion = change->kind == WATCH_DELETE || change->kind == WATCH_EXPIRE;
    return (change->replaced_revision || !change->replaced_value_bytes) &&
           (change->kind == WATCH_PUT || (is_deletion && !change->value_bytes));
}

UNROLL_MEMBERS(watch_change, MEMBER(watch_change, index), MEMBER(watch_change, ordinal),
               MEMBER(watch_change, kind), MEMBER(watch_change, time_ms),
               MEMBER(watch_change, replaced_revision),
               BLOB(watch_change, key, 1, LIMIT_KEY_BYTES_CAP),
               BLOB(watch_change, value, 0, LIMIT_VALUE_BYTES_CAP),
               BLOB(watch_change, replaced_value, 0, LIMIT_VALUE_BYTES_CAP),
               LINEAGE(watch_change, lineage), LINEAGE(watch_change, replaced_lineage),
               BLOB(watch_change, author, 0, AUTHOR_BYTES_MAX));
static const struct format change_format = {UNROLLED(watch_change), .is_valid = change_is_valid};

const struct format watch_ok_format = {
    sizeof(struct watch_head),
    MEMBERS(MEMBER_UP_TO(watch_head, status, PROTO_STATUS_UNREACHABLE), MEMBER(watch_head, oldest),
            MEMBER(watch_head, applied), MEMBER(watch_head, next), MEMBER(watch_head, next_skip)),
    .record = &change_format};
