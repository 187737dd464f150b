/* The query and the lines of GET /usage: keys and bytes by folder. It is a scan (scans.h) whose keys
 * storaged adds up.
 *
 *   {"progress":N}                                    keys that were read, while it takes long
 *   {"folder":"...","keys":N,"bytes":N}               a row; "key" for a single key
 *   {"total":{...},"other":{...},"omitted":N,"revision":R,"file":{...}}     the last line */
#pragma once

#include "httpd/api/range.h"
#include "proto/reads/usage.h"

/* Returns 0, or the status in `problem`. */
int usage_read_query(const struct uri *uri, struct kv_read *read, struct problem *problem);

/* Takes the summary from the records of the last chunk. False: the chunk is damaged. */
bool usage_take_summary(struct message_list *records, struct usage_summary *ret_summary);

void usage_append_row(struct buffer *into, const struct usage_summary *summary,
                      const struct scan_record *record);
void usage_append_last_line(struct buffer *into, const struct usage_summary *summary,
                            uint64_t revision, bool with_file);
