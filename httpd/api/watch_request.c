#include "httpd/api/watch_request.h"

#include "common/text.h"
#include "httpd/api/watches.h"
#include "httpd/backend/auth/access.h"
#include "proto/contracts/event_id.h"

#include <stdlib.h>
#include <string.h>

static bool read_event_id(const char *text, struct watch_stream *stream)
{
    struct event_id id;
    if (!event_id_read(text, &id))
        return false;
    stream->tag = id.tag;
    stream->watcher.watch.from = id.ordinal ? id.revision : id.revision + 1;
    stream->watcher.watch.skip = id.ordinal;
    return true;
}

static int read_until(const struct uri *uri, struct watch_stream *stream, struct problem *problem)
{
    const struct uri_parameter *until = uri_find(uri, "until");
    stream->until_now = until && uri_value_is(until, "now");
    if (!stream->until_now &&
        range_read_number(uri, "until", "revision", &stream->watcher.until, problem))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter until: invalid value: use now, or a revision, 1 or "
                           "more");
    return 0;
}

static int read_event_options(const struct uri *uri, struct watch_stream *stream,
                              struct problem *problem)
{
    const struct uri_parameter *event = uri_find(uri, "event");
    if (event)
        stream->only = uri_value_is(event, "put")      ? WATCH_PUT
                       : uri_value_is(event, "delete") ? WATCH_DELETE
                                                       : 0;
    if (event && !stream->only)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter event: invalid value: use put or delete");
    int status = range_read_flag(uri, "times", &stream->with_times, problem);
    if (!status)
        status = range_read_flag(uri, "authors", &stream->watcher.watch.with_authors, problem);
    if (!status)
        status = range_read_flag(uri, "keys_only", &stream->keys_only, problem);
    if (!status)
        status = range_read_flag(uri, "previous", &stream->watcher.watch.with_replaced, problem);
    return status;
}

static int read_initial(const struct uri *uri, struct watch_stream *stream, struct problem *problem)
{
    bool is_asked = false;
    int status = range_read_flag(uri, "initial", &is_asked, problem);
    const char *other = stream->watcher.watch.from     ? "from"
                        : stream->watcher.until        ? "a revision in until"
                        : stream->only == WATCH_DELETE ? "event=delete"
                                                       : NULL;
    if (is_asked && other)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter initial: cannot be combined with %s, because it begins "
                           "with the current values",
                           other);
    if (is_asked)
        stream->initial = memory_new_zeroed(1, sizeof(*stream->initial));
    return status;
}

void watch_drop_initial(struct watch_stream *stream)
{
    if (stream->initial)
        views_close(stream->front, &stream->initial->read.view);
    free(stream->initial);
    stream->initial = NULL;
}

static void free_data(void *data)
{
    watch_drop_initial(data);
    free(data);
}

/* Last-Event-ID has priority over `from`: a browser repeats the URL when it reconnects. */
static int read_from(const struct request *request, struct watch_stream *stream,
                     struct problem *problem)
{
    struct watch *watch = &stream->watcher.watch;
    const char *id = request->head.last_event_id;
    int status = range_read_number(&request->uri, "from", "revision", &watch->from, problem);
    if (!status)
        status = read_until(&request->uri, stream, problem);
    if (!status)
        status = read_event_options(&request->uri, stream, problem);
    if (!status)
        status = read_initial(&request->uri, stream, problem);
    if (status)
        return status;
    if (id && !read_event_id(id, stream))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "invalid Last-Event-ID header: it must be the id of an event");
    if (stream->initial && watch->from == 1 && !watch->skip)
        watch->from = 0; /* the id of `reset` */
    return 0;
}

/* It is a header, because release 0.5 refuses unknown query parameters. */
static int read_heartbeat(const char *text, struct watch_stream *stream, struct problem *problem)
{
    uint64_t seconds = HTTPD_WATCH_BEAT_MS / 1000;
    if (text && (!text_read_number(text, strlen(text), &seconds) || !seconds ||
                 seconds > HTTPD_WATCH_BEAT_MS / 1000))
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "invalid X-Conure-Heartbeat header: use 1 to %u (seconds)",
                           HTTPD_WATCH_BEAT_MS / 1000);
    stream->beat_ms = (unsigned)seconds * 1000;
    return 0;
}

int watches_prepare(struct request *request, struct problem *problem)
{
    struct watch_stream *stream = memory_new_zeroed(1, sizeof(*stream));
    struct watch *watch = &stream->watcher.watch;
    const struct uri_parameter *key = uri_find(&request->uri, "key");
    const struct uri_parameter *prefix = uri_find(&request->uri, "prefix");
    const struct uri_parameter *given = key ? key : prefix;
    stream->front = request->front;
    request_set_data(request, stream, free_data);
    if (key && prefix)
        return problem_set(problem, HTTP_BAD_REQUEST,
                           "query parameter prefix: cannot be combined with key");
    if (key && !key->value_bytes)
        return problem_set(problem, HTTP_BAD_REQUEST, "query parameter key: is empty");
    if (given && given->value_bytes > LIMIT_KEY_BYTES_CAP)
        return problem_set(problem, HTTP_CONTENT_TOO_LARGE,
                           "query parameter %s: has %zu bytes, the limit is %u",
                           key ? "key" : "prefix", given->value_bytes, LIMIT_KEY_BYTES_CAP);
    *watch = (struct watch){.filter = key ? WATCH_KEY : WATCH_PREFIX,
                            .bytes_soft = HTTPD_WATCH_CHUNK_BYTES_SOFT,
                            .key = given ? given->value : NULL,
                            .key_bytes = given ? given->value_bytes : 0};
    /* A prefix contains the same keys as the range that begins and ends with it. */
    int status = access_check_key(request, TOKEN_READ, watch->key, watch->key_bytes, problem);
    if (!status)
        status = read_heartbeat(request->head.heartbeat, stream, problem);
    return status ? status : read_from(request, stream, problem);
}
