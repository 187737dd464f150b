#include "storaged/history/overlay.h"

#include "common/buffer.h"
#include "common/sizing.h"
#include "storaged/history/past.h"

#include <errno.h>
#include <stdlib.h>

/* Changes that one step reads at most. Adding a key takes as long as reading ADD_CHANGES. */
#define STEP_CHANGES 512u
#define ADD_CHANGES 8u
/* Without the key, but with malloc's header and the place in the list. */
#define ENTRY_BYTES (sizeof(struct overlay_key) + 32)

/* ---- spans ---- */

bool span_outlasts(const struct span *span, const struct span *part)
{
    return span->is_reverse ? bound_starts_earlier(&span->start, &part->start)
                            : bound_ends_earlier(&part->end, &span->end);
}

static bool covers_beginning(const struct span *part, const struct span *span)
{
    if (part->at != span->at || part->at_changes != span->at_changes ||
        part->is_reverse != span->is_reverse)
        return false;
    if (span->is_reverse)
        return !bound_ends_earlier(&part->end, &span->end) &&
               bound_is_before(bound_bytes(&part->start), &span->end);
    return !bound_starts_earlier(&span->start, &part->start) &&
           bound_is_before(bound_bytes(&span->start), &part->end);
}

static bool is_one_key(const struct span *span)
{
    return !span->is_growth && span->end.length == span->start.length + 1 &&
           span->end.bytes[span->start.length] == 0 &&
           !memcmp(span->start.bytes, span->end.bytes, span->start.length);
}

/* ---- memory ---- */

static size_t bytes_of(const struct overlay *overlay)
{
    return overlay->keys.entries * ENTRY_BYTES + overlay->keys.key_bytes;
}

static void overlay_free(struct overlay *overlay)
{
    struct overlays *overlays = overlay->owner;
    TAILQ_REMOVE(&overlays->list, overlay, link);
    overlays->unused_count--;
    overlays->bytes -= bytes_of(overlay);
    key_list_free(&overlay->keys);
    free(overlay);
}

static void drop_farther_half(struct overlay *overlay)
{
    struct key_list *keys = &overlay->keys;
    struct span *span = &overlay->span;
    size_t bytes = bytes_of(overlay);
    key_list_remove_half(keys, span->is_reverse);
    overlay->owner->bytes -= bytes - bytes_of(overlay);
    if (span->is_reverse)
        bound_set(&span->start, key_list_first_from(keys, (struct bytes){0})->key);
    else
        bound_set_after(&span->end, key_list_last_before(keys, (struct bytes){0})->key);
}

/* NULL: none can shrink. */
static struct overlay *find_largest(const struct overlays *overlays)
{
    struct overlay *overlay, *largest = NULL;
    size_t bytes = overlays->each_bytes_min;
    TAILQ_FOREACH(overlay, &overlays->list, link)
    {
        if (bytes_of(overlay) > bytes && overlay->keys.count > 1) {
            largest = overlay;
            bytes = bytes_of(overlay);
        }
    }
    return largest;
}

static void free_least_recent(struct overlays *overlays)
{
    struct overlay *overlay = TAILQ_FIRST(&overlays->list);
    while (overlay->users)
        overlay = TAILQ_NEXT(overlay, link);
    overlay_free(overlay);
}

/* An unused overlay is mostly that of a list between two pages. If it were freed, lists would take turns
 * in reading the whole log for each page. So all get an equal share. */
static void limit_memory(struct overlay *grown)
{
    struct overlays *overlays = grown->owner;
    if (bytes_of(grown) > overlays->each_bytes_max && grown->keys.count > 1)
        drop_farther_half(grown);
    if (overlays->bytes <= overlays->all_bytes_max)
        return;
    struct overlay *largest = find_largest(overlays);
    if (largest)
        drop_farther_half(largest);
    else if (overlays->unused_count)
        free_least_recent(overlays);
}

/* ---- collecting ---- */

static void note_growth(struct key_growth *growth, const struct change *change)
{
    size_t bytes = change->old_revision ? change->key.length + change->old_value.length : 0;
    key_growth_settle(growth, bytes);
    growth->last_author_id = change->author_id;
    growth->bytes_before = (uint32_t)bytes;
}

static void add(struct overlay *overlay, const struct change *change)
{
    struct overlay_key *added = memory_new(sizeof(*added) + change->key.length);
    *added = (struct overlay_key){.entry.key = {added->bytes, change->key.length},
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
    key_list_insert(&overlay->keys, &added->entry);
    overlay->owner->bytes += ENTRY_BYTES + change->key.length;
    limit_memory(overlay);
}

/* Whether it is the first change of a key in the span. The revision of the replaced record mostly
 * tells this without a search. */
static bool is_first(const struct overlay *overlay, const struct change *change)
{
    const struct span *span = &overlay->span;
    if (change->old_revision > span->at + (span->at_changes > 0) ||
        !bound_is_before(change->key, &span->end) || !bound_is_from(change->key, &span->start))
        return false;
    return (change->old_revision && change->old_revision <= span->at) ||
           !key_list_find(&overlay->keys, change->key);
}

/* Every change of a key counts, not only the first. Returns the work, in changes. */
static unsigned add_growth(struct overlay *overlay, const struct change *change)
{
    const struct span *span = &overlay->span;
    if (!bound_is_before(change->key, &span->end) || !bound_is_from(change->key, &span->start))
        return 0;
    struct overlay_key *known = (struct overlay_key *)key_list_find(&overlay->keys, change->key);
    if (known)
        note_growth(&known->growth, change);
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
    if (overlay->read.ordinal)
        return PAST_IS_UNKNOWN;
    unsigned cost = 0;
    int code = past_find(view, bound_bytes(&overlay->span.start), overlay->span.at, &change,
                         &current, &cost);
    if (!code)
        add(overlay, &change);
    return code == PAST_IS_CURRENT ? 0 : code;
}

/* Reads the changes since the last call. Returns -EAGAIN if there are more. */
static int collect(struct overlay *overlay, const struct view *view)
{
    struct change_cursor cursor;
    struct change change;
    bool is_one = is_one_key(&overlay->span);
    int code = is_one ? find_one_key(overlay, view) : PAST_IS_UNKNOWN;
    if (code != PAST_IS_UNKNOWN)
        return code;
    code = change_cursor_seek(&cursor, view, overlay->read.revision, overlay->read.ordinal);
    for (unsigned cost = 0; !code && cost < STEP_CHANGES; cost++) {
        code = change_cursor_next(&cursor, &change);
        if (code)
            break;
        overlay->read = (struct log_position){change.revision, change.ordinal};
        overlay->scouted_changes -= overlay->scouted_changes > 0;
        overlay->owner->changes_read++;
        if (overlay->span.is_growth) {
            cost += add_growth(overlay, &change);
            continue;
        }
        if (!is_first(overlay, &change))
            continue;
        add(overlay, &change);
        cost += ADD_CHANGES;
        if (is_one)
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
        if (overlay->is_shared && !span->is_growth && covers_beginning(&overlay->span, span) &&
            is_one_key(&overlay->span) == is_one_key(span) &&
            (!best || span_outlasts(&overlay->span, &best->span)))
            best = overlay;
    }
    return best;
}

/* The overlay of a single key is mostly cheap to make, and must not displace others. It is shared only
 * if it needs a long search, which the next call then continues. */
static struct overlay *hold(struct overlays *overlays, const struct span *span)
{
    struct overlay *overlay = find(overlays, span);
    if (overlay) {
        overlays->unused_count -= !overlay->users++;
        return overlay;
    }
    overlay = memory_new(sizeof(*overlay));
    *overlay = (struct overlay){.span = *span,
                                .owner = overlays,
                                .users = 1,
                                .is_shared = !is_one_key(span) && !span->is_growth,
                                .read = {span->at + 1, span->at_changes}};
    TAILQ_INSERT_TAIL(&overlays->list, overlay, link);
    return overlay;
}

/* An overlay that was made for this span always keeps its beginning, so every scan makes progress. */
int overlay_prepare(struct overlays *overlays, struct overlay **held, const struct span *span,
                    const struct view *view)
{
    if (*held && !covers_beginning(&(*held)->span, span))
        overlay_release(held);
    if (!*held)
        *held = hold(overlays, span);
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
    if (overlay && (overlay->keys.entries || overlay->read.ordinal))
        return overlay->keys.entries;
    int code = past_find(view, bound_bytes(&span->start), span->at, &change, &record, &cost);
    if (!code)
        (void)past_load(view, change.revision, change.ordinal, &record);
    return code != PAST_IS_UNKNOWN;
}

/* A step that adds keys reads far fewer changes than it may, so one scout serves several steps. */
bool overlay_scout(const struct overlays *overlays, struct overlay **held, const struct span *span,
                   const struct view *view)
{
    if (!*held || !covers_beginning(&(*held)->span, span))
        *held = find(overlays, span);
    struct overlay *overlay = *held;
    struct log_position first = {span->at + 1, span->at_changes};
    if (is_one_key(span) && scout_one_key(overlay, span, view))
        return true;
    if (!overlay)
        return change_log_scout(view, &first, STEP_CHANGES, (struct bytes){0}) < STEP_CHANGES;
    if (!overlay->scouted_changes)
        overlay->scouted = overlay->read;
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
        free_least_recent(overlays);
}

void overlays_init(struct overlays *overlays)
{
    *overlays = (struct overlays){.each_bytes_min = OVERLAY_BYTES_MIN,
                                  .each_bytes_max = OVERLAY_BYTES_MAX,
                                  .all_bytes_max = sizing_of(SIZING_HISTORY_INDEX_BYTES)};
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
