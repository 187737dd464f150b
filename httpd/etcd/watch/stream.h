/* A call of Watch and its watches: what the files of this folder share. */
#pragma once

#include "httpd/backend/reads/changes.h"
#include "httpd/etcd/rpc/duplex.h"

#define WATCH_NO_ID (-1) /* of etcd, in responses that are not about one watch */

struct etcd_watch {
    int64_t id; /* first, for the search */
    struct watcher watcher;
    struct watch_stream *stream;
    TAILQ_ENTRY(etcd_watch) link, news_link;
    uint64_t
        floor; /* no progress is below it: the requested start, or the revision at its creation */
    uint64_t told;      /* the revision of its last event, or where it has started */
    uint64_t compacted; /* at its creation; the events of this revision have no prev_kv */
    bool has_news, wants_notice, wants_fragments, skips_puts, skips_deletes;
    bool had_events; /* since the last periodic notification */
    uint8_t keys[];  /* the first key and the end of the range */
};

/* A revision that does not fit into a chunk (events.c). Nothing else is sent in the meantime. */
struct long_revision {
    struct etcd_watch *watch; /* NULL: there is none */
    uint64_t revision;
    uint64_t bytes, sent_bytes; /* of its events */
    bool is_measured;
};

struct watch_stream {
    struct duplex duplex; /* first */
    TAILQ_HEAD(, etcd_watch) watches, news;
    size_t news_count;
    void *by_id; /* the tree of tsearch */
    int64_t next_id;

    uint64_t revision;     /* of the node, for the requests that may be read */
    uint64_t compacted;    /* at that revision */
    struct rpc *rpc;       /* for a later one */
    uint64_t revision_min; /* that it waits for (invariant 21) */
    size_t asked_bytes;    /* of requests that had arrived before it */
    struct loop_timer retry_timer;

    uint64_t delivered; /* the highest revision of an event or a progress response */
    struct long_revision long_revision;
    struct buffer suffix; /* of the message that is being written */

    /* The revisions of the oldest and the newest progress request without a response; 0: none. */
    uint64_t progress, newest_progress;
    struct watcher marker; /* wakes the stream when idle watches have reached a revision */
    struct loop_timer notify_timer;
    bool must_notify;
};

/* This revision, but at least `delivered`. Revisions of data that was replaced do not count. */
uint64_t watch_stream_at_least(const struct watch_stream *stream, uint64_t revision);
/* Adds the header. */
void watch_stream_send(struct watch_stream *stream, uint64_t revision,
                       struct etcd_watch_response response);

/* The watch has its id and its `watcher.watch`. */
void watch_stream_add(struct watch_stream *stream, struct etcd_watch *watch);
struct etcd_watch *watch_stream_find(const struct watch_stream *stream, int64_t id);
/* Frees it. */
void watch_stream_remove(struct etcd_watch *watch);
/* Makes it the last one in `news`, or removes it from there. */
void watch_set_news(struct etcd_watch *watch, bool has_news);
