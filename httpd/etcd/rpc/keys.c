#include "httpd/etcd/rpc/keys.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/reads/bounds.h"

bool keys_are_one(struct bytes range_end)
{
    return !range_end.length;
}

bool keys_are_open_ended(struct bytes range_end)
{
    return range_end.length == 1 && !range_end.bytes[0];
}

struct scan_open keys_range(struct bytes key, struct bytes range_end)
{
    return (struct scan_open){.start = key.bytes,
                              .start_bytes = key.length,
                              .end = range_end.bytes,
                              .end_bytes = keys_are_open_ended(range_end) ? 0 : range_end.length};
}

bool keys_contain(struct bytes key, struct bytes range_end, struct bytes other)
{
    if (keys_are_one(range_end))
        return !bytes_compare(key, other);
    return bytes_compare(other, key) >= 0 &&
           (keys_are_open_ended(range_end) || bytes_compare(other, range_end) < 0);
}

void keys_shorten(struct bytes *key, struct bytes *range_end, uint8_t space[LIMIT_KEY_BYTES_CAP])
{
    if (key->length <= LIMIT_KEY_BYTES_CAP && range_end->length <= LIMIT_KEY_BYTES_CAP)
        return;
    if (key->length > LIMIT_KEY_BYTES_CAP && keys_are_one(*range_end))
        *range_end = *key;
    struct scan_open range = keys_range(*key, *range_end);
    bounds_shorten(&range, space);
    *key = (struct bytes){range.start, range.start_bytes};
    if (range.end_bytes)
        *range_end = (struct bytes){range.end, range.end_bytes};
}

const struct etcd_error *keys_check_access(struct request *request, uint8_t right, struct bytes key,
                                           struct bytes range_end)
{
    struct problem problem;
    if (keys_are_one(range_end))
        return access_check_key(request, right, key.bytes, key.length, &problem)
                   ? &etcd_no_permission
                   : NULL;
    struct scan_open range = keys_range(key, range_end);
    return access_check_range(request, right, &range, &problem) ? &etcd_no_permission : NULL;
}
