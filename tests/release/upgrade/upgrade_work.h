/* For test_upgrade*: requests whose work depends on the data, renewals and expiry. Both releases
 * must give the same results. The nodes must forward requests to the leader. */
#pragma once

#include "tests/support/harness/cluster.h"

/* Writes the keys and the long history that work_use reads. */
void work_prepare(struct cluster *cluster);
/* Sends all of these requests to each of the first `count` nodes, through both APIs. */
void work_use(struct cluster *cluster, unsigned count);
/* How many log entries a range delete takes that exceeds its first work limit. */
uint64_t work_entries_of_delete(struct cluster *cluster, unsigned via, bool is_etcd);
