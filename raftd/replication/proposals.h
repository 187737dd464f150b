/* Commands that httpd has proposed (PROPOSE) and that have no RESULT yet.
 *
 * Batches are answered in the order in which they arrived. storaged sends the results to the front
 * ends of this node itself. raftd passes on the others without looking into them. If storaged
 * restarts, it applies entries again, and the results are the same (invariant 4). */
#pragma once

#include "common/bus/bus.h"
#include "proto/raft/propose.h"
#include "proto/status/status.h"
#include "raftd/consensus/consensus.h"

struct proposals;

struct proposals *proposals_new(struct consensus *consensus);
void proposals_free(struct proposals *proposals);

/* Proposes the commands of a decoded PROPOSE, or refuses the whole batch with one status. On a full
 * disk, only commands that may use the disk reserve are accepted. Single commands may also be refused
 * for their work (backlog.h), or by the `verdicts` of QUOTA_CHECKED, unless these are NULL. */
void proposals_propose_batch(struct proposals *proposals, const struct bus_route *route,
                             struct message_list list, size_t body_bytes, const uint8_t *verdicts,
                             const struct leader_hint *hint);
/* Refuses a PROPOSE. None of its commands was or will be applied. */
void proposals_refuse(const struct bus_route *route, uint32_t count, uint16_t status,
                      const struct leader_hint *hint);
/* storaged has applied the entry `index`. Called in index order, also for entries that are not in a
 * batch. */
void proposals_on_applied(struct proposals *proposals, uint64_t index, const uint8_t *result,
                          size_t result_bytes);
/* Lists the batches (waiting_calls) whose entries are all from `first` to `last`, for an
 * APPLY_AND_ANSWER with these entries. */
void proposals_list_calls(struct proposals *proposals, uint64_t first, uint64_t last,
                          struct buffer *calls);
/* storaged has answered the listed batches up to the entry `index`, and will report their entries as
 * applied. */
void proposals_on_answered(struct proposals *proposals, uint64_t index);
/* storaged has applied the entries up to `index`, but the results were lost. So they are
 * unknown. */
void proposals_on_skipped(struct proposals *proposals, uint64_t index);
/* The log does not contain the entries from `index` on any more, so their outcome is unknown. */
void proposals_on_truncated(struct proposals *proposals, uint64_t index);
/* The health of storaged. With NO_SPACE, commands that let the store grow are refused. */
void proposals_on_store_health(struct proposals *proposals, uint16_t health);
/* A leader with a full disk needs this after each batch (result_space.h). */
void proposals_on_store_status(struct proposals *proposals, const struct store_status *status);
bool proposals_lack_result_space(const struct proposals *proposals);
bool proposals_is_empty(const struct proposals *proposals);
