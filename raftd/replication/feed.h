/* Sends committed entries to storaged, in index order and each once (invariant 4), and passes on
 * the results.
 *
 *   DOWN      there is no connection to storaged
 *   ASKING    connected; raftd requests storaged's status
 *   FEEDING   storaged has reported its applied index, and receives the entries after it
 *   EMPTYING  storaged must empty its store first (consensus_on_store_status); then ASKING
 *   IDLE      this node belongs to no cluster, so there are no entries
 *   PAUSED    a snapshot is replacing the store; then ASKING (feed_request_status)
 *
 * After every problem, the feed goes back to ASKING: whether storaged restarted, lost what it had
 * in memory, or missed a message, its status shows which entry it needs next. Several APPLY
 * messages can be in flight. A new one is sent at turn end, so that it contains all entries that
 * were committed in this turn. */
#pragma once

#include "common/bus/bus.h"
#include "proto/hello.h"
#include "raftd/consensus/consensus.h"
#include "raftd/replication/proposals.h"

/* APPLY messages in flight: storaged works on one while the others are being transferred. */
#define FEED_CALLS_MAX 4u
/* Proposals are refused if storaged has been disconnected, or has not answered, for so long. */
#define FEED_DISCONNECTED_MS_MAX 1000u
#define FEED_SILENCE_MS_MAX 5000u
/* storaged cannot report progress while it receives and stores a large value. So for an APPLY above
 * this size, the time that a slow machine needs does not count as silence. */
#define FEED_LARGE_BYTES (2 * LIMIT_BATCH_BYTES_SOFT)
#define FEED_LARGE_BYTES_PER_MS 4096u
#define FEED_APPLY_MS_MAX 60000u /* then raftd requests storaged's status again */

struct feed;

struct feed_options {
    struct loop *loop;
    const struct hello *hello;
    struct consensus *consensus;
    struct proposals *proposals;
    /* If set, storaged gets an APPLY without entries so often while this node is current and its clock
     * is not fast. So it knows until when its state was the latest, for the continuous backup. */
    uint64_t idle_ms;
    struct raftd *raftd; /* receives the events */
};

int feed_new(struct feed **ret_feed, const struct feed_options *options, struct error *error);
void feed_free(struct feed *feed);
/* Sends entries that were committed since the last call. Call at turn end. */
void feed_flush(struct feed *feed);
/* The connection to storaged, for calls of other modules. It may be down. */
struct bus_client *feed_storaged(struct feed *feed);
/* The last greeting of storaged; zeros: there was none. */
const struct hello *feed_storaged_hello(const struct feed *feed);
/* Stops sending entries, because the store is about to be replaced. False: entries are being
 * applied, or the state is not FEEDING. Then the store must not be replaced now. */
bool feed_pause(struct feed *feed);
/* Requests storaged's status, and continues after its applied index. */
void feed_request_status(struct feed *feed);
bool feed_is_up(const struct feed *feed);
/* False if storaged has been disconnected for FEED_DISCONNECTED_MS_MAX, silent for
 * FEED_SILENCE_MS_MAX, or if its store is unusable. */
bool feed_is_responsive(const struct feed *feed);
/* How long storaged has been disconnected, with the outages before, unless it ran for TIMEOUTS_STABLE_MS in
 * between. 0: it is connected. */
uint64_t feed_outage_ms(const struct feed *feed);
/* For how long a reply of storaged has been due (see FEED_LARGE_BYTES). */
uint64_t feed_silence_ms(const struct feed *feed);
/* Calls storaged unless a reply is due already, so that its silence is noticed. */
void feed_probe(struct feed *feed);
/* Causes events_on_applied even without a new entry, if there was none for the present store. */
void feed_ask_for_hash(struct feed *feed);
/* Whether this node can store keys (a PROTO_STATUS): the health of storaged, and the space for the
 * log. */
uint16_t feed_health(const struct feed *feed);
/* Whether the quota may be reached (proto/raft/quota.h). */
bool feed_needs_quota_checks(const struct feed *feed);
bool feed_is_at_quota(const struct feed *feed);
/* The damage that storaged has found, also before a restart; NULL: none since feed_on_installed. */
const char *feed_damage(const struct feed *feed);
void feed_on_installed(struct feed *feed);
/* storaged only waits for a snapshot (storaged/serve/damage.h). */
bool feed_is_unusable(const struct feed *feed);
/* While the feed is held, it sends no entries. */
void feed_hold(struct feed *feed, bool is_held);
/* These two are as storaged reported them last. */
uint64_t feed_applied_index(const struct feed *feed);
uint64_t feed_durable_index(const struct feed *feed);
