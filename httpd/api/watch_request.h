/* Reads the parameters and headers of GET /watch (watches_prepare) into the state of its response. */
#pragma once

#include "common/json_writer.h"
#include "httpd/api/range.h"
#include "httpd/api/scans.h"
#include "httpd/backend/reads/changes.h"
#include "httpd/http/stream.h"

enum watch_step { WATCH_STEP_EVENT, WATCH_STEP_VALUE, WATCH_STEP_PREVIOUS, WATCH_STEP_END };

/* The scan for initial=true. */
struct initial {
    struct kv_read read;
    struct range range;
};

/* The data of a request until its changes begin. The answer then owns it: the connection requests text
 * from it (render) and frees it. */
struct watch_stream {
    struct stream out; /* first */
    struct front *front;
    TAILQ_ENTRY(watch_stream) link;
    /* What the client asks for. The key is in the target of the request. */
    struct watcher watcher; /* from 0: changes that are made from now on */
    bool until_now;         /* instead of watcher.until: the present revision */
    bool with_times, keys_only;
    enum watch_kind only;    /* the other events are left out; 0: none */
    struct initial *initial; /* NULL: not asked for, or the changes have begun */

    uint64_t revision_min;  /* "now" is not before it (invariant 21) */
    uint64_t first_applied; /* the node's revision when the answer began */
    uint64_t last_id;       /* the revision after which the client would continue */
    uint64_t tag;           /* in the client's last id (event_id.h); 0: none */
    struct loop_timer beat_timer;
    unsigned beat_ms;
    bool needs_beat;
    enum watch_step step;
    struct watch_change change; /* that is being rendered */
    struct chunk *chunk;        /* that contains it, if it needs several steps */
    struct json_bytes value;    /* the rest of its value */
};

void watch_drop_initial(struct watch_stream *stream);
