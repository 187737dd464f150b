/* The state of httpd. httpd/lifecycle.c creates and frees its modules. */
#pragma once

#include "httpd/backend/front_state.h"

struct httpd {
    struct front front; /* must be first */
    struct scans *scans;
    TAILQ_HEAD(, watch_stream) watches; /* answers in progress (api/watches.h) */
    struct lock_waits *lock_waits;
    struct sampling *sampling; /* only in the first httpd (report/sampling.h) */
};

/* `front` must be that of httpd. */
static inline struct httpd *httpd_of(struct front *front)
{
    return (struct httpd *)front;
}
