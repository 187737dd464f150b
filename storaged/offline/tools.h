/* The tools that work with a file instead of serving it: --check, --dump, --load, --stat. Their
 * memory does not grow with the file. Owner: storaged.
 *
 * The caller must make sure that no other process writes to the file (tools_lock). */
#pragma once

#include "common/error.h"
#include "storaged/tree/bulk.h"
#include "storaged/tree/verify.h"

#include <stdint.h>
#include <stdio.h>

enum tools_outcome { TOOLS_FAILED = 1 /* begun but not finished; the error has a text */ };

/* If the file belongs to a node, takes the lock of its storaged until the process ends, so that the
 * file does not change meanwhile. -EBUSY: the node is running. */
int tools_lock(const char *path, struct error *error);

/* Shows the progress of tools_check. */
verify_progress_fn tools_count_pages;
/* Checks the file (tree/verify.h). Returns the number of findings, or a negative errno if the file
 * cannot be opened. */
long tools_check(const char *path, verify_report_fn *report, verify_progress_fn *progress,
                 void *context, struct error *error);
/* The same for the system records (store/verify.h). -EBADMSG also if a page cannot be read. */
long tools_check_records(const char *path, verify_report_fn *report, void *context,
                         struct error *error);
/* Writes all keys in order, and the last line (ndjson.h); system records are left out.
 * TOOLS_FAILED: a page is damaged, or `out` cannot be written. Otherwise errors as in pager_open. */
int tools_dump(const char *path, FILE *out, struct error *error);
/* Adds the records in the output of tools_dump to `bulk`. *ret_revision is that of the last line.
 * A dump does not contain the leases themselves, so keys that expire are left out, and counted in
 * *ret_expiring.
 * TOOLS_FAILED: a line is invalid or out of order, the last line is missing, or its count is wrong.
 * Otherwise errors as in bulk.h. */
int tools_load(struct bulk *bulk, FILE *in, uint64_t *ret_revision, uint64_t *ret_expiring,
               struct error *error);
/* Prints the number of keys, pages and so on, one per line. Reads every page of the tree. Returns
 * TOOLS_FAILED or the errors of pager_open. */
int tools_stat(const char *path, FILE *out, struct error *error);
