/* The transport between the processes of a node: nng's byte streams over Unix sockets.
 *
 * nng runs on its own threads. Its callbacks only mark a transfer as finished and wake the loop;
 * everything else runs on the loop thread.
 *
 * Usually, no thread of nng wakes up. The loop watches the socket itself (bus_descriptor.h) and
 * calls nng only when bytes have arrived. Before the first bytes, and if the socket cannot be
 * found, nng's threads receive. A write normally completes while nng is called, because it
 * fits into the socket's buffer. It has no callback; if it has not completed immediately, it is
 * cancelled and repeated with one. */
#include "common/bus/bus_socket.h"

#include "common/buffer.h"
#include "common/bus/bus_descriptor.h"
#include "common/bus/bus_transfer.h"
#include "common/limits.h"

#include <assert.h>
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <unistd.h>

/* The buffer of the socket, if net.core.wmem_max allows it. The kernel doubles it, so a batch fits. */
#define SOCKET_BYTES LIMIT_BATCH_BYTES_SOFT
#define PARTS_MAX 2u

struct ipc {
    struct bus_socket socket;
    nng_stream_listener *listener; /* at most one of these three exists */
    nng_stream_dialer *dialer;
    nng_stream *connection;
    struct bus_transfer open, receive, send; /* by nng's threads; the first accepts or dials */
    nng_aio *receive_now, *send_now;         /* without a callback */
    nng_aio *stopped;                        /* by run_now, or NULL */
    bool (*is_busy)(nng_aio *aio);           /* NULL with nng 1.5 */
    bool was_accepted, has_received;
    bool is_draining; /* a receive has failed; the next one returns the remaining bytes or fails */
};

struct outcome {
    int code; /* of nng */
    size_t bytes;
};

typedef void operation_fn(nng_stream *connection, nng_aio *aio);

/* ---- life ---- */

static void aio_end(nng_aio *aio)
{
    if (aio)
        nng_aio_stop(aio);
    nng_aio_free(aio);
}

static void ipc_close(struct bus_socket *socket)
{
    struct ipc *ipc = (struct ipc *)socket;
    if (ipc->listener)
        nng_stream_listener_close(ipc->listener);
    if (ipc->dialer)
        nng_stream_dialer_close(ipc->dialer);
    if (ipc->connection)
        nng_stream_close(ipc->connection);
    bus_transfer_end(&ipc->open, true);
    bus_transfer_end(&ipc->receive, false);
    bus_transfer_end(&ipc->send, false);
    aio_end(ipc->receive_now);
    aio_end(ipc->send_now);
    aio_end(ipc->stopped);
    nng_stream_listener_free(ipc->listener);
    nng_stream_dialer_free(ipc->dialer);
    nng_stream_free(ipc->connection);
    free(ipc);
}

/* NULL: nng has no memory, or cannot start its threads. All releases of nng 1 have the same soname, so
 * only the loaded library can tell which functions it has. */
static struct ipc *ipc_new(struct bus_socket_owner owner)
{
    struct ipc *ipc = memory_new_zeroed(1, sizeof(*ipc));
    ipc->socket = (struct bus_socket){.transport = &bus_ipc, .owner = owner, .fd = -1};
    *(void **)&ipc->is_busy = dlsym(RTLD_DEFAULT, "nng_aio_busy");
    if (!bus_transfer_init(&ipc->open, owner.wakeup) &&
        !bus_transfer_init(&ipc->receive, owner.wakeup) &&
        !bus_transfer_init(&ipc->send, owner.wakeup) &&
        !nng_aio_alloc(&ipc->receive_now, NULL, NULL) && !nng_aio_alloc(&ipc->send_now, NULL, NULL))
        return ipc;
    ipc_close(&ipc->socket);
    return NULL;
}

static int hand_over(struct ipc *ipc, int nng_code, struct bus_socket **ret_socket)
{
    if (nng_code)
        ipc_close(&ipc->socket);
    else
        *ret_socket = &ipc->socket;
    return bus_errno(nng_code);
}

static void take_connection(struct ipc *ipc, const struct bus_transfer *open)
{
    uint64_t pid = 0;
    ipc->connection = nng_aio_get_output(open->aio, 0);
    (void)nng_stream_get_uint64(ipc->connection, NNG_OPT_IPC_PEER_PID, &pid);
    ipc->socket.peer_pid = (pid_t)pid;
}

/* ---- accepting and connecting ---- */

/* The socket remains if its process was killed. nng would replace it, too, but first it tries to
 * connect to it, which the sandbox of storaged does not allow. */
static int ipc_listen(struct bus_socket **ret_listener, struct bus_socket_owner owner,
                      const char *url, const struct bus_address *address)
{
    const char scheme[] = "ipc://";
    struct ipc *ipc = ipc_new(owner);
    (void)address;
    if (!ipc)
        return -ENOMEM;
    if (strncmp(url, scheme, strlen(scheme)) == 0)
        (void)unlink(url + strlen(scheme));
    int code = nng_stream_listener_alloc(&ipc->listener, url);
    return hand_over(ipc, code ? code : nng_stream_listener_listen(ipc->listener), ret_listener);
}

static int ipc_accept(struct bus_socket *listener, struct bus_socket **ret_connection)
{
    struct ipc *ipc = (struct ipc *)listener;
    int code;
    if (bus_transfer_is_idle(&ipc->open)) {
        bus_transfer_begin(&ipc->open);
        nng_stream_listener_accept(ipc->listener, ipc->open.aio);
        return -EAGAIN;
    }
    if (!bus_transfer_take(&ipc->open, &code))
        return -EAGAIN;
    if (code)
        return -ECONNABORTED;
    struct ipc *accepted = ipc_new(listener->owner);
    if (!accepted) {
        nng_stream_free(nng_aio_get_output(ipc->open.aio, 0));
        return -ENOMEM;
    }
    accepted->was_accepted = true;
    take_connection(accepted, &ipc->open);
    *ret_connection = &accepted->socket;
    return 0;
}

static int ipc_connect(struct bus_socket **ret_connection, struct bus_socket_owner owner,
                       const char *url, const struct bus_address *address)
{
    struct ipc *ipc = ipc_new(owner);
    (void)address;
    if (!ipc)
        return -ENOMEM;
    int code = nng_stream_dialer_alloc(&ipc->dialer, url);
    if (!code) {
        bus_transfer_begin(&ipc->open);
        nng_stream_dialer_dial(ipc->dialer, ipc->open.aio);
    }
    return hand_over(ipc, code, ret_connection);
}

static int ipc_finish_connect(struct bus_socket *socket)
{
    struct ipc *ipc = (struct ipc *)socket;
    int code;
    if (!bus_transfer_take(&ipc->open, &code))
        return -EAGAIN;
    if (code) /* NNG_EAGAIN means that the server's backlog is full */
        return code == NNG_EAGAIN ? -EBUSY : bus_errno(code);
    take_connection(ipc, &ipc->open);
    nng_stream_dialer_close(ipc->dialer);
    nng_stream_dialer_free(ipc->dialer);
    ipc->dialer = NULL;
    return 0;
}

/* ---- operations ---- */

static void begin(struct ipc *ipc, operation_fn *operation, nng_aio *aio, const struct iovec *parts,
                  unsigned count)
{
    nng_iov converted[PARTS_MAX];
    assert(count <= PARTS_MAX);
    for (unsigned i = 0; i < count; i++)
        converted[i] = (nng_iov){.iov_buf = parts[i].iov_base, .iov_len = parts[i].iov_len};
    int code = nng_aio_set_iov(aio, count, converted);
    assert(code == 0);
    operation(ipc->connection, aio);
}

static struct outcome outcome_of(nng_aio *aio)
{
    return (struct outcome){nng_aio_result(aio), nng_aio_count(aio)};
}

/* Runs an operation on an aio without a callback, and ends it, because its result is undefined until
 * then. NNG_ECANCELED: it would have had to wait.
 *
 * nng 1.5 cannot tell whether an aio is busy. In later releases, nng_aio_cancel may overwrite the
 * result of a completed operation. nng_aio_stop does not, but the aio cannot be used again. It is
 * freed only after a further call has locked the connection: with nng 1.10, the thread that
 * completes it may still use it until then. */
static struct outcome run_now(struct ipc *ipc, operation_fn *operation, nng_aio **aio,
                              const struct iovec *parts, unsigned count)
{
    begin(ipc, operation, *aio, parts, count);
    if (!ipc->is_busy) {
        nng_aio_cancel(*aio);
        nng_aio_wait(*aio);
    } else if (ipc->is_busy(*aio)) {
        nng_aio_stop(*aio);
        nng_aio_free(ipc->stopped);
        ipc->stopped = *aio;
        if (nng_aio_alloc(aio, NULL, NULL))
            memory_fail(0);
        return outcome_of(ipc->stopped);
    }
    return outcome_of(*aio);
}

/* ---- receiving ---- */

static void ipc_expect(struct bus_socket *socket, struct iovec into)
{
    struct ipc *ipc = (struct ipc *)socket;
    if (socket->source) {
        bus_socket_await(socket, EPOLLIN, into.iov_len > 0);
    } else if (into.iov_len) {
        bus_transfer_begin(&ipc->receive);
        begin(ipc, nng_stream_recv, ipc->receive.aio, &into, 1);
    }
}

/* Not before the first bytes, because nng 1.5.2 polls a socket in a busy loop after its peer has
 * disconnected unless it has waited for it once. */
static void watch_descriptor(struct ipc *ipc)
{
    int fd = bus_descriptor_dup(ipc->socket.peer_pid, ipc->was_accepted);
    ipc->has_received = true;
    if (fd >= 0 && !bus_socket_watch(&ipc->socket, fd, EPOLLIN))
        (void)setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &(int){SOCKET_BYTES}, sizeof(int));
}

/* If a peer exits with unread frames, the connection is reset, and nng reports an error although
 * replies may still wait in the socket. Another receive returns these, or fails immediately. */
static ssize_t ipc_receive(struct bus_socket *socket, struct iovec into)
{
    struct ipc *ipc = (struct ipc *)socket;
    struct outcome outcome = {NNG_ECANCELED};
    if (socket->source && bus_socket_take(socket, EPOLLIN))
        outcome = run_now(ipc, nng_stream_recv, &ipc->receive_now, &into, 1);
    else if (bus_transfer_take(&ipc->receive, &outcome.code))
        outcome = outcome_of(ipc->receive.aio);
    if (outcome.code == NNG_ECANCELED)
        return -EAGAIN;
    if (outcome.code && !ipc->is_draining) {
        ipc->is_draining = true;
        ipc_expect(socket, into);
        return -EAGAIN;
    }
    ipc->is_draining = false;
    if (!outcome.code && !ipc->has_received)
        watch_descriptor(ipc);
    return (ssize_t)outcome.bytes;
}

/* ---- sending ---- */

static ssize_t result_of_send(struct outcome outcome)
{
    int code = outcome.code;
    if (outcome.bytes || !code)
        return (ssize_t)outcome.bytes;
    return code == NNG_ECLOSED || code == NNG_ECONNSHUT || code == NNG_ECONNRESET ? -EPIPE : -EIO;
}

static ssize_t ipc_send(struct bus_socket *socket, struct iovec *parts, unsigned count)
{
    struct ipc *ipc = (struct ipc *)socket;
    if (bus_transfer_is_idle(&ipc->send)) {
        struct outcome outcome = run_now(ipc, nng_stream_send, &ipc->send_now, parts, count);
        if (outcome.code != NNG_ECANCELED)
            return result_of_send(outcome);
        bus_transfer_begin(&ipc->send);
        begin(ipc, nng_stream_send, ipc->send.aio, parts, count);
    }
    return bus_transfer_take(&ipc->send, &(int){0}) ? result_of_send(outcome_of(ipc->send.aio))
                                                    : -EAGAIN;
}

/* nng's thread could complete its write at any moment. */
static size_t ipc_stop_sending(struct bus_socket *socket)
{
    struct ipc *ipc = (struct ipc *)socket;
    nng_aio_stop(ipc->send.aio);
    return bus_transfer_take(&ipc->send, &(int){0}) ? nng_aio_count(ipc->send.aio) : 0;
}

const struct bus_transport bus_ipc = {
    .listen = ipc_listen,
    .accept = ipc_accept,
    .connect = ipc_connect,
    .finish_connect = ipc_finish_connect,
    .expect = ipc_expect,
    .receive = ipc_receive,
    .send = ipc_send,
    .stop_sending = ipc_stop_sending,
    .close = ipc_close,
};
