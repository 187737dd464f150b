#include "httpd/backend/reads/bounds.h"

#include <string.h>

size_t bounds_after_prefix(struct bytes prefix, uint8_t *into)
{
    size_t length = prefix.length;
    while (length > 0 && prefix.bytes[length - 1] == UINT8_MAX)
        length--;
    if (length > 0) {
        memcpy(into, prefix.bytes, length);
        into[length - 1]++;
    }
    return length;
}

/* No key continues `stem`, so the keys from a longer start on are those after this prefix. */
void bounds_shorten(struct scan_open *range, uint8_t space[LIMIT_KEY_BYTES_CAP])
{
    if (range->end_bytes > LIMIT_KEY_BYTES_CAP + 1)
        range->end_bytes = LIMIT_KEY_BYTES_CAP + 1;
    if (range->start_bytes <= LIMIT_KEY_BYTES_CAP)
        return;
    struct bytes stem = {range->start, LIMIT_KEY_BYTES_CAP}, end = {range->end, range->end_bytes};
    struct bytes next = {space, bounds_after_prefix(stem, space)};
    if (next.length && (!end.length || bytes_compare(next, end) < 0)) {
        range->start = next.bytes;
        range->start_bytes = next.length;
    } else { /* it contains no key */
        range->end = stem.bytes;
        range->start_bytes = range->end_bytes = stem.length;
    }
}
