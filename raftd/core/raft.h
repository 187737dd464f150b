/* The Raft core: a pure function from events to updates.
 *
 * It has no clock, I/O, threads or memory allocation. Time, random numbers and the progress of the
 * disk are part of the events, and struct raft contains the whole state. The core never sees the
 * data of an entry. It knows only the term of each index, and decides which entries are written,
 * sent and applied.
 *
 * The caller carries out an update in this order (invariant 3):
 *   1. Make raft->hard_state durable, before anything below and before the next event. Tell
 *      raft_note_saved how long that took.
 *   2. Truncate the log and append the entries. When they are durable, step RAFT_ON_PERSISTED.
 *   3. Send the messages. They promise nothing that is not durable yet.
 *   4. Apply the entries up to `apply_index`, and answer the reads.
 * Entries and snapshots for followers are not part of an update. The caller requests them with
 * raft_next_send whenever it can send to a member, so a slow connection delays only its member.
 *
 * "Paper" is Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (extended
 * version); "thesis" is Ongaro, 2014. */
#pragma once

#include "raftd/core/message.h"
#include "raftd/core/progress.h"
#include "raftd/core/terms.h"

#include <stdbool.h>
#include <stdint.h>

#define RAFT_MEMBERS_MAX 16u /* of a configuration */
#define RAFT_READS_MAX 256u  /* reads that wait for their index; more are refused as busy */
#define RAFT_MESSAGES_MAX (2 * RAFT_MEMBERS_MAX) /* of one update */

enum raft_role {
    RAFT_FOLLOWER = 1,
    RAFT_CANDIDATE = 2,
    RAFT_LEADER = 3,
    RAFT_PRE_CANDIDATE = 4, /* asks whether it could win before it begins a new term (thesis 9.6) */
    /* Hears no majority, so it acts like a follower without a leader. But it keeps its reads, and
     * leads again if the replies were only late (README.md). */
    RAFT_PAUSED_LEADER = 5,
};
enum raft_kind { RAFT_COMMAND = 1, RAFT_NOOP = 2, RAFT_CONFIGURATION = 3 };

struct raft_member {
    uint64_t number; /* never used again for another member */
    bool voter;      /* false: a learner, which receives entries but does not count */
};

struct raft_configuration {
    uint64_t index; /* of its entry */
    uint32_t members_count;
    struct raft_member members[RAFT_MEMBERS_MAX];
};

struct raft_hard_state {
    uint64_t term;
    uint64_t vote; /* a member's number; 0: no vote in this term */
};

/* What the core needs to know about an entry. */
struct raft_entry {
    uint64_t term;
    const struct raft_configuration *configuration; /* NULL unless the entry contains one */
};

enum raft_event_type {
    RAFT_ON_TICK,            /* `elapsed_ms` have passed */
    RAFT_ON_PERSISTED,       /* the entries up to `index`, which has `term`, are durable here */
    RAFT_ON_PROPOSE,         /* `count` entries are proposed */
    RAFT_ON_PROPOSE_MEMBERS, /* `configuration` is proposed; the core sets its index */
    /* A read needs an index; `read` identifies it and is never reused. `member` forwarded the read
     * and was in `term` then; 0: the read was not forwarded. */
    RAFT_ON_READ,
    RAFT_ON_MESSAGE, /* `message` has arrived; an APPEND also has `entries` */
    RAFT_ON_SENT,    /* the message from raft_next_send was sent, with `count` entries */
    /* The transfer of a snapshot up to `index` to `member` has ended; `ok` says how. */
    RAFT_ON_SNAPSHOT_SENT,
    /* A snapshot up to `index` and `term`, with `configuration`, has replaced store and log
     * here. */
    RAFT_ON_INSTALLED,
    /* The store has applied the entries up to `index`, so they are committed. */
    RAFT_ON_STORED,
    RAFT_ON_COMPACTED,     /* the log does not contain the entries up to `index` any more */
    RAFT_ON_TRANSFER,      /* `member` is to become the leader */
    RAFT_ON_UNREACHABLE,   /* the connection to `member` was lost, with all messages in flight */
    RAFT_ON_MEMBER_GONE,   /* the process of `member` has ended */
    RAFT_ON_BYTES_ARRIVED, /* `member` is receiving bytes of an entry or snapshot */
    RAFT_ON_ENTRIES_LATE,  /* the connection to `member` still carries entries that were sent */
};

struct raft_event {
    enum raft_event_type type;
    uint64_t random; /* 64 new random bits in every event */
    uint64_t elapsed_ms;
    uint64_t term, index;
    uint64_t member;
    uint32_t count;
    bool ok;
    uint64_t read;
    const struct raft_configuration *configuration;
    const struct raft_message *message;
    const struct raft_entry *entries;
};

/* NOT_LEADER to REFUSED: nothing has changed. */
enum raft_outcome {
    RAFT_DONE = 0,
    RAFT_NOT_LEADER,
    RAFT_NOT_READY,     /* the leader must commit an entry first */
    RAFT_BUSY,          /* a limit is reached, or leadership is being transferred */
    RAFT_REFUSED,       /* changes more than one voter, or no correct member sends this message */
    RAFT_IGNORED,       /* the message is too old, or its sender is not a member any more */
    RAFT_CONTRADICTION, /* see struct raft_contradiction */
};

/* The leader has a different entry at `index`, where this node has a committed one: the cluster has
 * lost data. */
struct raft_contradiction {
    uint64_t index;
    uint64_t own_term, leader_term;
};

/* Entries to append to the log: the leader's own, or `count` entries of the APPEND that was
 * stepped, after the first `skip`. */
struct raft_append {
    enum raft_kind kind; /* only for own entries */
    uint64_t first_index;
    uint32_t count; /* 0: nothing to append */
    uint32_t skip;
    uint64_t term; /* only for own entries */
};

struct raft_update {
    enum raft_outcome outcome;
    struct raft_contradiction contradiction; /* if the outcome is RAFT_CONTRADICTION */
    bool hard_state_changed;
    uint64_t truncate_from; /* remove this entry and all later ones first; 0: none */
    struct raft_append append;
    bool configuration_changed; /* by an appended or truncated entry, or a snapshot */
    uint32_t messages_count;
    struct raft_message messages[RAFT_MESSAGES_MAX];
    uint64_t apply_index; /* entries up to here are committed, and durable on this node */
    uint32_t reads_count; /* these reads may use a store that has applied `read_index` */
    uint64_t reads[RAFT_READS_MAX];
    uint64_t read_index;
    /* The role, the leader or the term has changed. Unless raft_owns_term is true, all reads that
     * were not answered are void. */
    bool role_changed;
};

struct raft_timing {
    uint64_t election_ms; /* a follower waits for once to twice this time before an election */
    uint64_t heartbeat_ms;
    /* A leader steps down if the transfer of entries to a majority takes longer, or if its disk
     * does while those of a majority are much faster. */
    uint64_t disk_ms;
};

struct raft_read {
    uint64_t read;
    uint64_t round; /* the first round of heartbeats after its arrival */
};

struct raft {
    uint64_t self; /* the member number of this node; 0: it belongs to no cluster */
    struct raft_timing timing;
    struct raft_hard_state hard_state;
    enum raft_role role;
    uint64_t leader; /* a member's number; 0: unknown */
    struct terms terms;
    uint64_t persisted_index, commit_index;
    struct raft_configuration configuration;        /* in force */
    struct raft_configuration configuration_before; /* in force again if it is truncated */
    uint64_t random;

    /* Timers: the time that has passed. */
    uint64_t silence_ms;          /* since the last message of the leader, or since a vote */
    uint64_t election_timeout_ms; /* random, between once and twice the base */
    uint64_t timeout_base_ms; /* timing.election_ms; shorter after the leader's process has ended */
    uint64_t heartbeat_ms, transfer_ms, disk_ms;
    /* What the others get for their syncs in the election in which this node has voted. */
    uint64_t grace_ms;

    /* Follower. */
    uint64_t verified_index; /* entries up to here match those of the leader of this term */
    uint64_t acknowledged_index;
    bool must_acknowledge;
    /* The disk was restored from an older copy: the last entry that this node had acknowledged
     * before, according to a leader. 0: it has lost nothing. */
    uint64_t lost_index, lost_term;

    /* Candidates and leader: one for each member, in the order of the configuration. */
    struct progress progress[RAFT_MEMBERS_MAX];

    /* Candidate. */
    bool transfer; /* the leader requested the election */

    /* Leader. */
    uint64_t term_first_index; /* its no-op; only entries from there on are committed by counting */
    uint64_t transfer_to;      /* 0: there is no transfer */
    uint64_t round;       /* of heartbeats; replies to it confirm that this node is the leader */
    uint64_t round_index; /* the commit index when the round began */
    uint32_t reads_count;
    struct raft_read reads[RAFT_READS_MAX]; /* the oldest first */
};

/* The state on disk, with which a node starts as a follower. */
struct raft_start {
    uint64_t self;
    struct raft_timing timing;
    struct raft_hard_state hard_state;
    struct terms terms; /* of the log */
    /* Entries up to here are known to be committed, because the log was compacted up to there. */
    uint64_t commit_index;
    struct raft_configuration configuration, configuration_before;
    bool is_new; /* the cluster never had a leader, so the first election need not wait for one */
    uint64_t random;
};
void raft_init(struct raft *raft, const struct raft_start *start);

/* Handles one event. `update` is completely overwritten. */
void raft_step(struct raft *raft, const struct raft_event *event, struct raft_update *update);
/* Making the hard state durable has taken so long. */
void raft_note_saved(struct raft *raft, uint64_t elapsed_ms);

enum raft_send {
    RAFT_SEND_NOTHING,
    RAFT_SEND_ENTRIES, /* *ret_message is the APPEND, with up to `count` entries */
    RAFT_SEND_COMMIT, /* likewise without entries. It only tells the commit index, so it may wait */
    RAFT_SEND_SNAPSHOT, /* the log does not contain the entries that the member needs */
};
/* What the leader must send to this member next.
 *
 * The caller may send fewer entries than `count`, but at least one unless `count` is 0. Then it
 * steps RAFT_ON_SENT. The index of a snapshot must be at least the base of the log. When its
 * transfer has ended, the caller steps RAFT_ON_SNAPSHOT_SENT. Until then, it does not call this
 * function for the member. */
enum raft_send raft_next_send(const struct raft *raft, uint64_t member,
                              struct raft_message *ret_message);

/* Whether this node needs the snapshot. The caller checks this before it replaces the store, and
 * steps RAFT_ON_INSTALLED afterwards. */
bool raft_needs_snapshot(const struct raft *raft, uint64_t index, uint64_t term);

/* The log lacks entries that this node had acknowledged, because the disk was restored from an
 * older copy. */
bool raft_lacks_entries(const struct raft *raft);
/* This node is the leader, or has only paused. */
bool raft_owns_term(const struct raft *raft);
/* The leader has committed an entry of its own term, so reads and changes of members are possible
 * (thesis 4.1, 6.4). */
bool raft_has_committed_own_term(const struct raft *raft);
/* NULL if it is not a member. */
const struct progress *raft_progress(const struct raft *raft, uint64_t member);
bool raft_is_voter(const struct raft_configuration *configuration, uint64_t member);
