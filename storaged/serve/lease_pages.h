/* Pages of all leases, or of all locks, with the times that only the leader knows
 * (proto/reads/lease_list.h). */
#pragma once

#include "common/buffer.h"
#include "proto/reads/lease_list.h"
#include "storaged/serve/lease_times.h"
#include "storaged/store/store.h"

/* Replaces the content of the buffer by a LEASE_LIST_USED. Without a list, that has the leases of tokens. */
void lease_pages_fill(struct store *store, const struct lease_times *times,
                      const struct lease_list *list, struct buffer *into);
