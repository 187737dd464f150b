/* Lets every member show the progress of the leader's snapshot (proto/status/snapshot_progress.h).
 *
 * While it sends one, the leader repeats SNAPSHOT_PROGRESS to all members, and then reports the end
 * once. That message may be lost, so a report also ends with the leader's term, and expires. */
#pragma once

#include "proto/status/status.h"
#include "raftd/replication/snapshot_out.h"

#define SNAPSHOT_REPORT_MS 500u
#define SNAPSHOT_REPORT_AGE_MS_MAX 10000u

/* The caller sets the first four members, and all others to zero. */
struct snapshot_report {
    struct loop *loop;
    const struct consensus *consensus;
    struct peers *peers;
    const struct snapshot_out *out;
    struct snapshot_progress last; /* that this node has sent or received */
    uint64_t last_ms, last_term;
};

/* Call at turn end. */
void snapshot_report_flush(struct snapshot_report *report);
/* SNAPSHOT_PROGRESS from this member. -EPROTO: the body is invalid. */
int snapshot_report_on_message(struct snapshot_report *report, uint64_t from,
                               struct wire_reader *body);
/* Sets status->snapshot. If the node is not ready because it needs a snapshot, this also goes into the
 * sentence of its reason. The code of the reason stays. */
void snapshot_report_fill(const struct snapshot_report *report, struct raft_status *status);
