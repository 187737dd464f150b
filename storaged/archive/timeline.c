#include "storaged/archive/timeline.h"

#include "storaged/archive/archive.h"

#include <sys/param.h>

uint64_t timeline_stamp_of(const struct apply_entry *entry)
{
    return entry->kind == ENTRY_CLOCK && entry->data_bytes == 8 ? wire_load_u64(entry->data) : 0;
}

static void set_latest(struct timeline *timeline)
{
    timeline->latest = timeline->index;
    timeline->latest_change = timeline->change_index;
    timeline->before_ms = timeline->greatest_ms;
}

/* The following entries were written at this time, or with `is_limit` not after it. */
static void add_time(struct timeline *timeline, uint64_t time_ms, bool is_limit)
{
    bool is_behind = time_ms + TIMELINE_TOLERANCE_MS < timeline->greatest_ms;
    if (is_behind)
        timeline->set_back_ms = MAX(timeline->set_back_ms, timeline->greatest_ms - time_ms);
    timeline->is_earlier = time_ms <= timeline->wanted_ms;
    timeline->is_certain = timeline->is_earlier && !is_behind;
    if (timeline->later_ms &&
        (timeline->is_earlier || time_ms + TIMELINE_TOLERANCE_MS < timeline->later_ms)) {
        timeline->later_ms = 0;
        set_latest(timeline);
    }
    if (!timeline->later_ms && !timeline->is_earlier && !is_limit)
        timeline->later_ms = time_ms;
}

static void add_entry(struct timeline *timeline, uint64_t index, bool is_change)
{
    timeline->index = index;
    if (is_change)
        timeline->change_index = index;
    if (!timeline->later_ms)
        set_latest(timeline);
    if (timeline->is_earlier)
        timeline->likely = index;
    if (timeline->is_certain) {
        timeline->has_earliest = true;
        timeline->earliest = index;
    }
}

/* A repeated time is about right if the block was written just afterwards. In a later block, it only
 * shows that the clocks were set back by an unknown amount. */
static void add_stamp(struct timeline *timeline, uint64_t stamp_ms, uint64_t written_ms)
{
    bool is_repeated = stamp_ms == timeline->stamp_ms;
    bool is_ahead = written_ms + TIMELINE_TOLERANCE_MS < stamp_ms;
    bool is_late = written_ms > stamp_ms + ARCHIVE_WAIT_MS + TIMELINE_TOLERANCE_MS;
    uint64_t time_ms = stamp_ms;
    if (is_repeated && is_ahead)
        time_ms = written_ms;
    else if (is_repeated && is_late)
        time_ms -= MIN(stamp_ms, TIMELINE_TOLERANCE_MS + 1);
    if (time_ms != stamp_ms)
        timeline->greatest_ms = MAX(timeline->greatest_ms, stamp_ms);
    add_time(timeline, time_ms, time_ms != stamp_ms);
    timeline->greatest_ms = MAX(timeline->greatest_ms, stamp_ms);
    timeline->stamp_ms = stamp_ms;
}

/* The time of a base copy may be that of its last change of a key, so it contradicts nothing. */
void timeline_begin_range(struct timeline *timeline, uint64_t index, uint64_t time_ms)
{
    add_time(timeline, MAX(time_ms, timeline->greatest_ms), false);
    add_entry(timeline, index, true);
}

void timeline_add_block(struct timeline *timeline, struct archive_block block)
{
    struct apply_entry entry;
    for (uint64_t index = block.first_index; apply_next(&block.entries, &entry); index++) {
        uint64_t stamp_ms = timeline_stamp_of(&entry);
        if (index <= timeline->index)
            continue;
        if (stamp_ms)
            add_stamp(timeline, stamp_ms, block.time_ms);
        add_entry(timeline, index, entry.kind != ENTRY_CLOCK);
    }
}

/* Undated entries do not matter if they are enclosed by two times that hardly differ. */
bool timeline_is_exact(const struct timeline *timeline)
{
    bool is_enclosed = timeline->later_ms && timeline->before_ms <= timeline->wanted_ms &&
                       timeline->later_ms <= timeline->before_ms + TIMELINE_TOLERANCE_MS;
    return timeline->has_earliest && (timeline->latest_change <= timeline->earliest || is_enclosed);
}
