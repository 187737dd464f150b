/* Random faults: daemons and nodes are killed, frozen and isolated, while clients record every
 * request and answer. No acknowledged write is lost, the history is linearizable, and the cluster
 * serves clients again soon after each fault.
 *
 * The seed is printed first and decides which fault hits which node (CONURE_TEST_SEED sets it). It does
 * not decide the timing of the machine. */
#pragma once

#include "tests/support/harness/cluster.h"

/* Injects at most `faults_max` faults into a running cluster, and no more after `ms_max`. Stops the nodes in the end. */
void chaos_run(struct cluster *cluster, unsigned faults_max, uint64_t ms_max);
