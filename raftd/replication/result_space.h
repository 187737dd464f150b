/* The part of a full disk's reserve that holds the results of deletes with an Idempotency-Key
 * (proto/commands/once.h). Without its result, a retried delete would be applied again.
 *
 * Most deletes free more than their results take, so the leader limits only the growth of the store.
 * Beyond that, it accepts only the deletes that storaged has found to be large (proto/raft/quota.h), until
 * the store has shrunk or results expire. So no client can keep another from freeing the disk. */
#pragma once

#include "common/limits.h"
#include "proto/commands/command.h"
#include "proto/status/status.h"

/* Results get this part of the reserve, or of what another program has left of it. Checkpoints need the rest. */
#define RESULT_SPACE_SHARE 4u
#define RESULT_SPACE_BYTES_MIN (128u << 10)
#define RESULT_SPACE_ESTIMATE_BYTES 1024u /* of one result, until storaged reports its size */

/* Zeros, unless this node leads with a full disk. */
struct result_space {
    uint64_t since_index; /* the entry before the first result; no later one stores a key */
    uint64_t lowest_bytes, grown_bytes; /* of the store's used pages since then */
    uint64_t free_bytes;                /* as it would be without the growth */
};

bool result_space_is_used_up(const struct result_space *space);
/* Whether a command that may use the reserve is accepted. It would follow the entry `last_index`.
 * `is_checked`: storaged has allowed it. */
bool result_space_admit(struct result_space *space, struct bytes command, bool is_checked,
                        uint64_t last_index);
void result_space_on_status(struct result_space *space, const struct store_status *status);
