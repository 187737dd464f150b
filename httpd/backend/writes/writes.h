/* Sends all writes of a front end to raftd, in batches: those of clients, and its own (own_write.h).
 *
 *   unsent --PROPOSE--> in flight --RESULT--> answered
 *
 * Invariant 8: a write that was sent and has no result is answered with 504, outcome unknown; a
 * write that was not sent, with 503. No write is sent twice, except after a refusal.
 *
 * A write whose work is not small declares it (proto/commands/work.h). If that depends on the data, the first
 * attempt has a low limit, which most commands meet, and each further one a higher limit. These wait in
 * queues of their own, so that cheap writes pass them. They also wait there while the leader is busy.
 *
 * A command of the previous release waits until the cluster requires that release (upgrade.h). */
#pragma once

#include "httpd/backend/front_state.h"
#include "httpd/backend/writes/write.h"

struct writes;

struct writes *writes_new(struct front *front);
/* Fails the writes that were not sent. */
void writes_refuse_unsent(struct writes *writes);
void writes_free(struct writes *writes);
/* The request has its `write`. */
void writes_add(struct writes *writes, struct request *request);
/* Begins the message with this write in front of the request's body, which has not arrived yet, so
 * that a large value need not be copied. The command must end with a blob, which is still empty and
 * becomes the body. */
void writes_place_body(struct request *request);
/* Whether there are writes without a result. */
bool writes_are_pending(const struct writes *writes);
/* When the oldest message in flight was sent; 0: there is none. */
uint64_t writes_oldest_sent_ms(const struct writes *writes);
/* Sends the writes that have arrived, as far as raftd accepts them. */
void writes_flush(struct writes *writes);
/* The same, and refuses those that cannot be sent any more. */
void writes_at_turn_end(struct writes *writes);
/* The index that local reads and new watches wait for: that of the last write which any front end of the
 * node has acknowledged (invariant 21). 0 with a full disk, where they would time out. */
uint64_t writes_acknowledged(const struct front *front);
