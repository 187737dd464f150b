/* raftd sends committed entries to storaged, in index order and each of them once (invariant 4).
 *
 * APPLY without entries says that there is none after the applied index (raftd/replication/feed.h).
 *
 * The results in APPLIED belong to the first entries of APPLY; they are empty for entries that are
 * not commands. If there are fewer results than entries, the reply would have been too large, and
 * the remaining entries were not applied. With the status GAP, no entry was applied, because the
 * first one does not follow the applied index. */
#pragma once

#include "common/buffer.h"
#include "proto/format.h"

#include <stdint.h>

enum entry_kind {
    ENTRY_COMMAND = 1, /* proto/commands/command.h */
    /* The time of the leader, in ms since 1970 (8 bytes). Each term begins with this entry. Further
     * ones precede commands (consensus_propose). It decreases only after RESET_CLOCK. Old logs
     * contain it without data. */
    ENTRY_CLOCK = 2,
    ENTRY_CONFIGURATION = 3, /* the members of the cluster; storaged only stores the newest one */
};

struct apply_entry {
    uint64_t term;
    enum entry_kind kind;
    const uint8_t *data;
    size_t data_bytes;
};
extern const struct format apply_entry_format;

/* The MESSAGES_VERSION (hello.h) that each member needs at least, from the data of an
 * ENTRY_CONFIGURATION (raftd/disk/membership.h); 0: any. */
uint16_t apply_version_min(const uint8_t *configuration, size_t bytes);

struct apply_head {
    uint64_t first_index;
};
LIST_FORMAT(apply, apply_head, apply_entry)

struct applied_head {
    uint16_t status; /* OK, GAP, BAD_REQUEST, or BUSY: nothing was applied, try again */
    uint64_t applied_index;
    uint64_t durable_index; /* the entries up to this one survive a crash of storaged */
    uint16_t health;        /* OK, DAMAGED, NO_SPACE */
    uint8_t state_hash[16]; /* at the applied index */
    /* The newest applied index that is a multiple of a fixed number; 0: none. Nodes compare their
     * hashes at the same mark index (invariant 11). */
    uint64_t mark_index;
    uint8_t mark_hash[16];
};
struct applied_result {
    const uint8_t *result;
    size_t result_bytes;
};
LIST_FORMAT(applied, applied_head, applied_result)

/* APPLY_AND_ANSWER is APPLY with the calls of front ends (PROPOSE) that wait for results of these
 * entries. storaged sends them the results itself, in CALL_RESULT, which saves the way through raftd. Its
 * reply also contains the results, because raftd sends those of the other calls: a front end may not be
 * connected to storaged, its socket may be full, or not all of its entries may have been applied. raftd
 * sends it, also without calls, whenever it has proposals: results of APPLY may lack their records (eval.h). */

struct waiting_call {
    uint64_t front;       /* the boot epoch in the HELLO of the front end */
    uint64_t correlation; /* of the call */
    uint64_t first_index; /* of its commands, which follow each other */
    uint32_t count;
};
RECORDS_FORMAT(waiting_calls, waiting_call)

struct apply_and_answer_head {
    uint64_t first_index;
    const uint8_t *calls; /* waiting_calls, in the order of their entries */
    size_t calls_bytes;
};
LIST_FORMAT(apply_and_answer, apply_and_answer_head, apply_entry)

struct applied_and_answered_head {
    struct applied_head applied;
    uint64_t answered_index; /* calls whose last entry is not after this one have their answer */
};
LIST_FORMAT(applied_and_answered, applied_and_answered_head, applied_result)

struct call_result {
    uint64_t correlation;
    const uint8_t *result; /* the body of RESULT */
    size_t result_bytes;
};
MESSAGE_FORMAT(call_result, call_result)

/* While one entry takes long, storaged sends the empty APPLYING so often, as long as it makes progress.
 * Otherwise raftd would think that it hangs. */
#define APPLYING_MS 100u
