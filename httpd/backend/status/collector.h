/* Collects the status of raftd and storaged for all modules of a front end.
 *
 * A caller gets replies to calls that were sent after it has asked. Each daemon has one call in
 * flight, and all callers that arrive meanwhile share the next one. Nobody waits for a daemon that
 * it does not need. */
#pragma once

#include "httpd/backend/front_state.h"
#include "proto/status/status.h"

/* What a caller needs, as bits. */
enum collect {
    COLLECT_RAFT = 1 << UPSTREAM_RAFTD,
    COLLECT_STORE = 1 << UPSTREAM_STORAGED,
    COLLECT_BOTH = COLLECT_RAFT | COLLECT_STORE,
    COLLECT_METRICS = 1 << UPSTREAMS_COUNT, /* these two: as in struct status_request */
    COLLECT_HASH = 2 << UPSTREAMS_COUNT,
};

/* Valid only during the callback, and only as far as the caller has asked for it. */
struct node_status {
    bool raftd_up, storaged_up;       /* it has replied in time; otherwise its status is zeros */
    unsigned errors[UPSTREAMS_COUNT]; /* why not, as a PROTO_STATUS */
    struct raft_status raft;
    struct store_status store;
    struct { /* all false, unless the status has passed through httpd/report/upgrade_state.h */
        bool is_known, is_finished, knows_older;
        bool is_older[STATUS_SERVERS_MAX]; /* one for each element of raft.servers */
    } upgrade;
};

typedef void collector_fn(void *context, const struct node_status *status);
typedef void collector_respond_fn(struct request *request, const struct node_status *status);

/* Calls `on_status` once, and never before it returns. `needs` includes at least one daemon. */
void collector_ask(struct front *front, unsigned needs, collector_fn *on_status, void *context);
/* The same for a request. `respond` is not called if the client leaves, and at once if no daemon is
 * needed. */
void collector_ask_for(struct request *request, unsigned needs, collector_respond_fn *respond);

struct collector *collector_new(struct front *front);
void collector_free(struct collector *collector);
