/* Collects the load of a request for busy.h. Most requests name one key, and are counted once, at their
 * end. Ranges and streams are counted while they last. */
#pragma once

#include "httpd/http/busy.h"

struct request;

/* `key` is NULL if the request has named none. */
typedef void busy_count_fn(const struct request *request, const struct bytes *key,
                           struct busy_load load);

struct busy_request {
    busy_count_fn *count; /* NULL: nothing is counted */
    const struct request *request;
    struct busy_load load; /* that was not counted yet */
    bool has_key;
    uint8_t length;
    uint8_t key[BUSY_PREFIX_BYTES_MAX + 1]; /* what all its keys begin with */
};

/* The request reads or writes a key. A compare-and-swap, which names its key again, is one write. */
void busy_request_key(struct busy_request *busy, struct bytes key, bool is_write);
/* The same for the keys from `start` to `end` (exclusive; empty: to the last key). */
void busy_request_range(struct busy_request *busy, struct bytes start, struct bytes end,
                        bool is_write);
/* A scan has passed over so many keys so far. `counted` has the number of the call before, or 0. */
void busy_request_pass(struct busy_request *busy, uint64_t keys, uint64_t *counted);
/* Its stream has rendered a text. */
void busy_request_send(struct busy_request *busy, size_t bytes);
void busy_request_end(struct busy_request *busy);
