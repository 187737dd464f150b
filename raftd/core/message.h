/* The messages that the cores of different nodes exchange. proto/raft/peer.c says how they are sent. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum raft_message_type {
    /* index, log_term: the last entry of the sender; term: the one that it would begin. */
    RAFT_PREVOTE = 1,
    /* ok; term: that of the request if ok, otherwise that of the sender. */
    RAFT_PREVOTE_REPLY,
    /* index, log_term: the last entry of the sender; transfer: the leader requested the
     * election. */
    RAFT_VOTE,
    /* ok. */
    RAFT_VOTE_REPLY,
    /* index, log_term: the entry before the first; count, commit. */
    RAFT_APPEND,
    /* If ok, the entries up to `index` are durable and match those of the leader. Otherwise
     * `rejected` is the index of the APPEND, and the logs may match up to index, log_term. */
    RAFT_APPEND_REPLY,
    /* commit, round; index, log_term: the last entry that the receiver has acknowledged to this
     * leader, if that is known. */
    RAFT_HEARTBEAT,
    /* round; index: the entries up to this one match those of the leader; ok: the log still
     * contains the acknowledged entry. */
    RAFT_HEARTBEAT_REPLY,
    /* index, log_term: the last entry in the snapshot. Every part of it is reported as this
     * message. */
    RAFT_SNAPSHOT,
    /* Start an election at once (thesis 3.10). */
    RAFT_TIMEOUT_NOW,
};

struct raft_message {
    enum raft_message_type type;
    uint64_t from, to; /* members' numbers */
    uint64_t term;
    uint64_t index, log_term;
    uint64_t rejected;
    uint64_t commit;
    uint64_t round;
    uint32_t count;
    bool ok;
    bool transfer;
};
