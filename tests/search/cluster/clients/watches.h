/* One watch, and the checks of what it receives. watches.c has one on each connection, watch_streams.c several. */
#pragma once

#include "tests/search/cluster/clients/client.h"
#include "tests/search/cluster/plan.h"

#define WATCH_LAG_US_MAX (SECOND + plan.election_us) /* on a node that must serve */

struct range {
    const char *prefix, *etcd_fields;
};

struct watcher {
    struct client *client;
    const struct range *range;
    bool is_etcd, has_start, is_gone;
    bool skips_puts, skips_deletes;
    uint64_t revision; /* all changes up to it have arrived */
    size_t position;   /* in the ledger, of the first change that has not */
    char id[48];       /* the last one of the HTTP API */
};

/* It has a random range, and may begin in the past. */
struct watcher watcher_new(struct client *client, bool is_etcd);
void watcher_start_after(struct watcher *watch, uint64_t revision);
/* `response` is a WatchResponse for this watch, or for all of its stream. */
void watcher_take_response(struct watcher *watch, const cJSON *response);
void watcher_check_lag(struct watcher *watch, uint64_t asked_us);
