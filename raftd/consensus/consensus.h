/* Connects the Raft core (core/raft.h) with the log, the hard state, the clock and storaged: it
 * carries out what the core decides, in the required order (invariant 3), and reports to the core
 * what became durable.
 *
 *   NO_CLUSTER ------> WAITING ------> RUNNING <------> INSTALLING
 *                         '----------> WITHOUT_LOG <--------'
 *
 *   NO_CLUSTER  the node belongs to no cluster, until it creates one or accepts an invitation
 *   WAITING     for the status of storaged; a node with state on disk starts here
 *   RUNNING     takes part in its cluster
 *   INSTALLING  a snapshot is replacing store and log
 *   WITHOUT_LOG the log was damaged at the start, and waits to be replaced. The node no longer knows
 *               which entries it has acknowledged, so it neither votes nor takes entries
 *
 * The core runs only in RUNNING. In the last two, it only answers heartbeats. */
#pragma once

#include "common/config/config.h"
#include "common/loop.h"
#include "proto/raft/apply.h"
#include "proto/raft/peer.h"
#include "proto/raft/propose.h"
#include "raftd/core/raft.h"
#include "raftd/disk/hard_state.h"
#include "raftd/disk/log.h"
#include "raftd/events.h"

struct consensus;

struct consensus_options {
    struct loop *loop;
    const struct config *config;
    struct raftd *raftd; /* receives the events */
};

/* ---- starting and stopping ---- */

/* Opens raft/, and changes nothing there except that it removes a torn tail. Errors come with a
 * text: -EBADMSG and -EPROTO if a person must repair something, otherwise another errno. */
int consensus_open(struct consensus **ret_consensus, const struct consensus_options *options,
                   struct error *error);
void consensus_close(struct consensus *consensus);
/* A file in raft/ cannot be written or read. Exits at once, because nothing that depends on it may
 * happen (invariants 3 and 7). For all others, this is a crash. */
void consensus_fail(int code, const char *what) __attribute__((noreturn));

/* storaged has applied an entry that was written at this time, in ms since 1970; 0: unknown. Call this
 * before consensus_on_store_status. */
void consensus_on_store_clock(struct consensus *consensus, uint64_t time_ms);

/* What the caller must do with storaged next. */
enum consensus_next {
    CONSENSUS_FEED,        /* send it the entries after its applied index */
    CONSENSUS_EMPTY_STORE, /* empty the store, then report its status again */
    CONSENSUS_IDLE,        /* nothing: this node belongs to no cluster */
};
/* storaged reports the last entry that it has applied. This starts the core, after three steps:
 *
 *  - A replacement of the store that a crash interrupted is completed or cancelled.
 *  - A new node without seeds creates a cluster of one node.
 *  - The log and the store are compared.
 *
 * Errors come with a text: -EBADMSG if log and store do not belong together, otherwise another
 * errno. */
int consensus_on_store_status(struct consensus *consensus, uint64_t stored_index,
                              uint64_t stored_term, enum consensus_next *ret_next,
                              struct error *error);
/* How often that function was called. */
uint64_t consensus_store_reports(const struct consensus *consensus);
/* The node has a cluster, and waits for that status. */
bool consensus_is_starting(const struct consensus *consensus);
bool consensus_is_running(const struct consensus *consensus);
bool consensus_is_installing(const struct consensus *consensus);
/* Writes the appended entries to disk, and reports changed members. Call at turn end. */
void consensus_flush(struct consensus *consensus);

/* The state of the core, read-only. */
const struct raft *consensus_raft(const struct consensus *consensus);
bool consensus_is_leader(const struct consensus *consensus);
/* The node is alone in its cluster, which never stored a command. So it may leave it for another
 * cluster. */
bool consensus_is_empty(const struct consensus *consensus);
/* The cluster continues without this node, according to its leader or to the node's own log. */
bool consensus_is_removed(const struct consensus *consensus);
/* False also on a learner whose leader is silent, and on a voter that was told of its removal.
 * The core forgets a leader only to campaign. */
bool consensus_has_leader(const struct consensus *consensus);
void consensus_on_removed(struct consensus *consensus, const struct peer_removed *removed);
/* Creates a cluster if this node belongs to none. The caller requests storaged's status afterwards.
 * Errors come with a text; the process must exit. */
int consensus_create_cluster(struct consensus *consensus, struct error *error);
/* Entries up to this index are committed, and durable on this node. */
uint64_t consensus_apply_index(const struct consensus *consensus);
/* Another node has applied this entry. Nothing happens if the log does not contain it, or `term` is 0. */
void consensus_on_committed(struct consensus *consensus, uint64_t index, uint64_t term);
/* The node with this configuration as a voter. */
void consensus_own_server(const struct config *config, struct raft_server *server);
const struct identity *consensus_identity(const struct consensus *consensus);
/* The cluster that this node belongs to, or is entering now. */
const uint8_t *consensus_cluster_id(const struct consensus *consensus);
/* The first 8 bytes of the id in its identity, as a big-endian number; 0: it has no cluster. */
uint64_t consensus_cluster_number(const struct consensus *consensus);
const struct membership *consensus_membership(const struct consensus *consensus);
/* Empty if there is no leader, or it is not a member. */
void consensus_fill_hint(const struct consensus *consensus, struct leader_hint *ret_hint);
const struct hard_state *consensus_hard_state(const struct consensus *consensus);
/* Use this instead of hard_state_save: a compaction may be saving an older state. */
int consensus_save(struct consensus *consensus, const struct hard_state *state);
/* In WITHOUT_LOG: opens the log again. Returns true if it is intact; the phase is then WAITING. */
bool consensus_recheck_log(struct consensus *consensus);
/* NULL in NO_CLUSTER and WITHOUT_LOG, and for a short time in INSTALLING. */
struct log *consensus_log(const struct consensus *consensus);
/* What is wrong with the log, whether it is open or not; NULL: nothing. */
const char *consensus_log_damage(const struct consensus *consensus);

/* ---- proposals and reads ---- */

/* The log contains the time, so that all nodes know when a command was proposed, with this precision.
 * It never decreases, except in entries that an earlier release has written. It is only information:
 * the clocks of most members may be wrong (consensus/clock.c). */
#define CONSENSUS_CLOCK_MS 100u
/* A leader appends the time if the clocks have fallen behind the log, or have caught up with it. A
 * leader without other members has no timer that does this. */
void consensus_check_clock(struct consensus *consensus);
/* Whether most members have an earlier time than this node. */
bool consensus_is_own_clock_fast(const struct consensus *consensus);
/* The leader appends an ENTRY_CLOCK that sets the time of the log back to that of most members.
 * Returns a PROTO_STATUS; with REFUSED, `error` has the reason. */
uint16_t consensus_reset_clock(struct consensus *consensus, struct error *error);

/* Appends the commands to the log, as consecutive entries from *ret_first_index on. If the last
 * ENTRY_CLOCK is at least CONSENSUS_CLOCK_MS old, a new one precedes them. So an idle cluster writes
 * nothing. If the result is not RAFT_DONE, nothing was appended. */
enum raft_outcome consensus_propose(struct consensus *consensus, const struct bytes *commands,
                                    uint32_t count, uint64_t *ret_first_index);
/* Requests an index for a read (on_read). `read` is a number that the caller never uses again. The
 * member `forwarder` sent the read and was in `term` then; 0: it was not forwarded. */
enum raft_outcome consensus_read(struct consensus *consensus, uint64_t read, uint64_t forwarder,
                                 uint64_t term);
/* The core sets the index of the membership. The caller has checked membership_fits. */
enum raft_outcome consensus_propose_members(struct consensus *consensus,
                                            const struct membership *membership);
enum raft_outcome consensus_transfer(struct consensus *consensus, uint64_t member);

/* ---- other members ---- */

void consensus_message(struct consensus *consensus, const struct raft_message *message);
/* An APPEND with its entries. -EPROTO: no correct leader sends it. */
int consensus_entries(struct consensus *consensus, const struct raft_message *message,
                      struct message_list entries);
/* Answers the last APPEND again, because the leader has not got the first answer: the core did not
 * run, or there was no connection. Otherwise the leader waits for an election timeout until it sends
 * more, for example to a node that has just joined. This counts as a sign of life from the leader,
 * so nothing happens unless `member` has sent that APPEND. */
void consensus_answer_again(struct consensus *consensus, uint64_t member);
/* The message from raft_next_send was sent to `member`, with `count` entries. */
void consensus_sent(struct consensus *consensus, uint64_t member, uint32_t count);
/* The clock of another member shows this time now. */
void consensus_on_clock(struct consensus *consensus, uint64_t member, uint64_t time_ms);
/* News of the entries for `member`: RAFT_ON_UNREACHABLE, _BYTES_ARRIVED or _ENTRIES_LATE. */
void consensus_on_transport(struct consensus *consensus, enum raft_event_type type,
                            uint64_t member);
/* The process of `member` has ended. If it was the leader, this node starts an election soon. */
void consensus_on_process_ended(struct consensus *consensus, uint64_t member);
void consensus_snapshot_sent(struct consensus *consensus, uint64_t member, uint64_t index, bool ok);

/* A leader invites this node to its cluster. The node accepts, durably, if it belongs to no
 * cluster, is empty (consensus_is_empty), or belongs to that cluster. Otherwise the answer contains
 * the reason. A node never deletes data because of an invitation.
 *
 * `is_returning`: the node has asked its own cluster to add it again. If it is no member any more, it
 * accepts under a new number, so that nothing counts that it has promised under the old one. */
void consensus_invited(struct consensus *consensus, const struct invite *invite, bool is_returning,
                       struct invited *ret_invited);

/* ---- receiving a snapshot ---- */

/* Whether the node follows a leader, and may take a snapshot from it. */
bool consensus_takes_snapshots(const struct consensus *consensus);
/* Makes durable that the store is about to be replaced by this snapshot. From now on the core
 * answers only heartbeats, until storaged reports its status (consensus_on_store_status). This
 * status shows whether the store was replaced. Errors: -EPROTO: the configuration is invalid;
 * -ESTALE: the snapshot is not needed any more; -EAGAIN: entries are being applied now. */
int consensus_install_begin(struct consensus *consensus, uint64_t index, uint64_t term,
                            const uint8_t *configuration, size_t configuration_bytes);

/* Prepares for a snapshot that replaces only the store, because the log contains its last entry. The
 * later entries stay, since they may have been acknowledged. The old and the new store both fit this log,
 * so a crash needs no further step. Errors as above. */
int consensus_install_store(struct consensus *consensus, uint64_t index, uint64_t term);

/* ---- compacting the log ---- */

/* Removes what storaged has stored, if no follower needs it or if it is damaged. That takes
 * until a later consensus_flush. */
void consensus_compact(struct consensus *consensus);
/* storaged has stored the entries up to `durable_index` durably. Compacts the log, but keeps some
 * entries for followers that are behind. */
void consensus_on_store_durable(struct consensus *consensus, uint64_t durable_index);
/* Keeps the entries after `index`, up to a log of `bytes`, because the receiver of a snapshot needs
 * them. UINT64_MAX: there is no such receiver. */
void consensus_keep_after(struct consensus *consensus, uint64_t index, uint64_t bytes);
