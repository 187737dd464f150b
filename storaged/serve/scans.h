/* Answers SCAN_OPEN, SCAN_NEXT and SCAN_CLOSE: ranges of keys, in
 * chunks that the client requests one after the other. Owner: storaged.
 *
 * The size of a chunk is limited, so that the event loop is not blocked for long. This module has the
 * sessions with their chunk numbers and views; the kinds in scan/ make the chunks. All chunks show the
 * state at one moment, because a scan keeps its view or reads an earlier revision (range.h). If the view
 * expires, the scan ends with TIMEOUT. */
#pragma once

#include "common/bus/bus.h"
#include "common/loop.h"
#include "storaged/history/range.h"
#include "storaged/serve/steps.h"
#include "storaged/serve/wait_queue.h"
#include "storaged/store/result_views.h"

/* The cache of earlier revisions is emptied after this time, so that an idle node keeps no overlays. */
#define SCANS_CACHE_MS_MAX 60000u

struct scans;

struct scans *scans_new(struct loop *loop, struct wait_queue *wait_queue, struct steps *steps,
                        struct store *store, struct result_views *result_views);
struct range_cache *scans_cache(struct scans *scans);
void scans_free(struct scans *scans);
/* Return 0, or -EPROTO if the body cannot be decoded. */
int scans_on_open(struct scans *scans, struct bus_request *request);
int scans_on_next(struct scans *scans, struct bus_request *request);
int scans_on_close(struct scans *scans, struct bus_request *request);
bool scans_are_open(const struct scans *scans);
/* The client has disconnected. */
void scans_on_gone(struct scans *scans, uint64_t link);
