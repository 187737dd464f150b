#include "tests/search/fuzz/front/bus.h"

#include "proto/message.h"
#include "tests/search/fuzz/front/backend.h"
#include "tests/search/fuzz/front/world.h"

#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

struct message {
    STAILQ_ENTRY(message) link;
    uint64_t correlation, due_ms;
    uint16_t type;
    struct buffer body;
};
STAILQ_HEAD(messages, message);

struct pending {
    uint64_t correlation; /* 0: unused */
    bus_reply_fn *fn;
    void *context;
    struct loop_timer timer;
};

struct bus_client {
    struct bus_client_options options;
    struct bus_server *server;
    struct buffer hello;
    struct pending pending[LIMIT_BUS_CALLS_MAX];
    struct loop_timer timer;
    bool is_up;
};

/* Each has one client. */
struct bus_server {
    struct bus_server_options options;
    struct bus_client client;
    struct messages calls, replies;
    uint64_t link, correlation, pause_end_ms;
    uint32_t peer;
    bool is_broken; /* the client does not know yet */
};

static struct bus_server servers[2];
static unsigned servers_count;

/* ---- messages ---- */

static void post(struct messages *queue, uint64_t correlation, uint16_t type,
                 const struct buffer *body)
{
    struct message *message = memory_new_zeroed(1, sizeof(*message));
    message->correlation = correlation;
    message->type = type;
    message->due_ms = clock_monotonic_ms() + world_below(world_one_in(200) ? 100 : 2);
    (void)buffer_reserve(&message->body, 1);
    if (body)
        buffer_append(&message->body, body->bytes, body->length);
    STAILQ_INSERT_TAIL(queue, message, link);
}

static struct message *first_due(const struct messages *queue)
{
    struct message *first = STAILQ_FIRST(queue);
    return first && first->due_ms <= clock_monotonic_ms() ? first : NULL;
}

static void drop_first(struct messages *queue)
{
    struct message *first = STAILQ_FIRST(queue);
    STAILQ_REMOVE_HEAD(queue, link);
    buffer_free(&first->body);
    free(first);
    world.moves++;
}

/* ---- the client ---- */

static struct pending *find_pending(struct bus_client *client, uint64_t correlation)
{
    for (unsigned i = 0; i < COUNT(client->pending); i++)
        if (client->pending[i].correlation == correlation)
            return &client->pending[i];
    return NULL;
}

static void end_call(struct bus_client *client, struct pending *call, enum bus_end end,
                     uint16_t type, struct wire_reader *body)
{
    if (!call || !call->correlation)
        return;
    loop_timer_cancel(client->options.loop, &call->timer);
    call->correlation = 0;
    call->fn(call->context, end, type, body);
}

static void on_deadline(void *context)
{
    struct pending *call = context;
    call->correlation = 0;
    call->fn(call->context, BUS_TIMED_OUT, 0, NULL);
}

static void greet(struct bus_client *client)
{
    struct bus_server *server = client->server;
    struct wire_reader body = wire_reader_of(client->hello.bytes, client->hello.length);
    struct buffer welcome = {0};
    struct error error = {""};
    uint64_t epoch;
    int code =
        server->options.on_hello(server->options.context, &body, &server->peer, &welcome, &error);
    REQUIRE(!code, "%s", error.text);
    body = wire_reader_of(welcome.bytes, welcome.length);
    REQUIRE(!client->options.on_welcome(client->options.context, &body, &epoch), "not welcome");
    buffer_free(&welcome);
    client->is_up = true;
    client->options.on_up(client->options.context);
}

static void run_client(void *context)
{
    struct bus_client *client = context;
    struct bus_server *server = client->server;
    if (server->is_broken)
        bus_client_retire(client);
    else if (!client->is_up)
        greet(client);
    for (struct message *reply; (reply = first_due(&server->replies));
         drop_first(&server->replies)) {
        struct wire_reader body = wire_reader_of(reply->body.bytes, reply->body.length);
        bus_client_take_reply(client, reply->correlation, reply->type, &body);
    }
}

int bus_client_new(struct bus_client **ret_client, const struct bus_client_options *options,
                   struct error *error)
{
    struct bus_server *server = &servers[strcmp(servers[0].options.url, options->url) != 0];
    (void)error;
    server->client = (struct bus_client){.options = *options, .server = server};
    buffer_append(&server->client.hello, options->hello, options->hello_bytes);
    *ret_client = &server->client;
    return 0;
}

void bus_client_retire(struct bus_client *client)
{
    struct bus_server *server = client->server;
    client->is_up = server->is_broken = false;
    while (!STAILQ_EMPTY(&server->calls))
        drop_first(&server->calls);
    while (!STAILQ_EMPTY(&server->replies))
        drop_first(&server->replies);
    for (unsigned i = 0; i < COUNT(client->pending); i++)
        end_call(client, &client->pending[i], BUS_PEER_GONE, 0, NULL);
    client->options.on_down(client->options.context);
}

bool bus_client_is_up(const struct bus_client *client)
{
    return client->is_up;
}

void bus_client_reset(struct bus_client *client)
{
    client->server->is_broken = true;
}

void bus_client_flush(struct bus_client *client)
{
    (void)client;
}

void bus_client_take_reply(struct bus_client *client, uint64_t correlation, uint16_t type,
                           struct wire_reader *body)
{
    end_call(client, find_pending(client, correlation), BUS_REPLIED, type, body);
}

int bus_cast(struct bus_client *client, uint16_t type, struct buffer *body)
{
    if (!client->is_up)
        return BUS_DOWN;
    REQUIRE(!body || !find_text(body, FORBIDDEN), "a refused request has reached the backend");
    post(&client->server->calls, ++client->server->correlation, type, body);
    return 0;
}

int bus_call(struct bus_client *client, uint16_t type, struct buffer *body, uint64_t deadline_ms,
             bus_reply_fn *fn, void *context)
{
    struct pending *call = find_pending(client, 0);
    int code = call ? bus_cast(client, type, body) : BUS_FULL;
    if (code)
        return code;
    *call = (struct pending){client->server->correlation, fn, context};
    loop_timer_set(client->options.loop, &call->timer, deadline_ms, on_deadline, call);
    return 0;
}

/* ---- the server ---- */

int bus_server_new(struct bus_server **ret_server, const struct bus_server_options *options,
                   struct error *error)
{
    struct bus_server *server = *ret_server = &servers[servers_count++];
    (void)error;
    *server = (struct bus_server){.options = *options, .link = 1};
    STAILQ_INIT(&server->calls);
    STAILQ_INIT(&server->replies);
    return 0;
}

/* The servers last as long as the process. */
void bus_server_free(struct bus_server *server)
{
    (void)server;
}

void bus_server_greet_deferred(struct bus_server *server)
{
    (void)server;
    world_fail("storaged has deferred a HELLO, although it never has to catch up here");
}

pid_t bus_server_greeting_pid(const struct bus_server *server)
{
    (void)server;
    return getpid();
}

/* All daemons are of this release. */
void bus_server_convert_client(struct bus_server *server, const struct bus_converter *converter)
{
    (void)server;
    (void)converter;
}

void bus_server_name_client(struct bus_server *server, uint64_t name)
{
    (void)server, (void)name;
}

bool bus_server_has_client(const struct bus_server *server, uint64_t name)
{
    (void)server, (void)name;
    return true;
}

bool bus_server_cast(struct bus_server *server, uint64_t name, uint16_t type, struct buffer *body)
{
    (void)server, (void)name, (void)body;
    if (type == PROTO_APPLYING)
        return true;
    world_fail("unexpected message %u without a call", type);
}

bool bus_server_flush(struct bus_server *server)
{
    (void)server;
    return true;
}

bool bus_server_deliver(struct bus_server *server, uint64_t name)
{
    (void)server, (void)name;
    return true;
}

struct buffer *bus_reply_begin(const struct bus_route *route)
{
    static struct buffer reply;
    (void)route;
    reply.length = 0;
    return &reply;
}

void bus_reply(const struct bus_route *route, uint16_t type, struct buffer *body)
{
    if (route->server && route->link == route->server->link)
        post(&route->server->replies, route->correlation, type, body);
}

void bus_refuse(const struct bus_route *route, uint16_t status, const char *text)
{
    (void)route;
    world_fail("a message was refused with status %u: %s", status, text);
}

/* ---- steps and faults ---- */

bool bus_step(void)
{
    bool has_work = false;
    for (struct bus_server *server = servers; server < servers + servers_count; server++) {
        struct bus_client *client = &server->client;
        bool runs = !server->is_broken && clock_monotonic_ms() >= server->pause_end_ms;
        for (struct message *call; runs && (call = first_due(&server->calls));
             drop_first(&server->calls)) {
            struct bus_request request = {.route = {server, server->link, call->correlation},
                                          .type = call->type,
                                          .peer = server->peer,
                                          .body =
                                              wire_reader_of(call->body.bytes, call->body.length)};
            server->options.on_request(server->options.context, &request);
        }
        if (server->is_broken || (runs && (!client->is_up || first_due(&server->replies)))) {
            loop_timer_set(client->options.loop, &client->timer, 0, run_client, client);
            has_work = true;
        }
    }
    return has_work;
}

void bus_hang(struct bus_server *server, unsigned ms)
{
    server->pause_end_ms = clock_monotonic_ms() + ms;
}

void bus_break(struct bus_server *server, unsigned ms)
{
    if (server->options.on_disconnected)
        server->options.on_disconnected(server->options.context, server->peer, server->link);
    server->link++;
    server->is_broken = true;
    bus_hang(server, ms);
}
