/* Decides whether this node still learns of changes, so that a stream never looks healthy while it
 * misses them (invariant 19 in proto/README.md). A fault counts only when it has lasted longer than
 * an election or the restart of a daemon. A daemon that hangs reports nothing, so both are probed
 * while there are streams, or the disk is stalled. httpd.check_streams is called when a fault begins
 * to count, and with each probe from then on. */
#pragma once

#include "httpd/backend/front_state.h"

#define LIVENESS_PROBE_MS 1000u
#define LIVENESS_RESTART_MS 5000u

/* Causes come before their effects. */
enum liveness_fault {
    LIVENESS_REMOVED,
    LIVENESS_JOINING, /* counts at once, because the node does not know yet who may read */
    LIVENESS_NO_DATA,
    LIVENESS_NO_STORAGED,
    LIVENESS_NO_RAFTD,
    LIVENESS_NOT_APPLYING,
    LIVENESS_CUT_OFF,
    LIVENESS_DIVERTED,  /* drain.h; it counts sooner than the others, if a better node exists */
    LIVENESS_NO_LEADER, /* for clients that require one; as in etcd, but not while raftd restarts */
    LIVENESS_FAULTS_COUNT,
};

struct liveness *liveness_new(struct front *front);
void liveness_free(struct liveness *liveness);
void liveness_at_turn_end(struct liveness *liveness, uint32_t conditions);
void liveness_add_stream(struct liveness *liveness);
void liveness_remove_stream(struct liveness *liveness);

bool liveness_has(const struct liveness *liveness, enum liveness_fault fault);
/* Whether the client has the metadata `hasleader`, and the node has had no leader for some time. */
bool liveness_reports_no_leader(const struct request *request);
/* Why the node does not learn of changes, in one line. NULL: it does. */
const char *liveness_reason(const struct liveness *liveness);
/* The newest and the oldest revision of storaged at the last probe. */
uint64_t liveness_applied(const struct liveness *liveness);
uint64_t liveness_oldest(const struct liveness *liveness);
