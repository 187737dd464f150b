/* Reads the ranges of one request from storaged, in bounded memory.
 *
 *   fetch_new, fetch_add ..., fetch_begin --> on_end: all sizes are known --> fetch_read ... --> fetch_free
 *
 * A message of gRPC begins with its length. Most ranges are small, and are simply kept until all have
 * arrived. What does not fit is measured on a pinned view, and read from that view again
 * as fast as the client takes it. All ranges of a request share the view. */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/etcd/rpc/selection.h"

struct fetch;

struct fetch_options {
    uint64_t index_min;     /* that storaged must have applied */
    size_t kept_bytes_soft; /* 0: ETCD_RANGE_KEPT_BYTES_SOFT */
    /* `status` is a PROTO_STATUS; TIMEOUT means that a revision was not reached. Never called from
     * fetch_begin, and not after fetch_free. */
    void (*on_end)(void *context, unsigned status);
    void *context;
};

struct fetch *fetch_new(struct request *request, size_t ranges_max);
/* Copies what the owner of a selection sets. Its keys must remain valid. */
struct selection *fetch_add(struct fetch *fetch, const struct selection *selection);
void fetch_begin(struct fetch *fetch, const struct fetch_options *options);
/* Also while it is running, but before its request ends. `fetch` may be NULL. */
void fetch_free(struct fetch *fetch);

size_t fetch_count(const struct fetch *fetch);
struct selection *fetch_selection(struct fetch *fetch, size_t index);
/* Appends the next records of a range, which are read in their order. After STREAM_WAIT, the stream of
 * the request is woken. */
enum stream_outcome fetch_read(struct fetch *fetch, size_t index, struct buffer *into);
