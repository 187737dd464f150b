/* What wall_clock.c tells the library that it preloads into the daemons. */
#pragma once

#include <stdint.h>

#define WALL_CLOCK_NODES_MAX 8u

struct wall_clock_shared {
    uint32_t changes; /* how often the clocks of all daemons were changed */
    struct {
        uint64_t config; /* the inode of node.yaml; 0: none */
        int64_t error_s;
    } nodes[WALL_CLOCK_NODES_MAX];
};
