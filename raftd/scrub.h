/* The scrub: reads all that this node has stored from the disk, so that damage is found while the
 * other members still have good copies. This module has the only schedule.
 *
 * A scrub passes through phases: raft/hard_state, the log (disk/log_scrub.h), and conure.db
 * (storaged/tree/scrub.h). Each consists of short steps, which run in a thread of this module or in
 * storaged. A scheduled scrub pauses after each step, for a multiple of the time that the step
 * took. So it yields more to a disk that is slow or busy. */
#pragma once

#include "common/config/config.h"
#include "raftd/consensus/consensus.h"
#include "raftd/replication/feed.h"

struct scrub;

struct scrub *scrub_new(struct loop *loop, const struct config *config, struct consensus *consensus,
                        struct feed *feed);
/* Before the feed and consensus are freed. */
void scrub_free(struct scrub *scrub);
/* Answers SCRUB. If `starts`, and a scrub is running, that one begins again without pauses: damage
 * can be newer than its first steps, and what a scheduled scrub has found may be repaired. */
void scrub_answer(struct scrub *scrub, const struct bus_route *route, bool starts);
/* When a scrub has last run to its end, with or without damage, in ms since 1970; 0: never. */
uint64_t scrub_ended_ms(const struct scrub *scrub);
