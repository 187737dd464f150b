/* Ranges for scans of leases and of their keys, which read system records (store/leases.h).
 * Owner: scans.c. */
#pragma once

#include "storaged/history/range.h"
#include "storaged/store/store.h"

/* As range_init, for SCAN_LEASES or open->lease. Returns how many bytes at the beginning of each key
 * are not sent. */
size_t lease_ranges_init(struct range *range, struct store *store, const struct scan_open *open);
