/* Writes many keys as fast as possible. Key N is "fill-N", and its value follows from N. */
#pragma once

#include "tests/support/harness/cluster.h"

struct fill {
    unsigned count;       /* keys 0 to count - 1 */
    unsigned value_bytes; /* of each value */
    unsigned batch;       /* keys in one transaction, at most 1024; 0: one. Each is a log entry. */
};

/* Writes all keys through the leader, with many clients. Writes that fail or whose outcome is
 * unknown are repeated. Prints the rate. */
void fill_put(struct cluster *cluster, const struct fill *fill);
/* Checks every `step`-th key in the node's own state. */
void fill_check(struct cluster *cluster, const struct fill *fill, unsigned node, unsigned step);
