#include "httpd/etcd/watch/watch.h"

#include "httpd/backend/auth/access.h"
#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/drain.h"
#include "httpd/backend/status/availability_watch.h"
#include "httpd/backend/writes/writes.h"
#include "httpd/etcd/rpc/call.h"
#include "httpd/etcd/rpc/keys.h"
#include "httpd/etcd/watch/events.h"
#include "httpd/etcd/watch/progress.h"
#include "proto/message.h"

#include <string.h>

/* When storaged does not answer, it is asked again after this time. */
#define REVISION_PAUSE_MS 20u
/* Clients repeat a refused watch without a pause, so the refusal is delayed. */
#define REFUSAL_PAUSE_MS 500u

static const struct bytes zero_byte = {(const uint8_t *)"", 1};

static struct watch_stream *stream_of(struct duplex *duplex)
{
    return (struct watch_stream *)duplex;
}

/* ---- the current revision ---- */

/* A stream that has watches stays until liveness.h ends it. */
static bool must_refuse(const struct watch_stream *stream)
{
    return TAILQ_EMPTY(&stream->watches) &&
           drain_action(stream->duplex.front, KIND_WATCH) == DO_REFUSE;
}

static void wake(void *context)
{
    duplex_wake(context);
}

static void refuse_or_wake(void *context)
{
    if (must_refuse(context))
        duplex_end(context, &etcd_stopped);
    duplex_wake(context);
}

/* If there is no answer, storaged is being restarted or busy, and the requests wait. So they do
 * while the node may not know who may read (invariant 26), or has wrong data. The feed learns the
 * revision before it has the new watches, for which it is no step back, and again to make them idle. */
static void on_revision(void *context, unsigned status, struct wire_reader *body)
{
    struct watch_stream *stream = context;
    struct front *front = stream->duplex.front;
    struct watch_head head;
    struct message_list list;
    if (status || watch_ok_decode(body, &head, &list) || head.applied < stream->revision_min ||
        availability_may_be_joining(front) ||
        conditions_with(front->availability.conditions, NO_DATA)) {
        bool is_refused = must_refuse(stream);
        uint64_t pause_ms = is_refused ? REFUSAL_PAUSE_MS : REVISION_PAUSE_MS;
        loop_timer_set(front->loop, &stream->retry_timer, loop_now_ms(front->loop) + pause_ms,
                       is_refused ? refuse_or_wake : wake, stream);
        return;
    }
    stream->revision = head.applied;
    stream->compacted = head.oldest;
    feed_on_applied(front->feed, head.applied, changes_epoch(front));
    size_t bytes = stream->asked_bytes;
    stream->asked_bytes = 0;
    duplex_allow(&stream->duplex, bytes);
    feed_on_applied(front->feed, head.applied, changes_epoch(front));
}

static void ask_revision(struct duplex *duplex, size_t bytes)
{
    struct watch_stream *stream = stream_of(duplex);
    if (stream->rpc || loop_timer_is_set(&stream->retry_timer))
        return;
    uint64_t acknowledged = writes_acknowledged(duplex->front);
    /* A retry keeps its revision, or a node that lags would never reach it. */
    if (!stream->asked_bytes || acknowledged < stream->revision_min) {
        stream->asked_bytes = bytes;
        stream->revision_min = acknowledged;
    }
    const struct watch nothing = {.from = stream->revision_min,
                                  .filter = WATCH_NOTHING,
                                  .wait_ms = stream->revision_min ? HTTPD_STALE_READ_MS_MAX : 0,
                                  .with_lineage = true,
                                  .hides_compacted = true};
    rpc_call(stream->duplex.front, &(struct rpc_options){.type = PROTO_WATCH,
                                                         .class = RPC_LINEAGE,
                                                         .body = watch_message(&nothing),
                                                         .on_end = on_revision,
                                                         .context = stream,
                                                         .slot = &stream->rpc,
                                                         .ms_max = HTTPD_STALE_READ_MS_MAX});
}

/* ---- requests ---- */

static void refuse(struct watch_stream *stream, const char *reason)
{
    watch_stream_send(stream, stream->revision,
                      (struct etcd_watch_response){.watch_id = WATCH_NO_ID,
                                                   .created = true,
                                                   .canceled = true,
                                                   .cancel_reason = bytes_of_text(reason)});
}

static void refuse_at(struct watch_stream *stream, enum overrun limit, const char *reason)
{
    request_overrun(stream->duplex.out.request, limit);
    refuse(stream, reason);
}

/* Clients compare the reasons that ask for a login with those of etcd 3.5. */
static void deny(struct watch_stream *stream)
{
    const struct request *request = stream->duplex.out.request;
    if (!duplex_is_current(&stream->duplex))
        return;
    if (request->token == USER_PLACEHOLDER)
        refuse(stream,
               *access_credentials(request)
                   ? "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token"
                   : "rpc error: code = InvalidArgument desc = etcdserver: user name is empty");
    else
        refuse(stream, etcd_no_permission.text);
}

static int64_t choose_id(struct watch_stream *stream)
{
    while (watch_stream_find(stream, stream->next_id))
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
    uint8_t space[LIMIT_KEY_BYTES_CAP];
    struct bytes range_end = create->range_end;
    keys_shorten(&key, &range_end, space);
    struct etcd_watch *watch = memory_new_zeroed(1, sizeof(*watch) + key.length + range_end.length);
    /* As in etcd, a negative revision precedes all others. */
    uint64_t start = create->start_revision < 0 ? 1 : (uint64_t)create->start_revision;
    watch->id = create->watch_id ? create->watch_id : choose_id(stream);
    watch->floor = start > stream->revision ? start : stream->revision;
    watch->told = start ? start : stream->revision;
    watch->compacted = stream->compacted;
    watch->wants_notice = create->progress_notify;
    watch->wants_fragments = create->fragment;
    set_filters(watch, create);
    set_keys(watch, key, range_end);
    watch->watcher.watch.from = start ? start : stream->revision + 1;
    watch->watcher.watch.with_replaced = create->prev_kv;
    watch->watcher.is_accepted = watch->watcher.watch.from > stream->revision;
    watch_stream_add(stream, watch);
    if (watch->wants_notice)
        progress_begin(stream);
    watch_stream_send(stream, stream->revision,
                      (struct etcd_watch_response){.watch_id = watch->id, .created = true});
}

/* A request without a key means the key of one zero byte, as with etcd. */
static void create(struct watch_stream *stream, const struct etcd_watch_create_request *create)
{
    struct bytes key = create->key.length ? create->key : zero_byte;
    struct request *request = stream->duplex.out.request;
    if (request->token == USER_PLACEHOLDER)
        (void)call_identify_again(request); /* auth may have been disabled */
    if (keys_check_access(request, TOKEN_READ, key, create->range_end))
        deny(stream);
    else if (!keys_contain(key, create->range_end, key))
        refuse(stream, "mvcc: watcher range is empty");
    else if (create->watch_id && watch_stream_find(stream, create->watch_id))
        refuse(stream, "mvcc: duplicate watch ID provided on the WatchStream");
    else if (!pool_admits(request->client, POOL_ETCD_WATCHES, share_now().watches, 1,
                          ETCD_WATCHES_MAX))
        refuse_at(stream, OVERRUN_WATCHES,
                  "there are too many watches on this node; try another one");
    else
        add_watch(stream, create, key);
}

static void cancel(struct watch_stream *stream, int64_t id)
{
    struct etcd_watch *watch = watch_stream_find(stream, id);
    if (!watch)
        return;
    watch_stream_send(stream, watch_stream_at_least(stream, stream->revision),
                      (struct etcd_watch_response){.watch_id = id, .canceled = true});
    watch_stream_remove(watch);
}

static void on_message(struct duplex *duplex, const void *message)
{
    const struct etcd_watch_request *request = message;
    struct watch_stream *stream = stream_of(duplex);
    if (request->create_request)
        create(stream, request->create_request);
    else if (request->cancel_request)
        cancel(stream, request->cancel_request->watch_id);
    else if (request->progress_request)
        progress_request(stream);
}

/* ---- the stream ---- */

static void on_space(struct duplex *duplex)
{
    events_send(stream_of(duplex));
    progress_send(stream_of(duplex));
}

static bool is_permitted(const struct duplex *duplex)
{
    const struct etcd_watch *each;
    TAILQ_FOREACH(each, &((const struct watch_stream *)duplex)->watches, link)
    {
        const struct watch *watch = &each->watcher.watch;
        struct bytes key = {watch->key, watch->key_bytes}, end = {watch->end, watch->end_bytes};
        if (watch->filter == WATCH_RANGE && !end.length)
            end = zero_byte;
        if (keys_check_access(duplex->out.request, TOKEN_READ, key, end))
            return false;
    }
    return true;
}

static void on_dismissal(struct duplex *duplex)
{
    progress_send_last(stream_of(duplex));
}

static void free_stream(struct duplex *duplex)
{
    struct watch_stream *stream = stream_of(duplex);
    while (!TAILQ_EMPTY(&stream->watches))
        watch_stream_remove(TAILQ_FIRST(&stream->watches));
    progress_end(stream);
    if (stream->rpc)
        rpc_cancel(stream->rpc);
    loop_timer_cancel(duplex->front->loop, &stream->retry_timer);
    buffer_free(&stream->suffix);
}

void watch_serve(struct request *request)
{
    static const struct duplex_kind kind = {.request = &etcd_watch_request_schema,
                                            .response = &etcd_watch_response_schema,
                                            .on_message = on_message,
                                            .on_arrival = ask_revision,
                                            .on_space = on_space,
                                            .is_permitted = is_permitted,
                                            .on_dismissal = on_dismissal,
                                            .free = free_stream};
    struct watch_stream *stream =
        (struct watch_stream *)duplex_new(request, &kind, sizeof(*stream));
    stream->duplex.out.is_patient = true;
    TAILQ_INIT(&stream->watches);
    TAILQ_INIT(&stream->news);
    duplex_answer(&stream->duplex);
}
