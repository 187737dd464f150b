/* The state that the files of consensus share. Private to consensus*.c. */
#pragma once

#include "common/timeouts.h"
#include "common/worker.h"
#include "raftd/consensus/consensus.h"

/* An invitation expires if the leader is silent for so long. */
#define CONSENSUS_INVITATION_MS(election_ms) timeouts_with_stall_ms(election_ms, 5000u)

enum consensus_phase {
    PHASE_NO_CLUSTER,  /* the node belongs to no cluster and has no state on disk */
    PHASE_WAITING,     /* for the status of storaged */
    PHASE_WITHOUT_LOG, /* it is damaged; the core only follows the leader, for a snapshot */
    PHASE_RUNNING,     /* the core is running */
    PHASE_INSTALLING,  /* a snapshot is replacing the store */
};

/* The clock of another member, as its last timely message told it. */
struct member_clock {
    uint64_t member;        /* 0: the slot is free */
    uint64_t time_ms;       /* in that message */
    uint64_t ahead_us;      /* of CLOCK_MONOTONIC on this node; may be "negative" */
    uint64_t late_since_us; /* when the first late message after it arrived; 0: none has */
};

/* Before segments are removed, a thread saves the new beginning of the log. In the event loop, the
 * syncs would delay heartbeats, and a leader with a slow disk would seem dead. */
struct compaction {
    struct worker *worker;
    struct worker_job job;
    struct hard_state state; /* the job's copy */
    uint64_t saved_index;    /* entries up to this one may be removed */
    uint64_t retry_ms;       /* after the disk had no space for the hard state */
    bool is_due;             /* the job has succeeded in this turn */
};

struct consensus {
    struct consensus_options options;
    enum consensus_phase phase;
    struct raft raft;
    struct raft_update update;
    struct hard_state hard_state;
    struct membership membership; /* in force: raft.configuration with addresses */
    struct log *log;
    char damaged_path[SEGMENT_NAME_BYTES]; /* the log cannot be opened because of this file */
    struct error damage;                   /* what is wrong with it */
    bool has_lost_end;                     /* only the store shows that damage */
    uint64_t random_state;                 /* of consensus_random */
    uint64_t store_durable_index, keep_after_index, keep_bytes;
    struct compaction compaction;
    uint64_t store_reports;
    struct loop_timer tick_timer;
    uint64_t tick_ms;          /* when the core last received RAFT_ON_TICK */
    uint64_t clock_ms;         /* the time in the last ENTRY_CLOCK that this node wrote as leader */
    uint64_t clock_written_ms; /* when, on CLOCK_MONOTONIC */
    bool repeats_clock;        /* it was written again, because the clocks were set back */
    uint64_t store_clock_ms;   /* storaged has applied an entry of this time */
    struct member_clock clocks[RAFT_MEMBERS_MAX];
    struct raft_message last_append; /* without its entries; its type is 0 if there was none */
    bool members_changed;
    uint64_t removed_index; /* a leader says that this configuration removed the node; 0: none */
    bool is_stepping;       /* a step of the core is being carried out, so no other may begin */
    uint64_t persisted_index, persisted_term; /* reported by the log meanwhile; 0: nothing */
    /* In this term, it was logged that the node finds no leader; 0: never. */
    uint64_t leaderless_term;
};

void consensus_step(struct consensus *consensus, struct raft_event event);
/* consensus/clock.c: the time for the next ENTRY_CLOCK, at least that of the last one. */
uint64_t consensus_time_ms(const struct consensus *consensus);
/* Whether the clocks were set back, and have not reached the time in the log again. */
bool consensus_is_time_behind(const struct consensus *consensus);
/* Appends an ENTRY_CLOCK with this time. Returns false if the core accepts no entry now. */
bool consensus_propose_clock(struct consensus *consensus, uint64_t time_ms);
uint64_t consensus_random(struct consensus *consensus);
/* Starts the timer for RAFT_ON_TICK if this node needs it. */
void consensus_start_timer(struct consensus *consensus);
/* Reads the configuration with this index from the log or the hard state. */
int consensus_load_membership(struct consensus *consensus, uint64_t index,
                              struct membership *ret_membership);
/* If the cluster that invited this node does not contact it, the node belongs to no cluster again.
 * Otherwise a forged invitation, or a leader that loses its disk at that moment, would stop the
 * node forever. If the cluster still exists, its leader invites the node again, with a new member
 * number. */
void consensus_expire_invitation(struct consensus *consensus);
/* Damage that a snapshot can repair is no error: the log stays NULL, and `damaged_path` is set. */
int consensus_open_log(struct consensus *consensus, struct error *error);
/* The log lacks the last entry of the store: its end is lost, or a snapshot seemed not to be installed because
 * storaged could not read it. Returns true if that now counts as such damage. */
bool consensus_give_up_log(struct consensus *consensus, uint64_t stored_term,
                           const struct error *damage);
/* Keeps DATADIR_REPLICATED_PATH up to date. */
void consensus_note_replicated(const struct consensus *consensus);
