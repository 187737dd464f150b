/* Serves SCRUB_STEP: runs a step of storaged/tree/scrub.h in the worker thread. raftd decides when. */
#pragma once

#include "common/bus/bus.h"
#include "common/worker.h"
#include "storaged/store/store.h"
#include "storaged/tree/scrub.h"

/* The owner sets the first two members, and the rest to zero. */
struct scrub_steps {
    struct worker *worker; /* the one that writes the checkpoints */
    struct store *store;
    struct bus_route route; /* of the last call; zeros: nobody waits */
    uint64_t wanted_id;     /* in that call */
    uint8_t percent;        /* for store_status */

    /* The job uses these. */
    struct worker_job job;
    uint64_t id;           /* of the scrub to which `position` belongs */
    unsigned replacements; /* and of its store */
    struct pager *pager;
    bool is_durable;
    struct scrub_position position;
};

int scrub_steps_on_request(struct scrub_steps *steps, struct bus_request *request);
