#include "tests/search/fuzz/session_bus.h"

#include "common/buffer.h"
#include "common/bus/frame.h"
#include "common/limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SERVERS_MAX 4u
#define CLIENTS_MAX 256u

struct link {
    uint64_t number; /* 0: free */
    struct bus_server *server;
    bool is_greeted, is_dropped;
    uint32_t peer;
    uint64_t name;
    uint64_t received_ms;
};

struct bus_server {
    struct bus_server_options options;
    char url[LIMIT_URL_BYTES_MAX];
    struct link *greeting;
};

struct call {
    bus_reply_fn *fn; /* NULL: free */
    void *context;
    uint16_t type;
    struct buffer body;
};

struct bus_client {
    struct bus_client_options options;
    char url[LIMIT_URL_BYTES_MAX];
    struct buffer hello;
    bool is_up, is_reset;
    uint64_t began_ms;
    struct call calls[LIMIT_BUS_CALLS_MAX];
};

static struct bus_server *servers[SERVERS_MAX];
static struct bus_client *clients[CLIENTS_MAX];
static struct link links[LIMIT_BUS_PEERS_MAX];
static uint64_t links_made;
static session_reply_fn *reply_fn;

static bool begins_with(const char *url, const char *scheme)
{
    return !strncmp(url, scheme, strlen(scheme));
}

void session_watch_replies(session_reply_fn *fn)
{
    reply_fn = fn;
}

/* ---- servers ---- */

int bus_server_new(struct bus_server **ret_server, const struct bus_server_options *options,
                   struct error *error)
{
    struct bus_server *server = memory_new_zeroed(1, sizeof(*server));
    unsigned slot = 0;
    (void)error;
    server->options = *options;
    snprintf(server->url, sizeof(server->url), "%s", options->url);
    while (servers[slot])
        slot++;
    *ret_server = servers[slot] = server;
    return 0;
}

void bus_server_free(struct bus_server *server)
{
    for (unsigned i = 0; i < SERVERS_MAX; i++)
        if (servers[i] == server)
            servers[i] = NULL;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (links[i].server == server)
            links[i] = (struct link){0};
    free(server);
}

static struct link *link_find(uint64_t number)
{
    for (unsigned i = 0; number && i < LIMIT_BUS_PEERS_MAX; i++)
        if (links[i].number == number)
            return &links[i];
    return NULL;
}

static void link_part(struct link *link)
{
    const struct bus_server_options *options = &link->server->options;
    bool was_greeted = link->is_greeted;
    link->is_greeted = false;
    if (was_greeted && options->on_disconnected)
        options->on_disconnected(options->context, link->peer, link->number);
}

void session_hang_up(uint64_t number)
{
    struct link *link = link_find(number);
    if (!link)
        return;
    link_part(link);
    *link = (struct link){0};
}

static struct link *link_open(const char *scheme)
{
    struct bus_server *server = NULL;
    struct link *slot = &links[0];
    for (unsigned i = 0; i < SERVERS_MAX; i++)
        if (servers[i] && begins_with(servers[i]->url, scheme))
            server = servers[i];
    if (!server)
        return NULL;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (links[i].number < slot->number)
            slot = &links[i];
    session_hang_up(slot->number);
    *slot = (struct link){.number = ++links_made, .server = server};
    return slot;
}

uint64_t session_greet(const char *scheme, const struct buffer *hello)
{
    struct link *link = link_open(scheme);
    struct buffer welcome = {0};
    struct error error = {""};
    if (!link)
        return 0;
    const struct bus_server_options *options = &link->server->options;
    struct wire_reader body = wire_reader_of(hello->bytes, hello->length);
    link->server->greeting = link;
    int code = options->on_hello(options->context, &body, &link->peer, &welcome, &error);
    link->is_greeted = code == 0;
    link->received_ms = loop_now_ms(options->loop);
    reply_fn(&welcome);
    buffer_free(&welcome);
    if (!code)
        return link->number;
    session_hang_up(link->number);
    return 0;
}

void session_send(uint64_t number, uint16_t type, const struct buffer *body)
{
    struct link *link = link_find(number);
    if (!link || link->is_dropped)
        return;
    const struct bus_server_options *options = &link->server->options;
    struct bus_request request = {
        .route = {.server = link->server, .link = number, .correlation = 1},
        .type = type,
        .peer = link->peer,
        .body = wire_reader_of(body->bytes, body->length)};
    link->received_ms = loop_now_ms(options->loop);
    options->on_request(options->context, &request);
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
    const struct link *link = link_find(route->link);
    (void)type;
    if (link && link->server == route->server && body)
        reply_fn(body);
}

void bus_refuse(const struct bus_route *route, uint16_t status, const char *text)
{
    (void)status;
    (void)text;
    bus_reply(route, FRAME_TYPE_REFUSED, NULL);
}

/* All daemons are of this release. */
void bus_server_convert_client(struct bus_server *server, const struct bus_converter *converter)
{
    (void)server;
    (void)converter;
}

void bus_server_name_client(struct bus_server *server, uint64_t name)
{
    server->greeting->name = name;
}

uint64_t bus_route_name(const struct bus_route *route)
{
    const struct link *link = link_find(route->link);
    return link && link->server == route->server ? link->name : 0;
}

bool bus_server_has_client(const struct bus_server *server, uint64_t name)
{
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (links[i].server == server && links[i].is_greeted && links[i].name == name)
            return true;
    return false;
}

bool bus_server_cast(struct bus_server *server, uint64_t name, uint16_t type, struct buffer *body)
{
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++) {
        struct bus_route route = {.server = server, .link = links[i].number};
        if (links[i].server != server || !links[i].is_greeted || links[i].name != name)
            continue;
        bus_reply(&route, type, body);
        return true;
    }
    return false;
}

void bus_server_drop(struct bus_server *server, uint32_t peer)
{
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (links[i].server == server && links[i].is_greeted && links[i].peer == peer)
            links[i].is_dropped = true;
}

uint64_t bus_server_received_ms(const struct bus_server *server, uint32_t peer)
{
    uint64_t newest_ms = 0;
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (links[i].server == server && links[i].is_greeted && links[i].peer == peer &&
            links[i].received_ms > newest_ms)
            newest_ms = links[i].received_ms;
    return newest_ms;
}

/* ---- clients ---- */

int bus_client_new(struct bus_client **ret_client, const struct bus_client_options *options,
                   struct error *error)
{
    struct bus_client *client = memory_new_zeroed(1, sizeof(*client));
    unsigned slot = 0;
    (void)error;
    client->options = *options;
    client->began_ms = loop_now_ms(options->loop);
    snprintf(client->url, sizeof(client->url), "%s", options->url);
    buffer_append(&client->hello, options->hello, options->hello_bytes);
    while (clients[slot])
        slot++;
    *ret_client = clients[slot] = client;
    return 0;
}

static void call_end(struct call *call, enum bus_end end, uint16_t type, const struct buffer *reply)
{
    struct call ended = *call;
    struct wire_reader body = {0};
    *call = (struct call){0};
    if (reply)
        body = wire_reader_of(reply->bytes, reply->length);
    ended.fn(ended.context, end, type, reply ? &body : NULL);
    buffer_free(&ended.body);
}

static void client_go_down(struct bus_client *client)
{
    bool was_up = client->is_up;
    client->is_up = client->is_reset = false;
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        if (client->calls[i].fn)
            call_end(&client->calls[i], BUS_PEER_GONE, 0, NULL);
    if (was_up)
        client->options.on_down(client->options.context);
}

void bus_client_free(struct bus_client *client)
{
    for (unsigned i = 0; client && i < CLIENTS_MAX; i++)
        if (clients[i] == client)
            clients[i] = NULL;
    for (unsigned i = 0; client && i < LIMIT_BUS_CALLS_MAX; i++)
        buffer_free(&client->calls[i].body);
    if (client)
        buffer_free(&client->hello);
    free(client);
}

void bus_client_retire(struct bus_client *client)
{
    if (client)
        client_go_down(client);
    bus_client_free(client);
}

bool bus_client_is_up(const struct bus_client *client)
{
    return client->is_up;
}

static struct call *call_free(const struct bus_client *client)
{
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        if (!client->calls[i].fn)
            return (struct call *)&client->calls[i];
    return NULL;
}

int bus_call(struct bus_client *client, uint16_t type, struct buffer *body, uint64_t deadline_ms,
             bus_reply_fn *fn, void *context)
{
    struct call *call = call_free(client);
    (void)deadline_ms;
    if (!client->is_up || !call)
        return client->is_up ? BUS_FULL : BUS_DOWN;
    *call = (struct call){.fn = fn, .context = context, .type = type};
    if (body)
        buffer_append(&call->body, body->bytes, body->length);
    return 0;
}

int bus_cast(struct bus_client *client, uint16_t type, struct buffer *body)
{
    (void)type;
    (void)body;
    return client->is_up ? 0 : BUS_DOWN;
}

/* No process casts to the clients. */
void bus_client_take_reply(struct bus_client *client, uint64_t correlation, uint16_t type,
                           struct wire_reader *body)
{
    (void)client;
    (void)correlation;
    (void)type;
    (void)body;
}

void bus_client_reset(struct bus_client *client)
{
    client->is_reset = true; /* session_answer closes the connection */
}

size_t bus_client_unsent_bytes(const struct bus_client *client)
{
    (void)client;
    return 0;
}

bool bus_client_is_blocked(const struct bus_client *client)
{
    (void)client;
    return false;
}

void bus_client_pace(struct bus_client *client, uint64_t bytes_per_s)
{
    (void)client;
    (void)bytes_per_s;
}

unsigned bus_client_calls_count(const struct bus_client *client)
{
    unsigned count = 0;
    for (unsigned i = 0; i < LIMIT_BUS_CALLS_MAX; i++)
        count += client->calls[i].fn != NULL;
    return count;
}

uint64_t bus_client_delivered_bytes(const struct bus_client *client)
{
    (void)client;
    return 0;
}

uint64_t bus_client_retransmitted_ms(const struct bus_client *client)
{
    (void)client;
    return 0;
}

uint64_t bus_client_tried_ms(const struct bus_client *client)
{
    return loop_now_ms(client->options.loop) - client->began_ms;
}

int bus_client_dial_code(const struct bus_client *client)
{
    (void)client;
    return 0;
}

/* ---- the other side of the clients ---- */

static void client_connect(struct bus_client *client, session_answer_fn *fn)
{
    struct wire_reader hello = wire_reader_of(client->hello.bytes, client->hello.length);
    struct buffer welcome = {0};
    uint64_t epoch;
    (void)fn(client->url, FRAME_TYPE_HELLO, &hello, &welcome);
    struct wire_reader body = wire_reader_of(welcome.bytes, welcome.length);
    client->is_up = !client->options.on_welcome(client->options.context, &body, &epoch);
    if (client->is_up)
        client->options.on_up(client->options.context);
    buffer_free(&welcome);
}

static void client_answer(unsigned slot, session_answer_fn *fn)
{
    for (unsigned i = 0; clients[slot] && i < LIMIT_BUS_CALLS_MAX; i++) {
        struct call *call = &clients[slot]->calls[i];
        struct wire_reader body = wire_reader_of(call->body.bytes, call->body.length);
        struct buffer reply = {0};
        if (!call->fn)
            continue;
        uint16_t type = fn(clients[slot]->url, call->type, &body, &reply);
        call_end(call, BUS_REPLIED, type, &reply);
        buffer_free(&reply);
    }
}

void session_answer(session_answer_fn *fn)
{
    for (unsigned i = 0; i < LIMIT_BUS_PEERS_MAX; i++)
        if (links[i].is_dropped)
            session_hang_up(links[i].number);
    for (unsigned i = 0; i < CLIENTS_MAX; i++) {
        if (clients[i] && clients[i]->is_reset)
            client_go_down(clients[i]);
        if (clients[i] && !clients[i]->is_up)
            client_connect(clients[i], fn);
        client_answer(i, fn);
    }
}

void session_break(const char *scheme)
{
    for (unsigned i = 0; i < CLIENTS_MAX; i++)
        if (clients[i] && begins_with(clients[i]->url, scheme))
            client_go_down(clients[i]);
}

pid_t bus_server_greeting_pid(const struct bus_server *server)
{
    (void)server;
    return getpid();
}

/* This bus has no keys. */
void bus_server_change_keys(struct bus_server *server)
{
    (void)server;
}

void bus_client_change_key(struct bus_client *client)
{
    (void)client;
}

bool bus_client_is_encrypted(const struct bus_client *client)
{
    (void)client;
    return false;
}
