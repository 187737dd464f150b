#include "storaged/history/partition.h"

#include "common/crc32c.h"
#include "storaged/history/overlay.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

static struct bytes first_key(const struct part *part)
{
    return (struct bytes){part->first.bytes, part->first.length};
}

/* The last part that begins before the key, or with it unless `is_end`. */
static unsigned search(const struct partition *partition, struct bytes key, bool is_end)
{
    unsigned low = 0;
    for (unsigned high = partition->count; low + 1 < high;) {
        unsigned middle = low + (high - low) / 2;
        if (node_compare(first_key(&partition->parts[middle]), key) < !is_end)
            low = middle;
        else
            high = middle;
    }
    return low;
}

/* ---- the two passes ---- */

/* Reservoir sampling gives every change the same chance, in whichever order the keys were written. */
static void sample(struct partition *partition, const struct change *change)
{
    uint64_t slot = ++partition->seen;
    partition->seen_bytes += overlay_bytes_for(change);
    if (slot < partition->count_max)
        partition->count++;
    else
        slot = 1 + crc32c((uint32_t)slot, change->key.bytes, change->key.length) % slot;
    if (slot >= partition->count_max)
        return;
    struct buffer *first = &partition->parts[slot].first;
    partition->bytes -= first->capacity;
    first->length = 0;
    buffer_append(first, change->key.bytes, change->key.length);
    partition->bytes += first->capacity;
}

static int compare_parts(const void *a, const void *b)
{
    return node_compare(first_key(a), first_key(b));
}

/* With fewer parts, the changes of each are nearer to each other, and share more pages. */
static void end_sample(struct partition *partition)
{
    struct part *parts = partition->parts;
    unsigned count =
        (unsigned)MIN(partition->seen_bytes / partition->part_bytes + 1, partition->count);
    qsort(parts + 1, partition->count - 1, sizeof(*parts), compare_parts);
    for (unsigned i = 1; i < count; i++) {
        struct part *chosen = &parts[i * partition->count / count], unused = parts[i];
        parts[i] = *chosen;
        *chosen = unused;
    }
    for (; partition->count > count; partition->count--) {
        partition->bytes -= parts[partition->count - 1].first.capacity;
        buffer_free(&parts[partition->count - 1].first);
    }
    partition->is_sampled = true;
    partition->read = (struct partition_place){.log = span_log_begin(&partition->span)};
    for (unsigned i = 0; i < count; i++)
        parts[i].last = partition->read;
}

/* `read` is the place before the change, and `after` follows it. */
static void list(struct partition *partition, const struct change *change,
                 struct partition_place after)
{
    struct part *part = &partition->parts[search(partition, change->key, false)];
    uint64_t skipped = partition->read.changes - part->last.changes;
    if (part->is_dropped)
        return;
    partition->bytes -= part->changes.capacity;
    if (skipped <= PART_SKIPPED_MAX &&
        partition->read.bytes - part->last.bytes <= PART_SKIPPED_BYTES_MAX) {
        change_put_number(&part->changes, skipped);
    } else {
        change_put_number(&part->changes, PART_JUMPS + change->revision - part->last.log.revision);
        change_put_number(&part->changes, change->ordinal);
    }
    partition->bytes += part->changes.capacity;
    part->last = after;
}

unsigned part_next(const struct part *part, size_t *offset, struct log_position *at)
{
    struct wire_reader reader =
        wire_reader_of(part->changes.bytes + *offset, part->changes.length - *offset);
    uint64_t number = change_get_number(&reader);
    if (number >= PART_JUMPS)
        *at = (struct log_position){at->revision + number - PART_JUMPS,
                                    (uint32_t)change_get_number(&reader) - 1};
    *offset = part->changes.length - reader.left;
    return (unsigned)MIN(number, PART_JUMPS);
}

int partition_read(struct partition *partition, const struct view *view, unsigned changes,
                   uint64_t *read_count)
{
    struct change_cursor cursor;
    struct change change;
    struct partition_place *read = &partition->read;
    int code = change_cursor_seek(&cursor, view, read->log.revision, read->log.ordinal);
    for (; !code && changes && !(code = change_cursor_next(&cursor, &change)); changes--) {
        size_t bytes = change.key.length + (change.old_value.bytes ? change.old_value.length : 0);
        struct partition_place after = {
            {change.revision, change.ordinal}, read->changes + 1, read->bytes + bytes};
        bool is_needed = span_may_need(&partition->span, &change);
        if (is_needed && partition->is_sampled)
            list(partition, &change, after);
        else if (is_needed)
            sample(partition, &change);
        *read = after;
        ++*read_count;
    }
    if (code != CURSOR_END)
        return code ? code : -EAGAIN;
    if (partition->is_sampled)
        return 0;
    end_sample(partition);
    return -EAGAIN;
}

/* ---- parts ---- */

static unsigned part_at_beginning(const struct partition *partition, const struct span *span)
{
    if (span->is_reverse && !span->end.length)
        return partition->count - 1;
    return search(partition, bound_bytes(span->is_reverse ? &span->end : &span->start),
                  span->is_reverse);
}

bool partition_covers(const struct partition *partition, const struct span *span)
{
    return span_covers_beginning(&partition->span, span) &&
           !partition->parts[part_at_beginning(partition, span)].is_dropped;
}

const struct part *partition_cut(const struct partition *partition, struct span *span)
{
    unsigned i = part_at_beginning(partition, span);
    const struct part *part = &partition->parts[i];
    struct span own = partition->span;
    if (i > 0)
        bound_set(&own.start, first_key(part));
    if (i + 1 < partition->count)
        bound_set(&own.end, first_key(part + 1));
    if (bound_starts_earlier(&span->start, &own.start))
        span->start = own.start;
    if (bound_ends_earlier(&own.end, &span->end))
        span->end = own.end;
    return part;
}

/* ---- memory ---- */

struct partition *partition_new(const struct span *span, unsigned parts_max, size_t part_bytes)
{
    size_t bytes = sizeof(struct partition) + parts_max * sizeof(struct part);
    struct partition *partition = memory_new_zeroed(1, bytes);
    *partition = (struct partition){.span = *span,
                                    .bytes = bytes,
                                    .read.log = span_log_begin(span),
                                    .part_bytes = part_bytes,
                                    .count = 1,
                                    .count_max = parts_max};
    return partition;
}

void partition_shrink(struct partition *partition)
{
    unsigned kept = (partition->count - partition->dropped_count) / 2;
    for (unsigned i = kept; i < partition->count; i++) {
        struct part *part =
            &partition->parts[partition->span.is_reverse ? partition->count - 1 - i : i];
        partition->bytes -= part->changes.capacity;
        buffer_free(&part->changes);
        part->is_dropped = true;
    }
    partition->dropped_count = partition->count - kept;
}

void partition_free(struct partition *partition)
{
    for (unsigned i = 0; i < partition->count; i++) {
        buffer_free(&partition->parts[i].first);
        buffer_free(&partition->parts[i].changes);
    }
    free(partition);
}
