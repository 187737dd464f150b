/* Read views: the tree as it was at one moment, for scans and snapshots that are read in many steps
 * while writes continue. Owner: storaged.
 *
 * A view costs nothing to open. Later writes go to other pages (copy on write), and a page that the
 * view can reach is not reused until the view is closed. Writes never wait for a view. Instead, a
 * view expires when its deadline passes, or, beginning with the oldest, when the pages that are
 * held for all views exceed a limit (LIMIT_VIEWS_HELD_*). Reading from an expired view returns
 * -ESTALE. Every view must be closed, expired or not. */
#pragma once

#include "storaged/tree/tree.h"

struct view_state {
    struct tree trees[TREES_COUNT];
    struct tree recent; /* the latest changes of the keys (memtable.h) */
    uint64_t keys;
    uint64_t applied_index, applied_term;
    uint8_t state_hash[16];
};

struct view;

/* If views hold too many pages, those with the lowest priority expire first. */
enum view_priority {
    VIEW_OF_SCAN,
    VIEW_OF_BACKUP,  /* that a client downloads */
    VIEW_OF_CLUSTER, /* a snapshot for another node, or the continuous backup */
};

/* Opens a view of the current tree, which `state` describes. -EBUSY: LIMIT_VIEWS_MAX views are
 * open. */
int view_open(struct view **ret_view, struct pager *pager, const struct view_state *state,
              uint64_t deadline_ms);
/* A view that is valid only until the next write and holds no pages. To use it longer, call
 * view_retain before that. If this returns -EBUSY, the view is still borrowed. */
struct view *view_borrow(struct pager *pager, const struct view_state *state);
int view_retain(struct view *view, uint64_t deadline_ms);
void view_set_deadline(struct view *view, uint64_t deadline_ms);
/* The view may hold all pages that are in use now, in addition to the limit, as long as the disk has
 * space: for a reader that needs the complete state, and has to begin again if the view expires. */
void view_allow_all(struct view *view, enum view_priority priority);
void view_close(struct view *view);
bool view_is_expired(const struct view *view);
const struct view_state *view_state(const struct view *view);
struct pager *view_pager(const struct view *view);
/* For a reader that has hashed all keys and system records. If the view has another state hash, returns
 * false and sets pager_damage. */
bool view_confirm_hash(const struct view *view, const uint8_t *state_hash);

/* Expires the views whose deadline is earlier than `now_ms`. */
void views_expire(struct pager *pager, uint64_t now_ms);
/* Expires all views before the pager is closed. They can still be closed later. */
void views_expire_all(struct pager *pager);
/* Processes up to `count` held runs of closed views. Returns true if none is left. */
bool views_release(struct pager *pager, size_t count);
unsigned views_open(const struct pager *pager);
/* Pages that are in use only because of views. */
uint64_t views_held_pages(const struct pager *pager);
