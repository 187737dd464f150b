/* Converts a view into a snapshot of etcd (README.md), in steps of a few milliseconds. */
#pragma once

#include "storaged/store/store.h"

struct exporter;

enum export_outcome { EXPORT_END = 1 };

/* `view` shows the present state of the store. Temporary files are in `directory`. Both must exist as
 * long as the exporter. Returns 0 or -EBADMSG. */
int export_begin(struct exporter **ret_exporter, struct store *store, const struct view *view,
                 const char *directory);
/* Appends the next bytes of the snapshot; the first steps have none. Returns 0, EXPORT_END if they are
 * the checksum, or an error of cursor.h or sorter.h. */
int export_step(struct exporter *exporter, struct buffer *into);
/* The scouts (tree/scout.h) of the first step, and of the next one. */
void export_scout_first(struct store *store);
void export_scout(const struct exporter *exporter);
/* How many bytes follow before the checksum. 0 until a step has appended some. */
uint64_t export_remaining_bytes(const struct exporter *exporter);
void export_free(struct exporter *exporter);
