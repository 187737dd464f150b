/* Replaces nng's byte streams within a machine, so that all of common/bus runs. */
#include "tests/search/cluster/machine/network.h"

#include <nng/nng.h>
#include <stdlib.h>

/* Debian 12's nng lacks it. */
bool nng_aio_busy(nng_aio *aio);

enum job { SEND, RECEIVE, DIAL, ACCEPT, JOBS };

/* Each of nng's objects is one of these. */
struct endpoint {
    struct stream *stream;
    struct listener *listener;
    char *url;
    nng_aio *waiting[JOBS];
};
struct nng_stream {
    struct endpoint endpoint;
};
struct nng_stream_dialer {
    struct endpoint endpoint;
};
struct nng_stream_listener {
    struct endpoint endpoint;
};

struct nng_aio {
    void (*callback)(void *), *argument, *output;
    nng_aio **place; /* in `waiting` */
    nng_iov part;
    size_t count;
    int result;
};

static void finish(nng_aio *aio, int result, size_t count)
{
    *aio->place = NULL;
    aio->place = NULL;
    aio->result = result;
    aio->count = count;
    if (aio->callback)
        aio->callback(aio->argument);
}

static void finish_transfer(nng_aio *aio, long count)
{
    if (count > 0)
        finish(aio, 0, (size_t)count);
    else if (count != STREAM_WAITS)
        finish(aio, count ? NNG_ECONNRESET : NNG_ECONNSHUT, 0);
}

static void advance(void *context);

static void finish_connection(nng_aio *aio, struct stream *stream, struct process *owner)
{
    struct endpoint *endpoint = aio->output = memory_new_zeroed(1, sizeof(*endpoint));
    endpoint->stream = stream;
    stream->owner = owner;
    stream->observer = (struct observer){advance, endpoint};
    finish(aio, 0, 0);
}

/* Finishes the operations that no longer have to wait. */
static void advance(void *context)
{
    struct endpoint *endpoint = context;
    struct stream *stream = endpoint->stream;
    nng_aio *aio;
    if ((aio = endpoint->waiting[SEND]))
        finish_transfer(aio, stream_write(stream, aio->part.iov_buf, aio->part.iov_len));
    if ((aio = endpoint->waiting[RECEIVE]))
        finish_transfer(aio, stream_read(stream, aio->part.iov_buf, aio->part.iov_len));
    if ((aio = endpoint->waiting[DIAL]) && stream->is_connected) {
        endpoint->stream = NULL;
        finish_connection(aio, stream, stream->owner);
    } else if (aio && stream->is_reset) {
        finish(aio, NNG_ECONNREFUSED, 0);
    }
    if ((aio = endpoint->waiting[ACCEPT]) && (stream = listener_accept(endpoint->listener)))
        finish_connection(aio, stream, endpoint->listener->owner);
}

static void begin(struct endpoint *endpoint, enum job job, nng_aio *aio)
{
    REQUIRE(!aio->place && !endpoint->waiting[job], "an aio is used twice");
    aio->place = &endpoint->waiting[job];
    *aio->place = aio;
    advance(endpoint);
}

static void endpoint_close(struct endpoint *endpoint)
{
    for (enum job job = 0; job < JOBS; job++)
        if (endpoint->waiting[job])
            finish(endpoint->waiting[job], NNG_ECLOSED, 0);
    if (endpoint->stream)
        stream_close(endpoint->stream);
    if (endpoint->listener)
        listener_close(endpoint->listener);
}

static void *endpoint_new(const char *url)
{
    struct endpoint *endpoint = memory_new_zeroed(1, sizeof(*endpoint));
    endpoint->url = memory_copy_string(url);
    return endpoint;
}

static void endpoint_free(void *object)
{
    struct endpoint *endpoint = object;
    if (!endpoint)
        return;
    endpoint_close(endpoint);
    free(endpoint->url);
    free(endpoint);
}

/* ---- nng's functions ---- */

int nng_stream_listener_listen(nng_stream_listener *listener)
{
    struct endpoint *endpoint = &listener->endpoint;
    endpoint->listener =
        listener_open(running_process()->machine, running_process(), endpoint->url);
    endpoint->listener->observer = (struct observer){advance, endpoint};
    return 0;
}

void nng_stream_dialer_dial(nng_stream_dialer *dialer, nng_aio *aio)
{
    struct endpoint *endpoint = &dialer->endpoint;
    endpoint->stream = stream_connect(running_process()->machine, endpoint->url);
    endpoint->stream->observer = (struct observer){advance, endpoint};
    begin(endpoint, DIAL, aio);
}

int nng_stream_get_uint64(nng_stream *stream, const char *name, uint64_t *ret_pid)
{
    const struct process *peer = stream->endpoint.stream->peer->owner; /* NULL: not accepted yet */
    *ret_pid = peer ? (uint64_t)process_peer_id(peer) : PROCESS_ID;
    return 0;
}

int nng_aio_alloc(nng_aio **ret_aio, void (*callback)(void *), void *argument)
{
    *ret_aio = memory_new(sizeof(**ret_aio));
    **ret_aio = (nng_aio){.callback = callback, .argument = argument};
    return 0;
}

void nng_aio_cancel(nng_aio *aio)
{
    if (aio->place)
        finish(aio, NNG_ECANCELED, 0);
}

/* clang-format off */
void nng_aio_stop(nng_aio *aio) { nng_aio_cancel(aio); }
void nng_aio_wait(nng_aio *aio) { REQUIRE(!aio->place, "an event loop waits for an aio"); }
void nng_aio_free(nng_aio *aio) { free(aio); }
bool nng_aio_busy(nng_aio *aio) { return aio->place; }
int nng_aio_result(nng_aio *aio) { return aio->result; }
size_t nng_aio_count(nng_aio *aio) { return aio->count; }
void *nng_aio_get_output(nng_aio *aio, unsigned index) { return aio->output; }
int nng_aio_set_iov(nng_aio *aio, unsigned count, const nng_iov *parts) { aio->part = *parts; return 0; }

void nng_stream_send(nng_stream *stream, nng_aio *aio) { begin(&stream->endpoint, SEND, aio); }
void nng_stream_recv(nng_stream *stream, nng_aio *aio) { begin(&stream->endpoint, RECEIVE, aio); }
void nng_stream_close(nng_stream *stream) { endpoint_close(&stream->endpoint); }
void nng_stream_free(nng_stream *stream) { endpoint_free(stream); }

int nng_stream_dialer_alloc(nng_stream_dialer **dialer, const char *url) { return !(*dialer = endpoint_new(url)); }
void nng_stream_dialer_close(nng_stream_dialer *dialer) { endpoint_close(&dialer->endpoint); }
void nng_stream_dialer_free(nng_stream_dialer *dialer) { endpoint_free(dialer); }

int nng_stream_listener_alloc(nng_stream_listener **listener, const char *url) { return !(*listener = endpoint_new(url)); }
void nng_stream_listener_accept(nng_stream_listener *listener, nng_aio *aio) { begin(&listener->endpoint, ACCEPT, aio); }
void nng_stream_listener_close(nng_stream_listener *listener) { endpoint_close(&listener->endpoint); }
void nng_stream_listener_free(nng_stream_listener *listener) { endpoint_free(listener); }
/* clang-format on */
