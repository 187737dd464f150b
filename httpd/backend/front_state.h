/* The state that httpd and etcdd have in common. Each embeds it in a struct of its own, which this
 * folder does not know. front.c creates and frees the modules. */
#pragma once

#include "common/bus/bus.h"
#include "common/config/config.h"
#include "common/loop.h"
#include "httpd/http/request.h"
#include "httpd/http/server.h"
#include "proto/hello.h"
#include "proto/status/availability.h"

struct leader_hint;

enum upstream_peer { UPSTREAM_RAFTD, UPSTREAM_STORAGED, UPSTREAMS_COUNT };

enum upstream_state : uint8_t {
    UPSTREAM_UP,
    UPSTREAM_EXPECTED, /* it is restarting, on purpose or after a crash */
    UPSTREAM_HUNG,     /* only raftd (pulse.h); calls to storaged wait for their own deadlines */
    UPSTREAM_DOWN,     /* it was stopped, or one of the last two states has lasted */
    UPSTREAM_STATES,
};

/* The connection to raftd or storaged. */
struct upstream {
    struct front *front;
    enum upstream_peer peer;
    struct bus_client *client;
    uint64_t connections;                  /* how often it was connected */
    const struct bus_converter *converter; /* NULL, unless it is of the previous release */
};

/* Counts refusals, so that a client cannot flood the audit log (audit.h). */
struct audit {
    uint64_t second;
    unsigned count;
    uint64_t omitted;
};

/* Notices that raftd hangs (pulse.h). */
struct pulse {
    struct loop_timer timer;
    unsigned calls_in_flight; /* to raftd */
    bool is_asked, is_lost;
};

struct grace_sum {
    uint64_t ms;      /* with certain conditions, since the node has last healed */
    uint64_t seen_ms; /* when it last had one */
    bool is_growing, must_heal;
};

/* Which conditions have outlasted the grace period (status/grace.h). */
struct grace {
    uint8_t kind; /* of the availability; with another one, the sums begin again */
    struct grace_sum sums[CLIENTS_LEVELS], outages[UPSTREAMS_COUNT];
    enum clients level;   /* of a member: the highest one whose sum has reached the grace period */
    struct reason reason; /* for that */
    uint64_t changed_ms;
    struct loop_timer timer;
};

enum drain_action : uint8_t {
    DO_SERVE,
    DO_TRY,   /* serve it, but refuse it instead of reporting that the node is unavailable */
    DO_HURRY, /* the same, and give up after grace_read_ms */
    DO_WAIT,
    DO_REFUSE,
};

/* How the node treats the clients of the etcd port. */
enum drain_mode : uint8_t {
    MODE_SERVING, /* it lacks at most a leader, and keeps its clients */
    MODE_UNABLE,  /* it lacks more, but refuses nothing in advance, as in the grace period */
    MODE_READS_DRAINED,
    MODE_DRAINED,
    MODES_COUNT,
};

/* The state of the node, and what follows from it (drain.h). */
struct drain {
    enum upstream_state daemons[UPSTREAMS_COUNT];
    bool works; /* it could serve every request if it had a leader */
    bool lacks_leader, has_stale_reads;
    bool is_new; /* it has not served as a member yet, or does not know the tokens */
    enum drain_action actions[KINDS_COUNT];
    enum drain_mode mode, proxy_mode;
};

/* Paces a write that the front end repeats (own_write.h). */
struct own_retry {
    struct front *front;
    bool is_waiting; /* for the result, or during the pause after it: no write may be sent */
    struct loop_timer pause;
};

struct front {
    struct loop *loop;
    const struct config *config;

    /* In what front ends differ. Set before front_open. */
    struct hello hello; /* how this process introduces itself to raftd and storaged */
    const struct route *routes;
    /* For a write or renewal, and a linearizable read; at least as long as in the HTTP API. */
    uint64_t write_ms_max, read_ms_max;
    bool needs_lineage; /* of the keys that it reads and watches */
    /* Answers a request that has failed with this PROTO_STATUS. `hint` may be NULL. */
    void (*answer_status)(struct request *request, unsigned status, const struct leader_hint *hint);
    bool always_forwards; /* clients cannot be redirected to the leader */
    bool keeps_accounts;  /* all users and roles are kept in memory (accounts.h) */
    /* Finds out who the client is, and sets request.token. Returns 0, or the status in `problem`. NULL:
     * clients send a bearer token (access.h). */
    int (*identify)(struct request *request, struct problem *problem);
    /* Sends what the requests of the turn need, if the modules of this folder do not. May be NULL. */
    void (*at_turn_end)(struct front *front);
    /* Ends the streams of clients that may not read any more, and all if the process ends
     * (server_is_stopping), except those of parts.h. Also called when the availability has changed. */
    void (*check_streams)(struct front *front);

    struct server server;
    struct server admin_server; /* the same for run/admin.sock */

    struct upstream upstreams[UPSTREAMS_COUNT];
    struct rpcs *rpcs;
    struct changes *changes;
    struct feed *feed;
    TAILQ_HEAD(, parts) parts; /* answers in parts (parts.h) */
    bool parts_wait;           /* some need their next part */
    struct views *views;
    /* Called when a connection was established. If one is lost, rpc.c ends the calls. */
    void (*on_upstream_up)(struct front *front, enum upstream_peer peer);
    struct pulse pulse;
    struct collector *collector;
    struct liveness *liveness;
    struct grace grace;
    struct drain drain;
    struct request_list waiting; /* waiting.h */
    bool has_drain_changed;
    struct loop_timer expiring_timer;       /* status/expiring.h */
    struct node_state node_state;           /* the newest of raftd; zeros: there is none yet */
    struct availability_reply availability; /* the newest of raftd (availability_watch.h) */
    struct rpc *availability_rpc;           /* waits in raftd until there is news */
    /* raftd forwards all requests to the leader, because a client cannot be redirected, or the front end
     * needs the leader itself (availability_watch.h). */
    bool forwards;
    bool is_forwarding_untold; /* raftd does not know the new value of `forwards` yet */
    uint64_t page_until_ms;    /* until then, for a web page */
    struct access *access;
    struct refresh *refresh;
    bool is_refreshing; /* its READ_INDEX must be forwarded */
    struct audit audit;
    void (*on_refusal)(const struct request *request, const struct problem *problem);
    void (*on_tokens)(struct front *front); /* called when the tokens have changed */

    struct writes *writes;
    struct own_retry upgrade; /* upgrade.h */
    struct reads *reads;
    struct renewals *renewals;
    void (*on_barrier)(struct renewals *renewals, uint64_t number); /* raftd has sent BARRIER */
    struct gather *gather;
    struct slow *slow;
};

static inline bool upstream_is_connected(const struct front *front, enum upstream_peer peer)
{
    const struct bus_client *client = front->upstreams[peer].client;
    return client && bus_client_is_up(client);
}

/* Whether this node may answer from its own data. */
static inline bool availability_allows_local_reads(const struct front *front)
{
    return front->availability.state.kind == AVAILABILITY_MEMBER &&
           !conditions_with(front->availability.conditions, NO_DATA);
}

/* Whether the node has no cluster yet, or has not caught up with it (invariant 26). */
static inline bool availability_is_joining(const struct front *front)
{
    uint8_t kind = front->availability.state.kind;
    return kind == AVAILABILITY_WAITING || kind == AVAILABILITY_LEARNING;
}

/* The same, or raftd has not answered since this process started. */
static inline bool availability_may_be_joining(const struct front *front)
{
    return front->availability.state.kind == AVAILABILITY_UNKNOWN || availability_is_joining(front);
}

/* Whether the node is a voter, or raftd has not answered since this process started. */
static inline bool availability_may_be_member(const struct front *front)
{
    uint8_t kind = front->availability.state.kind;
    return kind == AVAILABILITY_UNKNOWN || kind == AVAILABILITY_MEMBER;
}
