/* Functions that the files of the core share. raft.c contains the table of events, and messages.c
 * the table of messages. Private to this folder. */
#pragma once

#include "raftd/core/raft.h"

typedef void raft_handler(struct raft *raft, const struct raft_event *event,
                          struct raft_update *update);

/* members.c */
struct progress *members_progress(struct raft *raft, uint64_t member);
/* Whether `is_reached` is true for a majority of the voters. This node always counts as reached. */
bool members_have_quorum(const struct raft *raft,
                         bool (*is_reached)(const struct raft *raft, uint32_t position));
/* Whether this node and `member` are a majority of the voters without the others. */
bool members_two_are_majority(const struct raft *raft, uint64_t member);
bool raft_is_electable(const struct raft *raft);
bool raft_is_only_voter(const struct raft *raft);
void configuration_set(struct raft *raft, const struct raft_configuration *configuration,
                       struct raft_update *update);
void configuration_append(struct raft *raft, const struct raft_configuration *configuration,
                          uint64_t index, struct raft_update *update);
void configuration_roll_back(struct raft *raft, uint64_t truncate_from, struct raft_update *update);
raft_handler raft_on_propose_members;

/* messages.c */
struct raft_message *message_add(struct raft *raft, struct raft_update *update,
                                 enum raft_message_type type, uint64_t to);
void heartbeats_send(struct raft *raft, struct raft_update *update);
raft_handler raft_on_message;

/* roles.c. `leader` is 0 if it is not known. */
void become_follower(struct raft *raft, uint64_t term, uint64_t leader, struct raft_update *update);
void become_leader(struct raft *raft, struct raft_update *update);
/* A member has replied to this leader, which may end its pause. */
void leader_on_reply(struct raft *raft, struct progress *progress, struct raft_update *update);
/* Chooses a new random election timeout, which begins now. */
uint64_t quick_timeout_ms(struct raft_timing timing);
void reset_election_timer(struct raft *raft);
raft_handler raft_on_tick, raft_on_member_gone;

/* votes.c */
void pre_campaign(struct raft *raft, struct raft_update *update);
/* Repeats the requests for votes, and postpones the timeout until a majority has answered. */
void candidate_tick(struct raft *raft, uint64_t elapsed_ms, struct raft_update *update);
bool raft_hears_leader(const struct raft *raft);
bool raft_may_campaign(const struct raft *raft);
raft_handler raft_on_prevote, raft_on_vote, raft_on_vote_reply, raft_on_timeout_now;

/* commit.c */
void append_own(struct raft *raft, enum raft_kind kind, uint32_t count, struct raft_update *update);
void commit_advance(struct raft *raft, struct raft_update *update); /* on the leader */
void commit_learn(struct raft *raft, uint64_t commit_index);        /* on a follower */
raft_handler raft_on_propose;

/* disk.c */
raft_handler raft_on_persisted, raft_on_stored, raft_on_compacted, raft_on_installed;

/* follower.c */
void follower_acknowledge(struct raft *raft, struct raft_update *update);
raft_handler raft_on_append, raft_on_heartbeat, raft_on_snapshot;

/* replication.c */
raft_handler raft_on_append_reply, raft_on_heartbeat_reply;
raft_handler raft_on_sent, raft_on_snapshot_sent;
raft_handler raft_on_bytes_arrived, raft_on_entries_late, raft_on_unreachable;

/* reads.c */
/* Lets the next heartbeats belong to a new round, if reads need one. Returns whether they do. */
bool round_begin(struct raft *raft);
void round_open(struct raft *raft, struct raft_update *update);
void round_close(struct raft *raft, struct raft_update *update);
raft_handler raft_on_read;

/* transfer.c */
void transfer_now(struct raft *raft, struct raft_update *update);
void transfer_tick(struct raft *raft, uint64_t elapsed_ms);
raft_handler raft_on_transfer;
