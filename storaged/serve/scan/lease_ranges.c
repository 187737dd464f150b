#include "storaged/serve/scan/scan.h"

#include "storaged/store/leases.h"
#include "storaged/store/system.h"

static void prepend(struct range_bound *bound, const struct system_key *prefix)
{
    memmove(bound->bytes + prefix->length, bound->bytes, bound->length);
    memcpy(bound->bytes, prefix->bytes, prefix->length);
    bound->length = (uint16_t)(bound->length + prefix->length);
}

static size_t move_below(struct range *range, const struct system_key *prefix)
{
    if (!range->span.end.length) {
        range->span.end.length = LIMIT_KEY_BYTES_CAP + 1;
        memset(range->span.end.bytes, 0xff, range->span.end.length);
    }
    prepend(&range->span.start, prefix);
    prepend(&range->span.end, prefix);
    range->tree = TREE_SYSTEM;
    return prefix->length;
}

static size_t init_leases(struct range *range, const struct scan_open *open)
{
    struct system_key prefix = system_key_of('L', NULL, NULL);
    size_t after_bytes = open->after_bytes == sizeof(uint64_t) ? open->after_bytes : 0;
    range_init(range, &(struct scan_open){.after = open->after, .after_bytes = after_bytes});
    return move_below(range, &prefix);
}

size_t lease_ranges_init(struct scan *scan, const struct scan_open *open)
{
    struct range *range = &scan->range;
    struct bytes own;
    if (open->flags & SCAN_LEASES)
        return init_leases(range, open);
    struct system_key prefix = system_key_of('K', &open->lease, NULL);
    scan->lacks_range = leases_own_key(scan->store, open->lease, &own) < 0;
    range_init(range, open);
    if (!own.length || !bound_is_from(own, &range->span.start) ||
        !bound_is_before(own, &range->span.end))
        return move_below(range, &prefix);
    bound_set(&range->span.start, own);
    bound_set_after(&range->span.end, own);
    return 0;
}
