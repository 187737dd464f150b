/* Repairs this node's damaged files. Its identity, term and vote always stay.
 *
 *   what is damaged          repair
 *   the store                a snapshot replaces it; meanwhile the node votes and acknowledges entries
 *   the log, while it runs   the segment is compacted when storaged has stored its entries
 *   the log, at the start    a snapshot replaces log and store (WITHOUT_LOG in consensus.h)
 *
 * A damaged leader first transfers leadership (raftd/handover.h). A follower calls SNAPSHOT_WANTED again and
 * again. The first reply has the leader's last index, and only a snapshot from there on is accepted. So
 * it contains each entry that the node has applied, and each one that it had acknowledged with a log that
 * is lost. No entries are applied meanwhile, because the store would otherwise overtake the snapshot.
 * They are applied again after a transfer has failed, so that the log can be compacted.
 *
 * A read error may pass. So a node without its log opens it again from time to time, and storaged verifies
 * its store again (storaged/serve/recheck.h).
 *
 * Each repair that begins adds a line to DATADIR_REPAIRS_PATH. After REPAIR_ATTEMPTS_MAX lines, the node
 * asks for no snapshot until an operator deletes the file, because its disk is probably failing.
 * DATADIR_REPLICATED_PATH exists while there is another voter; without one, the daemons refuse to start
 * with damaged files. */
#pragma once

#include "proto/contracts/reasons.h"
#include "raftd/peers/peers.h"
#include "raftd/replication/feed.h"

#define REPAIR_ATTEMPTS_MAX 8u
#define REPAIR_ASK_MS 100u
/* The first transfer may be repeated after this time, which doubles with each further one. */
#define REPAIR_RETRY_MS 1000u
/* The pause after the disk lacked space. Further attempts do not count as repairs. */
#define REPAIR_SPACE_MS 5000u
/* A scrub meets one read error in segment after segment. What follows so soon counts as the same repair. */
#define REPAIR_SAME_MS 5000u
#define REPAIR_RECHECK_MS_MAX 30000u

/* The caller sets the first four members, and all others to zero. */
struct repair {
    struct loop *loop;
    struct consensus *consensus;
    struct peers *peers;
    struct feed *feed;
    struct loop_timer timer; /* set between two calls */
    bool is_asking;
    uint64_t term;         /* of the leader that was asked */
    uint64_t needed_index; /* from its first reply; 0: there was none */
    unsigned transfers;    /* that have begun for the present damage */
    uint64_t retry_ms;
    uint64_t rechecks, recheck_ms; /* of the log: how many there were, and the next one */
    bool lacks_space;              /* for the last snapshot */
    bool is_stopped;               /* by REPAIR_ATTEMPTS_MAX */
    bool is_compacting;            /* a damaged segment */
    uint64_t same_until_ms;
};

/* Call at turn end, before the feed is flushed. Returns the conditions damaged and repairing. */
uint32_t repair_flush(struct repair *repair);
/* On the leader: answers SNAPSHOT_WANTED, and sets *ret_is_due if the snapshot can begin. -EPROTO: the
 * body is invalid. */
int repair_answer(const struct repair *repair, struct bus_request *request, bool *ret_is_due);
/* Whether a snapshot of the present leader with this index repairs the node. */
bool repair_takes(const struct repair *repair, uint64_t index);
/* storaged has begun to receive a snapshot, has refused a part of it, or has installed it. */
void repair_on_begun(struct repair *repair);
void repair_on_refused(struct repair *repair, uint16_t status);
void repair_on_installed(struct repair *repair);
/* Whether further entries would fill the disk, because they can be neither applied nor replaced. */
bool repair_refuses_entries(const struct repair *repair);
/* Returns true, with a reason, if the node cannot serve clients until it is repaired. */
bool repair_explain(const struct repair *repair, struct reason *ret_reason);
/* Adds a line to DATADIR_REPAIRS_PATH, and counts them. */
void repair_record(const char *damage);
unsigned repair_count(void);
