/* One operation of nng at a time, whose end wakes the event loop. Private to bus_ipc.c. */
#pragma once

#include "common/loop.h"

#include <nng/nng.h>
#include <stdatomic.h>
#include <stdbool.h>

/* Converts an error number of nng to a negative errno. */
int bus_errno(int nng_code);

struct bus_transfer {
    nng_aio *aio;
    struct loop_wakeup *wakeup;
    atomic_int state;
};

int bus_transfer_init(struct bus_transfer *transfer, struct loop_wakeup *wakeup);
/* Cancels the transfer, waits for its callback and frees it. If `makes_connection`, also closes a
 * connection that was established but not taken. */
void bus_transfer_end(struct bus_transfer *transfer, bool makes_connection);
/* Must be called before the aio is passed to nng. */
void bus_transfer_begin(struct bus_transfer *transfer);
/* Returns true once for each finished transfer, with nng's error number in *ret_code. The transfer
 * can then be used again. */
bool bus_transfer_take(struct bus_transfer *transfer, int *ret_code);
bool bus_transfer_is_idle(const struct bus_transfer *transfer);
