#include "storaged/parts.h"

int storaged_create_parts(struct storaged *storaged,
                          void (*on_checkpoint_failed)(void *loop, int code),
                          void (*on_install_failed)(void *storaged, int code, const char *reason))
{
    int code = worker_new(&storaged->worker, storaged->loop);
    if (code)
        return code;
    storaged->fetcher = fetcher_new(storaged->loop, storaged->store);
    storaged->checkpointer =
        checkpointer_new(&(struct checkpointer_options){.loop = storaged->loop,
                                                        .worker = storaged->worker,
                                                        .store = storaged->store,
                                                        .fetcher = storaged->fetcher,
                                                        .on_failed = on_checkpoint_failed,
                                                        .context = storaged->loop});
    storaged->steps = steps_new(storaged->loop, storaged->fetcher);
    storaged->wait_queue = wait_queue_new(storaged->loop, storaged->store, storaged->fetcher);
    storaged->reads = reads_new(storaged->wait_queue, storaged->store, storaged->fetcher);
    storaged->evaluations = evaluations_new(storaged->loop, storaged->wait_queue, storaged->store);
    storaged->expiry =
        expiry_new(storaged->loop, storaged->store, storaged->wait_queue, LEASE_TIMES_STEP_MS);
    storaged->lock_waits = lock_waits_new(storaged->store);
    storaged->token_calls = token_calls_new(storaged->store);
    storaged->readers.views = result_views_new();
    storaged->scans = scans_new(storaged->loop, storaged->wait_queue, storaged->steps,
                                storaged->store, storaged->readers.views);
    storaged->old_changes = old_changes_new(storaged->loop, storaged->steps, storaged->store);
    storaged->watches = watches_new(storaged->wait_queue, storaged->old_changes, storaged->store);
    storaged->downloads = downloads_new(storaged->loop, storaged->store);
    storaged->scrub_steps =
        (struct scrub_steps){.worker = storaged->worker, .store = storaged->store};
    storaged->quota = (struct quota){.loop = storaged->loop,
                                     .store = storaged->store,
                                     .steps = storaged->steps,
                                     .wait_queue = storaged->wait_queue};
    storaged->install =
        install_new(&(struct install_options){.loop = storaged->loop,
                                              .worker = storaged->worker,
                                              .store = storaged->store,
                                              .checkpointer = storaged->checkpointer,
                                              .on_ended = storaged_on_install_ended,
                                              .on_failed = on_install_failed,
                                              .context = storaged});
    storaged->recheck = (struct recheck){.loop = storaged->loop,
                                         .worker = storaged->worker,
                                         .store = storaged->store,
                                         .damage = &storaged->damage,
                                         .install = storaged->install};
    return 0;
}

void storaged_free_parts(struct storaged *storaged)
{
    worker_free(storaged->worker);
    downloads_free(storaged->downloads);
    wait_queue_free(storaged->wait_queue);
    expiry_free(storaged->expiry);
    lock_waits_free(storaged->lock_waits);
    token_calls_free(storaged->token_calls);
    scans_free(storaged->scans);
    result_views_free(storaged->readers.views);
    watches_free(storaged->watches);
    old_changes_free(storaged->old_changes);
    evaluations_free(storaged->evaluations);
    reads_free(storaged->reads);
    quota_stop(&storaged->quota);
    steps_free(storaged->steps);
    fetcher_free(storaged->fetcher);
    store_close(storaged->store);
    buffer_free(&storaged->reply);
    loop_free(storaged->loop);
}
