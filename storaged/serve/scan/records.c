/* The kind of scan that sends keys and folders, with their values or the sizes of these. */
#include "storaged/serve/scan/scan.h"

#include "storaged/store/lineage.h"
#include "storaged/store/scouts.h"

struct records {
    bool has_values, sizes_only, with_lineage;
    struct lineages lineages; /* of the view of this step */
};

static void records_open(struct scan *scan, const struct scan_open *open)
{
    struct records *records = scan->state;
    records->has_values = !scan->is_of_leases && !(open->flags & SCAN_KEYS_ONLY);
    records->sizes_only = open->pins && open->sizes_only;
    records->with_lineage = open->with_lineage && !scan->is_of_leases;
}

static bool loads_values(const struct records *records)
{
    return records->has_values && !records->sizes_only;
}

static int add(struct scan *scan, struct tree_record *record, struct buffer *chunk)
{
    struct records *records = scan->state;
    bool needs_value = record->revision && loads_values(records);
    /* A text search has already loaded the value. */
    bool copies_value = needs_value && record->is_plain && !record->value.bytes;
    int code = needs_value && !copies_value ? range_load(&scan->range, record) : 0;
    struct scan_record line = {.revision = record->revision,
                               .key = record->key.bytes + scan->prefix_bytes,
                               .key_bytes = record->key.length - scan->prefix_bytes,
                               .value = copies_value ? format_gap : record->value.bytes,
                               .value_bytes = records->has_values ? record->value.length : 0};
    uint8_t size[4];
    if (records->sizes_only) {
        wire_store_u32(size, (uint32_t)line.value_bytes);
        line.value = size;
        line.value_bytes = sizeof(size);
    }
    if (records->with_lineage && scan->range.is_old)
        line.lineage = lineage_of_replaced(scan->range.next_changed->old_lineage, record->revision);
    else if (records->with_lineage && !code)
        code = lineage_read(&records->lineages, record, &line.lineage);
    if (!code && copies_value)
        return range_copy_value(&scan->range,
                                format_add_with_gap(chunk, &scan_chunk_format, &line));
    if (!code)
        scan_chunk_add(chunk, &line);
    if (loads_values(records))
        pager_release_value(view_pager(scan->view), record->value.bytes);
    return code;
}

static int records_step(struct scan *scan, struct buffer *chunk)
{
    struct records *records = scan->state;
    int code = scan_open_range(scan);
    if (!code && records->with_lineage)
        records->lineages = lineages_of_view(scan->view);
    return code ? code : scan_walk(scan, add, chunk);
}

static void records_scout(const struct scan *scan, const struct view *view)
{
    const struct records *records = scan->state;
    struct scout_range reach = scan_walk_reach(scan, loads_values(records));
    if (scan_scout_range(scan, view, &reach) && records->with_lineage)
        scouts_lineages(&view_state(view)->trees[TREE_SYSTEM], reach);
}

const struct scan_kind scan_of_records = {.view = SCAN_VIEW_ON_DEMAND,
                                          .view_of_past = SCAN_VIEW_OF_STEP,
                                          .state_bytes = sizeof(struct records),
                                          .open = records_open,
                                          .step = records_step,
                                          .scout = records_scout};
