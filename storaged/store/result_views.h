/* The views from which front ends read what did not fit into the result of a transaction. They are
 * independent of the history and of compactions. Owner: storaged.
 *
 *   result_views_keep --> result_views_claim, by one scan --> result_views_release
 *
 * Without a view, for example after a restart, the scan reconstructs the state from the history. */
#pragma once

#include "proto/reads/scan.h"
#include "storaged/store/store.h"

struct result_views;

struct result_views *result_views_new(void);
/* Must precede store_close. */
void result_views_free(struct result_views *views);

/* Keeps the present state, which may be in the middle of an entry, unless there are
 * LIMIT_RESULT_VIEWS_MAX views. `may_hold_all`: the entry may delete any part of the store. */
void result_views_keep(struct result_views *views, struct store *store,
                       const struct scan_entry *entry, bool may_hold_all);
/* Gives all views of the transaction to a scan, and returns that of this state, or NULL. */
struct view *result_views_claim(struct result_views *views, const struct scan_entry *entry,
                                uint64_t scan, uint64_t deadline_ms);
void result_views_release(struct result_views *views, uint64_t scan);
/* How many have not expired. */
unsigned result_views_count(const struct result_views *views);
