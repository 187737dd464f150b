/* A node for fuzz_session: the real raftd with files in raft/, but with a bus, a clock, free disk
 * space and a storaged that the fuzz target controls. */
#pragma once

#include "raftd/raftd.h"

#include "tests/search/fuzz/session_bus.h"

struct session_node {
    struct raftd raftd;
    uint64_t now_ms;
    uint64_t free_bytes; /* of the disk */
    /* The last entry that storaged has applied, and the last one that survives a crash. */
    uint64_t applied_index, applied_term, durable_index, durable_term;
};
extern struct session_node session_node;

/* The member number of the other node. */
#define SESSION_MEMBER 1001u

/* If the condition is false, this is a finding: prints the text and aborts. */
void session_must(bool holds, const char *what);

/* Starts with an empty disk. The node creates a cluster if it bootstraps. */
void session_node_new(bool bootstraps);
void session_node_free(void);
/* Restarts raftd, which must start with its files. */
void session_node_restart(void);
/* Answers calls and waits for the disk until there is nothing more to do. */
void session_node_settle(void);
/* Restarts storaged. */
void session_node_restart_storaged(void);
