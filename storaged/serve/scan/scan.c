#include "storaged/serve/scan/scan.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

static const struct scan_kind *kind_of(const struct scan_open *open)
{
    if (open->flags & SCAN_VERSIONS)
        return &scan_of_versions;
    if (open->usage.depth)
        return &scan_of_usage;
    return open->flags & SCAN_COUNT_ONLY ? &scan_of_counts : &scan_of_records;
}

static void free_state(struct scan *scan)
{
    if (scan->kind && scan->kind->free)
        scan->kind->free(scan);
    free(scan->state);
}

static void set_kind(struct scan *scan, const struct scan_open *open)
{
    free_state(scan);
    scan->keys_max = open->keys_max ? open->keys_max : UINT64_MAX;
    scan->counts_rest = open->flags & SCAN_COUNT_ALL;
    scan->kind = kind_of(open);
    scan->state = memory_new_zeroed(1, scan->kind->state_bytes);
    if (scan->kind->open)
        scan->kind->open(scan, open);
}

void scan_begin(struct scan *scan, const struct scan_open *open)
{
    range_free(&scan->range);
    scan->keys = scan->prefix_bytes = 0;
    scan->has_more = scan->is_open = scan->lacks_range = false;
    scan->is_of_leases = open->flags & SCAN_LEASES || open->lease;
    if (scan->is_of_leases)
        scan->prefix_bytes = lease_ranges_init(scan, open);
    else
        range_init(&scan->range, open);
    if (open->is_time) {
        scan->range.span.at = 0;
        scan->search.time_ms = open->flags & SCAN_VERSIONS ? 0 : open->at;
    }
    text_search_init(&scan->text, (struct bytes){open->search, open->search_bytes});
    set_kind(scan, open);
}

void scan_free(struct scan *scan)
{
    range_free(&scan->range);
    free_state(scan);
}

bool scan_is_past(const struct scan *scan)
{
    return scan->range.span.at || scan->search.time_ms;
}

bool scan_needs_time(const struct scan *scan)
{
    return scan->search.time_ms && !scan->range.span.at;
}

int scan_count_rest(struct scan *scan)
{
    const struct scan_kind *before = scan->kind;
    bool is_revision = !scan->is_of_leases && !scan->is_in_entry;
    set_kind(scan, &(struct scan_open){.flags = SCAN_COUNT_ONLY});
    assert(scan->kind->view == before->view && scan->kind->view_of_past == before->view_of_past);
    return range_count_rest(&scan->range, is_revision ? &scan->cache->ranges : NULL);
}

int scan_open_range(struct scan *scan)
{
    struct range *range = &scan->range;
    if (scan->is_open) {
        assert(range->cursor.view == scan->view);
        return 0;
    }
    if (range->span.at && range->span.at < scan->compacted) {
        range->oldest = scan->compacted;
        return -ERANGE;
    }
    scan->is_open = !scan_is_past(scan);
    return range_open(range, scan->view, &scan->cache->ranges);
}

bool scan_scout_range(const struct scan *scan, const struct view *view, struct scout_range *reach)
{
    if (!scan_needs_time(scan))
        return range_scout(&scan->range, view, &scan->cache->ranges, scan->is_open, reach);
    change_search_scout(scan->search, view);
    return false;
}
