#include "storaged/store/result_views.h"

#include "common/clock.h"
#include "common/limits.h"

#include <stdlib.h>

struct result_view {
    struct scan_entry entry;
    struct view *view;
    uint64_t scan; /* 0: it is not claimed */
};

struct result_views {
    unsigned count;
    struct result_view list[LIMIT_RESULT_VIEWS_MAX];
};

/* With the scan 0, closes the views that have expired before they were claimed. */
void result_views_release(struct result_views *views, uint64_t scan)
{
    for (unsigned i = views->count; i > 0; i--) {
        struct result_view *kept = &views->list[i - 1];
        if (kept->scan != scan || (!scan && !view_is_expired(kept->view)))
            continue;
        view_close(kept->view);
        *kept = views->list[--views->count];
    }
}

void result_views_keep(struct result_views *views, struct store *store,
                       const struct scan_entry *entry, bool may_hold_all)
{
    struct view *view;
    result_views_release(views, 0);
    if (views->count == LIMIT_RESULT_VIEWS_MAX ||
        store_view(store, clock_monotonic_ms() + LIMIT_RESULT_VIEW_MS_MAX, &view))
        return;
    if (may_hold_all)
        view_allow_all(view, VIEW_OF_SCAN);
    views->list[views->count++] = (struct result_view){.entry = *entry, .view = view};
}

struct view *result_views_claim(struct result_views *views, const struct scan_entry *entry,
                                uint64_t scan, uint64_t deadline_ms)
{
    struct view *found = NULL;
    for (struct result_view *kept = views->list; kept < views->list + views->count; kept++) {
        if (kept->entry.ticket != entry->ticket || kept->entry.index != entry->index ||
            (kept->scan && kept->scan != scan))
            continue;
        kept->scan = scan;
        view_set_deadline(kept->view, deadline_ms);
        if (kept->entry.changes == entry->changes && !view_is_expired(kept->view))
            found = kept->view;
    }
    return found;
}

unsigned result_views_count(const struct result_views *views)
{
    unsigned count = 0;
    for (unsigned i = 0; i < views->count; i++)
        count += !view_is_expired(views->list[i].view);
    return count;
}

struct result_views *result_views_new(void)
{
    return memory_new_zeroed(1, sizeof(struct result_views));
}

void result_views_free(struct result_views *views)
{
    for (unsigned i = 0; views && i < views->count; i++)
        view_close(views->list[i].view);
    free(views);
}
