/* The status pages and metrics of a node whose daemons are of two releases. */
#pragma once

#include "tests/support/harness/cluster.h"

/* Waits until the first of three nodes shows every part of the status. It needs a backup_dir. */
void status_pages_check(struct cluster *cluster);
