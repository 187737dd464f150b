/* The samples of all members in the last 15 minutes (proto/status/nodes.h). They are only in memory: after a
 * restart, the other members send theirs again.
 *
 * This also finds out how far this node is behind. Each sample shows how far a member is, so there is a
 * list of marks: when this node learned that some member had applied an index. The node is behind if it
 * has not applied an index that was known SAMPLES_SETTLE_MS ago. This compares neither the clocks of two
 * machines nor samples that were taken a few milliseconds apart. */
#pragma once

#include "proto/status/nodes.h"

#define SAMPLES_MS 900000u
/* Of each member; the oldest one is dropped. The first one is only compared to the second. */
#define SAMPLES_MAX (SAMPLES_MS / NODE_SAMPLE_MS + 1)
/* One mark is made in this time, so the members' samples of the same moment share it. */
#define SAMPLES_MARK_MS (NODE_SAMPLE_MS / 2)
/* Longer than that, so that a new entry has a second to arrive. */
#define SAMPLES_SETTLE_MS (SAMPLES_MARK_MS + 1000u)

struct samples;

struct samples *samples_new(void);
void samples_free(struct samples *all);

/* Adds a sample that has arrived at `now_ms` (since 1970). One that is known is ignored. Those with a
 * later time are dropped: the clock of the member was set back. */
void samples_add(struct samples *all, uint64_t member, const struct node_sample *sample,
                 uint64_t now_ms);
/* The samples of the member that have arrived after this time, and the one before them; at least the
 * last two. Valid until the next change. */
const struct node_sample *samples_after(const struct samples *all, uint64_t member,
                                        uint64_t since_ms, unsigned *ret_count);

/* Some member has applied this index. `now_ms` is a monotonic time, as in the next function. */
void samples_mark(struct samples *all, uint64_t index, uint64_t now_ms);
/* Sets lag_entries and lag_ms of this node's own sample, from its applied index. */
void samples_set_lag(const struct samples *all, struct node_sample *sample, uint64_t now_ms);
