/* Collects the conditions of this member (proto/status/conditions.h), and exchanges them with the other
 * members, together with the facts that only a comparison can judge: state hashes (reports.h) and speed
 * (pace.h). It decides nothing: the front ends, the handover and the snapshots look up the effects. */
#pragma once

#include "proto/status/availability.h"
#include "raftd/health/pace.h"
#include "raftd/health/reports.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/feed.h"

/* Between two reports, and two probes of storaged, unless the conditions change. */
#define HEALTH_REPORT_MS 500u
/* An older report says nothing about the present, because a link can fail in one direction. */
#define HEALTH_REPORT_MS_MAX (4 * (uint64_t)HEALTH_REPORT_MS)
/* A dispute is shown if no third member decides it for so long, and ends if the opponent is as long silent. */
#define HEALTH_DISPUTE_MS 5000u
#define HEALTH_MARK_RETRY_MS 5000u

/* The last leader that this node has known. It may be the node itself. */
struct health_leader {
    uint64_t member, term, seen_ms;
};

/* The caller sets the first five members, and all others to zero. */
struct health {
    struct loop *loop;
    const struct config *config;
    struct consensus *consensus;
    struct peers *peers;
    struct feed *feed;

    struct peer_state own; /* the next report, with the conditions */
    uint32_t suspected;    /* these, and a dispute that a third member may be about to decide */
    enum availability_others others;
    uint64_t differences; /* how often another member has reported a wrong state */

    struct reports reports;
    struct health_leader last_leader;
    struct pace pace;
    uint64_t quorum_sync_ms, newest_index; /* as in struct pace_facts */
    uint64_t lost_index;                   /* of the entry that the leader contradicts */
    bool differs;                          /* the verdict on this node */
    bool is_marked;                        /* DATADIR_DIFFERS_PATH exists */
    uint64_t mark_after_ms;                /* the next attempt to change that */
    uint64_t replaced_index;               /* verdicts up to here are about a former store */
    struct loop_timer timer;               /* not set: a report is due */
};

/* Recalls the verdict on this node (proto/contracts/differs_file.h). */
void health_open(struct health *health);
/* Call at turn end, with the conditions that other modules have found. */
void health_flush(struct health *health, uint32_t found, bool has_caught_up);

/* storaged reports its state with each reply to APPLY. */
void health_on_applied(struct health *health, const struct peer_state *state);
void health_on_report(struct health *health, uint64_t from, const struct peer_state *state);
/* Another member has found that the state of this one differs. */
void health_on_diverged(struct health *health, uint64_t from, uint64_t index);
/* A snapshot has replaced the store, with its history. Only this ends a verdict while the node runs. */
void health_on_replaced(struct health *health);
/* The leader has another entry where this node has a committed one, so a quorum has lost data. */
void health_on_contradiction(struct health *health, uint64_t index, uint64_t own_term,
                             uint64_t leader_term);
/* The hashes of one cluster mean nothing in the next. */
void health_on_cluster_left(struct health *health);

/* The conditions of any member, as far as they are known. */
uint32_t health_of(const struct health *health, uint64_t member);
/* Whether another member has just reported that it keeps its clients. */
bool health_is_good(const struct health *health, uint64_t member);
/* 0, or an index at which this node disagrees with another one that may be right. */
uint64_t health_mismatch_index(const struct health *health);
/* A delay of storaged, the disk or the network is tolerated for this time. */
uint64_t health_late_ms(const struct health *health);
