/* The connections between the raftds of a cluster.
 *
 * Each raftd listens on raft_addr and connects to every other member. It sends its messages only
 * over the connections that it has opened itself. There are two to each member: `control` for
 * messages that must never wait (votes, heartbeats, replies), and `bulk` for entries and snapshots.
 * Nothing blocks: a message is dropped if there is no connection or too much is queued, and the
 * core sends it again later.
 *
 * Every connection begins with a greeting (proto/raft/peer.h), which is refused with a reason if it
 * comes from another cluster or version, or was meant for another member, for example because a
 * disk was replaced. A second process that claims to be a member at another address is also refused
 * while the first one is connected. It runs on a copy of the member's disk, and its votes would
 * count as those of the member. If the first one goes on sending, the second one is not a member that
 * has just moved. Then the refusal is final, and tells the copy so (events_on_copy).
 *
 * The member number protects a member: it is random, only the members of the cluster know it, and
 * every greeting of a member must contain it. Anybody can connect to invite this node, but learns
 * only its name.
 *
 * A node that greets as a member, but is not in this node's membership, is unlisted. It may be new,
 * or this node may lack the newest entries. So this node also connects to unlisted nodes, at the
 * address in their greeting, because they may need answers from it. Removed members become unlisted
 * for the same reason. An unlisted node that has been disconnected for PEERS_UNLISTED_MS_MAX is
 * forgotten.
 *
 * With a cluster_key_file, only nodes that have the key can connect, and all messages are encrypted
 * (common/bus/tls.h).
 *
 * A member that answers no PING for `silence_ms` is silent: it counts as disconnected, and gets no
 * calls. But it may only be late, so its connections stay open until new ones work (link.c), or for
 * PEERS_SILENCES_MAX times as long. An incoming connection is closed after that time, too.
 *
 * Members can move. If one cannot be reached at the address in the membership, this node also tries
 * the address from its last greeting, or the one that a seed or another member has reported since.
 * The node that answers there must know the member's number, like at every address. So a wrong
 * report delays the connection, but cannot replace a member. When two members connect, each tells
 * the other which members it reaches at a new address (MOVED). So all find each other if the first
 * ones do. */
#pragma once

#include "common/bus/bus.h"
#include "common/config/cluster_key.h"
#include "common/config/config.h"
#include "common/histogram.h"
#include "proto/raft/peer.h"
#include "proto/raft/renewal.h"
#include "proto/status/snapshot_progress.h"
#include "raftd/core/raft.h"
#include "raftd/disk/membership.h"
#include "raftd/events.h"

#define PEERS_PING_MS 250u
#define PEERS_PINGS_MAX 16u        /* in flight on a connection; no further one is sent */
#define PEERS_SILENCES_MAX 10u     /* times `silence_ms`; then a connection is closed */
#define PEERS_GREETING_SILENCES 4u /* then the member's other address is tried */
/* If the process has ended, connecting fails within this time and a round trip. */
#define PEERS_REFUSAL_MS_MAX 100u
/* A member is far away if so many PINGs in a row have taken longer. A few can be late on a busy machine. */
#define PEERS_NEAR_US_MAX 10000u
#define PEERS_FAR_PINGS 8u
#define PEERS_ARRIVED_BYTES_MIN 4096u    /* more than pings and greetings */
#define PEERS_ACKNOWLEDGEMENT_MS_MAX 50u /* beyond two round trips, TCP has acknowledged bytes */
#define PEERS_UNLISTED_MS_MAX 10000u     /* its next greeting makes it known again */
#define PEERS_ABSENCE_MS 5000u           /* then it is logged that a member cannot be reached */
#define PEERS_ADDRESS_MS 2000u           /* each of the two addresses is tried at least so long */
#define PEERS_KEYS_MS 500u /* from one check whether cluster_key_file has changed to the next */

struct peers;

/* This node, as its greetings describe it. If `number` is 0, it belongs to no cluster. */
struct peers_self {
    uint8_t cluster_id[16];
    uint64_t number;
    char node_id[LIMIT_NODE_ID_BYTES_MAX + 1];
    char raft_address[LIMIT_ADDRESS_BYTES_MAX]; /* advertised */
    char http_url[LIMIT_URL_BYTES_MAX];
    uint16_t version_max; /* the MESSAGES_VERSION of its oldest daemon */
    uint16_t etcd_port;   /* sent in ETCD_PORT after the greeting */
};

struct peers_options {
    struct loop *loop;
    const struct config_address *listen; /* raft_addr; an empty host means all local addresses */
    struct cluster_keys *keys;           /* NULL: connections are not encrypted */
    uint64_t silence_ms;                 /* timeouts_silence_ms */
    struct raftd *raftd;                 /* receives the events */
};

/* ---- connecting ---- */

/* Listens on the address. Errors come with a text. */
int peers_new(struct peers **ret_peers, const struct peers_options *options, struct error *error);
void peers_free(struct peers *peers);
/* Changes the greeting of this node, and opens all its connections again. If the member number or
 * the cluster has changed, incoming connections of members are closed too. */
void peers_set_self(struct peers *peers, const struct peers_self *self);
/* Connects to these members, except this node itself. Removed members become unlisted. This takes
 * effect a little later, so it may be called anywhere. */
void peers_set_members(struct peers *peers, const struct membership *membership);

/* A seed or a member reports that the member with this id is at this address now. This is ignored
 * while the member is connected. */
void peers_try_address(struct peers *peers, const char *node_id, const char *raft_address);

/* Sends the message on `control`, in one frame with all others of this turn. It is dropped and
 * counted if there is no connection, or more than LIMIT_PEER_CONTROL_BYTES_MAX are queued. */
void peers_send(struct peers *peers, const struct raft_message *message);
/* The version_max in the last greeting of this member, or of this node itself; 0: it is not
 * connected. */
uint16_t peers_version(const struct peers *peers, uint64_t number);
/* Whether both connections to this member are open, and lead to this address. */
bool peers_is_connected_at(const struct peers *peers, uint64_t number, const char *raft_address);
/* Whether `bulk` is connected and has less than LIMIT_PEER_UNSENT_BYTES_MAX queued. */
bool peers_may_send(const struct peers *peers, uint64_t number);
/* Sends an APPEND that was encoded with peer_entries_begin, and may be empty afterwards (bus_call).
 * Returns false if it was not sent. */
bool peers_send_entries(struct peers *peers, uint64_t number, struct buffer *entries);
/* Whether the process of this member may have ended since `since_us` (clock_monotonic_us): its
 * connection has just broken, or it has not answered a PING since then. This function sends the
 * PING. Returns false if the member has been disconnected for longer. */
bool peers_may_have_ended(struct peers *peers, uint64_t number, uint64_t since_us);
/* Whether round trips to this member are long, and no answer to a PING is overdue. */
bool peers_is_far_and_punctual(const struct peers *peers, uint64_t number);
/* Ends the calls that wait on silent connections to this member, in a later turn. */
void peers_abandon(struct peers *peers, uint64_t number);
/* Whether a call on `bulk` would have to wait on this node, because the socket is full. */
bool peers_is_blocked(const struct peers *peers, uint64_t number);
/* A snapshot is being sent to this member (0: to none), so `bulk` outlasts a silence of `control`. */
void peers_set_snapshot_receiver(struct peers *peers, uint64_t number);
/* A call on `bulk`. Returns the same as bus_call, and BUS_FULL if more than
 * LIMIT_UNCOMMITTED_BYTES_MAX would be queued: the bytes of a call remain in the queue after its
 * deadline. */
int peers_call(struct peers *peers, uint64_t number, uint16_t type, const struct buffer *body,
               uint64_t deadline_ms, bus_reply_fn *fn, void *context);
/* The same on `control`, where it does not wait for large values. The reply must be small, too. */
int peers_call_small(struct peers *peers, uint64_t number, uint16_t type, const struct buffer *body,
                     uint64_t deadline_ms, bus_reply_fn *fn, void *context);
void peers_send_state(struct peers *peers, uint64_t number, const struct peer_state *state);
void peers_send_barrier(struct peers *peers, uint64_t number, const struct barrier *message);
void peers_send_progress(struct peers *peers, uint64_t number,
                         const struct snapshot_progress *progress);
void peers_send_diverged(struct peers *peers, uint64_t number, uint64_t index);
void peers_send_removed(struct peers *peers, uint64_t number, const struct peer_removed *removed);
/* Sends SAMPLES on `bulk`. Returns false if it was not sent. */
bool peers_send_samples(struct peers *peers, uint64_t number, struct buffer *samples);
/* Sends the queued messages. Call at turn end. */
void peers_flush(struct peers *peers);

/* Invites the node at `address` ("host:port"). Tries until the node answers, so it may receive
 * INVITE twice. Calls `fn` once, from the event loop: with the answer, with REFUSED, or with
 * UNREACHABLE at the deadline (the node may have accepted in this case). The lookup of the name, which
 * the resolver limits, postpones the deadline. An earlier invitation ends without a call of its `fn`.
 * -EINVAL: the address is invalid. */
typedef void peers_invited_fn(void *context, const struct invited *invited);
int peers_invite(struct peers *peers, const char *address, const struct invite *invite,
                 uint64_t deadline_ms, peers_invited_fn *fn, void *context);
/* Ends the invitation, if there is one, without a call of its `fn`. */
void peers_invite_free(struct peers *peers);

struct peers_counters {
    bool is_connected;    /* both connections to the member are open, and not silent */
    bool is_encrypted;    /* and encrypted */
    bool is_refused;      /* a node answers at its address, but says that it is not this member */
    bool is_empty;        /* because it belongs to no cluster */
    bool is_incompatible; /* the last handshake has failed because of its release */
    bool is_down; /* its address has refused the last connection, so no process listens there */
    uint64_t messages_sent, messages_dropped, entries_sent, bytes_unsent, connects;
    uint64_t round_trip_us;              /* of the last PING */
    uint64_t reached_ms;                 /* when it was last connected; 0: never */
    uint64_t bytes_sent, bytes_received; /* of messages, without replies */
};
/* Zeros for an unknown number. */
struct peers_counters peers_counters(const struct peers *peers, uint64_t number);
struct histogram peers_round_trips(const struct peers *peers, uint64_t number);

/* Whether there is a handler for this message: for a test. */
bool peers_handles(uint16_t type);
