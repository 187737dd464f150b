/* Future events: a heap that is ordered by time, then by the order of scheduling. */
#include "tests/search/sim/cluster_private.h"

#include <assert.h>
#include <stdlib.h>

static bool is_before(const struct scheduled *a, const struct scheduled *b)
{
    return a->at_ms != b->at_ms ? a->at_ms < b->at_ms : a->order < b->order;
}

void timeline_add(struct cluster *cluster, uint64_t in_ms, struct scheduled scheduled)
{
    scheduled.at_ms = cluster->now_ms + in_ms;
    scheduled.order = ++cluster->order;
    if (cluster->heap_count == cluster->heap_capacity) {
        cluster->heap_capacity = cluster->heap_capacity ? cluster->heap_capacity * 2 : 1024;
        cluster->heap = realloc(cluster->heap, cluster->heap_capacity * sizeof(*cluster->heap));
        assert(cluster->heap);
    }
    uint32_t at = cluster->heap_count++;
    while (at && is_before(&scheduled, &cluster->heap[(at - 1) / 2])) {
        cluster->heap[at] = cluster->heap[(at - 1) / 2];
        at = (at - 1) / 2;
    }
    cluster->heap[at] = scheduled;
}

struct scheduled timeline_next(struct cluster *cluster)
{
    struct scheduled first = cluster->heap[0];
    struct scheduled last = cluster->heap[--cluster->heap_count];
    uint32_t at = 0;
    for (;;) {
        uint32_t child = 2 * at + 1;
        if (child >= cluster->heap_count)
            break;
        if (child + 1 < cluster->heap_count &&
            is_before(&cluster->heap[child + 1], &cluster->heap[child]))
            child++;
        if (!is_before(&cluster->heap[child], &last))
            break;
        cluster->heap[at] = cluster->heap[child];
        at = child;
    }
    cluster->heap[at] = last;
    return first;
}
