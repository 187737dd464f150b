/* Reports the degraded modes of raftd, and the configurations that it proposes. */
#include "proto/commands/key_budget.h"
#include "raftd/peers/private.h"
#include "raftd/raftd.h"
#include "tests/search/cluster/degraded.h"
#include "tests/search/cluster/goals.h"
#include "tests/search/cluster/margins.h"
#include "tests/search/cluster/witness.h"

static const char *mode_of_peer(const struct peer *peer)
{
    if (peer->links[BULK]->pace.limit) {
        goal_reach("pacing");
        return "pacing";
    }
    for (int link = 0; link < LINKS; link++)
        if (!peer_is_up(peer, link) || peer->spares[link]->client)
            return "a missing or a spare connection";
    return NULL;
}

static const char *mode_of(const struct raftd *raftd)
{
    const struct raft *raft = consensus_raft(raftd->consensus);
    for (unsigned i = 0; i < PEERS_MAX; i++) {
        const struct peer *peer = raftd->peers->list[i];
        if (peer && peer->is_member && mode_of_peer(peer))
            return mode_of_peer(peer);
    }
    if (raft->grace_ms || raft->timeout_base_ms != raft->timing.election_ms)
        return "another election timeout";
    return raftd->key_budget != KEY_BUDGET_MAX ? "a lower limit for deletes" : NULL;
}

WRAP(void, raftd_flush, struct raftd *raftd)
{
    __real_raftd_flush(raftd);
    degraded_note(mode_of(raftd));
    margins_note_number(consensus_identity(raftd->consensus)->number);
}

WRAP(enum raft_outcome, consensus_propose_members, struct consensus *consensus,
     const struct membership *membership)
{
    struct raft_configuration before = consensus_raft(consensus)->configuration;
    enum raft_outcome outcome = __real_consensus_propose_members(consensus, membership);
    if (outcome == RAFT_DONE)
        margins_check(&before, &consensus_raft(consensus)->configuration);
    return outcome;
}
