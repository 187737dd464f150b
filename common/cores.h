/* How many cores this process can use. */
#pragma once

/* Tests and benchmarks set this variable to get the behaviour of another machine. */
#define CORES_VARIABLE "CONURE_TEST_CORES"

/* Those of the machine, or the lowest CPU quota of its cgroup and of the parents that it can see.
 * The first call must come before the process enters its sandbox, which hides these quotas. */
unsigned cores_count(void);
