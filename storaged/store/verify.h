/* Checks what no checksum or hash shows: that the system records (tree/README.md) agree with each other
 * and with the keys, and that the store remembers the right facts about them. Only tools and tests do
 * this, because it reads everything at once. Its memory does not grow with the store. Owner: storaged.
 *
 * Both functions return the number of findings, or an error of cursor.h. A page that cannot be read
 * ends the check, and causes no finding. */
#pragma once

#include "storaged/store/store.h"
#include "storaged/tree/verify.h"

/* Checks the kinds and lengths of the records, their links, and the counts in them. */
long store_verify_records(const struct view *view, verify_report_fn *report, void *context);
/* Also computes again what the store has derived from its records. Call it between entries. */
long store_verify(struct store *store, verify_report_fn *report, void *context);
