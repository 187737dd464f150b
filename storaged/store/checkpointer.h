/* Decides when the store writes a checkpoint; the worker thread writes it. Owner: storaged.
 *
 * A checkpoint begins when enough pages have changed (STORE_CHECKPOINT_BYTES_*), when a change is
 * CHECKPOINT_WAIT_MS old, and when the process exits. It also begins at once after a change of tokens or
 * users, because a node serves stale reads from its last checkpoint after a power loss. The content of
 * the file that was opened counts as a change, because it may not be durable. After a checkpoint, the file
 * may be compacted in small steps. The worker thread uses only the frozen transaction
 * (store_checkpoint_write). */
#pragma once

#include "common/loop.h"
#include "common/worker.h"
#include "storaged/store/fetcher.h"

/* Limits how many entries raftd must replay after a crash, and how much of the log it must keep. */
#define CHECKPOINT_WAIT_MS 5000u
#define CHECKPOINT_RETRY_MS 1000u /* after a checkpoint that did not fit the disk */
/* Unused memory of frames is kept for one or two such periods, each of several checkpoints. */
#define CHECKPOINT_MEMORY_KEEP_MS 30000u

struct checkpointer;

struct checkpointer_options {
    struct loop *loop;
    struct worker *worker;
    struct store *store;
    struct fetcher *fetcher; /* may be NULL */
    /* The checkpoint failed, and the process must exit (invariant 7). */
    void (*on_failed)(void *context, int code);
    void *context;
};

struct checkpointer *checkpointer_new(const struct checkpointer_options *options);
/* Begins a checkpoint if one is due. Call this after entries were applied. */
void checkpointer_check(struct checkpointer *checkpointer);
/* No checkpoint begins from now on. One that the worker already has is still written. */
void checkpointer_pause(struct checkpointer *checkpointer);
/* Continues with the same store, or with the one that replaced it during the pause
 * (store_reopen). */
void checkpointer_resume(struct checkpointer *checkpointer, bool is_replaced);
/* Waits for the worker and writes everything that is not durable yet. Always frees the
 * checkpointer. Returns 0 or a negative errno. */
int checkpointer_finish(struct checkpointer *checkpointer);
