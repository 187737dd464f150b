#include "httpd/etcd/watch/stream.h"

#include "httpd/etcd/rpc/identity.h"

#include <search.h>
#include <stdlib.h>

uint64_t watch_stream_at_least(const struct watch_stream *stream, uint64_t revision)
{
    uint64_t newest = feed_newest(stream->duplex.front->feed);
    uint64_t highest = revision > stream->delivered ? revision : stream->delivered;
    return highest < newest ? highest : newest;
}

void watch_stream_send(struct watch_stream *stream, uint64_t revision,
                       struct etcd_watch_response response)
{
    struct etcd_response_header header = identity_header(stream->duplex.front, revision);
    response.header = &header;
    duplex_send(&stream->duplex, &response);
}

void watch_set_news(struct etcd_watch *watch, bool has_news)
{
    if (watch->has_news)
        TAILQ_REMOVE(&watch->stream->news, watch, news_link);
    if (has_news)
        TAILQ_INSERT_TAIL(&watch->stream->news, watch, news_link);
    watch->stream->news_count += (size_t)(has_news - watch->has_news);
    watch->has_news = has_news;
}

static void on_news(void *context)
{
    struct etcd_watch *watch = context;
    if (!watch->has_news)
        watch_set_news(watch, true);
    duplex_wake(&watch->stream->duplex);
}

/* News pile up while the client does not read. What was read for them would leave the cache unused. */
#define NEWS_MAX FEED_READS_MAX

static bool has_space(void *context)
{
    const struct etcd_watch *watch = context;
    const struct watch_stream *stream = watch->stream;
    if (stream->long_revision.watch)
        return stream->long_revision.watch == watch;
    return stream->news_count < NEWS_MAX || !stream->duplex.out.request->claim.sending;
}

static int compare_ids(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

void watch_stream_add(struct watch_stream *stream, struct etcd_watch *watch)
{
    watch->stream = stream;
    watch->watcher.on_news = on_news;
    watch->watcher.has_space = has_space;
    watch->watcher.context = watch;
    if (!tsearch(watch, &stream->by_id, compare_ids))
        memory_fail(0);
    TAILQ_INSERT_TAIL(&stream->watches, watch, link);
    share_own()->figures.now.watches++;
    stream->duplex.out.request->client->held[POOL_ETCD_WATCHES]++;
    watcher_begin(stream->duplex.front->feed, &watch->watcher);
}

struct etcd_watch *watch_stream_find(const struct watch_stream *stream, int64_t id)
{
    struct etcd_watch **found = tfind(&id, &stream->by_id, compare_ids);
    return found ? *found : NULL;
}

void watch_stream_remove(struct etcd_watch *watch)
{
    watch_set_news(watch, false);
    (void)tdelete(watch, &watch->stream->by_id, compare_ids);
    TAILQ_REMOVE(&watch->stream->watches, watch, link);
    watcher_end(&watch->watcher);
    share_own()->figures.now.watches--;
    watch->stream->duplex.out.request->client->held[POOL_ETCD_WATCHES]--;
    free(watch);
}
