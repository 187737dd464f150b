#include "httpd/etcd/watch.h"

#include "httpd/backend/access.h"
#include "httpd/backend/changes.h"
#include "httpd/backend/question.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/duplex.h"
#include "httpd/etcd/rpc/identity.h"
#include "httpd/etcd/rpc/keys.h"
#include "httpd/http/share.h"
#include "proto/message.h"

#include <stdlib.h>
#include <string.h>

#define INVALID_ID (-1) /* of etcd, in answers that are not about one watch */
/* A message ends after so many bytes, but never within a revision. */
#define MESSAGE_BYTES_SOFT (256u << 10)
/* A progress request waits until all watches have caught up. Those that are behind tell nobody when they
 * have, so this is checked again. */
#define PROGRESS_POLL_MS 10u
/* How often idle watches that ask for it learn the revision that they have reached. */
#define NOTIFY_MS 60000u
/* When storaged does not answer, it is asked again after this time. */
#define REVISION_PAUSE_MS 20u

struct etcd_watch {
    struct watcher watcher;
    struct watch_stream *stream;
    TAILQ_ENTRY(etcd_watch) link, news_link;
    bool is_created; /* the client was told */
    bool has_news, wants_old, wants_notice, skips_puts, skips_deletes;
    int64_t id;
    uint64_t told;  /* the last revision that the client has seen in a header */
    uint8_t keys[]; /* the first key and the end of the range */
};

TAILQ_HEAD(etcd_watch_list, etcd_watch);

struct watch_stream {
    struct duplex duplex;           /* first */
    struct etcd_watch_list watches; /* those that are not created yet are the last ones */
    struct etcd_watch_list news;
    int64_t next_id;
    bool has_chosen_ids;       /* the client has chosen some */
    struct question *question; /* for the current revision */
    bool wants_revision;       /* a new watch or a progress request needs a later one */
    struct loop_timer revision_timer;
    /* Progress requests. The revision of the oldest one stays, or it would never be reached while others
     * arrive; 0: there is none. */
    bool has_progress;
    uint64_t progress, newest_progress;
    struct watcher marker; /* waits until the live watches have received `progress` */
    struct loop_timer timer, notify_timer;
};

static struct watch_stream *stream_of(struct duplex *duplex)
{
    return (struct watch_stream *)duplex;
}

/* ---- answers ---- */

static void send_response(struct watch_stream *stream, uint64_t revision,
                          struct etcd_watch_response response)
{
    struct etcd_response_header header = identity_header(stream->duplex.httpd, revision);
    response.header = &header;
    duplex_send(&stream->duplex, &response);
}

/* ---- events ---- */

static bool is_wanted(const struct etcd_watch *watch, const struct watch_change *change)
{
    return change->kind == WATCH_PUT ? !watch->skips_puts : !watch->skips_deletes;
}

static void add_event(struct message_writer *writer, const struct etcd_watch *watch,
                      const struct watch_change *change)
{
    const struct lineage *new = &change->lineage, *old = &change->replaced_lineage;
    bool is_put = change->kind == WATCH_PUT;
    struct etcd_key_value kv = {.key = {change->key, change->key_bytes},
                                .value = {change->value, change->value_bytes},
                                .mod_revision = (int64_t)change->index,
                                .create_revision = (int64_t) new->created,
                                .version = (int64_t) new->version,
                                .lease = (int64_t) new->lease};
    struct etcd_key_value before = {.key = kv.key,
                                    .value = {change->replaced_value, change->replaced_value_bytes},
                                    .mod_revision = (int64_t)change->replaced_revision,
                                    .create_revision = (int64_t)old->created,
                                    .version = (int64_t)old->version,
                                    .lease = (int64_t)old->lease};
    message_add(writer,
                &(struct etcd_event){
                    .type = is_put ? ETCD_EVENT_PUT : ETCD_EVENT_DELETE,
                    .kv = &kv,
                    .prev_kv = watch->wants_old && change->replaced_revision ? &before : NULL});
}

/* Writes one message with events. Returns whether there may be more. The header has the revision that
 * the watch has reached after the changes that are being read. */
static bool send_events(struct etcd_watch *watch)
{
    struct duplex *duplex = &watch->stream->duplex;
    struct buffer *into = &duplex->unsent;
    uint64_t reached = watch->watcher.watch.from - 1;
    struct etcd_response_header header = identity_header(duplex->httpd, reached);
    struct etcd_watch_response response = {.header = &header, .watch_id = watch->id};
    struct message_writer writer;
    struct watch_change change;
    size_t begin = 0;
    bool has_begun = false, has_more;
    while ((has_more = watcher_next(&watch->watcher, &change))) {
        if (!is_wanted(watch, &change))
            continue;
        if (!has_begun) {
            begin = duplex_begin_message(duplex);
            message_begin(&writer, duplex->kind->response, duplex->encoding, &response, into);
            has_begun = true;
        }
        add_event(&writer, watch, &change);
        if (!change.ordinal && into->length - begin >= MESSAGE_BYTES_SOFT)
            break;
    }
    if (has_begun) {
        message_end(&writer, &response);
        duplex_end_message(duplex, begin);
        watch->told = reached;
    }
    return has_more;
}

/* ---- watches ---- */

static void on_news(void *context)
{
    struct etcd_watch *watch = context;
    if (!watch->has_news)
        TAILQ_INSERT_TAIL(&watch->stream->news, watch, news_link);
    watch->has_news = true;
    duplex_wake(&watch->stream->duplex);
}

static void remove_news(struct etcd_watch *watch)
{
    if (watch->has_news)
        TAILQ_REMOVE(&watch->stream->news, watch, news_link);
    watch->has_news = false;
}

static void end_watch(struct etcd_watch *watch)
{
    remove_news(watch);
    TAILQ_REMOVE(&watch->stream->watches, watch, link);
    if (watch->is_created)
        watcher_end(&watch->watcher);
    share_own()->figures.now.watches--;
    free(watch);
}

/* The changes that it needs are gone. Patroni ignores this message, but begins again if the stream
 * ends. */
static void cancel_gone(struct etcd_watch *watch)
{
    struct watch_stream *stream = watch->stream;
    send_response(
        stream, 0,
        (struct etcd_watch_response){.watch_id = watch->id,
                                     .canceled = true,
                                     .compact_revision = (int64_t)watch->watcher.gone_oldest});
    end_watch(watch);
    if (stream->duplex.encoding == ENCODING_JSON)
        duplex_end(&stream->duplex, NULL);
}

static struct etcd_watch *find_watch(struct watch_stream *stream, int64_t id)
{
    struct etcd_watch *watch;
    TAILQ_FOREACH(watch, &stream->watches, link)
    {
        if (watch->id == id)
            return watch;
    }
    return NULL;
}

/* ---- progress ---- */

/* Whether the client has received all changes up to this revision. */
static bool has_received(const struct etcd_watch *watch, uint64_t revision)
{
    return watch->is_created && !watch->has_news && !watch->watcher.chunk &&
           watcher_position(&watch->watcher) > revision;
}

static bool have_all_received(const struct watch_stream *stream, uint64_t revision)
{
    const struct etcd_watch *watch;
    TAILQ_FOREACH(watch, &stream->watches, link)
    {
        if (!has_received(watch, revision))
            return false;
    }
    return true;
}

static void stop_marker(struct watch_stream *stream)
{
    if (stream->marker.changes)
        watcher_end(&stream->marker);
    stream->marker.changes = NULL;
}

static void wake(void *context)
{
    duplex_wake(context);
}

/* Live watches receive the changes in the same moment as the marker, but are not told if there are none
 * for them. */
static void wait_for_progress(struct watch_stream *stream)
{
    struct httpd *httpd = stream->duplex.httpd;
    if (!stream->marker.changes) {
        stream->marker = (struct watcher){
            .watch = {.from = stream->progress, .filter = WATCH_NOTHING},
            .until = stream->progress,
            .on_news = wake,
            .context = stream,
        };
        watcher_begin(httpd->changes, &stream->marker, NULL);
    }
    loop_timer_set(httpd->loop, &stream->timer, loop_now_ms(httpd->loop) + PROGRESS_POLL_MS, wake,
                   stream);
}

static void send_progress(struct watch_stream *stream)
{
    if (!stream->progress)
        return;
    if (!have_all_received(stream, stream->progress)) {
        wait_for_progress(stream);
        return;
    }
    stop_marker(stream);
    send_response(stream, stream->progress, (struct etcd_watch_response){.watch_id = INVALID_ID});
    stream->progress = stream->newest_progress;
    stream->newest_progress = 0;
}

static void notify(struct etcd_watch *watch)
{
    uint64_t reached = watcher_position(&watch->watcher) - 1;
    if (!watch->wants_notice || !has_received(watch, reached) || watch->told >= reached)
        return;
    send_response(watch->stream, reached, (struct etcd_watch_response){.watch_id = watch->id});
    watch->told = reached;
}

static void on_notify(void *context)
{
    struct watch_stream *stream = context;
    struct loop *loop = stream->duplex.httpd->loop;
    struct etcd_watch *watch;
    TAILQ_FOREACH(watch, &stream->watches, link)
    {
        notify(watch);
    }
    loop_timer_set(loop, &stream->notify_timer, loop_now_ms(loop) + NOTIFY_MS, on_notify, stream);
}

/* ---- the current revision ---- */

static void begin_watch(struct etcd_watch *watch, uint64_t revision)
{
    struct watch_stream *stream = watch->stream;
    watch->is_created = true;
    watch->told = revision;
    if (!watch->watcher.watch.from)
        watch->watcher.watch.from = revision + 1;
    watcher_begin(stream->duplex.httpd->changes, &watch->watcher, NULL);
    send_response(stream, revision,
                  (struct etcd_watch_response){.watch_id = watch->id, .created = true});
}

static void ask_revision(void *context);

static struct etcd_watch *first_new(const struct watch_stream *stream)
{
    struct etcd_watch *watch, *first = NULL;
    TAILQ_FOREACH_REVERSE(watch, &stream->watches, etcd_watch_list, link)
    {
        if (watch->is_created)
            break;
        first = watch;
    }
    return first;
}

static void take_revision(struct watch_stream *stream, uint64_t revision)
{
    for (struct etcd_watch *watch = first_new(stream); watch; watch = TAILQ_NEXT(watch, link))
        begin_watch(watch, revision);
    if (stream->has_progress)
        *(stream->progress ? &stream->newest_progress : &stream->progress) = revision;
    stream->has_progress = false;
    duplex_wake(&stream->duplex);
}

/* Watches that were created while the question was on its way need a later revision. If there is no
 * answer, storaged is being restarted or busy, and the watches wait. */
static void on_revision(void *context, unsigned status, struct wire_reader *body)
{
    struct watch_stream *stream = context;
    struct loop *loop = stream->duplex.httpd->loop;
    struct watch_head head;
    struct message_list list;
    if (!status && events_ok_decode(body, &head, &list))
        status = PROTO_STATUS_UNAVAILABLE;
    if (status)
        loop_timer_set(loop, &stream->revision_timer, loop_now_ms(loop) + REVISION_PAUSE_MS,
                       ask_revision, stream);
    else if (stream->wants_revision)
        ask_revision(stream);
    else
        take_revision(stream, head.applied);
}

static void ask_revision(void *context)
{
    struct watch_stream *stream = context;
    const struct watch nothing = {.filter = WATCH_NOTHING};
    stream->wants_revision = stream->question != NULL;
    if (stream->question)
        return;
    question_ask(stream->duplex.httpd,
                 &(struct question_options){.type = PROTO_EVENTS,
                                            .body = events_message(&nothing),
                                            .on_end = on_revision,
                                            .context = stream,
                                            .slot = &stream->question,
                                            .ms_max = HTTPD_STALE_READ_MS_MAX});
}

/* ---- requests ---- */

static void refuse(struct watch_stream *stream, const char *reason)
{
    send_response(stream, 0,
                  (struct etcd_watch_response){.watch_id = INVALID_ID,
                                               .created = true,
                                               .canceled = true,
                                               .cancel_reason = etcd_text(reason)});
}

static int64_t choose_id(struct watch_stream *stream)
{
    while (stream->has_chosen_ids && find_watch(stream, stream->next_id))
        stream->next_id++;
    return stream->next_id++;
}

/* The keys are copied, because the message ends before the watch. */
static void set_keys(struct etcd_watch *watch, struct bytes key, struct bytes range_end)
{
    struct watch *into = &watch->watcher.watch;
    bool has_end = !keys_are_one(range_end) && !keys_are_open_ended(range_end);
    memcpy(watch->keys, key.bytes, key.length);
    into->filter = keys_are_one(range_end) ? WATCH_KEY : WATCH_RANGE;
    into->key = watch->keys;
    into->key_bytes = key.length;
    if (!has_end)
        return;
    memcpy(watch->keys + key.length, range_end.bytes, range_end.length);
    into->end = watch->keys + key.length;
    into->end_bytes = range_end.length;
}

static void set_filters(struct etcd_watch *watch, const struct etcd_watch_create_request *create)
{
    for (size_t i = 0; i < create->filters_count; i++) {
        watch->skips_puts = watch->skips_puts || create->filters[i] == ETCD_FILTER_NOPUT;
        watch->skips_deletes = watch->skips_deletes || create->filters[i] == ETCD_FILTER_NODELETE;
    }
}

static void add_watch(struct watch_stream *stream, const struct etcd_watch_create_request *create,
                      struct bytes key)
{
    struct etcd_watch *watch =
        memory_new_zeroed(1, sizeof(*watch) + key.length + create->range_end.length);
    watch->stream = stream;
    stream->has_chosen_ids = stream->has_chosen_ids || create->watch_id;
    watch->id = create->watch_id ? create->watch_id : choose_id(stream);
    watch->wants_old = create->prev_kv;
    watch->wants_notice = create->progress_notify;
    set_filters(watch, create);
    set_keys(watch, key, create->range_end);
    watch->watcher.watch.from = create->start_revision > 0 ? (uint64_t)create->start_revision : 0;
    watch->watcher.watch.with_replaced = create->prev_kv;
    watch->watcher.watch.bytes_soft = HTTPD_WATCH_CHUNK_BYTES_SOFT;
    watch->watcher.on_news = on_news;
    watch->watcher.context = watch;
    TAILQ_INSERT_TAIL(&stream->watches, watch, link);
    share_own()->figures.now.watches++;
    ask_revision(stream);
}

static void refuse_at(struct watch_stream *stream, enum overrun limit, const char *reason)
{
    request_overrun(stream->duplex.out.request, limit);
    refuse(stream, reason);
}

/* A request without a key means the key of one zero byte, as with etcd. */
static void create(struct watch_stream *stream, const struct etcd_watch_create_request *create)
{
    static const uint8_t zero[] = {0};
    struct bytes key = create->key.length ? create->key : (struct bytes){zero, 1};
    const struct request *request = stream->duplex.out.request;
    if (keys_check(key, create->range_end))
        refuse_at(stream, OVERRUN_REQUEST_SIZE, etcd_too_large.text);
    else if (keys_check_access(request, TOKEN_READ, key, create->range_end))
        refuse(stream, etcd_no_permission.text);
    else if (create->watch_id && find_watch(stream, create->watch_id))
        refuse(stream, "mvcc: duplicate watch ID provided on the WatchStream");
    else if (share_now().watches >= ETCD_WATCHES_MAX)
        refuse_at(stream, OVERRUN_WATCHES,
                  "there are too many watches on this node; try another one");
    else
        add_watch(stream, create, key);
}

static void cancel(struct watch_stream *stream, int64_t id)
{
    struct etcd_watch *watch = find_watch(stream, id);
    if (!watch)
        return;
    send_response(stream, watch->told,
                  (struct etcd_watch_response){.watch_id = id, .canceled = true});
    end_watch(watch);
}

static void on_message(struct duplex *duplex, const void *message)
{
    const struct etcd_watch_request *request = message;
    struct watch_stream *stream = stream_of(duplex);
    if (request->create_request)
        create(stream, request->create_request);
    else if (request->cancel_request)
        cancel(stream, request->cancel_request->watch_id);
    else if (request->progress_request) {
        stream->has_progress = true;
        ask_revision(stream);
    }
}

/* ---- the stream ---- */

static void on_memory(struct request *request)
{
    stream_wake(request->answer.stream);
}

static void on_space(struct duplex *duplex)
{
    struct watch_stream *stream = stream_of(duplex);
    struct etcd_watch *watch = TAILQ_FIRST(&stream->news), *next;
    if (watch && !budget_reserve(&duplex->out.request->claim, MESSAGE_BYTES_SOFT, on_memory))
        return;
    budget_release(&duplex->out.request->claim);
    for (; watch && duplex->unsent.length < MESSAGE_BYTES_SOFT; watch = next) {
        next = watch;
        if (send_events(watch))
            continue;
        next = TAILQ_NEXT(watch, news_link);
        remove_news(watch);
        if (watch->watcher.state == WATCHER_GONE)
            cancel_gone(watch);
    }
    if (TAILQ_EMPTY(&stream->news))
        send_progress(stream);
}

static void free_stream(struct duplex *duplex)
{
    struct watch_stream *stream = stream_of(duplex);
    struct loop *loop = duplex->httpd->loop;
    struct etcd_watch *watch = TAILQ_FIRST(&stream->watches), *next;
    for (; watch; watch = next) {
        next = TAILQ_NEXT(watch, link);
        end_watch(watch);
    }
    stop_marker(stream);
    if (stream->question)
        question_leave(stream->question);
    loop_timer_cancel(loop, &stream->timer);
    loop_timer_cancel(loop, &stream->revision_timer);
    loop_timer_cancel(loop, &stream->notify_timer);
}

void watch_serve(struct request *request)
{
    static const struct duplex_kind kind = {.request = &etcd_watch_request_schema,
                                            .response = &etcd_watch_response_schema,
                                            .on_message = on_message,
                                            .on_space = on_space,
                                            .free = free_stream};
    struct watch_stream *stream =
        (struct watch_stream *)duplex_new(request, &kind, sizeof(*stream));
    TAILQ_INIT(&stream->watches);
    TAILQ_INIT(&stream->news);
    on_notify(stream);
    duplex_answer(&stream->duplex);
}
