/* One run, from the founding of the cluster to its end. */
#pragma once

#include <stdint.h>

struct outcome {
    uint64_t digest, simulated_us, faults, requests, goals;
};

/* Exits with 0 after it has filled in the outcome, or with 1 after a violation. */
_Noreturn void story_run(uint64_t seed, struct outcome *ret_outcome);
