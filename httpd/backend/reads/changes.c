#include "httpd/backend/reads/changes.h"

#include "httpd/backend/daemons/rpc.h"
#include "httpd/backend/daemons/upstreams.h"
#include "proto/message.h"

#include <stdlib.h>

struct changes {
    struct front *front;
    uint64_t
        news_ms; /* since when the watchers of the tail's last changes are told; 0: they were */
    struct loop_timer pause; /* before the tail is read again */
};

uint64_t changes_epoch(const struct front *front)
{
    return upstream_connections(front, UPSTREAM_STORAGED);
}

static void on_reply(void *context, unsigned status, struct wire_reader *reply)
{
    struct feed_read *read = context;
    struct changes *changes = feed_context(read->feed);
    (void)status;
    if (read->is_tail)
        changes->news_ms = loop_now_ms(changes->front->loop);
    feed_on_reply(read, reply, changes_epoch(changes->front));
}

/* A compaction must not cancel watches that have begun. */
static void ask(struct changes *changes, struct feed_read *read)
{
    struct front *front = changes->front;
    struct watch *watch = &read->watch;
    watch->wait_ms = read->waits ? HTTPD_WATCH_BEAT_MS : 0;
    watch->with_lineage = front->needs_lineage;
    watch->hides_compacted = front->needs_lineage && !read->follows;
    rpc_call(front, &(struct rpc_options){.type = PROTO_WATCH,
                                          .class = !front->needs_lineage ? RPC_PLAIN
                                                   : read->follows       ? RPC_FOLLOW
                                                                         : RPC_LINEAGE,
                                          .body = watch_message(watch),
                                          .on_end = on_reply,
                                          .context = read,
                                          .ms_max = watch->wait_ms + HTTPD_WATCH_CALL_MS_MAX});
}

/* An event for thousands of clients takes many milliseconds. So that requests are served meanwhile,
 * only some clients get it in each turn, and afterwards there is a pause of the same length, in which
 * further changes are collected. */
void changes_tell(struct changes *changes)
{
    struct front *front = changes->front;
    uint64_t now_ms = loop_now_ms(front->loop);
    struct watcher *watcher;
    for (unsigned i = 0; i < HTTPD_WATCH_NEWS_MAX && (watcher = feed_next_news(front->feed)); i++)
        watcher->on_news(watcher->context);
    if (!changes->news_ms ||
        (feed_has_news(front->feed) && now_ms < changes->news_ms + HTTPD_WATCH_PAUSE_MS_MAX))
        return;
    if (now_ms > changes->news_ms && now_ms < changes->news_ms + HTTPD_WATCH_PAUSE_MS_MAX)
        loop_again_at(front->loop, &changes->pause, 2 * now_ms - changes->news_ms);
    changes->news_ms = 0;
}

void changes_ask(struct changes *changes)
{
    struct front *front = changes->front;
    struct feed_read *read;
    bool is_up = upstream_is_up(front, UPSTREAM_STORAGED);
    if (is_up && !changes->news_ms && !loop_timer_is_set(&changes->pause) &&
        (read = feed_next_tail(front->feed, changes_epoch(front))))
        ask(changes, read);
    while (is_up && (read = feed_next_read(front->feed)))
        ask(changes, read);
    if (feed_has_news(front->feed) || changes->news_ms)
        loop_again(front->loop);
}

struct changes *changes_new(struct front *front)
{
    struct changes *changes = memory_new_zeroed(1, sizeof(*changes));
    changes->front = front;
    front->feed = feed_new(&(struct feed_options){.reply = &watch_ok_format,
                                                  .tail_bytes_soft = HTTPD_WATCH_CHUNK_BYTES_SOFT,
                                                  .read_bytes_soft = HTTPD_WATCH_CHUNK_BYTES_SOFT,
                                                  .cache_bytes_max = HTTPD_WATCH_CACHE_BYTES_MAX,
                                                  .cache_chunks_max = HTTPD_WATCH_CACHE_CHUNKS_MAX,
                                                  .context = changes});
    return changes;
}

void changes_free(struct changes *changes)
{
    loop_timer_cancel(changes->front->loop, &changes->pause);
    feed_free(changes->front->feed);
    free(changes);
}
