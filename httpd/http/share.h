/* What the front ends of a node share: all processes of httpd and etcdd. Any of them may have to answer
 * for the others: limits and tokens are those of the node, and httpd shows the figures of all.
 *
 * The launcher gives them common memory. Each process writes only its own part and reads those of the
 * others, so none has to wait, and a process that hangs stops nobody. If one was killed, another one
 * clears its part (share_forget_ended). Without the launcher, and next to a front end of another
 * release, a process knows only itself. */
#pragma once

#include "common/limits.h"
#include "httpd/http/attempts.h"
#include "httpd/http/busy.h"
#include "httpd/http/limits.h"
#include "httpd/http/metrics.h"
#include "httpd/http/overrun.h"
#include "httpd/http/pool.h"

#include <stdbool.h>
#include <stdint.h>

#define SHARE_CALLS_MAX 64u
/* A crash loop has so many processes that are replaced within TIMEOUTS_STABLE_MS. */
#define SHARE_SHORT_LIVES 3u
#define SHARE_PATH_BYTES 64u /* longer paths are truncated */

struct route;

/* For /metrics. All members are uint64_t, so they can be added up (share_total). */
struct share_figures {
    /* Counters. They continue when the process is replaced. */
    struct metrics metrics;
    uint64_t outcomes[OUTCOME_NONE + 1], write_outcomes[OUTCOME_NONE + 1];
    uint64_t backend_calls[SHARE_CALLS_MAX];
    uint64_t watch_events;
    uint64_t overruns[OVERRUNS_COUNT];
    uint64_t full_refusals; /* writes of etcd's clients for which there was no space */
    uint64_t failed_writes; /* and those that found no leader or timed out */
    uint64_t restarts, cpu_us, log_lines_lost; /* of the processes */
    /* The rest begins again. */
    struct share_gauges {
        uint64_t connections, body_bytes, watches, watch_unsent_bytes, lock_waits;
        uint64_t response_bytes, response_waits; /* budget.h */
        uint64_t memory_bytes;
    } now;
};

enum share_kind { SHARE_HTTPD, SHARE_ETCDD, SHARE_KINDS, SHARE_ALL = SHARE_KINDS };

/* The highest revisions that clients of the node were given. */
enum share_mark {
    SHARE_ACKNOWLEDGED, /* of a write, which a follower may not have applied yet */
    SHARE_APPLIED,
    SHARE_MARKS
};

/* For backend/status/expiring.h. */
struct expiring_client {
    char name[64 + 1]; /* needs no escapes in quotes */
    struct in6_addr address;
    int64_t expires_s;   /* 0: the record is free */
    int64_t connected_s; /* when it last opened a connection */
    int64_t seen_s;      /* when it last had one */
    int64_t logged_s;
};

struct share_part {
    struct {
        uint64_t cluster, revision;
    } marks[SHARE_MARKS];    /* they remain when the process ends */
    uint64_t is_accepting;   /* new connections */
    uint64_t tokens_version; /* that it knows (backend/auth/access.h) */
    uint64_t started_ms;     /* of the process; 0: it was told to stop */
    uint64_t short_lives;    /* of its predecessors, in a row */
    uint64_t disarmed_ms;    /* when it last disarmed etcd's alarm NOSPACE */
    struct share_figures figures;
    struct attempts attempts;
    struct busy busy;
    struct expiring_client expiring[HTTPD_EXPIRING_MAX];
    struct expiring_client renewed[HTTPD_EXPIRING_MAX]; /* such clients, with later certificates */
    struct pool_client clients[POOL_CLIENTS_MAX];
};

/* Finds the common memory. A process must do this first of all, so that its part never contains what an
 * earlier process had when it was killed. */
void share_open(enum share_kind kind);
struct share_part *share_own(void);
/* The parts of all processes, only for reading: the first one after NULL, and NULL after the last. */
struct share_part *share_next(const struct share_part *part);
/* Whether several predecessors of this process have ended by themselves, each soon after its start. */
bool share_is_crash_loop(void);
/* Clears the parts of processes that have ended without doing so, and will perhaps not be started again.
 * To be called regularly. */
void share_forget_ended(void);

/* The connections to the node. */
unsigned share_count_connections(void);
/* The bytes of all request bodies in the node. */
size_t share_count_body_bytes(void);
/* What a client of this process holds in all processes. */
size_t share_count_held(const struct pool_client *client, enum pool pool);

/* Revisions count only within their cluster, because a node that joins another one starts lower. */
void share_raise_mark(enum share_mark mark, uint64_t cluster, uint64_t revision);
/* The highest one of all processes; 0: none. */
uint64_t share_mark(enum share_mark mark, uint64_t cluster);

/* Counts a wrong secret, as attempts_add. */
bool share_add_attempt(struct guesser guesser, uint64_t now_ms, bool *ret_is_first);
unsigned share_count_attempts(struct guesser guesser, uint64_t now_ms);
/* Whether all processes that accept or have connections know the tokens of a later version. */
bool share_know_tokens_after(uint64_t index);
/* The last complete period, for all clients of the node. Valid until the next call. */
const struct busy_period *share_busy(uint64_t now_ms);

/* The sum for the processes of this kind. */
void share_total(enum share_kind kind, struct share_figures *ret_total);
/* Whether a process of this kind accepts connections. */
bool share_is_up(enum share_kind kind);

/* The routes of a process, whose answers metrics.h counts, so that httpd can name them in /metrics. */
struct share_route {
    char path[SHARE_PATH_BYTES]; /* "/kv/{key}"; empty: there is no such route */
    uint64_t method;             /* the first one (route.h) */
};
void share_name_routes(const struct route *routes);
const struct share_route *share_route_at(enum share_kind kind, unsigned index);
/* What the processes of this kind have now, for limits. */
struct share_gauges share_now(void);
/* The memory for responses that all other processes hold. */
size_t share_response_bytes_elsewhere(void);
/* How many processes of this kind serve clients, including this one. */
unsigned share_count_processes(void);
/* Whether another process of this kind has clearly fewer connections and accepts new ones. */
bool share_prefers_another(void);
/* Whether this process has a connection, and others of its kind should accept new ones but do not. */
bool share_misses_another(void);
/* How many connections this process has above the average of its kind, if these are clearly too many;
 * else 0. */
unsigned share_surplus(void);
