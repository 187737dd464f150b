/* A read can fail although no byte is damaged, and on shared storage it fails on all nodes at once. So
 * until a snapshot repairs it, a damaged store is scrubbed again. If it is intact, the process exits, and
 * the next one opens it as usual. Owner: storaged.
 *
 * After a failure, the scrub continues where it has stopped, so lasting damage costs few reads. */
#pragma once

#include "storaged/serve/damage.h"
#include "storaged/serve/install.h"
#include "storaged/tree/scrub.h"

/* Before each attempt. Each restart of storaged adds to it, in case the scrub cannot see the damage. */
#define RECHECK_PAUSE_MS 3000u
#define RECHECK_PAUSE_MS_PER_RESTART 500u
#define RECHECK_PAUSE_MS_MAX 60000u

/* The owner sets the first five members, and the rest to zero. */
struct recheck {
    struct loop *loop;
    struct worker *worker; /* the one that writes the checkpoints */
    struct store *store;
    const struct damage *damage;
    const struct install *install; /* NULL: the process is stopping */
    struct loop_timer timer;

    /* The job uses these. */
    struct worker_job job;
    unsigned replacements; /* of the store to which `position` belongs */
    struct pager *pager;   /* NULL: the store is unusable */
    bool is_durable;
    struct scrub_position position;
};

/* Call at turn end, while the store is damaged. */
void recheck_flush(struct recheck *recheck);
