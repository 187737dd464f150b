/* The changes of one request: as many as the server accepts. Each change names the revision that it
 * replaces, so a batch fails as a whole if another client has written one of its keys in the meantime. */
#pragma once

#include "repl/client/request.h"
#include "repl/commands/plan/change.h"

/* Zero-initialised it is empty. */
struct batch {
    unsigned count;
    struct buffer conditions, operations; /* JSON, with a comma before each element */
    bool awaits_tied;
    /* The only change, if it is too large for JSON. It is not copied, so the batch must be sent at once. */
    const struct change *alone;
};

/* False: the change must begin the next batch. An empty batch takes any change. */
bool batch_add(struct batch *batch, const struct change *change);
void batch_clear(struct batch *batch);
void batch_free(struct batch *batch);

/* These return an exit code after an error was printed. */

/* EXIT_PRECONDITION without a message: a key has another revision, and nothing was written. */
int batch_write(const struct invocation *invocation, const struct batch *batch,
                uint64_t *ret_revision);
/* Asks whether the server accepts this key with so long a value, because its limits are not published.
 * Changes no key. `ret_refusal` is "" if it does. */
int batch_check_size(const struct invocation *invocation, struct bytes key, size_t value_bytes,
                     struct error *ret_refusal);
