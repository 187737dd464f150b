/* The mutex protects two lists in the order of the jobs: `waiting`, whose first job may be running,
 * and `finished`, which the event loop processes after a wakeup. */
#include "common/worker.h"

#include "common/buffer.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

STAILQ_HEAD(job_list, worker_job);

struct worker {
    struct loop_wakeup wakeup;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct job_list waiting, finished;
    bool is_ending;
};

/* ---- the thread ---- */

static void *worker_thread(void *context)
{
    struct worker *worker = context;
    (void)pthread_mutex_lock(&worker->mutex);
    while (!worker->is_ending) {
        struct worker_job *job = STAILQ_FIRST(&worker->waiting);
        if (!job) {
            (void)pthread_cond_wait(&worker->changed, &worker->mutex);
            continue;
        }
        (void)pthread_mutex_unlock(&worker->mutex);
        job->code = job->run(job->context);
        (void)pthread_mutex_lock(&worker->mutex);
        STAILQ_REMOVE_HEAD(&worker->waiting, link);
        STAILQ_INSERT_TAIL(&worker->finished, job, link);
        (void)pthread_cond_broadcast(&worker->changed);
        (void)pthread_mutex_unlock(&worker->mutex); /* the woken loop needs it first */
        loop_wakeup_send(&worker->wakeup);
        (void)pthread_mutex_lock(&worker->mutex);
    }
    (void)pthread_mutex_unlock(&worker->mutex);
    return NULL;
}

/* ---- the event loop ---- */

void worker_submit(struct worker *worker, struct worker_job *job)
{
    assert(!job->is_submitted);
    job->is_submitted = true;
    (void)pthread_mutex_lock(&worker->mutex);
    STAILQ_INSERT_TAIL(&worker->waiting, job, link);
    (void)pthread_mutex_unlock(&worker->mutex);
    (void)pthread_cond_broadcast(&worker->changed);
}

static void worker_finish_jobs(void *context)
{
    struct worker *worker = context;
    struct job_list finished = STAILQ_HEAD_INITIALIZER(finished);
    (void)pthread_mutex_lock(&worker->mutex);
    STAILQ_CONCAT(&finished, &worker->finished);
    (void)pthread_mutex_unlock(&worker->mutex);
    while (!STAILQ_EMPTY(&finished)) {
        struct worker_job *job = STAILQ_FIRST(&finished);
        STAILQ_REMOVE_HEAD(&finished, link);
        job->is_submitted = false;
        job->done(job->context, job->code);
    }
}

static bool worker_wait(struct worker *worker)
{
    (void)pthread_mutex_lock(&worker->mutex);
    while (!STAILQ_EMPTY(&worker->waiting))
        (void)pthread_cond_wait(&worker->changed, &worker->mutex);
    bool some = !STAILQ_EMPTY(&worker->finished);
    (void)pthread_mutex_unlock(&worker->mutex);
    return some;
}

void worker_drain(struct worker *worker)
{
    while (worker_wait(worker))
        worker_finish_jobs(worker);
}

/* ---- creating and freeing ---- */

int worker_new(struct worker **ret_worker, struct loop *loop)
{
    struct worker *worker = memory_new_zeroed(1, sizeof(*worker));
    STAILQ_INIT(&worker->waiting);
    STAILQ_INIT(&worker->finished);
    (void)pthread_mutex_init(&worker->mutex, NULL);
    (void)pthread_cond_init(&worker->changed, NULL);
    int code = loop_wakeup_init(&worker->wakeup, loop, worker_finish_jobs, worker);
    if (!code && (code = -pthread_create(&worker->thread, NULL, worker_thread, worker)))
        loop_wakeup_free(&worker->wakeup);
    if (code) {
        free(worker);
        return code;
    }
    *ret_worker = worker;
    return 0;
}

void worker_free(struct worker *worker)
{
    if (!worker)
        return;
    worker_drain(worker);
    (void)pthread_mutex_lock(&worker->mutex);
    worker->is_ending = true;
    (void)pthread_cond_broadcast(&worker->changed);
    (void)pthread_mutex_unlock(&worker->mutex);
    (void)pthread_join(worker->thread, NULL);
    loop_wakeup_free(&worker->wakeup);
    (void)pthread_cond_destroy(&worker->changed);
    (void)pthread_mutex_destroy(&worker->mutex);
    free(worker);
}
