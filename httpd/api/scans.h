/* Answers requests for ranges of keys, and for the versions of one key, as a stream of JSON lines
 * (application/x-ndjson).
 *
 *   waiting --SCAN_OPEN--> answer begins with the first chunk --SCAN_NEXT--> ... --> last line
 *
 *   {"key":"...","value":"...","revision":R}             (no value with keys_only)
 *   {"key":"...","value":"...","revision":R,"lease":ID}  the key expires, with leases
 *   {"folder":"..."}                                     the keys that begin like this, with delimiter
 *   {"key":"...","value":"...","revision":R,"time":T}    a version
 *   {"key":"...","deleted":true,"revision":R,"time":T}   the key was deleted
 *   {"count":N,"more":BOOL,"next":"...","revision":R}    the last line
 *
 * `next` is null if `more` is false. Bytes that are not valid UTF-8 appear as key_base64,
 * folder_base64, value_base64 and next_base64. The header X-Conure-Event-ID has the id with which a watch
 * continues after the scan.
 *
 * backend/reads/parts.h explains how the parts ("chunks") are requested. A scan that fits into one chunk needs
 * no view in storaged. If a scan fails or is aborted, its last line is an error (problem.h), and the
 * connection is closed without the end of the body. Writes have priority: while some are pending, all
 * scans together request one chunk every HTTPD_SCAN_PACE_MS. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/http/request.h"

struct scans;

/* A range that is the beginning of a watch (watches.h). Each key is sent as an event. */
struct scan_events {
    /* Answers the request, because the scan could not begin. */
    void (*refuse)(struct request *request, unsigned status);
    /* These two append what precedes the first key, and what follows the last one or a failure. */
    struct reply (*begin)(struct stream *out, uint64_t revision);
    void (*end)(struct stream *out, unsigned status);
};

struct scans *scans_new(struct front *front);
/* No answer may be in progress. */
void scans_free(struct scans *scans);
/* For read.on_index: reads the range at `index_min` or later. request.read is part of a `struct
 * kv_read` (range.h). */
void scans_add(struct request *request, uint64_t index_min);
