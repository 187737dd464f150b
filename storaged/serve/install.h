/* Receiving a snapshot: the records of another node's store, in the order of their keys, are
 * written to a new file, which then replaces conure.db. Owner: storaged.
 *
 *   BEGIN   index and term of the snapshot; abandons an unfinished one
 *   CHUNK   0, 1, 2, ...: the records of all trees, with an empty chunk after each tree
 *           except the last one
 *   END     number of keys and state hash of the sender; if they match, the file is synced
 *           and renamed to conure.db, and this process continues with it
 *
 * The event loop only passes the messages to the worker thread, in order, and sends the replies.
 * The worker handles END after any checkpoint that is already being written, and the checkpointer
 * is paused from then on. So the old store never writes to the new file. Until the end, reads and
 * writes use the old store. Then its views expire, and waiting reads get the data of the new one.
 *
 * History is dropped on a full disk: first the oldest changes in the snapshot, which come after the
 * keys, and then those of the old store (install_space.h).
 *
 * After a crash, conure.db is either the old or the new file, both complete. INSTALL_TEMPORARY_PATH
 * may remain and is removed at the next start. A snapshot is abandoned if a message is refused, if
 * another BEGIN arrives, if raftd connects again, or after INSTALL_MS_MAX without a message. A
 * snapshot without records and with index 0 makes the store empty. */
#pragma once

#include "common/bus/bus.h"
#include "common/datadir.h"
#include "common/loop.h"
#include "common/worker.h"
#include "storaged/store/checkpointer.h"
#include "storaged/store/store.h"
#include "storaged/tree/bulk.h"

#define INSTALL_TEMPORARY_PATH DATADIR_TREE_PATH BULK_SUFFIX
#define INSTALL_MS_MAX 60000u /* without a message; then the sender has given up, too */
/* Messages that the worker has not handled yet, each with a copy of its body. The next one is
 * refused. The sender has at most 32 chunks on their way, with 8 MiB before the last one. */
#define INSTALL_STEPS_MAX 36u

struct install;

struct install_options {
    struct loop *loop;
    struct worker *worker;
    struct store *store;
    struct checkpointer *checkpointer;
    /* END has been handled. If `is_installed` is false, the old store remains. */
    void (*on_ended)(void *context, bool is_installed);
    /* The disk failed, or the new file cannot be opened. The process must exit (invariant 7). */
    void (*on_failed)(void *context, int code, const char *reason);
    void *context;
};

/* Also removes the temporary file of an interrupted install. */
struct install *install_new(const struct install_options *options);
/* Waits for the worker. No reply is sent. If an END was being handled, conure.db may already be the
 * new file, so the old store must not be written. */
void install_free(struct install *install);
/* Handles INSTALL_BEGIN, INSTALL_CHUNK or INSTALL_END. The reply is sent when the step is done. */
int install_on_request(struct install *install, struct bus_request *request);
/* Answers such a request with a refusal. */
int install_refuse(const struct bus_request *request, const char *why);
/* Whether an END is being handled. Until on_ended, it is unknown what is durable. */
bool install_is_ending(const struct install *install);
/* raftd has connected again: abandons the snapshot, except if its END is being handled. */
void install_abandon(struct install *install);
