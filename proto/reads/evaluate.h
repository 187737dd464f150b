/* EVALUATE runs a transaction (commands/eval.h) on the local state. For a command with writes, it only
 * determines `oldest`. One without writes may be in a WITH_WORK_LIMIT (commands/work.h). After the status
 * AGAIN, the front end repeats it without a limit as a long call. */
#pragma once

#include "proto/format.h"

struct evaluate {
    uint64_t index_min; /* lowest applied index at which storaged may respond */
    uint32_t wait_ms;   /* how long to wait for this index */
    const uint8_t *command;
    size_t command_bytes;
    bool is_long; /* such calls have a queue of their own in both processes */
};
MESSAGE_FORMAT(evaluate, evaluate)
