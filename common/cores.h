/* How many cores this process can use. */
#pragma once

/* Tests and benchmarks set this variable to get the behaviour of another machine. */
#define CORES_VARIABLE "CONURE_TEST_CORES"

/* Those of the machine, or the limit of its container. The first call must come before the process enters
 * its sandbox, which hides that limit. */
unsigned cores_count(void);
