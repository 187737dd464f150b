/* Keeps a node that restore, recover or a move has prepared from serving beside another cluster
 * (invariant 29). These commands make the same check, but may lack the seeds, and the other members may
 * return later.
 *
 * The node has DATADIR_FOUNDING_PATH until a second member joins. Without that file, its cluster is
 * established, and nothing stops it. The file is empty at first. Later it contains "alone" if the node
 * has served, or the URL of the seed to which it has yielded.
 *
 * Two things reveal a rival: the seeds (formation/formation.h), and an invitation that addresses this
 * node as a member of another cluster, because only a leader sends one. The latter needs no seeds. */
#pragma once

#include "common/timeouts.h"
#include "raftd/consensus/consensus.h"
#include "raftd/formation/formation.h"

/* After its start, the node holds requests until its seeds have answered, but no longer than this. */
#define FOUNDING_WAIT_MS(election_ms) (timeouts_silence_ms(election_ms) / 2)
/* An invitation counts until the members of its cluster have not dialed this node for so long. */
#define FOUNDING_CLAIM_MS(election_ms) timeouts_with_stall_ms(election_ms, 5000u)

struct founding {
    struct loop *loop;
    const struct config *config;
    const struct consensus *consensus;
    enum formation_origin origin;    /* NONE, FOUNDING or ALONE */
    char rival[LIMIT_URL_BYTES_MAX]; /* as in struct formation_own; empty: none */
    struct loop_timer wait_timer, claim_timer;
};

/* Creates the file. Errors: a negative errno. */
int founding_begin(void);

/* The first three members must be set. */
void founding_open(struct founding *founding);
void founding_close(struct founding *founding);
/* Call at turn end. */
void founding_flush(struct founding *founding);

/* The result of a round of requests to the seeds. `rival` is NULL if there is none. */
void founding_on_seeds(struct founding *founding, const char *rival);
void founding_on_invite(struct founding *founding, const struct invite *invite);
/* A member of another cluster has dialed this node. */
void founding_on_claimed(struct founding *founding);

bool founding_is_waiting(const struct founding *founding);
/* Whether the node waits, or has yielded. */
bool founding_is_barred(const struct founding *founding);
/* Only if it is barred. */
void founding_explain(const struct founding *founding, struct reason *reason);
