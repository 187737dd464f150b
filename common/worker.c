/* The mutex protects two lists in the order of the jobs: `waiting`, whose first job may be running,
 * and `finished`, which the event loop processes after a wakeup. */
#include "common/worker.h"

#include "common/buffer.h"

#include <assert.h>
#include <pthread.h>
#include <stdlib.h>

struct job_list {
    struct worker_job *first, *last;
};

struct worker {
    struct loop_wakeup wakeup;
    pthread_t thread;
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    struct job_list waiting, finished;
    bool is_ending;
};

static void list_add(struct job_list *list, struct worker_job *job)
{
    job->next = NULL;
    if (list->last)
        list->last->next = job;
    else
        list->first = job;
    list->last = job;
}

static struct worker_job *list_remove_first(struct job_list *list)
{
    struct worker_job *job = list->first;
    list->first = job->next;
    if (!list->first)
        list->last = NULL;
    return job;
}

/* ---- the thread ---- */

static void *worker_thread(void *context)
{
    struct worker *worker = context;
    (void)pthread_mutex_lock(&worker->mutex);
    while (!worker->is_ending) {
        struct worker_job *job = worker->waiting.first;
        if (!job) {
            (void)pthread_cond_wait(&worker->changed, &worker->mutex);
            continue;
        }
        (void)pthread_mutex_unlock(&worker->mutex);
        job->code = job->run(job->context);
        (void)pthread_mutex_lock(&worker->mutex);
        list_add(&worker->finished, list_remove_first(&worker->waiting));
        loop_wakeup_send(&worker->wakeup);
        (void)pthread_cond_broadcast(&worker->changed);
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
    list_add(&worker->waiting, job);
    (void)pthread_cond_broadcast(&worker->changed);
    (void)pthread_mutex_unlock(&worker->mutex);
}

static void worker_finish_jobs(void *context)
{
    struct worker *worker = context;
    (void)pthread_mutex_lock(&worker->mutex);
    struct job_list finished = worker->finished;
    worker->finished = (struct job_list){0};
    (void)pthread_mutex_unlock(&worker->mutex);
    while (finished.first) {
        struct worker_job *job = list_remove_first(&finished);
        job->is_submitted = false;
        job->done(job->context, job->code);
    }
}

static bool worker_wait(struct worker *worker)
{
    (void)pthread_mutex_lock(&worker->mutex);
    while (worker->waiting.first)
        (void)pthread_cond_wait(&worker->changed, &worker->mutex);
    bool some = worker->finished.first != NULL;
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
