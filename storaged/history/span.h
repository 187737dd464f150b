/* The keys that a read at an earlier revision has yet to pass. Owner: storaged. */
#pragma once

#include "storaged/history/bound.h"
#include "storaged/history/change_log.h"

/* Keys of one state, and the direction in which they are read. */
struct span {
    struct range_bound start, end; /* `end` is not included */
    bool is_reverse;
    uint64_t at;         /* revision; 0: that of the view */
    uint32_t at_changes; /* the state includes so many changes of the revision after `at` */
    /* The state is compared with that of one view, which the reader keeps. Such an overlay is not shared,
     * because it must not include later changes. */
    bool is_growth;
};

/* Whether `span` continues after `part`, in its direction. */
static inline bool span_outlasts(const struct span *span, const struct span *part)
{
    return span->is_reverse ? bound_starts_earlier(&span->start, &part->start)
                            : bound_ends_earlier(&part->end, &span->end);
}

static inline bool span_covers_beginning(const struct span *part, const struct span *span)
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

/* The place before the first change that the state does not include. */
static inline struct log_position span_log_begin(const struct span *span)
{
    return (struct log_position){span->at + 1, span->at_changes};
}

/* For the growth, every change of a key counts. Otherwise only its first one does, which cannot have
 * replaced a later record. */
static inline bool span_may_need(const struct span *span, const struct change *change)
{
    return (span->is_growth || change->old_revision <= span->at + (span->at_changes > 0)) &&
           bound_is_before(change->key, &span->end) && bound_is_from(change->key, &span->start);
}
