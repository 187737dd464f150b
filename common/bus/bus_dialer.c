#include "common/bus/bus_dialer.h"

#include "common/buffer.h"
#include "common/clock.h"

#include <pthread.h>
#include <stdlib.h>
#include <sys/queue.h>

struct kept {
    nng_stream_dialer *dialer;
    uint64_t until_ms;
    STAILQ_ENTRY(kept) link;
};

/* The oldest first. The queue belongs to the process, because a dialer outlives its client. */
static STAILQ_HEAD(, kept) queue = STAILQ_HEAD_INITIALIZER(queue);
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

void bus_dialer_free_later(nng_stream_dialer *dialer)
{
    uint64_t now_ms = clock_monotonic_ms();
    struct kept *newest = memory_new_zeroed(1, sizeof(*newest)), *oldest;
    *newest = (struct kept){.dialer = dialer, .until_ms = now_ms + BUS_DIALER_KEPT_MS};
    pthread_mutex_lock(&mutex);
    while ((oldest = STAILQ_FIRST(&queue)) && oldest->until_ms <= now_ms) {
        STAILQ_REMOVE_HEAD(&queue, link);
        nng_stream_dialer_free(oldest->dialer);
        free(oldest);
    }
    STAILQ_INSERT_TAIL(&queue, newest, link);
    pthread_mutex_unlock(&mutex);
}
