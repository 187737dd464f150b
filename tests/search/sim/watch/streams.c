/* Clients of etcd's Watch, with gRPC or JSON. They know only the bytes of the responses. */
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/frame.h"
#include "httpd/etcd/watch/watch.h"
#include "httpd/http/route.h"
#include "httpd/http/stream.h"
#include "tests/search/sim/watch/sim.h"

#include <sys/param.h>

#define IDS_MAX 64u
#define ORDERS_MAX 16u

struct client_watch {
    struct expectation expected;
    uint64_t start;
    bool is_active, wants_fragments, wants_notice;
};

/* A request to create or to cancel, which has no response yet. */
struct order {
    int64_t id;
    uint64_t applied;          /* when it was sent */
    struct client_watch watch; /* not active: it cancels */
};

static struct client {
    struct request request; /* first */
    enum encoding encoding;
    struct buffer unsent, received;
    struct client_watch watches[IDS_MAX], *fragmented;
    struct order orders[ORDERS_MAX];
    unsigned orders_count, created_count;
    /* Progress requests may share a response. The last one wants this revision; 0: it has it. */
    uint64_t progress_wanted;
    unsigned progress_count;
    bool is_paused, has_lost_watch;
    bool only_counts;
    unsigned responses_count;
} clients[3];

#define EACH_CLIENT                                                                                \
    for (struct client *client = clients; client < clients + COUNT_OF(clients); client++)          \
        if (client->request.front)
#define EACH_WATCH                                                                                 \
    for (struct client_watch *watch = client->watches; watch < client->watches + IDS_MAX; watch++) \
        if (watch->is_active)

enum encoding call_encoding(const struct request *request)
{
    return ((const struct client *)request)->encoding;
}

static void open_client(struct client *client, enum encoding encoding)
{
    static const struct route route = {.is_stream = true};
    *client = (struct client){.encoding = encoding,
                              .request = {.front = &sim.etcd.front,
                                          .client = share_own()->clients,
                                          .server = &sim.etcd.front.server,
                                          .route = &route,
                                          .claim.request = &client->request}};
    (void)buffer_reserve(&client->request.body, 1);
    watch_serve(&client->request);
    stream_continue(client->request.answer.stream);
}

static void close_client(struct client *client)
{
    struct request *request = &client->request;
    TRACE("stream %td: ends", client - clients);
    stream_stop(request->answer.stream);
    request->answer.stream->free(request->answer.stream);
    CHECK(request->claim.bytes == request->claim.sending + request->claim.reserved,
          "a stream keeps a part of the budget");
    buffer_free(&request->body);
    buffer_free(&request->trailers);
    buffer_free(&client->unsent);
    buffer_free(&client->received);
    request->front = NULL;
}

/* ---- requests ---- */

static void send_request(struct client *client, struct etcd_watch_request request)
{
    size_t begin = frame_begin(client->encoding, false, &client->unsent);
    message_encode(&etcd_watch_request_schema, client->encoding, &request, &client->unsent);
    frame_end(client->encoding, false, &client->unsent, begin);
}

static void send_create(struct client *client)
{
    static const enum etcd_filter filters[] = {ETCD_FILTER_NOPUT, ETCD_FILTER_NODELETE};
    struct watch watch = expect_any_watch();
    unsigned skips = one_in(3) ? below(4) : 0;
    struct etcd_watch_create_request create = {.key = {watch.key, watch.key_bytes},
                                               .range_end = {watch.end, watch.end_bytes},
                                               .start_revision = (int64_t)watch.from,
                                               .prev_kv = watch.with_replaced,
                                               .filters = filters + (skips == 2),
                                               .filters_count = (skips + 1) / 2};
    if (watch.filter == WATCH_RANGE && !watch.end_bytes)
        create.range_end = (struct bytes){(const uint8_t *)"", 1};
    create.watch_id = one_in(2) ? below(6) : 0;
    create.fragment = one_in(3);
    create.progress_notify = one_in(2);
    TRACE("stream %td: create %ld from %lu, filter %u \"%.*s\", replaced %d, skips %u",
          client - clients, create.watch_id, watch.from, watch.filter, (int)watch.key_bytes,
          (const char *)watch.key, watch.with_replaced, skips);
    client->created_count++;
    client->orders[client->orders_count++] =
        (struct order){create.watch_id,
                       store.applied,
                       {.expected = {.watch = watch,
                                     .must_end = watch.from && watch.from < store.compacted,
                                     .skips_puts = skips & 1,
                                     .skips_deletes = skips & 2},
                        .start = watch.from,
                        .is_active = true,
                        .wants_fragments = create.fragment,
                        .wants_notice = create.progress_notify}};
    send_request(client, (struct etcd_watch_request){.create_request = &create});
}

static void send_cancel(struct client *client, int64_t id)
{
    TRACE("stream %td: cancel %ld", client - clients, id);
    send_request(client, (struct etcd_watch_request){.cancel_request =
                                                         &(struct etcd_watch_cancel_request){id}});
}

static void send_progress(struct client *client)
{
    TRACE("stream %td: progress?", client - clients);
    client->progress_wanted = store.applied;
    client->progress_count++;
    send_request(client, (struct etcd_watch_request){.progress_request = client});
}

void streams_act(void)
{
    struct client *client = &clients[below(1 + below(COUNT_OF(clients)))];
    if (!client->request.front)
        open_client(client, one_in(5) ? ENCODING_JSON : ENCODING_PROTOBUF);
    if (one_in(30) || client->orders_count == ORDERS_MAX || client->created_count == IDS_MAX / 2) {
        close_client(client);
    } else if (one_in(4)) {
        client->is_paused = one_in(3);
    } else if (one_in(3)) {
        send_progress(client);
    } else if (one_in(3)) {
        client->orders[client->orders_count] =
            (struct order){.id = below(client->created_count + 1)};
        send_cancel(client, client->orders[client->orders_count++].id);
    } else {
        send_create(client);
    }
}

/* ---- responses ---- */

static struct order pop_order(struct client *client)
{
    struct order first = client->orders[0];
    CHECK(client->orders_count, "a response has no request");
    memmove(client->orders, client->orders + 1, --client->orders_count * sizeof(first));
    return first;
}

/* A request to cancel an unknown watch has no response. */
static void skip_void_orders(struct client *client)
{
    while (client->orders_count && !client->orders->watch.is_active &&
           !client->watches[client->orders->id].is_active)
        (void)pop_order(client);
}

static void on_created(struct client *client, const struct etcd_watch_response *response)
{
    struct order order = pop_order(client);
    uint64_t revision = (uint64_t)response->header->revision;
    CHECK(order.watch.is_active, "responses are out of order");
    CHECK(response->canceled == (order.id && client->watches[order.id].is_active),
          "a duplicate id is accepted, or another one refused");
    if (response->canceled)
        return;
    CHECK(response->watch_id >= 0 && (!order.id || order.id == response->watch_id),
          "responses are out of order");
    CHECK(!client->watches[response->watch_id].is_active, "two watches have the same id");
    CHECK(revision >= order.applied, "a watch is created at a revision from before its request");
    if (!order.watch.start)
        order.watch.expected.watch.from = (order.watch.expected.told = revision) + 1;
    if (order.watch.start <= store.compacted)
        order.watch.expected.compacted = order.watch.start;
    client->watches[response->watch_id] = order.watch;
}

static void on_canceled(struct client *client, struct client_watch *watch,
                        const struct etcd_watch_response *response)
{
    if (response->compact_revision) {
        CHECK(expect_may_end(&watch->expected),
              "a watch is cancelled although its changes are there");
        client->has_lost_watch = true;
        totals.gone++;
    } else {
        struct order order = pop_order(client);
        CHECK(!order.watch.is_active && order.id == response->watch_id,
              "responses are out of order");
    }
    watch->is_active = false;
}

static void on_event(struct client_watch *watch, const struct etcd_event *event)
{
    const struct etcd_key_value *kv = event->kv,
                                old = event->prev_kv ? *event->prev_kv : (struct etcd_key_value){0};
    CHECK(!event->prev_kv || watch->expected.watch.with_replaced, "prev_kv was not requested");
    (void)expect_event(
        &watch->expected,
        &(struct watch_change){.index = (uint64_t)kv->mod_revision,
                               .kind = event->type == ETCD_EVENT_PUT ? WATCH_PUT : WATCH_DELETE,
                               .key = kv->key.bytes,
                               .key_bytes = kv->key.length,
                               .value = kv->value.bytes,
                               .value_bytes = kv->value.length,
                               .replaced_revision = (uint64_t)old.mod_revision,
                               .replaced_value = old.value.bytes,
                               .replaced_value_bytes = old.value.length});
}

static void on_events(struct client *client, struct client_watch *watch,
                      const struct etcd_watch_response *response)
{
    struct expectation *expected = &watch->expected;
    for (size_t i = 0; i < response->events_count; i++)
        on_event(watch, &response->events[i]);
    CHECK(!response->fragment || watch->wants_fragments, "fragments were not requested");
    CHECK(response->fragment != expect_has_revision(expected, expected->watch.from),
          "a revision is split, or its last fragment is marked");
    CHECK(expected->watch.from <= (uint64_t)response->header->revision,
          "an event is newer than its header");
    client->fragmented = response->fragment ? watch : NULL;
    totals.fragments += response->fragment;
    if (!response->fragment)
        expect_progress(expected, (uint64_t)response->header->revision);
}

static void on_progress(struct client_watch *watch, uint64_t revision)
{
    CHECK(revision >= watch->start, "progress is below the start");
    expect_progress(&watch->expected, revision);
    totals.progress++;
}

static void on_stream_progress(struct client *client, uint64_t revision)
{
    CHECK(client->progress_count, "progress was not requested");
    client->progress_count--;
    EACH_WATCH
    {
        on_progress(watch, revision);
    }
    if (revision >= client->progress_wanted)
        client->progress_wanted = 0;
}

static void on_response(struct client *client, const struct etcd_watch_response *response)
{
    CHECK(response->header && response->watch_id < IDS_MAX, "a response is not valid");
    uint64_t revision = (uint64_t)response->header->revision;
    struct client_watch *watch =
        response->watch_id < 0 ? NULL : &client->watches[response->watch_id];
    TRACE("stream %td: watch %ld at %lu: created %d, canceled %d, compacted %ld, %zu events, "
          "fragment %d",
          client - clients, response->watch_id, revision, response->created, response->canceled,
          response->compact_revision, response->events_count, response->fragment);
    CHECK(revision <= store.newest, "a header is above the store");
    CHECK(!client->fragmented || (watch == client->fragmented && response->events_count),
          "a response is between two fragments");
    CHECK(response->created || !watch || watch->is_active, "a response is for no watch");
    skip_void_orders(client);
    if (response->created)
        on_created(client, response);
    else if (!watch)
        on_stream_progress(client, revision);
    else if (response->canceled)
        on_canceled(client, watch, response);
    else if (response->events_count)
        on_events(client, watch, response);
    else if (watch->wants_notice)
        on_progress(watch, revision);
    else
        violation("notifications were not requested");
}

/* ---- the connection ---- */

static void consume(struct buffer *buffer, size_t bytes)
{
    buffer->length -= bytes;
    memmove(buffer->bytes, buffer->bytes + bytes, buffer->length);
}

/* Returns the size of the first frame, or 0 if it is not complete. */
static size_t find_message(const struct client *client, struct bytes *ret_text)
{
    static const struct route unlimited;
    static const struct request reader = {.route = &unlimited};
    struct bytes rest = {client->received.bytes, client->received.length};
    if (client->encoding == ENCODING_PROTOBUF) {
        CHECK(!frame_next(&reader, client->encoding, &rest, ret_text), "a frame is not valid");
        return client->received.length - rest.length;
    }
    const uint8_t *end = memchr(rest.bytes, '\n', rest.length);
    size_t length = end ? (size_t)(end - rest.bytes) + 1 : 0, prefix = strlen("{\"result\":");
    *ret_text = (struct bytes){rest.bytes + prefix, length - prefix - 2};
    return length;
}

static void receive(struct client *client, const struct buffer *more)
{
    struct bytes text;
    size_t length;
    buffer_append(&client->received, more->bytes, more->length);
    while (client->received.length && (length = find_message(client, &text))) {
        struct etcd_watch_response response = {0};
        struct arena arena = {0};
        struct error error;
        CHECK(!message_decode(&etcd_watch_response_schema, client->encoding,
                              client->received.bytes + (text.bytes - client->received.bytes),
                              text.length, &arena, &response, &error),
              "a message is not valid");
        client->responses_count++;
        if (!client->only_counts)
            on_response(client, &response);
        arena_free(&arena);
        consume(&client->received, length);
    }
}

/* The node ends a stream if the rest of a revision is gone, and with JSON after any lost watch. */
static void on_end(struct client *client)
{
    bool is_within = client->fragmented || client->received.length;
    bool may_end = client->encoding == ENCODING_JSON && client->has_lost_watch;
    EACH_WATCH
    {
        may_end |= is_within && expect_may_end(&watch->expected);
    }
    CHECK(may_end, "a stream ends without a reason");
    totals.broken += is_within;
    close_client(client);
}

static bool can_render(const struct client *client)
{
    const struct stream *stream = client->request.answer.stream;
    return stream->is_ready && !(client->is_paused && stream->text.length);
}

static void run_client(struct client *client)
{
    struct request *request = &client->request;
    struct stream *stream = request->answer.stream;
    process_grant(&request->claim);
    if (client->unsent.length) {
        size_t bytes = one_in(4) ? 1 + below(client->unsent.length) : client->unsent.length;
        buffer_append(&request->body, client->unsent.bytes, bytes);
        consume(&client->unsent, bytes);
        request->on_body(request);
    }
    if (!can_render(client))
        return;
    stream_stop(stream);
    enum stream_outcome outcome = stream_render(stream);
    receive(client, &stream->text);
    if (outcome == STREAM_TEXT)
        stream_continue(stream);
    else if (outcome != STREAM_WAIT)
        on_end(client);
}

/* ---- all clients ---- */

bool streams_run(void)
{
    bool has_more = false;
    EACH_CLIENT
    {
        if (!one_in(3))
            run_client(client);
    }
    EACH_CLIENT
    {
        has_more |= can_render(client) || client->unsent.length || client->request.claim.on_granted;
    }
    return has_more;
}

void streams_resume(void)
{
    EACH_CLIENT
    {
        client->is_paused = false;
    }
}

/* As with etcd, there is no progress while a watch has not begun. */
static void check_settled(struct client *client)
{
    bool has_future = false;
    TRACE("stream %td: has settled", client - clients);
    skip_void_orders(client);
    CHECK(!client->orders_count, "a request has no response");
    CHECK(!client->received.length && !client->fragmented, "a response is not completed");
    CHECK(!client->request.claim.bytes, "an idle stream has a part of the budget");
    EACH_WATCH
    {
        expect_settled(&watch->expected);
        has_future |= watch->start > store.applied;
    }
    CHECK(!client->progress_wanted || has_future, "a progress request has no response");
}

void streams_check_settled(void)
{
    EACH_CLIENT
    {
        if (!client->is_paused && !client->only_counts)
            check_settled(client);
    }
}

void streams_check_notified(void)
{
    EACH_CLIENT
    {
        EACH_WATCH
        {
            CHECK(!watch->wants_notice || watch->start > store.applied ||
                      watch->expected.told == store.applied,
                  "a notification is missing");
        }
    }
}

void streams_on_rewind(bool is_replaced)
{
    EACH_CLIENT
    {
        client->progress_wanted = MIN(client->progress_wanted, store.applied);
        for (unsigned i = 0; i < client->orders_count; i++)
            client->orders[i].applied = MIN(client->orders[i].applied, store.applied);
        EACH_WATCH
        {
            if (is_replaced)
                expect_replaced(&watch->expected);
        }
    }
}

void streams_close(void)
{
    EACH_CLIENT
    {
        close_client(client);
    }
}

/* The client chooses all ids but the last one. In the middle, a watch of the future makes a progress
 * request wait. */
void streams_use_ids(unsigned count, void (*settle)(void))
{
    struct client *client = clients;
    open_client(client, ENCODING_PROTOBUF);
    client->only_counts = true;
    for (unsigned id = 1; id <= count; id++) {
        struct etcd_watch_create_request create = {.key = {(const uint8_t *)&id, sizeof(id)},
                                                   .watch_id = id % count,
                                                   .start_revision = id == count / 2 ? 1000 : 0};
        send_request(client, (struct etcd_watch_request){.create_request = &create});
        if (create.start_revision)
            send_progress(client);
        settle();
    }
    for (unsigned id = count; id--;) {
        send_cancel(client, id);
        settle();
    }
    CHECK(client->responses_count == 2 * count + 1, "a request has no response");
}
