/* For test_upgrade_mixed: every kind of read, scan and watch through both APIs of a single node. Their responses
 * must not depend on the releases of its daemons. */
#pragma once

#include "tests/support/harness/cluster.h"

/* Writes the keys and records the responses. */
void reads_record(struct cluster *cluster);
/* Repeats the reads, which must get the same responses. */
void reads_compare(struct cluster *cluster);
