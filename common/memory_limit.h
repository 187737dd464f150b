/* How much memory this process can use. */
#pragma once

#include <stdint.h>

/* The memory of the machine, or the lowest limit of its cgroup and of the parents that it can see.
 * The first call must come before the process enters its sandbox, which hides these limits. */
uint64_t memory_limit_bytes(void);
