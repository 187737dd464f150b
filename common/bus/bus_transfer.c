#include "common/bus/bus_transfer.h"

#include <assert.h>
#include <errno.h>

int bus_errno(int nng_code)
{
    static const struct {
        int nng_code, code;
    } table[] = {
        {0, 0},
        {NNG_ENOMEM, -ENOMEM},
        {NNG_EAGAIN, -EAGAIN},
        {NNG_EADDRINUSE, -EADDRINUSE},
        {NNG_EADDRINVAL, -EADDRNOTAVAIL},
        {NNG_EPERM, -EPERM},
        {NNG_ENOFILES, -EMFILE},
        {NNG_ENOSPC, -ENOSPC},
        {NNG_ECLOSED, -EBADF},
        {NNG_ENOTSUP, -ENOTSUP},
        {NNG_ENOENT, -ENOENT},
        {NNG_ECONNREFUSED, -ECONNREFUSED},
        {NNG_ECONNRESET, -ECONNRESET},
        {NNG_ECONNABORTED, -ECONNABORTED},
        {NNG_ETIMEDOUT, -ETIMEDOUT},
    };
    for (unsigned i = 0; i < sizeof(table) / sizeof(*table); i++)
        if (table[i].nng_code == nng_code)
            return table[i].code;
    return nng_code & NNG_ESYSERR ? -(nng_code & ~NNG_ESYSERR) : -EIO;
}

/* IDLE --begin--> BUSY --callback of nng--> DONE --take--> IDLE */
enum transfer_state { IDLE, BUSY, DONE };

static void transfer_on_done(void *context)
{
    struct bus_transfer *transfer = context;
    atomic_store(&transfer->state, DONE);
    loop_wakeup_send(transfer->wakeup);
}

int bus_transfer_init(struct bus_transfer *transfer, struct loop_wakeup *wakeup)
{
    transfer->wakeup = wakeup;
    atomic_init(&transfer->state, IDLE);
    return bus_errno(nng_aio_alloc(&transfer->aio, transfer_on_done, transfer));
}

void bus_transfer_end(struct bus_transfer *transfer, bool makes_connection)
{
    if (!transfer->aio)
        return;
    nng_aio_stop(transfer->aio);
    if (makes_connection && atomic_load(&transfer->state) == DONE &&
        nng_aio_result(transfer->aio) == 0) {
        nng_stream_close(
            nng_aio_get_output(transfer->aio, 0)); /* nng_stream_free alone closes it later */
        nng_stream_free(nng_aio_get_output(transfer->aio, 0));
    }
    nng_aio_free(transfer->aio);
    transfer->aio = NULL;
}

void bus_transfer_begin(struct bus_transfer *transfer)
{
    assert(atomic_load(&transfer->state) == IDLE);
    atomic_store(&transfer->state, BUSY);
}

bool bus_transfer_take(struct bus_transfer *transfer, int *ret_code)
{
    if (atomic_load(&transfer->state) != DONE)
        return false;
    *ret_code = nng_aio_result(transfer->aio);
    atomic_store(&transfer->state, IDLE);
    return true;
}

bool bus_transfer_is_idle(const struct bus_transfer *transfer)
{
    return atomic_load(&transfer->state) == IDLE;
}
