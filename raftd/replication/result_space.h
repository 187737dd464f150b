/* The part of a full disk's reserve that holds the results of deletes with an Idempotency-Key
 * (proto/commands/once.h). Without its result, a retried delete would be applied again.
 *
 * Most deletes free more than their results take, so the leader limits only the growth of the store.
 * Beyond that, it refuses such deletes until keys are deleted or results expire. */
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

/* Whether a command that may use the reserve is accepted. It would follow the entry `last_index`. */
bool result_space_admit(struct result_space *space, struct bytes command, uint64_t last_index);
void result_space_on_status(struct result_space *space, const struct store_status *status);
