/* How a node divides its memory (memory_limit.h), so that an overload is refused before the kernel
 * kills a daemon. Each budget grows in proportion to the memory, between a minimum and a maximum.
 * sizing.c has the numbers, and the user of each budget says what happens when it is used up.
 *
 * No budget depends on the cores. The front ends share theirs, so a further process costs only its
 * own buffers and caches, and the memory limits the number of processes, too. */
#pragma once

#include <stdint.h>

enum sizing_budget : uint8_t {
    /* All front ends together. */
    SIZING_DEFAULT_FRONTS, /* processes of httpd and etcdd that the node starts by itself */
    SIZING_FRONTS,         /* and those that the configuration may demand */
    SIZING_CONNECTIONS,
    SIZING_STREAMS, /* of HTTP/2 */
    SIZING_WATCHES, /* of etcd */
    SIZING_BODY_BYTES,
    SIZING_RESPONSE_BYTES,
    /* raftd. */
    SIZING_UNCOMMITTED_BYTES,
    SIZING_LOG_BYTES,
    /* storaged, whose write buffers also depend on the size of the store (storaged/store/store.h). */
    SIZING_HISTORY_INDEX_BYTES,
    SIZING_BUDGETS_COUNT,
};

uint64_t sizing_of(enum sizing_budget budget);
/* Whether the memory is too small for each of so many processes of a daemon to keep free memory. */
bool sizing_is_tight(unsigned processes);
