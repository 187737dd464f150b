/* Counts the answers of this httpd and how long they took, since it was started. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define METRICS_ROUTES_MAX 80u /* rows of the table of routes */
#define METRICS_STATUSES_COUNT 21u
#define METRICS_BUCKETS_COUNT 15u
#define METRICS_GRPC_CODES 17u
#define METRICS_GRPC_CANCELED 1u

enum request_outcome {
    OUTCOME_SERVED,    /* also with an error that the client has caused */
    OUTCOME_FAILED,    /* also if the client has given up after HTTPD_SLOW_MS */
    OUTCOME_SENT_AWAY, /* gRPC retries it, usually at another endpoint */
    OUTCOMES_COUNT,
    /* Requests that are not for keys, leases or locks; redirects; and watches, streams and waits for a
     * lock or a future revision, whose end is no fault of the node. */
    OUTCOME_NONE = OUTCOMES_COUNT,
};

struct metrics_route {
    uint64_t answers[METRICS_STATUSES_COUNT];
    uint64_t buckets[METRICS_BUCKETS_COUNT];      /* not cumulative */
    uint64_t duration_us;                         /* sum */
    uint64_t started, received_bytes, sent_bytes; /* requests, and the bodies in both directions */
    uint64_t ended[METRICS_GRPC_CODES];           /* by request.grpc_code */
};

/* Zero-initialised. Indexed like the table of routes; the last element counts requests for which
 * there was no route. */
struct metrics {
    struct metrics_route routes[METRICS_ROUTES_MAX + 1];
};

/* Counts an answer. `route_index` is METRICS_ROUTES_MAX if there was no route. */
void metrics_count(struct metrics *metrics, size_t route_index, unsigned status,
                   uint64_t duration_us);

/* The HTTP status of each counter in `answers`; 0: all others. */
extern const unsigned metrics_statuses[METRICS_STATUSES_COUNT];
/* The upper bound of each bucket; 0: the last one has none. */
extern const uint64_t metrics_bounds_us[METRICS_BUCKETS_COUNT];
