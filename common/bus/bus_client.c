/* The client of a connection.
 *
 *            connected                 WELCOME accepted         other key
 *   DOWN  ---------------> GREETING ----------------------> UP ------------> LEAVING
 *     ^                       |  ^ HELLO again             |                    |
 *     +-----------------------+--+-------------------------+--------------------+
 *            connection ended: calls in flight end with BUS_PEER_GONE or BUS_NOT_SENT
 *
 * While it is down, the client tries to connect. The pause between two attempts doubles until a
 * server has sent WELCOME. Over TCP, HELLO is not repeated on a connection that has not answered
 * it: after a network failure, a new connection works immediately, but an old one only after TCP's
 * retransmission timeout. The network may also be slow, so each timeout gives the next attempts more
 * time.
 *
 * A host name can have several addresses, of which only some work, and they can change. So the client
 * tries them in turn, beginning with the one that worked last, and then looks up the name again. */
#include "common/bus/bus.h"
#include "common/bus/bus_lookup.h"
#include "common/bus/bus_slots.h"
#include "common/bus/bus_stream.h"

#include "common/buffer.h"
#include "common/limits.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define GREETING_RETRY_MS 250u
/* Then the addresses that were found before are used, if there are any. */
#define LOOKUP_MS_MAX 250u

enum client_state {
    CLIENT_DOWN,
    CLIENT_GREETING,
    CLIENT_UP,
    CLIENT_LEAVING, /* like CLIENT_UP, but accepts no calls, and ends after the last one */
};

struct call {
    uint64_t correlation; /* 0: unused */
    uint64_t position;    /* where its frame ends in the stream */
    bus_reply_fn *fn;
    void *context;
    struct bus_client *client;
    struct loop_timer timer;
};

struct bus_client {
    struct bus_client_options options;
    struct loop_wakeup wakeup;
    char *url;
    bool is_tcp;
    struct bus_lookup *lookup; /* NULL: the name is not being looked up */
    uint64_t began_ms;         /* when the wait for the first lookup ended; 0: it has not */
    struct bus_addresses addresses;
    unsigned address;             /* the one that is in use or tried next, by its index */
    struct bus_address proven;    /* where the server was last accepted */
    bool has_tried_all;           /* addresses since then */
    struct bus_socket *attempt;   /* NULL: not connecting */
    struct loop_timer dial_timer; /* ends the attempt to connect or the pause */
    uint64_t dial_pause_ms;
    uint64_t dialled_ms; /* when the last attempt began */
    unsigned timeouts;   /* since the server has last answered HELLO */
    int dial_code;
    struct bus_stream *stream; /* NULL in CLIENT_DOWN */
    struct slot_reader *slots; /* NULL: all replies pass through the stream */
    enum client_state state;
    uint64_t epoch;
    bool is_local; /* it sends local frames (frame.h), because WELCOME was one */
    uint64_t correlation_last;
    uint64_t hello_correlation;
    bool is_hello_answered; /* with REFUSED, or a WELCOME that was not accepted */
    struct loop_timer hello_timer;
    struct buffer hello;
    struct call calls[LIMIT_BUS_CALLS_MAX];
};

static void client_send(struct bus_client *client, uint16_t type, uint64_t correlation,
                        struct buffer *body)
{
    struct frame frame = {
        .type = type,
        .correlation = correlation,
        .epoch = type == FRAME_TYPE_HELLO ? 0 : client->epoch,
        .body = body ? body->bytes : NULL,
        .body_bytes = body ? (uint32_t)body->length : 0,
        .is_local = type != FRAME_TYPE_HELLO && client->is_local,
    };
    if (client->slots)
        slot_reader_report(client->slots);
    bus_stream_send(client->stream, &frame, body);
}

/* ---- calls ---- */

static void client_leave_if_idle(struct bus_client *client);

static void call_end(struct call *call, enum bus_end end, uint16_t type, struct wire_reader *body)
{
    struct bus_client *client = call->client;
    bus_reply_fn *fn = call->fn;
    void *context = call->context;
    assert(call->correlation); /* a call ends once */
    loop_timer_cancel(client->options.loop, &call->timer);
    call->correlation = 0;
    client_leave_if_idle(client);
    fn(context, end, type, body);
}

static void call_on_deadline(void *context)
{
    call_end(context, BUS_TIMED_OUT, 0, NULL);
}

static struct call *call_find(struct bus_client *client, uint64_t correlation)
{
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        if (client->calls[i].correlation == correlation)
            return &client->calls[i];
    return NULL;
}

int bus_call(struct bus_client *client, uint16_t type, struct buffer *body, uint64_t deadline_ms,
             bus_reply_fn *fn, void *context)
{
    if (client->state != CLIENT_UP)
        return BUS_DOWN;
    struct call *call = call_find(client, 0);
    if (!call)
        return BUS_FULL;
    call->correlation = ++client->correlation_last;
    client_send(client, type, call->correlation, body);
    call->position = bus_stream_position(client->stream);
    call->fn = fn;
    call->context = context;
    loop_timer_set(client->options.loop, &call->timer, deadline_ms, call_on_deadline, call);
    return 0;
}

void bus_client_take_reply(struct bus_client *client, uint64_t correlation, uint16_t type,
                           struct wire_reader *body)
{
    struct call *call = correlation ? call_find(client, correlation) : NULL;
    if (call)
        call_end(call, BUS_REPLIED, type, body);
}

int bus_cast(struct bus_client *client, uint16_t type, struct buffer *body)
{
    if (client->state < CLIENT_UP)
        return BUS_DOWN;
    client_send(client, type, 0, body); /* no call has the correlation 0, so a refusal is ignored */
    return 0;
}

void bus_client_flush(struct bus_client *client)
{
    if (client->stream)
        bus_stream_flush(client->stream);
}

size_t bus_client_unsent_bytes(const struct bus_client *client)
{
    return client->stream ? bus_stream_unsent_bytes(client->stream) : 0;
}

bool bus_client_is_blocked(const struct bus_client *client)
{
    return client->stream && bus_stream_is_blocked(client->stream);
}

void bus_client_pace(struct bus_client *client, uint64_t bytes_per_s)
{
    if (client->stream)
        bus_stream_pace(client->stream, bytes_per_s);
}

unsigned bus_client_calls_count(const struct bus_client *client)
{
    unsigned count = 0;
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        count += client->calls[i].correlation != 0;
    return count;
}

uint64_t bus_client_delivered_bytes(const struct bus_client *client)
{
    return client->stream ? bus_stream_delivered_bytes(client->stream) : 0;
}

uint64_t bus_client_retransmitted_ms(const struct bus_client *client)
{
    return client->stream ? bus_stream_retransmitted_ms(client->stream) : 0;
}

bool bus_client_is_up(const struct bus_client *client)
{
    return client->state >= CLIENT_UP;
}

bool bus_client_is_encrypted(const struct bus_client *client)
{
    const struct cluster_key *key = client->stream ? bus_stream_key(client->stream) : NULL;
    return key && !key->is_none;
}

/* ---- greeting ---- */

static void client_greet(void *context);

static void client_greet_later(struct bus_client *client, uint64_t pause_ms)
{
    loop_timer_set(client->options.loop, &client->hello_timer,
                   loop_now_ms(client->options.loop) + pause_ms, client_greet, client);
}

static uint64_t client_patience_ms(const struct bus_client *client, unsigned doublings_max)
{
    return client->options.attempt_ms << MIN(client->timeouts, doublings_max);
}

/* A greeting takes two round trips with TLS. `round_trip_ms` is 0 if it is not known. */
static void client_say_hello(struct bus_client *client, uint64_t round_trip_ms)
{
    uint64_t tcp_ms = client_patience_ms(client, LIMIT_GREETING_DOUBLINGS_MAX) + 2 * round_trip_ms;
    client->state = CLIENT_GREETING;
    client->is_hello_answered = false;
    client->hello_correlation = ++client->correlation_last;
    client_send(client, FRAME_TYPE_HELLO, client->hello_correlation, &client->hello);
    client_greet_later(client, client->is_tcp ? tcp_ms : GREETING_RETRY_MS);
}

static void client_greet(void *context)
{
    struct bus_client *client = context;
    client->timeouts += !client->is_hello_answered;
    if (client->is_tcp && (!client->is_hello_answered || client->addresses.count > 1))
        bus_stream_close(client->stream);
    else
        client_say_hello(client, 0);
}

/* The server refused HELLO, or its WELCOME was not accepted. It may be replaced by another process,
 * so HELLO is repeated, or the right one may have another address of the name. */
static void client_on_hello_answered(struct bus_client *client)
{
    client->is_hello_answered = true;
    client->timeouts = 0;
    client->dial_code = 0;
    client_greet_later(client, GREETING_RETRY_MS);
}

static void client_go_down(struct bus_client *client, uint64_t sent_position)
{
    bool was_up = client->state >= CLIENT_UP;
    client->state = CLIENT_DOWN;
    loop_timer_cancel(client->options.loop, &client->hello_timer);
    for (struct call *call = client->calls; call < client->calls + LIMIT_BUS_CALLS_MAX; call++)
        if (call->correlation)
            call_end(call, call->position > sent_position ? BUS_NOT_SENT : BUS_PEER_GONE, 0, NULL);
    if (was_up)
        client->options.on_down(client->options.context);
}

static void client_on_welcome(struct bus_client *client, const struct frame *frame)
{
    struct wire_reader body = wire_reader_of(frame->body, frame->body_bytes);
    uint64_t epoch = 0;
    if (client->state != CLIENT_GREETING || frame->correlation != client->hello_correlation)
        return;
    client_on_hello_answered(client);
    if (client->options.on_welcome(client->options.context, &body, &epoch))
        return;
    loop_timer_cancel(client->options.loop, &client->hello_timer);
    client->epoch = epoch;
    client->is_local = frame->is_local;
    if (client->is_local && client->options.slots_path)
        client->slots = slot_reader_new(client->stream, epoch, client->options.slots_path);
    client->state = CLIENT_UP;
    client->dial_pause_ms = LIMIT_RECONNECT_MS_MIN;
    client->has_tried_all = false;
    client->proven = client->addresses.list[client->address];
    bus_lookup_end(&client->lookup);
    client->options.on_up(client->options.context);
    if (client->options.tls)
        bus_client_change_key(client); /* if it has changed since the connection was opened */
}

static void client_on_refused(struct bus_client *client, const struct frame *frame)
{
    struct wire_reader body = wire_reader_of(frame->body, frame->body_bytes);
    char text[BUS_REFUSAL_BYTES_MAX];
    client_on_hello_answered(client);
    (void)wire_get_u16(&body);
    wire_get_text(&body, text, sizeof(text));
    if (wire_finished(&body) && client->options.on_refused)
        client->options.on_refused(client->options.context, text);
}

/* ---- another key ---- */

static void client_leave(void *context)
{
    struct bus_client *client = context;
    bus_stream_close(client->stream);
}

static void client_leave_if_idle(struct bus_client *client)
{
    if (client->state == CLIENT_LEAVING && !bus_client_calls_count(client))
        client_leave(client);
}

void bus_client_change_key(struct bus_client *client)
{
    struct loop *loop = client->options.loop;
    if (client->state != CLIENT_UP ||
        cluster_key_is_equal(bus_stream_key(client->stream), &client->options.tls->keys->list[0]))
        return;
    client->state = CLIENT_LEAVING;
    loop_timer_set(loop, &client->hello_timer, loop_now_ms(loop) + LIMIT_KEY_CHANGE_MS_MAX,
                   client_leave, client);
    client_leave_if_idle(client);
}

/* ---- frames ---- */

static void client_deliver(void *context, const struct frame *frame)
{
    struct bus_client *client = context;
    struct wire_reader body = wire_reader_of(frame->body, frame->body_bytes);
    if (frame->correlation)
        bus_client_take_reply(client, frame->correlation, frame->type, &body);
    else if (client->options.on_cast)
        client->options.on_cast(client->options.context, frame->type, &body);
}

/* Not even a refusal of another user's process counts, because some refusals stop a node. */
static bool client_trusts_server(struct bus_client *client)
{
    struct error error;
    int code = bus_stream_check_owner(client->stream, &error);
    if (code == -ENOTCONN) {
        bus_stream_close(client->stream);
    } else if (code) {
        client_on_hello_answered(client);
        if (client->options.on_refused)
            client->options.on_refused(client->options.context, error.text);
    }
    return !code;
}

static void client_on_frame(void *context, const struct frame *frame)
{
    struct bus_client *client = context;
    if (client->state == CLIENT_GREETING && !client_trusts_server(client))
        return;
    if (frame->type == FRAME_TYPE_WELCOME) {
        client_on_welcome(client, frame);
        return;
    }
    if (client->state == CLIENT_GREETING && frame->type == FRAME_TYPE_REFUSED &&
        frame->correlation == client->hello_correlation) {
        client_on_refused(client, frame);
        return;
    }
    if (frame->type == FRAME_TYPE_HELLO) {
        /* The client is connected to itself: TCP can do this on one machine while no process
         * listens on the port. */
        bus_stream_close(client->stream);
        return;
    }
    if (frame->type != FRAME_TYPE_SLOTS && frame->type != FRAME_TYPE_IN_SLOT)
        client_deliver(client, frame);
    else if (!client->slots || !slot_reader_on_frame(client->slots, frame, client_deliver, client))
        bus_stream_close(client->stream);
}

/* ---- addresses ---- */

static void client_dial_at(struct bus_client *client, uint64_t pause_ms);

/* Begins with the first address again. Returns -EINPROGRESS if the client has to wait for the lookup. If
 * the name server fails or is late, the old addresses are used once more, also those that
 * another client has found. */
static int client_begin_round(struct bus_client *client)
{
    struct bus_addresses *addresses = &client->addresses;
    if (client->lookup && !addresses->count)
        bus_addresses_recall(client->url, addresses);
    bool may_wait = !client->lookup || !addresses->count;
    int code = 0;
    if (!client->lookup)
        code = bus_lookup_begin(&client->lookup, client->url, &client->wakeup);
    if (!code)
        code = bus_lookup_take(&client->lookup, addresses);
    if (code == -EINPROGRESS && may_wait) {
        client_dial_at(client, LOOKUP_MS_MAX);
        return code;
    }
    if (!client->began_ms)
        client->began_ms = loop_now_ms(client->options.loop);
    for (unsigned i = 1; i < addresses->count; i++) {
        if (!bus_address_is_equal(&addresses->list[i], &client->proven))
            continue;
        addresses->list[i] = addresses->list[0];
        addresses->list[0] = client->proven;
    }
    client->address = 0;
    return addresses->count ? 0 : code;
}

/* Of several addresses, some may be impossible on this machine. This says less than the errors of the
 * others. */
static void client_note_failure(struct bus_client *client, int code)
{
    bool is_impossible = code == -EADDRNOTAVAIL || code == -EHOSTUNREACH || code == -ENETUNREACH ||
                         code == -EAFNOSUPPORT;
    if (client->address == 0 || !is_impossible)
        client->dial_code = code;
}

/* ---- connecting ---- */

static void client_dial(void *context);

static void client_dial_at(struct bus_client *client, uint64_t pause_ms)
{
    loop_timer_set(client->options.loop, &client->dial_timer,
                   loop_now_ms(client->options.loop) + pause_ms, client_dial, client);
}

static void client_dial_later(struct bus_client *client)
{
    uint64_t pause_ms_max = client->is_tcp ? LIMIT_RECONNECT_TCP_MS_MAX : LIMIT_RECONNECT_MS_MAX;
    client_dial_at(client, client->dial_pause_ms);
    client->dial_pause_ms *= 2;
    if (client->dial_pause_ms > pause_ms_max)
        client->dial_pause_ms = pause_ms_max;
}

/* The address does not work now. There is a pause only after the last one. */
static void client_dial_next(struct bus_client *client)
{
    client->address++;
    if (client->address < client->addresses.count) {
        client_dial_at(client, 0);
        return;
    }
    client->has_tried_all = true;
    client_dial_later(client);
}

static void client_on_attempt_failed(struct bus_client *client, int code)
{
    bool is_proven =
        !client->proven.bytes ||
        bus_address_is_equal(&client->proven, &client->addresses.list[client->address]);
    bus_socket_close(client->attempt);
    client->attempt = NULL;
    client_note_failure(client, code);
    client_dial_next(client);
    if (is_proven && client->options.on_dial_failed)
        client->options.on_dial_failed(client->options.context, code);
}

/* The attempt has already waited long enough, so the next one follows without a longer pause. */
static void client_on_dial_timeout(void *context)
{
    struct bus_client *client = context;
    client->dial_pause_ms = LIMIT_RECONNECT_MS_MIN;
    client->timeouts++;
    client_on_attempt_failed(client, -ETIMEDOUT);
}

static uint64_t client_attempt_ms(const struct bus_client *client)
{
    if (!client->is_tcp)
        return LIMIT_DIAL_MS_MAX;
    return client->addresses.count > 1 && !client->has_tried_all
               ? LIMIT_DIAL_FIRST_MS_MAX
               : client_patience_ms(client, LIMIT_DIAL_DOUBLINGS_MAX);
}

static void client_on_dialled(void *context);

static int client_try(struct bus_client *client)
{
    struct bus_socket_owner owner = {client->options.loop, &client->wakeup, client_on_dialled,
                                     client};
    int code = bus_transport_of(client->url)
                   ->connect(&client->attempt, owner, client->url,
                             &client->addresses.list[client->address]);
    if (code)
        return code;
    client->dialled_ms = loop_now_ms(client->options.loop);
    loop_timer_set(client->options.loop, &client->dial_timer,
                   client->dialled_ms + client_attempt_ms(client), client_on_dial_timeout, client);
    return 0;
}

static int client_begin_attempt(struct bus_client *client)
{
    int code = client->address < client->addresses.count ? 0 : client_begin_round(client);
    return code ? code : client_try(client);
}

static void client_dial(void *context)
{
    struct bus_client *client = context;
    int code = client_begin_attempt(client);
    if (!code || code == -EINPROGRESS)
        return;
    client_note_failure(client, code);
    client_dial_next(client);
}

/* The server has closed the connection during the handshake, or does not know the key itself. If
 * the server did not answer, the timer is not set any more. */
static bool client_was_rejected(const struct bus_client *client, int damage)
{
    return damage == FRAME_NOT_ENCRYPTED ||
           (!bus_stream_key(client->stream) && loop_timer_is_set(&client->hello_timer));
}

static int client_end_code(const struct bus_client *client, int damage)
{
    if (damage == FRAME_NOT_NEGOTIATED)
        return -EPROTO;
    if (!client_was_rejected(client, damage))
        return 0;
    return client->options.tls && client->options.tls->is_forbidden ? -EPROTO : -EKEYREJECTED;
}

static void client_on_end(void *context, int damage)
{
    struct bus_client *client = context;
    uint64_t sent_position = bus_stream_stop_sending(client->stream);
    client->dial_code = client_end_code(client, damage);
    slot_reader_free(client->slots);
    bus_stream_free(client->stream);
    client->slots = NULL;
    client->stream = NULL;
    if (client->state >= CLIENT_UP)
        client_dial_later(client);
    else
        client_dial_next(client);
    client_go_down(client, sent_position);
}

void bus_client_reset(struct bus_client *client)
{
    if (client->stream)
        bus_stream_abort(client->stream);
}

int bus_client_dial_code(const struct bus_client *client)
{
    return client->dial_code;
}

uint64_t bus_client_tried_ms(const struct bus_client *client)
{
    return client->began_ms ? loop_now_ms(client->options.loop) - client->began_ms : 0;
}

static void client_on_connected(struct bus_client *client)
{
    struct bus_stream_options options = {
        .socket = client->attempt,
        .tls = client->options.tls,
        .on_frame = client_on_frame,
        .on_end = client_on_end,
        .context = client,
    };
    client->stream = bus_stream_new(&options);
    client->attempt = NULL;
    bus_stream_trust(client->stream);
    client_say_hello(client, loop_now_ms(client->options.loop) - client->dialled_ms);
}

static void client_on_dialled(void *context)
{
    struct bus_client *client = context;
    int code = client->attempt->transport->finish_connect(client->attempt);
    if (code == -EAGAIN)
        return;
    loop_timer_cancel(client->options.loop, &client->dial_timer);
    if (!code) {
        if (client->dial_code != -EKEYREJECTED && client->dial_code != -EPROTO)
            client->dial_code = 0; /* only the handshake can disprove those two */
        client_on_connected(client);
        return;
    }
    client_on_attempt_failed(client, code);
}

static void client_on_wakeup(void *context)
{
    struct bus_client *client = context;
    if (client->lookup && !client->attempt && !client->stream &&
        bus_lookup_has_ended(client->lookup))
        client_dial(client);
    if (client->attempt)
        client_on_dialled(client);
    if (client->stream)
        bus_stream_on_wakeup(client->stream);
}

/* ---- life ---- */

int bus_client_new(struct bus_client **ret_client, const struct bus_client_options *options,
                   struct error *error)
{
    struct bus_client *client = memory_new_zeroed(1, sizeof(*client));
    client->options = *options;
    client->options.attempt_ms = MAX(options->attempt_ms, LIMIT_DIAL_TCP_MS_MAX);
    client->dial_pause_ms = LIMIT_RECONNECT_MS_MIN;
    client->url = memory_copy_string(options->url);
    client->is_tcp = bus_transport_of(options->url) == &bus_tcp;
    buffer_append(&client->hello, options->hello, options->hello_bytes);
    client->options.hello = NULL;
    client->options.url = NULL;
    client->options.predecessor = NULL;
    if (options->predecessor) {
        client->addresses = options->predecessor->addresses;
        client->address = options->predecessor->address;
        client->proven = options->predecessor->proven;
    }
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        client->calls[i].client = client;
    int code = loop_wakeup_init(&client->wakeup, options->loop, client_on_wakeup, client);
    if (code) {
        buffer_free(&client->hello);
        free(client->url);
        free(client);
        return error_set_errno(error, code, "cannot set up the connection to %s", options->url);
    }
    code = client_begin_attempt(client);
    if (code && code != -EINPROGRESS) {
        bus_client_free(client);
        return error_set_errno(error, code, "cannot connect to %s", options->url);
    }
    *ret_client = client;
    return 0;
}

void bus_client_free(struct bus_client *client)
{
    if (!client)
        return;
    struct loop *loop = client->options.loop;
    bus_socket_close(client->attempt);
    bus_lookup_end(&client->lookup);
    slot_reader_free(client->slots);
    bus_stream_free(client->stream);
    loop_wakeup_free(&client->wakeup);
    loop_timer_cancel(loop, &client->dial_timer);
    loop_timer_cancel(loop, &client->hello_timer);
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        loop_timer_cancel(loop, &client->calls[i].timer);
    buffer_free(&client->hello);
    free(client->url);
    free(client);
}

void bus_client_retire(struct bus_client *client)
{
    if (client)
        client_go_down(client, UINT64_MAX); /* a callback could still flush the stream */
    bus_client_free(client);
}
