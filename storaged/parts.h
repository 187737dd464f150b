/* Creates and frees the parts of struct storaged, for the daemon and for its tests. */
#pragma once

#include "storaged/dispatch.h"

/* `loop` and `store` must be set. The caller adds `hello`, `catch_up` and `archive`. Errors as in
 * worker_new. */
int storaged_create_parts(struct storaged *storaged,
                          void (*on_checkpoint_failed)(void *loop, int code),
                          void (*on_install_failed)(void *storaged, int code, const char *reason));
/* Call it after storaged_stop_listening, install_free and checkpointer_finish. It also closes the
 * store and frees the loop. */
void storaged_free_parts(struct storaged *storaged);
