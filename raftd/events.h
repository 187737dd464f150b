/* A module of raftd calls only the modules that it depends on (raftd.h has their order). Events go
 * the other way and close a cycle, so a module can be called again while it reports an event:
 *
 *   consensus, peers, feed, seeds --event--> events.c --call--> any module --call--> these four */
#pragma once

#include "common/bus/bus.h"
#include "proto/raft/peer.h"
#include "proto/raft/renewal.h"

struct raftd;

/* ---- from consensus ---- */

/* Sends a message to a member. Everything that the message promises is already durable. */
void events_send(struct raftd *raftd, const struct raft_message *message);
/* The read with this number may be answered from a store that has applied `index`. */
void events_on_read(struct raftd *raftd, uint64_t read, uint64_t index);
/* The role, the leader or the term has changed. Unless raft_owns_term is true, all reads that were
 * not answered are void. */
void events_on_role(struct raftd *raftd);
/* The log does not contain the entries from this index on any more. */
void events_on_truncated(struct raftd *raftd, uint64_t index);
/* The leader has a different entry at `index`, where this node has a committed one: the cluster has
 * lost data. Called each time the leader repeats its message. */
void events_on_contradiction(struct raftd *raftd, uint64_t index, uint64_t own_term,
                             uint64_t leader_term);
/* The store is about to be replaced, so no more entries may be applied. Returns false if applying
 * cannot be stopped now. */
bool events_on_install(struct raftd *raftd);
/* The replacement is over. */
void events_on_install_ended(struct raftd *raftd, bool is_installed);
/* This node does not belong to a cluster any more. The caller requests storaged's status. */
void events_on_cluster_left(struct raftd *raftd);
/* At turn end: the membership in force, or the identity of this node, has changed. */
void events_on_members(struct raftd *raftd);

/* ---- from peers; a receiver may call every function of peers.h except peers_free ---- */

/* A message without entries from a member of this cluster. */
void events_on_message(struct raftd *raftd, const struct raft_message *message);
/* An APPEND with its entries (apply_entry, peer_entries_next). */
void events_on_entries(struct raftd *raftd, const struct raft_message *message,
                       struct message_list entries);
/* SNAPSHOT_*, FORWARD or MEMBER_LIST from this member. The reply to a call is sent to request->route,
 * now or later. Returns -EPROTO if the body is invalid. */
int events_on_call(struct raftd *raftd, uint64_t from, struct bus_request *request);
/* Another raftd invites this node to its cluster. */
void events_on_invite(struct raftd *raftd, const struct invite *invite,
                      struct invited *ret_invited);
/* A member has reported its addresses in a greeting. */
void events_on_addresses(struct raftd *raftd, uint64_t number, const char *raft_address,
                         const char *http_url);
void events_on_etcd_port(struct raftd *raftd, uint64_t number, uint16_t port);
/* An unlisted node is still connected. Repeated every PEERS_PING_MS. */
void events_on_unlisted(struct raftd *raftd, uint64_t number);
/* `control` is new or no longer silent, so messages to this member arrive again. */
void events_on_connected(struct raftd *raftd, uint64_t number);
/* This member has fallen silent. Its calls go on waiting for their replies. */
void events_on_silent(struct raftd *raftd, uint64_t number);
/* The `bulk` connection to this member was lost or replaced, so entries in flight may be lost. */
void events_on_disconnected(struct raftd *raftd, uint64_t number);
/* The process of this member has ended. */
void events_on_process_ended(struct raftd *raftd, uint64_t number);
/* This member is receiving bytes of an entry or snapshot. */
void events_on_bytes_arrived(struct raftd *raftd, uint64_t number);
/* Entries for this member are late, but their connection still carries them. */
void events_on_entries_late(struct raftd *raftd, uint64_t number);
/* The messages REPORT and DIVERGED. */
void events_on_state(struct raftd *raftd, uint64_t from, const struct peer_state *state);
void events_on_diverged(struct raftd *raftd, uint64_t from, uint64_t index);
/* The clock of this member shows this time now. */
void events_on_clock(struct raftd *raftd, uint64_t from, uint64_t time_ms);
/* The message MEMBER_BARRIER. */
void events_on_barrier(struct raftd *raftd, uint64_t from, const struct barrier *message);
/* The message SAMPLES. */
void events_on_samples(struct raftd *raftd, uint64_t from, struct message_list samples);
/* A leader reports that this node is not a member any more. */
void events_on_removed(struct raftd *raftd, const struct peer_removed *removed);
/* A member has proof that this node runs on a copy of another node's disk. */
void events_on_copy(struct raftd *raftd);
/* A member of another cluster considers this node a member of that cluster. */
void events_on_claimed(struct raftd *raftd, const struct peer_hello *claimant);

/* ---- from the feed ---- */

/* An answer of storaged, with the hash of its state. */
void events_on_applied(struct raftd *raftd, const struct peer_state *state);
/* A snapshot has replaced the store. */
void events_on_store_replaced(struct raftd *raftd);
/* storaged has greeted. */
void events_on_storaged(struct raftd *raftd);
/* Whether this node has caught up with a leader, and does not wait for a snapshot. */
bool events_is_current(struct raftd *raftd);
/* The process must exit: conure.db and raft/ do not belong together (-EBADMSG), or consensus cannot
 * start. */
void events_on_failed(struct raftd *raftd, int code, const struct error *error);

/* ---- from seeds ---- */

/* This node must create the cluster. */
void events_on_create(struct raftd *raftd);
