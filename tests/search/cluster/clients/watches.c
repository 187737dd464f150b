/* A watch must deliver the ledger's changes once and in order, through any number of nodes (invariants 15 to 19). */
#include "tests/search/cluster/clients/watches.h"

#include "proto/contracts/event_id.h"
#include "tests/search/cluster/ledger.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

/* A node with a slow disk serves the clients that return. A change waits for the sync before its own, too. */
#define SICK_LAG_US_MAX(node)                                                                      \
    (4 * SECOND + 2 * plan.election_us + 2 * (node)->machine->disk.sync_us)

static const struct range ranges[] = {
    {"", "\"key\":\"AA==\",\"range_end\":\"AA==\""},
    {"r/", "\"key\":\"ci8=\",\"range_end\":\"cjA=\""},
    {"r/1", "\"key\":\"ci8x\""},
};

static const struct version *next_change(struct watcher *watch)
{
    const char *prefix = watch->range->prefix;
    const struct version *version;
    while ((version = ledger_get(watch->position)) &&
           (strncmp(version->key, prefix, strlen(prefix)) != 0 ||
            (version->kind == WATCH_PUT ? watch->skips_puts : watch->skips_deletes)))
        watch->position++;
    return version;
}

void watcher_start_after(struct watcher *watch, uint64_t revision)
{
    watch->has_start = true;
    watch->revision = revision;
    watch->position = ledger_after(revision);
    snprintf(watch->id, sizeof(watch->id), "%lu", revision);
}

static void on_progress(struct watcher *watch, uint64_t revision)
{
    const struct client *client = watch->client;
    if (!watch->has_start) {
        REQUIRE(revision >= client->shown_revision || client_sees_new_epoch(client),
                "%s starts at %lu, before %lu", client->name, revision, client->shown_revision);
        watcher_start_after(watch, revision);
    }
    const struct version *next = next_change(watch);
    REQUIRE(revision >= watch->revision, "%s goes back to %lu", client->name, revision);
    REQUIRE(!next || next->revision > revision, "%s passes %lu without the change of %s at %lu",
            client->name, revision, next->key, next->revision);
    watch->revision = revision;
}

static void on_event(struct watcher *watch, uint64_t revision, bool is_put, const char *key,
                     const char *value)
{
    const struct version *next = next_change(watch);
    REQUIRE(watch->has_start && next && next->revision == revision && revision > watch->revision &&
                !strcmp(next->key, key) && is_put == (next->kind == WATCH_PUT) &&
                !strcmp(next->value, value),
            "%s gets %s at %lu instead of %s at %lu", watch->client->name, key, revision,
            next ? next->key : "nothing", next ? next->revision : 0);
    watch->position++;
}

static void on_gone(struct watcher *watch)
{
    REQUIRE(may_be_gone(watch->revision, watch->is_etcd),
            "%s loses the changes after %lu too early", watch->client->name, watch->revision);
    watch->is_gone = true;
}

/* ---- the two formats ---- */

static void take_server_sent_event(struct watcher *watch, const char *text)
{
    const char *data = strstr(text, "data: ");
    cJSON *change = cJSON_Parse(data ? data + strlen("data: ") : "");
    char id[sizeof(watch->id)];
    bool has_id = sscanf(text, "id: %47s", id) == 1;
    struct event_id position = {};
    REQUIRE(!has_id || event_id_read(id, &position), "%s gets the id %s", watch->client->name, id);
    if (strstr(text, "event: gone"))
        on_gone(watch);
    else if (change)
        on_event(watch, number_of(change, "revision"), strstr(text, "event: put"),
                 json_get_text(change, "key"), json_get_text(change, "value"));
    if (has_id && !position.ordinal) /* otherwise it lies within a transaction */
        on_progress(watch, position.revision);
    if (has_id)
        strcpy(watch->id, id);
    cJSON_Delete(change);
}

/* A response has whole revisions, unless it is a fragment. */
void watcher_take_response(struct watcher *watch, const cJSON *response)
{
    const cJSON *event;
    uint64_t revision = 0;
    cJSON_ArrayForEach(event, json_get(response, "events"))
    {
        const cJSON *record = json_get(event, "kv");
        on_event(watch, revision = number_of(record, "mod_revision"), !json_get(event, "type"),
                 text_of_base64(record, "key"), text_of_base64(record, "value"));
        REQUIRE(revision <= etcd_revision_of(response), "a header is older than its event");
    }
    if (json_get(response, "compact_revision"))
        on_gone(watch);
    else if (response && !json_get(response, "canceled") && !json_get(response, "fragment") &&
             (!json_get(response, "created") || !watch->has_start))
        on_progress(watch, revision ? revision : etcd_revision_of(response));
}

static void take_etcd_response(struct watcher *watch, const char *text)
{
    cJSON *line = cJSON_Parse(text);
    watcher_take_response(watch, json_get(line, "result"));
    cJSON_Delete(line);
}

static void take_messages(struct watcher *watch)
{
    struct buffer *body = &watch->client->http.body;
    const char *separator = watch->is_etcd ? "\n" : "\n\n";
    char *text = body_of(watch->client);
    for (char *end; (end = strstr(text, separator)); text = end + strlen(separator)) {
        *end = '\0';
        trace(watch->client->name, "<- %.300s", text);
        (watch->is_etcd ? take_etcd_response : take_server_sent_event)(watch, text);
    }
    memmove(body->bytes, text, (body->length = strlen(text)) + 1);
}

/* ---- connections ---- */

static int open_stream(struct watcher *watch)
{
    if (watch->is_etcd)
        return ask_stream(watch->client, "200",
                          "POST /v3/watch\n\n{\"create_request\":{%s,\"start_revision\":%lu,"
                          "\"progress_notify\":true}}",
                          watch->range->etcd_fields, watch->has_start ? watch->revision + 1 : 0);
    return ask_stream(watch->client, "200 410", "GET /watch?prefix=%s%s%s", watch->range->prefix,
                      watch->has_start ? "\nLast-Event-ID: " : "", watch->id);
}

/* Even the broken node must deliver the changes or end the watch, unless its front end does not run. */
void watcher_check_lag(struct watcher *watch, uint64_t asked_us)
{
    const struct client *client = watch->client;
    const struct stream *server = client->http.stream->peer;
    const struct version *next = watch->has_start ? next_change(watch) : NULL;
    if (!next || server->is_closed || server->owner->is_frozen)
        return;
    uint64_t since_us = MAX(MAX(next->applied_us, asked_us), calm_since_us());
    REQUIRE(now_us < since_us || now_us - since_us < (must_serve(client->node, since_us)
                                                          ? WATCH_LAG_US_MAX
                                                          : SICK_LAG_US_MAX(client->node)),
            "%s stalls at n%u before revision %lu", client->name, client->node->number,
            next->revision);
}

static void follow_stream(struct watcher *watch, uint64_t until_us)
{
    struct client *client = watch->client;
    for (uint64_t wait_us; !watch->is_gone && now_us < until_us;) {
        if (http_continue(&client->http, wait_us = now_us + 500 * MS)) {
            take_messages(watch);
            continue;
        }
        if (now_us < wait_us) {
            REQUIRE(!must_serve(client->node, client->sent_us), "n%u ends %s with a healthy quorum",
                    client->node->number, client->name);
            return;
        }
        watcher_check_lag(watch, client->sent_us);
    }
}

struct watcher watcher_new(struct client *client, bool is_etcd)
{
    struct watcher watch = {client, &ranges[random_below(COUNT(ranges))], is_etcd};
    if (one_in(2))
        watcher_start_after(&watch, ledger_revision() - random_scale(1, ledger_revision()));
    return watch;
}

void watches_round(struct client *client)
{
    struct watcher watch = watcher_new(client, one_in(2));
    do {
        int result = open_stream(&watch);
        if (result == 410)
            on_gone(&watch);
        if (result == 200)
            follow_stream(&watch,
                          now_us + (one_in(4) ? 10 * SECOND : random_scale(100 * MS, 10 * SECOND)));
        http_close(&client->http);
        client_pause();
    } while (!watch.is_gone && !one_in(4) && calm_since_us() == NEVER);
}
