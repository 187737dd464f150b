/* Distributes the changes of keys to any number of watchers. A state machine without I/O and without a
 * clock; README.md has its rules, and backend/reads/changes.c connects it to storaged.
 *
 *   IDLE --the tail has a change for it--> WOKEN --feed_next_news--> TOLD --watcher_peek finds none--> IDLE
 *                                            ^                         |
 *                                            +-- READING <-- BEHIND <--+ the cache lacks its next changes */
#pragma once

#include "httpd/feed/chunk.h"
#include "httpd/feed/filter.h"

#define FEED_READS_MAX 3u /* in flight, for watchers that are behind */
#define FEED_TAILS_MAX 2u

enum watcher_state {
    WATCHER_IDLE,        /* nothing for it lies between its cursor and the tail */
    WATCHER_IDLE_BY_KEY, /* the same, and it is found by its key */
    WATCHER_WOKEN,       /* its owner will be told */
    WATCHER_TOLD,        /* its owner takes changes when its client has space */
    WATCHER_BEHIND,      /* it will read alone */
    WATCHER_READING,
    WATCHER_STATES_COUNT,
};

struct watcher {
    /* Set by the owner; the rest is zeroed. */
    struct watch
        watch; /* what to watch. `from` and `skip` are the cursor: what follows was not taken */
    uint64_t until; /* the last revision; 0: unlimited */
    /* The owner should call watcher_peek, now or when its client has space. */
    void (*on_news)(void *context);
    /* Whether the owner could take changes now, so that they are worth reading. NULL: always. */
    bool (*has_space)(void *context);
    void *context;

    uint64_t gone_oldest; /* if the next changes are gone: the oldest revision that is available */
    struct feed *feed;    /* NULL: it has not begun, or has ended */
    enum watcher_state state;
    bool
        reads_alone; /* the cache is not for it: it has yet to be checked, or is within a revision */
    bool is_accepted; /* its start was not compacted. The owner may set it if it is in the future */
    struct chunk *own; /* what it has read alone, or NULL */
    TAILQ_ENTRY(watcher) link;
    LIST_ENTRY(watcher) key_link;
};

/* A call to storaged. */
struct feed_read {
    struct feed *feed; /* NULL: the slot is free */
    struct watch watch;
    bool is_tail;
    bool waits;             /* until its first revision is applied */
    bool follows;           /* a compaction should hide nothing from it */
    bool is_obsolete;       /* its changes are ignored */
    struct watcher *reader; /* unless it is for the tail */
    struct filter filter;   /* of the tail */
};

struct feed_options {
    const struct format *reply;
    uint32_t tail_bytes_soft, read_bytes_soft; /* of a reply */
    /* For the chunks of the tail, and again for the others. The newest one stays in any case. */
    size_t cache_bytes_max;
    unsigned cache_chunks_max;
    void *context; /* of the driver */
};

/* ---- for the driver ---- */

struct feed *feed_new(const struct feed_options *options);
/* There must be no watcher. */
void feed_free(struct feed *feed);
void *feed_context(const struct feed *feed);
size_t feed_bytes(const struct feed *feed);

/* The next call to send, or NULL. Each must end with feed_on_reply. */
struct feed_read *feed_next_tail(struct feed *feed, uint64_t epoch);
struct feed_read *feed_next_read(struct feed *feed);
/* `reply` is NULL if there is none. `epoch` changes when storaged may have been restarted. */
void feed_on_reply(struct feed_read *read, const struct wire_reader *reply, uint64_t epoch);
/* storaged has just said this in another reply. */
void feed_on_applied(struct feed *feed, uint64_t applied, uint64_t epoch);
/* The next watcher whose on_news must be called, or NULL. */
struct watcher *feed_next_news(struct feed *feed);
bool feed_has_news(const struct feed *feed);

/* ---- for the owners of watchers ---- */

/* The next change of a watcher. It is valid until the feed is used again, unless the owner becomes a user of
 * the chunk. */
struct feed_event {
    struct watch_change change; /* `ordinal` 0: the last one of its revision for this watcher */
    struct chunk *chunk;
    bool has_revision; /* the rest of the revision can be taken at once */
};

/* The highest revision that storaged has applied. While there are watchers, it decreases only if the data is
 * replaced. */
uint64_t feed_newest(const struct feed *feed);

void watcher_begin(struct feed *feed, struct watcher *watcher);
/* The same with the reply to a call for watcher->watch that the owner has made. */
void watcher_begin_with(struct feed *feed, struct watcher *watcher, const struct wire_reader *reply,
                        uint64_t epoch);
/* For a watcher of nothing: on_news is called when idle watchers pass `until`, or when the tail stops. It does
 * not begin if no watcher is idle, or they have passed it. */
void watcher_begin_at_tail(struct feed *feed, struct watcher *watcher);
/* Also if it has not begun. */
void watcher_end(struct watcher *watcher);

/* false: there is none now. on_news follows, unless the changes are gone or the watcher has all. */
bool watcher_peek(struct watcher *watcher, struct feed_event *ret_event);
/* Moves the cursor past the event. */
void watcher_take(struct watcher *watcher, const struct feed_event *event);
/* Moves the cursor back to the beginning of this revision. The owner must call watcher_peek. */
void watcher_rewind(struct watcher *watcher, uint64_t revision);

/* All changes up to this revision were taken, and storaged has applied it. */
uint64_t watcher_progress(const struct watcher *watcher);
bool watcher_has_all(const struct watcher *watcher);
