/* Several watches share a gRPC stream. The client creates and cancels them, and asks for their progress, without
 * waiting for responses. Each response must belong to a watch that exists, and has the checks of watches.c. */
#include "tests/search/cluster/clients/watches.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/grpc/gateway.h"
#include "tests/search/cluster/ledger.h"

#include <stdio.h>
#include <sys/param.h>

#define WATCHES_MAX 4u
#define OWN_IDS 1000u /* the server counts from 0 */
#define NO_ID UINT64_MAX

struct slot {
    enum { FREE, CREATING, OPEN, CANCELLING } state;
    struct watcher watch; /* without a client, it has ended; otherwise the next stream resumes it */
    uint64_t id;          /* NO_ID: the server chooses it */
    unsigned number;      /* of its creation */
    uint64_t asked_us;    /* for its creation or cancellation */
    bool wants_previous;
};

struct watch_stream {
    struct client *client;
    struct slot slots[WATCHES_MAX];
    unsigned asked_count, created_count, progress_requests;
};

#define EACH_SLOT(slot, stream)                                                                    \
    for (struct slot *slot = (stream)->slots; slot < (stream)->slots + WATCHES_MAX; slot++)

/* ---- requests ---- */

/* The text is valid until the next call. */
static const char *create_request(struct watch_stream *stream, struct slot *slot)
{
    static char text[320];
    struct watcher *watch = &slot->watch;
    if (!watch->client) {
        *watch = watcher_new(stream->client, true);
        watch->skips_puts = one_in(6);
        watch->skips_deletes = !watch->skips_puts && one_in(6);
    }
    if (watch->has_start) /* the last stream may have ended between two fragments */
        watcher_start_after(watch, watch->revision);
    slot->state = CREATING;
    slot->number = stream->asked_count++;
    slot->id = one_in(2) ? OWN_IDS + slot->number : NO_ID;
    slot->asked_us = now_us;
    slot->wants_previous = one_in(2);
    const char *notifies = one_in(2) ? "true" : "false";
    snprintf(text, sizeof(text),
             "{\"create_request\":{\"watch_id\":%lu,\"start_revision\":%lu,%s,\"filters\":[%s%s],"
             "\"prev_kv\":%s,\"progress_notify\":%s,\"fragment\":%s}}",
             slot->id == NO_ID ? 0 : slot->id, watch->has_start ? watch->revision + 1 : 0,
             watch->range->etcd_fields, watch->skips_puts ? "\"NOPUT\"" : "",
             watch->skips_deletes ? "\"NODELETE\"" : "", slot->wants_previous ? "true" : "false",
             notifies, one_in(2) ? "true" : "false");
    return text;
}

static void send_request(struct watch_stream *stream)
{
    struct slot *slot = &stream->slots[random_below(WATCHES_MAX)];
    char text[64] = "{\"progress_request\":{}}";
    const char *request = text;
    if (slot->state == FREE) {
        request = create_request(stream, slot);
    } else if (slot->state == OPEN && one_in(2)) {
        snprintf(text, sizeof(text), "{\"cancel_request\":{\"watch_id\":%lu}}", slot->id);
        slot->state = CANCELLING;
        slot->asked_us = now_us;
    } else {
        stream->progress_requests++;
    }
    trace(stream->client->name, "-> %s", request);
    grpc_send(&stream->client->http, request, false);
}

/* ---- responses ---- */

static struct slot *find(struct watch_stream *stream, uint64_t id)
{
    EACH_SLOT(slot, stream)
    {
        if (slot->state >= OPEN && slot->id == id)
            return slot;
    }
    return NULL;
}

/* These responses have the order of the requests. */
static void on_created(struct watch_stream *stream, uint64_t id)
{
    EACH_SLOT(slot, stream)
    {
        if (slot->state != CREATING || slot->number != stream->created_count)
            continue;
        REQUIRE(slot->id == NO_ID ? id < OWN_IDS && !find(stream, id) : id == slot->id,
                "%s gets the wrong id %ld for a watch", stream->client->name, (int64_t)id);
        slot->id = id;
        slot->state = OPEN;
    }
    stream->created_count++;
}

static void on_progress(struct watch_stream *stream, const cJSON *response)
{
    unsigned count = 0;
    REQUIRE(stream->progress_requests--, "%s has not asked for progress", stream->client->name);
    EACH_SLOT(slot, stream)
    {
        if (slot->state >= OPEN)
            watcher_take_response(&slot->watch, response);
        count += slot->state >= OPEN;
    }
    if (count > 1)
        goal_reach("the progress of several watches on a stream");
}

/* As in etcd, an event at the compacted revision lacks the previous value. */
static void check_previous(const struct slot *slot, const cJSON *event)
{
    const cJSON *record = json_get(event, "kv"), *previous = json_get(event, "prev_kv");
    uint64_t before = number_of(record, "mod_revision") - 1;
    REQUIRE(slot->wants_previous || !previous, "a watch gets a previous value unasked");
    if (previous || (slot->wants_previous && !may_be_gone(before, true)))
        ledger_check_read(text_of_base64(record, "key"),
                          previous ? text_of_base64(previous, "value") : NULL,
                          number_of(previous, "mod_revision"), before, before);
}

static void take_response(struct watch_stream *stream, const cJSON *response)
{
    const char *name = stream->client->name;
    uint64_t id = number_of(response, "watch_id");
    const cJSON *event;
    if (json_get(response, "created")) {
        on_created(stream, id);
    } else if (id == NO_ID) {
        on_progress(stream, response);
        return;
    }
    struct slot *slot = find(stream, id);
    REQUIRE(slot, "%s gets a response for the unknown watch %lu", name, id);
    watcher_take_response(&slot->watch, response);
    cJSON_ArrayForEach(event, json_get(response, "events"))
    {
        check_previous(slot, event);
    }
    if (!json_get(response, "canceled"))
        return;
    REQUIRE(slot->state == CANCELLING || slot->watch.is_gone, "%s loses the watch %lu", name, id);
    *slot = (struct slot){FREE};
}

/* ---- streams ---- */

static void check_delays(struct watch_stream *stream)
{
    const struct client *client = stream->client;
    EACH_SLOT(slot, stream)
    {
        uint64_t since_us = MAX(slot->asked_us, calm_since_us());
        if (slot->state == FREE || now_us < since_us || !must_serve(client->node, since_us))
            continue;
        REQUIRE(slot->state == OPEN || now_us < since_us + WATCH_LAG_US_MAX,
                "n%u ignores a request of %s", client->node->number, client->name);
        watcher_check_lag(&slot->watch, slot->asked_us);
    }
}

/* False: the stream has ended. */
static bool receive_until(struct watch_stream *stream, uint64_t until_us)
{
    while (now_us < until_us && http_continue(&stream->client->http, until_us)) {
        cJSON *line = client_take_line(stream->client);
        if (json_get(line, "result"))
            take_response(stream, json_get(line, "result"));
        cJSON_Delete(line);
    }
    return now_us >= until_us;
}

static void follow_stream(struct watch_stream *stream)
{
    const struct client *client = stream->client;
    for (uint64_t end_us = now_us + random_scale(200 * MS, 8 * SECOND); now_us < end_us;) {
        if (!receive_until(stream, now_us + random_scale(50, 800 * MS))) {
            REQUIRE(!must_serve(client->node, client->sent_us), "n%u ends %s with a healthy quorum",
                    client->node->number, client->name);
            return;
        }
        check_delays(stream);
        if (one_in(3))
            send_request(stream);
    }
}

void watch_streams_round(struct client *client)
{
    struct watch_stream stream = {client};
    do {
        stream.asked_count = stream.created_count = stream.progress_requests = 0;
        EACH_SLOT(slot, &stream)
        {
            slot->state = FREE;
        }
        if (ask_stream(client, "200", "POST /v3/watch\n\n%s",
                       create_request(&stream, stream.slots)) == 200)
            follow_stream(&stream);
        http_close(&client->http);
        client_pause();
    } while (!one_in(3) && calm_since_us() == NEVER);
}
