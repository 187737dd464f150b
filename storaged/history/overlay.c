#include "storaged/history/overlay.h"

#include "common/buffer.h"
#include "common/sizing.h"
#include "storaged/history/past.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

/* Changes that one step reads at most. Adding a key takes as long as reading ADD_CHANGES. */
#define STEP_CHANGES 512u
#define ADD_CHANGES 8u
/* Without the key, but with malloc's header and the place in the list. */
#define ENTRY_BYTES (sizeof(struct overlay_key) + 32)

static bool is_one_key(const struct span *span)
{
    return !span->is_growth && span->end.length == span->start.length + 1 &&
           span->end.bytes[span->start.length] == 0 &&
           !memcmp(span->start.bytes, span->end.bytes, span->start.length);
}

/* ---- memory ---- */

static size_t copied_bytes(const struct change *change)
{
    struct bytes value = change->old_value;
    return value.bytes && value.length <= OVERLAY_VALUE_BYTES_MAX ? value.length : 0;
}

size_t overlay_bytes_for(const struct change *change)
{
    return ENTRY_BYTES + change->key.length + copied_bytes(change);
}

static size_t bytes_of(const struct overlay *overlay)
{
    return overlay->keys.entries * ENTRY_BYTES + overlay->keys.bytes;
}

static void overlay_free(struct overlay *overlay)
{
    struct overlays *overlays = overlay->owner;
    TAILQ_REMOVE(&overlays->list, overlay, link);
    overlays->unused_count--;
    overlays->bytes -= bytes_of(overlay);
    key_list_free(&overlay->keys);
    if (overlay->partition && !--overlay->partition->users) {
        overlays->bytes -= overlay->partition->bytes;
        partition_free(overlay->partition);
    }
    free(overlay);
}

/* The parts are smaller than the overlay has become, because they differ in size. */
static void begin_partition(struct overlay *overlay)
{
    struct overlays *overlays = overlay->owner;
    size_t part_bytes =
        MIN(bytes_of(overlay) / 3 * 2, overlays->all_bytes_max / OVERLAY_PARTS_IN_MEMORY_MIN);
    overlays->bytes -= bytes_of(overlay);
    key_list_free(&overlay->keys);
    overlay->read.log = span_log_begin(&overlay->span);
    overlay->scouted_changes = 0;
    overlay->partition = partition_new(&overlay->span, overlays->parts_max, part_bytes);
    overlay->partition->users = 1;
    overlays->bytes += overlay->partition->bytes;
}

static void drop_farther_half(struct overlay *overlay)
{
    struct key_list *keys = &overlay->keys;
    struct span *span = &overlay->span;
    size_t bytes = bytes_of(overlay);
    key_list_remove_half(keys, span->is_reverse);
    overlay->owner->bytes -= bytes - bytes_of(overlay);
    if (span->is_reverse)
        bound_set(&span->start, key_list_first_from(keys, (struct bytes){0}).entry->key);
    else
        bound_set_after(&span->end, key_list_last_before(keys, (struct bytes){0}).entry->key);
}

/* The size of the overlay or of its partition, whichever is larger and can shrink; 0: neither can. */
static size_t shrinkable_bytes(const struct overlay *overlay)
{
    const struct partition *partition = overlay->partition;
    bool has_parts =
        partition && partition->is_sampled && partition->dropped_count < partition->count;
    return MAX(overlay->keys.count > 1 ? bytes_of(overlay) : 0, has_parts ? partition->bytes : 0);
}

static void shrink(struct overlay *overlay)
{
    struct partition *partition = overlay->partition;
    if (!partition) {
        begin_partition(overlay);
    } else if (overlay->keys.count > 1 && shrinkable_bytes(overlay) == bytes_of(overlay)) {
        drop_farther_half(overlay);
    } else {
        overlay->owner->bytes -= partition->bytes;
        partition_shrink(partition);
        overlay->owner->bytes += partition->bytes;
    }
}

/* NULL: none can shrink. */
static struct overlay *find_largest(const struct overlays *overlays)
{
    struct overlay *overlay, *largest = NULL;
    size_t bytes = overlays->each_bytes_min;
    TAILQ_FOREACH(overlay, &overlays->list, link)
    {
        if (shrinkable_bytes(overlay) > bytes) {
            largest = overlay;
            bytes = shrinkable_bytes(overlay);
        }
    }
    return largest;
}

/* A page of a list may cross the end of a part. Further parts only save work if the range is read again,
 * as when etcdd has measured a response and then sends it. */
static bool is_spare(const struct overlay *overlay)
{
    return overlay->partition && overlay->partition->users > 2;
}

/* nullptr: no such overlay is unused. */
static struct overlay *find_least_recent(const struct overlays *overlays, bool must_be_spare)
{
    struct overlay *overlay = TAILQ_FIRST(&overlays->list);
    while (overlay && (overlay->users || (must_be_spare && !is_spare(overlay))))
        overlay = TAILQ_NEXT(overlay, link);
    return overlay;
}

/* A range is read again from its beginning. If a list freed its own least recently used part, that would
 * always be the next one needed. So it frees the nearest part before its previous one instead. */
static struct overlay *find_spare(const struct overlay *grown)
{
    struct overlay *overlay, *found = find_least_recent(grown->owner, true);
    ptrdiff_t nearest = PTRDIFF_MAX;
    if (!found || found->partition != grown->partition || !grown->part)
        return found;
    TAILQ_FOREACH(overlay, &grown->owner->list, link)
    {
        if (overlay->users || overlay->partition != grown->partition || !overlay->part)
            continue;
        ptrdiff_t behind = (grown->part - overlay->part) * (grown->span.is_reverse ? -1 : 1);
        if (behind > 1 && behind < nearest) {
            nearest = behind;
            found = overlay;
        }
    }
    return found;
}

/* An unused overlay is mostly that of a list between two pages. If it were freed, lists would take turns
 * in reading the whole log for each page. So all get an equal share. */
static void limit_memory(struct overlay *grown)
{
    struct overlays *overlays = grown->owner;
    if (shrinkable_bytes(grown) > overlays->each_bytes_max)
        shrink(grown);
    while (overlays->bytes > overlays->all_bytes_max) {
        struct overlay *unused = find_spare(grown);
        struct overlay *largest = unused ? nullptr : find_largest(overlays);
        if (largest)
            shrink(largest);
        else if (unused || (unused = find_least_recent(overlays, false)))
            overlay_free(unused);
        else
            return;
    }
}

/* ---- collecting ---- */

static void note_growth(struct key_growth *growth, const struct change *change)
{
    size_t bytes = change->old_revision ? change->key.length + change->old_value.length : 0;
    key_growth_settle(growth, bytes);
    if (!change->old_revision) /* what others have added was deleted */
        growth->bytes = 0;
    growth->last_author_id = change->author_id;
    growth->bytes_before = (uint32_t)bytes;
}

static void add(struct overlay *overlay, const struct change *change)
{
    struct bytes value = {change->old_value.bytes,
                          overlay->span.is_growth ? 0 : copied_bytes(change)};
    struct overlay_key *added = memory_new(sizeof(*added) + change->key.length + value.length);
    *added = (struct overlay_key){.entry = {{added->bytes, change->key.length}, value.length},
                                  .revision = change->revision,
                                  .ordinal = change->ordinal,
                                  .old_value_bytes = (uint32_t)change->old_value.length,
                                  .old_revision = change->old_revision,
                                  .old_lineage = change->old_lineage};
    if (overlay->span.is_growth) {
        added->growth = (struct key_growth){.bytes_before = UINT32_MAX};
        note_growth(&added->growth, change);
    }
    memcpy(added->bytes, change->key.bytes, change->key.length);
    if (value.length)
        memcpy(added->bytes + change->key.length, value.bytes, value.length);
    key_list_insert(&overlay->keys, &added->entry);
    overlay->owner->bytes += ENTRY_BYTES + change->key.length + value.length;
    limit_memory(overlay);
}

/* Returns the work, in changes. The revision of the replaced record mostly tells without a search that
 * the change is the first one of its key. */
static unsigned take(struct overlay *overlay, const struct change *change)
{
    const struct span *span = &overlay->span;
    if (!span_may_need(span, change))
        return 0;
    bool is_first = !span->is_growth && change->old_revision && change->old_revision <= span->at;
    struct key_entry *known = is_first ? nullptr : key_list_find(&overlay->keys, change->key);
    if (known && !span->is_growth)
        return 0;
    if (known)
        note_growth(&((struct overlay_key *)known)->growth, change);
    else
        add(overlay, change);
    return ADD_CHANGES;
}

/* One key needs only one change. Returns 0 if it was found or does not exist, or PAST_IS_UNKNOWN. */
static int find_one_key(struct overlay *overlay, const struct view *view)
{
    struct change change;
    struct tree_record current;
    if (overlay->keys.entries)
        return 0;
    if (overlay->read.log.ordinal)
        return PAST_IS_UNKNOWN;
    unsigned cost = 0;
    int code = past_find(view, bound_bytes(&overlay->span.start), overlay->span.at, &change,
                         &current, &cost);
    if (!code)
        add(overlay, &change);
    return code == PAST_IS_CURRENT ? 0 : code;
}

/* Lists the new changes of all parts. When the partition is complete for the first time, the overlay gets
 * its part, whose pages no scout has named yet. */
static int update_partition(struct overlay *overlay, const struct view *view)
{
    struct overlays *overlays = overlay->owner;
    struct partition *partition = overlay->partition;
    overlays->bytes -= partition->bytes;
    int code = partition_read(partition, view, STEP_CHANGES, &overlays->changes_read);
    overlays->bytes += partition->bytes;
    limit_memory(overlay);
    if (code || overlay->part)
        return code;
    overlay->part = partition_cut(partition, &overlay->span);
    return -EAGAIN;
}

static bool follows_part(const struct overlay *overlay)
{
    return overlay->part && !overlay->part->is_dropped;
}

/* Reads the next change that may concern the overlay, and moves *at, also if that fails. The cursor must be
 * at that place, unless *cost is 0. */
static int read_next(const struct overlay *overlay, const struct view *view,
                     struct change_cursor *cursor, struct overlay_place *at, unsigned *cost,
                     struct change *ret_change)
{
    if (follows_part(overlay) && at->part_offset == overlay->part->changes.length)
        return CURSOR_END;
    unsigned skipped =
        follows_part(overlay) ? part_next(overlay->part, &at->part_offset, &at->log) : 0;
    bool jumps = skipped == PART_JUMPS;
    int code =
        jumps || !*cost ? change_cursor_seek(cursor, view, at->log.revision, at->log.ordinal) : 0;
    *cost += jumps ? PAST_SEEK_COST : 1 + skipped / 2;
    if (!code)
        code = change_cursor_skip(cursor, jumps ? 0 : skipped, ret_change);
    if (!code)
        at->log = (struct log_position){ret_change->revision, ret_change->ordinal};
    return code;
}

/* Reads the changes since the last call. Returns -EAGAIN if there are more. */
static int collect(struct overlay *overlay, const struct view *view)
{
    struct change_cursor cursor;
    struct change change;
    const struct partition *partition = overlay->partition;
    bool is_one = is_one_key(&overlay->span);
    int code = is_one ? find_one_key(overlay, view) : PAST_IS_UNKNOWN;
    if (code != PAST_IS_UNKNOWN)
        return code;
    code = partition ? update_partition(overlay, view) : 0;
    for (unsigned cost = 0; !code && cost < STEP_CHANGES && overlay->partition == partition;) {
        struct overlay_place at = overlay->read;
        code = read_next(overlay, view, &cursor, &at, &cost, &change);
        if (code)
            break;
        overlay->read = at;
        overlay->scouted_changes -= overlay->scouted_changes > 0;
        overlay->owner->changes_read++;
        cost += take(overlay, &change);
        if (is_one && overlay->keys.entries)
            return 0;
    }
    return code ? (code == CURSOR_END ? 0 : code) : -EAGAIN;
}

/* ---- users ---- */

/* The one that reaches farthest, or NULL. */
static struct overlay *find(const struct overlays *overlays, const struct span *span)
{
    struct overlay *overlay, *best = NULL;
    TAILQ_FOREACH(overlay, &overlays->list, link)
    {
        if (overlay->is_shared && !span->is_growth && span_covers_beginning(&overlay->span, span) &&
            is_one_key(&overlay->span) == is_one_key(span) &&
            (!best || span_outlasts(&overlay->span, &best->span)))
            best = overlay;
    }
    return best;
}

/* `last` is the previous overlay of the scan, or nullptr. */
static struct partition *find_partition(const struct overlays *overlays, const struct span *span,
                                        const struct overlay *last)
{
    struct overlay *overlay;
    TAILQ_FOREACH(overlay, &overlays->list, link)
    {
        if ((overlay == last || (overlay->is_shared && !span->is_growth)) && overlay->part &&
            partition_covers(overlay->partition, span))
            return overlay->partition;
    }
    return nullptr;
}

/* The overlay of a single key is mostly cheap to make, and must not displace others. It is shared only
 * if it needs a long search, which the next call then continues. */
static struct overlay *hold(struct overlays *overlays, const struct span *span,
                            const struct overlay *last)
{
    struct overlay *overlay = find(overlays, span);
    if (overlay) {
        overlays->unused_count -= !overlay->users++;
        return overlay;
    }
    struct partition *partition = is_one_key(span) ? nullptr : find_partition(overlays, span, last);
    overlay = memory_new(sizeof(*overlay));
    *overlay = (struct overlay){.span = *span,
                                .owner = overlays,
                                .users = 1,
                                .is_shared = !is_one_key(span) && !span->is_growth,
                                .read.log = span_log_begin(span),
                                .partition = partition};
    TAILQ_INSERT_TAIL(&overlays->list, overlay, link);
    if (partition)
        partition->users++;
    return overlay;
}

/* An overlay that was made for this span always keeps its beginning, so every scan makes progress. */
int overlay_prepare(struct overlays *overlays, struct overlay **held, const struct span *span,
                    const struct view *view)
{
    struct overlay *last = *held;
    if (!last || !span_covers_beginning(&last->span, span)) {
        *held = hold(overlays, span, last);
        overlay_release(&last);
    }
    int code = collect(*held, view);
    if (code == -EAGAIN && is_one_key(span))
        (*held)->is_shared = true;
    return code;
}

/* Returns whether find_one_key makes it unnecessary to read the log. */
static bool scout_one_key(const struct overlay *overlay, const struct span *span,
                          const struct view *view)
{
    struct change change;
    struct tree_record record;
    unsigned cost = 0;
    if (overlay && (overlay->keys.entries || overlay->read.log.ordinal))
        return overlay->keys.entries;
    int code = past_find(view, bound_bytes(&span->start), span->at, &change, &record, &cost);
    if (!code)
        (void)past_load(view, change.revision, change.ordinal, &record);
    return code != PAST_IS_UNKNOWN;
}

/* Returns whether the step will get to the end of the partition and of the part. After a missing page, it
 * goes on from a nearby place, to name many pages at once. */
static bool scout_part(const struct overlay *overlay, const struct view *view)
{
    struct change_cursor cursor;
    struct change change;
    struct log_position listed = overlay->partition->read.log;
    struct overlay_place at = overlay->read;
    if (change_log_scout(view, &listed, STEP_CHANGES, (struct bytes){}) >= STEP_CHANGES ||
        !overlay->part)
        return false;
    for (unsigned all = 0, cost = 0; follows_part(overlay);) {
        if (all + cost >= STEP_CHANGES)
            return false;
        int code = read_next(overlay, view, &cursor, &at, &cost, &change);
        if (code == CURSOR_END)
            break;
        all += ADD_CHANGES + (code ? cost : 0);
        cost = code ? 0 : cost;
    }
    return true;
}

/* A step that adds keys reads far fewer changes than it may, so one scout serves several steps. */
bool overlay_scout(const struct overlays *overlays, struct overlay **held, const struct span *span,
                   const struct view *view)
{
    if (!*held || !span_covers_beginning(&(*held)->span, span))
        *held = find(overlays, span);
    struct overlay *overlay = *held;
    struct log_position first = span_log_begin(span);
    if (is_one_key(span) && scout_one_key(overlay, span, view))
        return true;
    if (!overlay)
        return change_log_scout(view, &first, STEP_CHANGES, (struct bytes){0}) < STEP_CHANGES;
    if (overlay->partition && !scout_part(overlay, view))
        return false;
    if (follows_part(overlay))
        return true;
    if (!overlay->scouted_changes)
        overlay->scouted = overlay->read.log;
    if (overlay->scouted_changes < STEP_CHANGES)
        overlay->scouted_changes +=
            change_log_scout(view, &overlay->scouted, STEP_CHANGES, (struct bytes){0});
    return overlay->scouted_changes < STEP_CHANGES;
}

void overlay_release(struct overlay **held)
{
    struct overlay *overlay = *held;
    *held = NULL;
    if (!overlay || --overlay->users)
        return;
    struct overlays *overlays = overlay->owner;
    overlays->unused_count++;
    if (!overlay->is_shared) {
        overlay_free(overlay);
        return;
    }
    TAILQ_REMOVE(&overlays->list, overlay, link);
    TAILQ_INSERT_TAIL(&overlays->list, overlay, link);
    if (overlays->unused_count > OVERLAYS_UNUSED_MAX)
        overlay_free(find_least_recent(overlays, false));
}

void overlays_init(struct overlays *overlays)
{
    *overlays = (struct overlays){.each_bytes_min = OVERLAY_BYTES_MIN,
                                  .each_bytes_max = OVERLAY_BYTES_MAX,
                                  .all_bytes_max = sizing_of(SIZING_HISTORY_INDEX_BYTES),
                                  .parts_max = OVERLAY_PARTS};
    TAILQ_INIT(&overlays->list);
}

void overlays_forget(struct overlays *overlays)
{
    struct overlay *overlay = TAILQ_FIRST(&overlays->list), *next;
    for (; overlay; overlay = next) {
        next = TAILQ_NEXT(overlay, link);
        overlay->is_shared = false;
        if (!overlay->users)
            overlay_free(overlay);
    }
}
