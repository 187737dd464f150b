/* The server of a connection: accepts clients and keeps one link for each of them. */
#include "common/bus/bus.h"
#include "common/bus/bus_handoff.h"
#include "common/bus/bus_lookup.h"
#include "common/bus/bus_slots.h"
#include "common/bus/bus_stream.h"

#include "common/buffer.h"
#include "common/limits.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define ACCEPT_RETRY_MS 100u /* after an error, for example too many open descriptors */
/* At most 2,000 new connections per second. So even a flood of them, each with a handshake, leaves
 * half of the processor time to the members that are connected. */
#define ACCEPT_PERIOD_MS 10u
#define ACCEPTS_PER_PERIOD_MAX 20u

struct link {
    uint64_t number; /* unique, so that a late reply cannot reach another client; 0: unused */
    struct bus_server *server;
    struct bus_stream *stream;
    bool is_greeted;
    bool is_local;                         /* its frames */
    uint32_t peer;                         /* set by on_hello */
    uint64_t name;                         /* bus_server_name_client */
    const struct bus_converter *converter; /* NULL: none */
    struct slot_writer *slots;             /* NULL: the client has not asked for any */
    bool has_checked_handoffs;
    struct loop_timer greeting_timer;
    struct buffer deferred_hello;
    struct bus_route deferred_route; /* zeros: no HELLO is deferred */
};

struct bus_server {
    struct bus_server_options options;
    struct loop_wakeup wakeup;
    struct bus_socket *listener;
    struct loop_timer accept_timer, silence_timer, keys_timer;
    uint64_t accepted_ms; /* when the current period began */
    uint32_t accepted_count;
    struct link links[LIMIT_BUS_PEERS_MAX];
    unsigned links_end; /* no slot from here on was ever used */
    uint64_t links_made;
    struct bus_server_counters counters;
    struct link *greeting; /* during on_hello */
    int handoff_fd;        /* listens at slots_path; -1: there are no slots */
    struct slot_pool slot_pool;
    /* The two buffers of bus_reply_begin. The second one is empty unless a handler is using it. */
    struct buffer heap_reply, slot_reply;
    size_t slot_capacity; /* of the second one, when it was lent */
};

/* ---- slots ---- */

/* A client connects to slots_path after WELCOME and before its first call. The connection belongs to the
 * newest link of the same process, because an older one is about to end. */
static void server_accept_handoffs(struct bus_server *server)
{
    pid_t pid;
    for (unsigned count = 0; server->handoff_fd >= 0 && count <= LIMIT_BUS_PEERS_MAX; count++) {
        int fd = bus_handoff_accept(server->handoff_fd, &pid);
        struct link *newest = NULL;
        if (fd < 0)
            return;
        for (struct link *link = server->links; link < server->links + server->links_end; link++)
            if (link->is_greeted && link->is_local && bus_stream_peer_pid(link->stream) == pid &&
                (!newest || link->number > newest->number))
                newest = link;
        if (newest && !newest->slots)
            newest->slots = slot_writer_new(&server->slot_pool, newest->stream, fd);
        else
            (void)close(fd);
    }
}

static void link_end_slots(struct link *link)
{
    slot_writer_free(link->slots);
    link->slots = NULL;
    link->has_checked_handoffs = false;
}

/* ---- replies ---- */

static struct link *link_find(struct bus_server *server, uint64_t number)
{
    struct link *link = &server->links[number % LIMIT_BUS_PEERS_MAX];
    return link->number == number ? link : NULL;
}

/* Whether a handler has taken the slot out of its buffer, which may only have grown. */
static bool server_misses_slot(const struct bus_server *server)
{
    return server->slot_reply.capacity < server->slot_capacity;
}

static void server_end_reply(struct bus_server *server)
{
    server->slot_capacity = 0;
    buffer_free(&server->slot_reply);
    buffer_clear(&server->heap_reply, 2 * LIMIT_BATCH_BYTES_SOFT);
}

struct buffer *bus_reply_begin(const struct bus_route *route)
{
    struct bus_server *server = route->server;
    struct link *link = link_find(server, route->link);
    assert(!server_misses_slot(server));
    server_end_reply(server); /* a handler may have given up the previous one */
    if (link && !link->has_checked_handoffs) {
        link->has_checked_handoffs = true;
        server_accept_handoffs(server);
    }
    bool has_slot = link && link->slots && slot_writer_lend(link->slots, &server->slot_reply);
    server->slot_capacity = server->slot_reply.capacity;
    return has_slot ? &server->slot_reply : &server->heap_reply;
}

static bool server_has_lent(const struct bus_server *server, const struct buffer *body)
{
    return body == &server->heap_reply || body == &server->slot_reply;
}

static void link_reply(struct link *link, uint64_t correlation, uint16_t type, struct buffer *body)
{
    struct wire_reader bytes = wire_reader_of(body ? body->bytes : NULL, body ? body->length : 0);
    struct buffer space = {0};
    if (link->converter)
        type = link->converter->to_send(type, &bytes, &space);
    struct frame frame = {
        .type = type,
        .correlation = correlation,
        .epoch = link->server->options.epoch,
        .body = bytes.at,
        .body_bytes = (uint32_t)bytes.left,
        .is_local = link->is_local,
    };
    if (link->slots && server_has_lent(link->server, body))
        slot_writer_send(link->slots, &frame, body);
    else
        bus_stream_send(link->stream, &frame, space.bytes ? NULL : body);
    free(space.bytes);
}

void bus_reply(const struct bus_route *route, uint16_t type, struct buffer *body)
{
    if (!route->server)
        return;
    struct link *link = link_find(route->server, route->link);
    assert(!server_misses_slot(route->server));
    if (link)
        link_reply(link, route->correlation, type, body);
    if (server_has_lent(route->server, body))
        server_end_reply(route->server);
}

uint64_t bus_route_name(const struct bus_route *route)
{
    const struct link *link = route->server ? link_find(route->server, route->link) : NULL;
    return link ? link->name : 0;
}

/* 0: there is none. */
static uint64_t link_of_name(const struct bus_server *server, uint64_t name)
{
    uint64_t number = 0;
    for (unsigned i = 0; i < server->links_end; i++) {
        const struct link *link = &server->links[i];
        if (link->is_greeted && link->name == name && link->number > number)
            number = link->number; /* an older connection has ended */
    }
    return number;
}

bool bus_server_has_client(const struct bus_server *server, uint64_t name)
{
    return link_of_name(server, name) != 0;
}

bool bus_server_cast(struct bus_server *server, uint64_t name, uint16_t type, struct buffer *body)
{
    struct bus_route route = {.server = server, .link = link_of_name(server, name)};
    if (route.link)
        bus_reply(&route, type, body);
    return route.link != 0;
}

static bool link_flush(struct link *link)
{
    bus_stream_flush(link->stream);
    return !bus_stream_unsent_bytes(link->stream);
}

bool bus_server_flush(struct bus_server *server)
{
    bool is_complete = true;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (server->links[i].is_greeted)
            is_complete &= link_flush(&server->links[i]);
    return is_complete;
}

bool bus_server_deliver(struct bus_server *server, uint64_t name)
{
    uint64_t number = link_of_name(server, name);
    return number && link_flush(link_find(server, number));
}

void bus_refuse(const struct bus_route *route, uint16_t status, const char *text)
{
    struct buffer body = {0};
    if (route->server)
        route->server->counters.refused++;
    wire_put_u16(&body, status);
    wire_put_text(&body, text);
    bus_reply(route, FRAME_TYPE_REFUSED, &body);
    buffer_free(&body);
}

/* ---- frames ---- */

static void link_close(void *context);

static void link_await_hello(struct link *link)
{
    struct loop *loop = link->server->options.loop;
    loop_timer_set(loop, &link->greeting_timer, loop_now_ms(loop) + LIMIT_GREETING_MS_MAX,
                   link_close, link);
}

static void link_disconnected(struct link *link)
{
    const struct bus_server_options *options = &link->server->options;
    if (!link->is_greeted)
        return;
    link->is_greeted = false;
    if (options->on_disconnected)
        options->on_disconnected(options->context, link->peer, link->number);
}

static void server_report_refusal(const struct bus_server *server, const char *text)
{
    if (server->options.on_refused)
        server->options.on_refused(server->options.context, text);
}

static void link_on_hello(struct link *link, struct bus_request *request)
{
    struct bus_server *server = link->server;
    struct buffer welcome = {0};
    struct error error = {""};
    if (link->is_greeted)
        link_await_hello(link);
    server_accept_handoffs(server); /* those of earlier connections must not count for this one */
    link_end_slots(link);
    link_disconnected(link);
    server->greeting = link;
    link->name = 0;
    link->converter = NULL;
    link->is_local = false;
    link->deferred_route = (struct bus_route){0};
    struct wire_reader body = request->body;
    int code = bus_stream_check_owner(link->stream, &error);
    bool is_gone = code == -ENOTCONN;
    if (!code)
        code =
            server->options.on_hello(server->options.context, &body, &link->peer, &welcome, &error);
    if (is_gone) {
        bus_stream_close(link->stream);
    } else if (code == -EINPROGRESS) {
        link->deferred_route = request->route;
        link->deferred_hello.length = 0;
        buffer_append(&link->deferred_hello, request->body.at, request->body.left);
    } else if (code) {
        server_report_refusal(server, error.text);
        bus_refuse(&request->route, BUS_STATUS_BAD_REQUEST, error.text);
    } else {
        link->is_greeted = true;
        link->is_local = !link->converter && bus_stream_peer_pid(link->stream);
        loop_timer_cancel(server->options.loop, &link->greeting_timer);
        bus_stream_trust(link->stream);
        bus_reply(&request->route, FRAME_TYPE_WELCOME, &welcome);
    }
    buffer_free(&welcome);
}

void bus_server_greet_deferred(struct bus_server *server)
{
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++) {
        struct link *link = &server->links[i];
        struct buffer hello = link->deferred_hello;
        link->deferred_hello = (struct buffer){0};
        if (link->deferred_route.server)
            link_on_hello(link,
                          &(struct bus_request){.route = link->deferred_route,
                                                .body = wire_reader_of(hello.bytes, hello.length)});
        buffer_free(&hello);
    }
}

static void link_on_frame(void *context, const struct frame *frame)
{
    struct link *link = context;
    struct bus_server *server = link->server;
    struct bus_request request = {
        .route = {.server = server, .link = link->number, .correlation = frame->correlation},
        .type = frame->type,
        .peer = link->peer,
        .body = wire_reader_of(frame->body, frame->body_bytes),
    };
    if (frame->type == FRAME_TYPE_HELLO) {
        link_on_hello(link, &request);
    } else if (frame->epoch != server->options.epoch) {
        bus_refuse(&request.route, BUS_STATUS_STALE_EPOCH,
                   "the message was sent to the previous process");
    } else if (!link->is_greeted) {
        bus_refuse(&request.route, BUS_STATUS_NOT_GREETED, "the first message must be HELLO");
    } else if (frame->type == FRAME_TYPE_SLOTS_READ && link->slots) {
        if (!slot_writer_on_read(link->slots, request.body))
            bus_stream_close(link->stream);
    } else {
        struct buffer space = {0};
        if (link->converter)
            request.type = link->converter->received(request.type, &request.body, &space);
        server->options.on_request(server->options.context, &request);
        free(space.bytes);
    }
}

/* ---- links ---- */

static void link_close(void *context)
{
    struct link *link = context;
    loop_timer_cancel(link->server->options.loop, &link->greeting_timer);
    link_end_slots(link);
    bus_stream_free(link->stream);
    link_disconnected(link);
    buffer_free(&link->deferred_hello);
    *link = (struct link){0};
}

static void link_on_end(void *context, int damage)
{
    struct link *link = context;
    link->server->counters.refused += damage != 0;
    if (damage)
        server_report_refusal(link->server, frame_outcome_text(damage));
    link_close(link);
}

void bus_server_drop(struct bus_server *server, uint32_t peer)
{
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (server->links[i].is_greeted && server->links[i].peer == peer)
            bus_stream_close(server->links[i].stream);
}

static void server_close_old_keys(void *context)
{
    struct bus_server *server = context;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++) {
        const struct link *link = &server->links[i];
        const struct cluster_key *key = link->number ? bus_stream_key(link->stream) : NULL;
        if (link->number && (!key || !cluster_keys_contain(server->options.tls->keys, key)))
            bus_stream_close(link->stream);
    }
}

void bus_server_change_keys(struct bus_server *server)
{
    struct loop *loop = server->options.loop;
    loop_timer_set(loop, &server->keys_timer, loop_now_ms(loop) + LIMIT_KEY_CHANGE_MS_MAX,
                   server_close_old_keys, server);
}

uint64_t bus_server_received_ms(const struct bus_server *server, uint32_t peer)
{
    uint64_t newest_ms = 0;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++) {
        const struct link *link = &server->links[i];
        uint64_t received_ms =
            link->is_greeted && link->peer == peer ? bus_stream_received_ms(link->stream) : 0;
        newest_ms = received_ms > newest_ms ? received_ms : newest_ms;
    }
    return newest_ms;
}

static bool server_has_links(const struct bus_server *server)
{
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (server->links[i].number)
            return true;
    return false;
}

static void server_watch_silence(void *context)
{
    struct bus_server *server = context;
    uint64_t now_ms = loop_now_ms(server->options.loop);
    uint64_t silence_ms_max = server->options.silence_ms_max;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++) {
        struct link *link = &server->links[i];
        uint64_t received_ms = link->is_greeted ? bus_stream_received_ms(link->stream) : 0;
        if (received_ms && now_ms - received_ms > silence_ms_max)
            link_close(link);
    }
    if (server_has_links(server))
        loop_timer_set(server->options.loop, &server->silence_timer, now_ms + silence_ms_max / 2,
                       server_watch_silence, server);
}

static bool link_is_stranger(const struct link *link)
{
    const struct bus_server_options *options = &link->server->options;
    return !link->is_greeted ||
           (options->is_stranger && options->is_stranger(options->context, link->peer));
}

/* Clients that have named a key are probably members that are just connecting. */
static bool link_should_end_before(const struct link *link, const struct link *other)
{
    bool is_probably_member = bus_stream_is_key_named(link->stream);
    if (is_probably_member != bus_stream_is_key_named(other->stream))
        return !is_probably_member;
    return link->number < other->number;
}

/* Returns a free slot. If there is none, closes the connection of a stranger, usually the oldest, and
 * returns its slot. Returns NULL if all clients are known. */
static struct link *link_find_slot(struct bus_server *server)
{
    struct link *oldest = NULL;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++) {
        struct link *link = &server->links[i];
        if (!link->number)
            return link;
        if (link_is_stranger(link) && (!oldest || link_should_end_before(link, oldest)))
            oldest = link;
    }
    if (oldest)
        link_close(oldest);
    return oldest;
}

static void link_open(struct bus_server *server, struct bus_socket *connection)
{
    struct link *link = link_find_slot(server);
    if (!link) {
        bus_socket_close(connection);
        return;
    }
    struct bus_stream_options options = {
        .socket = connection,
        .tls = server->options.tls,
        .is_callee = true,
        .on_frame = link_on_frame,
        .on_end = link_on_end,
        .context = link,
    };
    link->stream = bus_stream_new(&options);
    link->server = server;
    if (link == server->links + server->links_end)
        server->links_end++;
    link->number = ++server->links_made * LIMIT_BUS_PEERS_MAX + (uint64_t)(link - server->links);
    link_await_hello(link);
    if (server->options.silence_ms_max && !loop_timer_is_set(&server->silence_timer))
        server_watch_silence(server);
}

/* ---- accepting ---- */

static void server_accept(void *context);

static void server_accept_at(struct bus_server *server, uint64_t due_ms)
{
    loop_timer_set(server->options.loop, &server->accept_timer, due_ms, server_accept, server);
}

/* During a pause, further connections wait in the kernel, which refuses them when its queue is full. */
static void server_accept(void *context)
{
    struct bus_server *server = context;
    uint64_t now_ms = loop_now_ms(server->options.loop);
    if (now_ms >= server->accepted_ms + ACCEPT_PERIOD_MS) {
        server->accepted_ms = now_ms;
        server->accepted_count = 0;
    }
    while (!loop_timer_is_set(&server->accept_timer)) {
        struct bus_socket *connection;
        int code = server->listener->transport->accept(server->listener, &connection);
        if (code == -EAGAIN)
            return;
        if (code) {
            server_accept_at(server, now_ms + ACCEPT_RETRY_MS);
            return;
        }
        link_open(server, connection);
        if (++server->accepted_count >= ACCEPTS_PER_PERIOD_MAX)
            server_accept_at(server, server->accepted_ms + ACCEPT_PERIOD_MS);
    }
}

static void server_on_wakeup(void *context)
{
    struct bus_server *server = context;
    server_accept(server);
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (server->links[i].number)
            bus_stream_on_wakeup(server->links[i].stream);
}

/* ---- life ---- */

/* Listens at the first address that this machine has. If another process uses the port there, the node
 * must not hide behind another address. */
static int server_listen(struct bus_server *server)
{
    const char *url = server->options.url;
    struct bus_socket_owner owner = {server->options.loop, &server->wakeup, server_accept, server};
    struct bus_addresses addresses = {.count = 0};
    int code = bus_addresses_find(url, &addresses);
    for (unsigned i = 0; i < addresses.count; i++) {
        code = bus_transport_of(url)->listen(&server->listener, owner, url, &addresses.list[i]);
        if (!code || code == -EADDRINUSE)
            break;
    }
    if (!code)
        server_accept(server);
    return code;
}

int bus_server_new(struct bus_server **ret_server, const struct bus_server_options *options,
                   struct error *error)
{
    struct bus_server *server = memory_new_zeroed(1, sizeof(*server));
    server->options = *options;
    int code = loop_wakeup_init(&server->wakeup, options->loop, server_on_wakeup, server);
    if (code) {
        free(server);
        return error_set_errno(error, code, "cannot set up the server at %s", options->url);
    }
    server->slot_pool = (struct slot_pool){.loop = options->loop, .epoch = options->epoch};
    server->handoff_fd = options->slots_path ? bus_handoff_listen(options->slots_path) : -1;
    code = server_listen(server);
    if (code) {
        bus_server_free(server);
        return error_set_errno(error, code, "cannot listen on %s", options->url);
    }
    *ret_server = server;
    return 0;
}

void bus_server_free(struct bus_server *server)
{
    if (!server)
        return;
    bus_socket_close(server->listener);
    loop_timer_cancel(server->options.loop, &server->accept_timer);
    loop_timer_cancel(server->options.loop, &server->silence_timer);
    loop_timer_cancel(server->options.loop, &server->keys_timer);
    server->options.on_disconnected = NULL;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (server->links[i].number)
            link_close(&server->links[i]);
    if (server->handoff_fd >= 0)
        (void)close(server->handoff_fd);
    buffer_free(&server->heap_reply);
    buffer_free(&server->slot_reply);
    loop_wakeup_free(&server->wakeup);
    free(server);
}

pid_t bus_server_greeting_pid(const struct bus_server *server)
{
    return bus_stream_peer_pid(server->greeting->stream);
}

void bus_server_convert_client(struct bus_server *server, const struct bus_converter *converter)
{
    server->greeting->converter = converter;
}

void bus_server_name_client(struct bus_server *server, uint64_t name)
{
    server->greeting->name = name;
}

struct bus_server_counters bus_server_counters(const struct bus_server *server)
{
    return server->counters;
}
