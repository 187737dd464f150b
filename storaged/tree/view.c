/* A dropped page is held by the newest view that can reach it. When that view is closed, the page
 * is passed to the next older view that can reach it, or becomes free. So a page is in one list
 * only, and the cost does not depend on the number of open views. (The dead lists of ZFS work in
 * the same way.) The list of a closed view is processed in small steps, because it can be as long
 * as the tree.
 *
 * The memtable has its own pager, so a view has a twin there. Both begin and expire together. */
#include "storaged/tree/view.h"

#include "common/buffer.h"
#include "storaged/tree/pager_private.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>

struct view {
    struct pager *pager;
    struct view *older;
    uint64_t id;          /* ascending in time */
    uint64_t transaction; /* the view reaches pages of this transaction or older ones */
    uint64_t deadline_ms;
    bool is_retained;       /* see view_retain; before that, no pages are held for the view */
    bool expired;           /* removed from the pager's list */
    uint64_t allowed_pages; /* see view_allow_all */
    enum view_priority priority;
    struct view_state state;
    struct held_list *held;
    struct view *twin; /* NULL: the memtable was empty */
};

/* ---- holding pages ---- */

static uint64_t views_held_pages_max(const struct pager *pager)
{
    if (pager_is_in_memory(pager))
        return pager->viewed_pages + LIMIT_VIEWS_HELD_PAGES_MIN;
    uint64_t used = freemap_used(&pager->freemap);
    uint64_t share = used / LIMIT_VIEWS_HELD_SHARE;
    uint64_t allowed = pager_is_short_of_space(pager) ? 0 : pager->allowed_pages;
    return allowed + (share > LIMIT_VIEWS_HELD_PAGES_MIN ? share : LIMIT_VIEWS_HELD_PAGES_MIN);
}

static void held_add(struct held_list *list, struct held run)
{
    if (list->count == list->capacity) {
        list->capacity = list->capacity ? list->capacity * 2 : 64;
        list->runs = memory_resize(list->runs, list->capacity * sizeof(*list->runs));
    }
    list->runs[list->count++] = run;
}

static void view_hold(struct view *view, struct held run)
{
    held_add(view->held, run);
    view->held->pages += run.pages;
    view->pager->held_pages += run.pages;
}

/* Removes the view from the pager's list. Its held pages are processed later. */
static void view_unlink(struct view *view)
{
    struct pager *pager = view->pager;
    struct view **link = &pager->views;
    while (*link != view)
        link = &(*link)->older;
    *link = view->older;
    pager->views_count--;
    pager->held_pages -= view->held->pages;
    pager->allowed_pages -= view->allowed_pages;
    view->held->view_id = view->id;
    view->held->next = pager->closed_lists;
    pager->closed_lists = view->held;
    view->held = NULL;
    view->expired = true;
}

static void view_expire(struct view *view)
{
    view_unlink(view);
    if (view->twin)
        view_unlink(view->twin);
}

/* The oldest of the views with the lowest priority. */
static struct view *views_first_to_expire(const struct pager *pager)
{
    struct view *first = pager->views;
    for (struct view *view = first; view; view = view->older)
        if (view->priority <= first->priority)
            first = view;
    return first;
}

static void views_enforce_limit(struct pager *pager)
{
    while (pager->views && pager->held_pages > views_held_pages_max(pager))
        view_expire(views_first_to_expire(pager));
}

bool views_hold(struct pager *pager, struct page_ref ref, uint32_t pages)
{
    struct view *view = pager->views;
    if (!view || ref.transaction > view->transaction)
        return false;
    view_hold(view, (struct held){ref, pager->build, pages});
    views_enforce_limit(pager);
    return true;
}

/* ---- releasing pages ---- */

/* Returns the newest of the older views that can reach the run, or NULL. */
static struct view *views_next_holder(const struct pager *pager, uint64_t view_id,
                                      uint64_t transaction)
{
    struct view *view = pager->views;
    while (view && view->id >= view_id)
        view = view->older;
    return view && transaction <= view->transaction ? view : NULL;
}

static void held_release(struct pager *pager, const struct held *run)
{
    /* Not in a meta page, and not being written. */
    if (run->ref.transaction >= pager->build_first) {
        pager_forget_frame(pager, run->ref.number, run->pages);
        freemap_make_reusable(&pager->freemap, run->ref.number, run->pages);
    } else if (run->build < pager->committed_build) {
        freemap_make_reusable(&pager->freemap, run->ref.number, run->pages);
    } else {
        freemap_defer(&pager->freemap, run->ref.number, run->pages, pager->build);
    }
}

bool views_release(struct pager *pager, size_t count)
{
    while (pager->closed_lists && count > 0) {
        struct held_list *list = pager->closed_lists;
        for (; list->count > 0 && count > 0; count--) {
            struct held run = list->runs[--list->count];
            struct view *holder = views_next_holder(pager, list->view_id, run.ref.transaction);
            if (holder)
                view_hold(holder, run);
            else
                held_release(pager, &run);
        }
        if (list->count > 0)
            break;
        pager->closed_lists = list->next;
        free(list->runs);
        free(list);
    }
    views_enforce_limit(pager);
    return !pager->closed_lists;
}

/* ---- opening and closing ---- */

struct view *view_borrow(struct pager *pager, const struct view_state *state)
{
    struct view *view = memory_new_zeroed(1, sizeof(*view));
    view->pager = pager;
    view->state = *state;
    return view;
}

static void view_link(struct view *view)
{
    struct pager *pager = view->pager;
    uint64_t used = freemap_used(&pager->freemap);
    if (!pager->views || used > pager->viewed_pages)
        pager->viewed_pages = used;
    view->id = ++pager->view_id_last;
    view->transaction = pager_seal_transaction(pager);
    view->held = memory_new_zeroed(1, sizeof(*view->held));
    view->is_retained = true;
    view->older = pager->views;
    pager->views = view;
    pager->views_count++;
}

int view_retain(struct view *view, uint64_t deadline_ms)
{
    if (view->pager->views_count == LIMIT_VIEWS_MAX)
        return -EBUSY;
    view->deadline_ms = deadline_ms;
    view_link(view);
    if (view->state.recent.root.number) {
        view->twin = view_borrow(view->pager->memory, &(struct view_state){0});
        view->twin->twin = view;
        view_link(view->twin);
    }
    return 0;
}

int view_open(struct view **ret_view, struct pager *pager, const struct view_state *state,
              uint64_t deadline_ms)
{
    struct view *view = view_borrow(pager, state);
    int code = view_retain(view, deadline_ms);
    if (code)
        free(view);
    else
        *ret_view = view;
    return code;
}

void view_set_deadline(struct view *view, uint64_t deadline_ms)
{
    view->deadline_ms = deadline_ms;
}

void view_allow_all(struct view *view, enum view_priority priority)
{
    uint64_t pages = freemap_used(&view->pager->freemap);
    if (!view->is_retained || view->expired || view->allowed_pages)
        return;
    view->allowed_pages = pages;
    view->pager->allowed_pages += pages;
    view->priority = priority;
    if (view->twin)
        view->twin->priority = priority;
}

void view_close(struct view *view)
{
    if (!view)
        return;
    if (view->is_retained && !view->expired)
        view_expire(view);
    free(view->twin);
    free(view);
}

void views_expire(struct pager *pager, uint64_t now_ms)
{
    for (struct view *view = pager->views, *older; view; view = older) {
        older = view->older;
        if (view->deadline_ms < now_ms)
            view_expire(view);
    }
}

void views_expire_all(struct pager *pager)
{
    while (pager->views)
        view_expire(pager->views);
}

void views_free(struct pager *pager)
{
    assert(!pager->views); /* a view refers to its pager */
    while (pager->closed_lists) {
        struct held_list *list = pager->closed_lists;
        pager->closed_lists = list->next;
        free(list->runs);
        free(list);
    }
}

/* ---- state ---- */

bool view_is_expired(const struct view *view)
{
    return view->expired;
}

const struct view_state *view_state(const struct view *view)
{
    return &view->state;
}

struct pager *view_pager(const struct view *view)
{
    return view->pager;
}

bool view_confirm_hash(const struct view *view, const uint8_t *state_hash)
{
    if (!memcmp(state_hash, view->state.state_hash, sizeof(view->state.state_hash)))
        return true;
    pager_report_damage(view->pager, "the state hash does not match the keys and values");
    return false;
}

unsigned views_open(const struct pager *pager)
{
    return pager->views_count;
}

uint64_t views_held_pages(const struct pager *pager)
{
    return pager->held_pages;
}
