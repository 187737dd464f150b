/* A watch reads server-sent events. If the connection ends or is silent, the watch continues on the
 * same or another server after the last complete event, whose id it sends as Last-Event-ID. */
#include "repl/commands/functions.h"

#include "common/config/moment.h"
#include "common/json_writer.h"
#include "repl/client/changes.h"
#include "repl/client/events.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

struct watcher {
    const struct invocation *invocation;
    struct events events;
    bool is_disconnected; /* no server is available, which has been printed */
    int exit_code;        /* ends the watch if it is not 0 */
};

/* ---- events ---- */

static void watcher_print(struct watcher *watcher, struct event *event)
{
    struct buffer text = {0};
    struct record record;
    char *data = (char *)event->data.bytes;
    size_t length = event->data.length;
    const struct options *options = watcher->invocation->options;
    if (!options->json) {
        buffer_printf(&text, "%s\t", event->type);
    } else if (length > 2) { /* record_parse changes the data, so its members are copied first */
        JSON_BEGIN(&text, JSON_ALONE, "type", event->type);
        json_add_raw(&text, JSON_ELEMENT, (struct bytes){event->data.bytes + 1, length - 1});
        buffer_append(&text, "\n", 1);
    }
    if (!record_parse(data, length, &record) || !record.has_key) {
        buffer_free(&text);
        watcher->exit_code =
            FAIL(watcher->invocation, EXIT_CODE_FAILURE, "the server sent a malformed event");
        return;
    }
    if (!options->json && options->authors) {
        record_append_author(&record, &watcher->invocation->session->display, &text);
        buffer_append(&text, "\t", 1);
    }
    if (!options->json)
        record_append(&record, options->format, &text);
    watcher->exit_code = print_result(watcher->invocation, &text);
}

static bool watcher_on_event(void *context, struct event *event)
{
    struct watcher *watcher = context;
    watcher->is_disconnected = false;
    if (!strcmp(event->type, "gone"))
        watcher->exit_code =
            FAIL(watcher->invocation, EXIT_CODE_FAILURE,
                 "some changes were missed: the server no longer has them in its history");
    else if (event->data.length)
        watcher_print(watcher, event);
    return !watcher->exit_code;
}

/* ---- requests ---- */

static void watcher_leave_server(struct watcher *watcher, const struct url_servers *servers)
{
    struct client *client = &watcher->invocation->session->client;
    (void)FAIL(watcher->invocation, EXIT_UNAVAILABLE, "%s: %s; reconnecting",
               servers->socket[0] ? servers->socket : client->preferred, watcher->events.reason);
    client_prefer_next(client, servers);
    watcher->events.reason[0] = '\0';
}

/* Returns true if the watch has to send another request. Once it has received an event, it waits
 * until a server is available again; before that, it fails. */
static bool watcher_continues(struct watcher *watcher, const struct client_request *request,
                              enum client_result result, const struct error *error)
{
    long status = watcher->invocation->session->client.answer.status;
    bool has_begun = watcher->events.header[0];
    if (watcher->exit_code || result == CLIENT_INTERRUPTED)
        return false;
    if (watcher->events.reason[0])
        watcher_leave_server(watcher, request->servers);
    if (result == CLIENT_ANSWERED && status == 200)
        return true;
    bool is_unavailable =
        result == CLIENT_UNAVAILABLE ||
        (result == CLIENT_ANSWERED && outcome_exit_code(status) == EXIT_UNAVAILABLE);
    if (has_begun && is_unavailable && watcher->is_disconnected)
        return true;
    watcher->is_disconnected = true;
    watcher->exit_code = request_check(watcher->invocation, request, result, error);
    if (has_begun && is_unavailable)
        watcher->exit_code = EXIT_CODE_OK; /* the error was printed once; wait */
    return has_begun && is_unavailable;
}

/* A watch begins with the changes of a revision, or with those after a time. */
static int find_first_revision(const struct invocation *invocation, struct word prefix,
                               uint64_t *ret_revision)
{
    const char *at = invocation->options->at;
    struct moment moment;
    if (!moment_parse(at, &moment) || !moment.value)
        return FAIL(invocation, EXIT_CODE_USAGE,
                    "--at: a watch begins at a revision from 1, or at a time such as 10m or "
                    "'2026-12-01 14:00'");
    *ret_revision = moment.value;
    if (moment.kind == MOMENT_REVISION)
        return EXIT_CODE_OK;
    int exit_code = changes_find_revision(invocation, prefix, at, ret_revision, NULL);
    ++*ret_revision;
    return exit_code;
}

int command_watch(const struct invocation *invocation)
{
    struct watcher watcher = {.invocation = invocation,
                              .events = {.on_event = watcher_on_event, .context = &watcher}};
    struct lines lines = {.on_line = events_on_line, .context = &watcher.events};
    struct error error = {""};
    struct client_request request = {.method = "GET",
                                     .path = "/watch?prefix=",
                                     .header = watcher.events.header,
                                     .is_watch = true,
                                     .on_data = lines_on_data,
                                     .on_data_context = &lines};
    const char *at = invocation->options->at;
    char from[32] = "", query[64];
    uint64_t revision = 0;
    if (invocation->words_count > 1)
        request.operand = invocation->words[1];
    int exit_code = at ? find_first_revision(invocation, request.operand, &revision) : 0;
    if (exit_code)
        return exit_code;
    if (at) /* Last-Event-ID takes precedence */
        snprintf(from, sizeof(from), "&from=%" PRIu64, revision);
    snprintf(query, sizeof(query), "%s%s", from,
             invocation->options->authors ? "&authors=true" : "");
    request.query = query;
    while (
        watcher_continues(&watcher, &request, request_send(invocation, &request, &error), &error))
        (void)request_pause(); /* Ctrl-C ends the pause and the next request */
    buffer_free(&lines.text);
    events_free(&watcher.events);
    return watcher.exit_code;
}
