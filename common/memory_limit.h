/* How much memory this process can use. */
#pragma once

#include <stdint.h>
#include <sys/types.h>

/* The memory of the machine, or the lowest limit of its cgroup and of the parents that it can see.
 * The first call must come before the process enters its sandbox, which hides these limits. */
uint64_t memory_limit_bytes(void);
/* The size of a buffer that has so many bytes with 2 GiB of memory or more, and otherwise its share. */
uint64_t memory_limit_scale(uint64_t bytes);

struct memory_group {
    uint64_t limit_bytes; /* as above */
    uint64_t kills; /* processes of the cgroup that the kernel has killed for lack of memory */
};
/* Reads the cgroup of any process; 0: of this one. */
struct memory_group memory_group_of(pid_t pid);
