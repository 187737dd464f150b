/* Decides whether this node has caught up with its cluster, for /readyz and for the launcher.
 *
 * The node requests the commit index from the leader, as for a linearizable read, and has caught up
 * when storaged has applied it. If this took long, more was written meanwhile. So it is repeated for
 * as long as the rounds get shorter. The result holds until the node loses its leader or its storaged,
 * or installs a snapshot. Lag alone does not change it, so readiness does not flap under load.
 *
 * It also waits until the cluster requires MESSAGES_VERSION_MIN. A leader of that release must be
 * asked, and agrees only while all members are up, so a rolling upgrade must not stop the next one before. */
#pragma once

#include "raftd/health/health.h"
#include "raftd/status/availability.h"

#define CATCH_UP_ROUND_MS 1000u  /* no round follows one that was shorter */
#define CATCH_UP_RETRY_MS 50u    /* between two requests to the leader */
#define CATCH_UP_UPGRADE_MS 250u /* between two requests to finish an upgrade */
#define CATCH_UP_NOTIFY_MS 2000u /* the launcher is told again, because datagrams can be dropped */

struct catch_up {
    struct loop *loop;
    const struct consensus *consensus;
    struct peers *peers;
    const struct feed *feed;
    const struct health *health;
    const struct availability *availability;
    /* The rest begins as zeros. */
    bool is_done;
    bool was_done;               /* at any time */
    uint64_t behind_ms;          /* since when it has been catching up; 0: it is done, or cannot */
    bool is_asking, is_outdated; /* a request is in flight; its response must be ignored */
    uint64_t target_index;       /* 0: not known yet */
    uint64_t round_ms, previous_ms; /* when this round began; how long the one before took, or 0 */
    uint64_t store_reports; /* consensus_store_reports when storaged was last disconnected */
    const char *notified;
    uint64_t notified_ms;
};

/* Call before READY=1, and at turn end, with the result of feed_health. */
void catch_up_flush(struct catch_up *catch_up, uint16_t health);
/* Sets the reason if this node is a voter that knows its leader, but has not caught up. */
void catch_up_explain(const struct catch_up *catch_up, struct availability_state *state);
/* For gRPC's health service, which neither quorum loss nor an election changes: whether the node has
 * never caught up since raftd started, or has been catching up for CATCH_UP_ROUND_MS. */
bool catch_up_is_behind(const struct catch_up *catch_up);
