/* A daemon's second thread, for work that would block the event loop.
 *
 * Jobs run one after the other, in the order in which they were submitted. So a job can rely on the
 * results of the jobs before it, and there is never more than one that writes to the disk. The
 * event loop must not change what a job uses. Only `run` is called in the worker thread; everything
 * else belongs to the event loop. */
#pragma once

#include "common/loop.h"

#include <sys/queue.h>

struct worker;

/* Is part of the caller's data and must exist until `done` is called. */
struct worker_job {
    int (*run)(void *context); /* in the worker thread */
    /* In the event loop, with the result of `run` and in the order of the jobs. May submit or free
     * the job. */
    void (*done)(void *context, int code);
    void *context;
    STAILQ_ENTRY(worker_job) link;
    int code;
    bool is_submitted; /* and `done` has not been called yet */
};

/* Returns 0 or a negative errno. */
int worker_new(struct worker **ret_worker, struct loop *loop);
/* The job must not be submitted already. */
void worker_submit(struct worker *worker, struct worker_job *job);
/* Waits until all jobs have run, including those that are submitted meanwhile, and calls `done` for
 * them. */
void worker_drain(struct worker *worker);
/* Waits for all jobs and ends the thread. */
void worker_free(struct worker *worker);
