/* What the leader knows about one member, and what it may send to it.
 *
 *   PROBE      the leader does not know yet up to where the logs match, so it sends one APPEND at a
 *              time
 *   REPLICATE  the leader knows it, and sends up to PROGRESS_WINDOW APPENDs without waiting for
 *              replies
 *
 * After a snapshot was sent, the member is probed again. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define PROGRESS_WINDOW 32u /* APPENDs in flight to one member */

enum progress_state { PROGRESS_PROBE, PROGRESS_REPLICATE };
enum progress_vote { VOTE_NONE, VOTE_GRANTED, VOTE_REFUSED };

struct progress {
    uint64_t member;
    enum progress_state state;
    uint64_t match; /* entries up to this one are durable on the member */
    uint64_t next;  /* the first entry that was not sent yet */
    bool probe_is_pending;
    /* The member has lost entries that it had acknowledged, up to `match`. It receives nothing more
     * and does not count, until the caller replaces it by a new member. */
    bool has_lost_entries;
    uint64_t commit_sent;
    uint64_t silence_ms; /* since the last reply */
    uint64_t stall_ms;   /* since the oldest APPEND in flight made progress */
    uint64_t arrived;    /* the last entry that the member has received, durable or not */
    uint64_t lag_ms;     /* while the member lacks entries: since it last received some */
    /* How long the member's disk has taken for its current write, and took for the last one. */
    uint64_t write_ms, last_write_ms;
    uint64_t round; /* the newest round of heartbeats that it answered */
    enum progress_vote vote;
    uint32_t sent_first, sent_count;
    uint64_t sent_last_index[PROGRESS_WINDOW]; /* ring: the last entry of each APPEND in flight */
};

/* For a new leader or a new member: nothing is known, and probing begins after `last_index`. */
void progress_reset(struct progress *progress, uint64_t last_index);
/* Starts probing again, after the last entry that the member is known to have received. */
void progress_probe(struct progress *progress);
bool progress_may_send(const struct progress *progress);
/* An APPEND with `count` entries was sent. The last one is `last_index`. */
void progress_on_sent(struct progress *progress, uint64_t last_index, uint32_t count);
/* The entries up to `index` are durable on the member. Returns true if this was not known. */
bool progress_on_match(struct progress *progress, uint64_t index);
/* The member rejected an APPEND after `rejected`; the logs may match up to `index`. An old reply
 * is ignored. */
void progress_on_reject(struct progress *progress, uint64_t rejected, uint64_t index);
/* The member now has the entries up to `index`, which may not be durable yet. */
void progress_on_verified(struct progress *progress, uint64_t index);
/* `last_index` is that of the leader's log. */
void progress_on_tick(struct progress *progress, uint64_t elapsed_ms, uint64_t stall_ms_max,
                      uint64_t last_index);
