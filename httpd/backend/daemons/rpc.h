/* Calls to raftd and storaged: a message, and its reply or the reason why there is none.
 *
 *   rpc_call --> waiting --> sent --> on_end
 *
 * The table in rpc.c says for each message how many calls may be in flight (further ones wait), how
 * long the reply may take, and whether it changes something. Each call ends exactly once, so the caller
 * needs no code for a lost connection or a full queue.
 *
 * While a daemon is awaited (drain.h), calls for the leader wait here. So do those that the old
 * raftd hands back, and those that it has lost or refused if they are idempotent.
 *
 * The caller of a long poll calls again however it has ended, as long as the daemon is connected. After a
 * refusal, that call waits here for HTTPD_POLL_PAUSE_MS. */
#pragma once

#include "common/buffer.h"
#include "common/wire.h"
#include "httpd/backend/front_state.h"

struct rpc;

/* Calls with the same message, but another cost or duration, have separate limits, so that they do not
 * wait for each other. */
enum rpc_class {
    RPC_PLAIN,
    RPC_LINEAGE, /* of scans and watches */
    RPC_FOLLOW,  /* WATCH with lineage, for watches that have begun */
    RPC_LONG,    /* EVALUATE */
    /* Of SCAN_OPEN: */
    RPC_TIME,
    RPC_LIST,
    RPC_LEASE,
    RPC_PIN,
};
struct scan_open;
enum rpc_class rpc_class_of_scan(const struct scan_open *open);

/* Never called from rpc_call. `status` is PROTO_STATUS_OK, and `body` the reply. Or `body` is NULL
 * and the status says why:
 *   BUSY         its time was over before it was sent
 *   UNAVAILABLE  the other process is not connected, or has refused the message: nothing was done
 *   TIMEOUT      there was no reply in time, but nothing was to be changed
 *   UNKNOWN      it was sent, and something may have been changed */
typedef void rpc_fn(void *context, unsigned status, struct wire_reader *body);

struct rpc_options {
    uint16_t type; /* of the message */
    enum rpc_class class;
    struct buffer *body; /* NULL: empty. If it is large, the bus takes its memory (bus_call) */
    rpc_fn *on_end;      /* NULL: nobody waits for the reply */
    void *context;
    struct rpc **slot;             /* points to the call until it ends; NULL: none */
    struct connection *connection; /* set by rpc_call_for */
    uint64_t ms_max;               /* 0: as in the table */
};

/* If the slot contains an earlier call, that one is canceled. */
void rpc_call(struct front *front, const struct rpc_options *options);
/* Calls for this request alone. `on_end` gets the request as its context, and must answer it. It is
 * not called if the client leaves. */
void rpc_call_for(struct request *request, struct rpc_options options);
/* `on_end` will not be called, and the slot is cleared. */
void rpc_cancel(struct rpc *rpc);
/* Ends the call now, as if its time were over. */
void rpc_expire(struct rpc *rpc);
/* Whether a call of this type can be sent now, although one that waits already would be first. Otherwise
 * callers that combine requests in one message collect more of them. */
bool rpc_is_possible(const struct front *front, uint16_t type);

struct rpcs *rpcs_new(void);
/* To be called after upstreams_close. */
void rpcs_free(struct front *front);
/* Sends the calls that wait, as far as the table allows. */
void rpcs_at_turn_end(struct front *front);

/* A row of the table. */
struct rpc_row {
    uint16_t call, reply; /* messages */
    enum upstream_peer peer;
    bool has_data;          /* the reply is discarded while the store is known to be wrong */
    unsigned calls_max;     /* in flight */
    unsigned ms_max;        /* until the reply; 0: rpc_options has the time */
    bool changes;           /* without a reply, it is unknown what was done */
    bool is_poll;           /* a long poll */
    bool is_status;         /* raftd reports on itself, so the call waits for no restart */
    bool needs_store;       /* the leader passes it on to its storaged, and would wait for that */
    bool is_idempotent;     /* and so short that the call keeps its body */
    unsigned pace_ms;       /* while writes wait for their results, only one is sent in this time */
    unsigned pace_factor;   /* shortens that to so many times the duration of the last one; 0: no */
    unsigned unpaced_cores; /* lifts that limit from so many cores on; 0: never */
    unsigned busy_ms;   /* if the reply begins with BUSY, the call is sent again after this time */
    uint16_t counts_as; /* a call whose queue and limit it shares; 0: it has its own */
    enum rpc_class class; /* the rows of other classes follow the plain one */
};
/* NULL: there is none. share_figures.backend_calls counts each message at the index of its plain row. */
const struct rpc_row *rpc_row_at(unsigned index);
