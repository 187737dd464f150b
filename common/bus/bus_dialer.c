#include "common/bus/bus_dialer.h"

#include "common/buffer.h"
#include "common/clock.h"

#include <dlfcn.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- attempts in progress ---- */

static int original_getsockopt(int fd, int level, int name, void *ret_value, socklen_t *bytes)
{
    int (*original)(int, int, int, void *, socklen_t *);
    *(void **)&original = dlsym(RTLD_NEXT, "getsockopt");
    return original(fd, level, name, ret_value, bytes);
}

/* The state alone is not enough: epoll can report an error just before the state changes, and nng
 * would then wait for an event that it has already had. */
static bool is_connecting(int fd)
{
    struct pollfd ready = {.fd = fd, .events = POLLOUT};
    struct tcp_info info;
    return TEMP_FAILURE_RETRY(poll(&ready, 1, 0)) == 0 &&
           !original_getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}) &&
           info.tcpi_state == TCP_SYN_SENT;
}

/* This function replaces that of the C library in the whole process. nng 1.x adds a socket to epoll
 * before it calls connect, so its poll thread may get EPOLLHUP for the unconnected socket. It then
 * reads SO_ERROR, which is 0 during the handshake, and reports a connection. The real result would
 * be lost. With EINPROGRESS, nng waits for the next event. Code that reads SO_ERROR only after the
 * socket is ready sees no difference. */
int getsockopt(int fd, int level, int name, void *ret_value, socklen_t *bytes)
{
    if (level != SOL_SOCKET || name != SO_ERROR || *bytes != sizeof(int) || !is_connecting(fd))
        return original_getsockopt(fd, level, name, ret_value, bytes);
    *(int *)ret_value = EINPROGRESS;
    return 0;
}

/* ---- cancelled attempts ---- */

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
