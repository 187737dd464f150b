/* Counts durations in buckets whose bounds double, from 0.125 ms to 8.192 s. These include the
 * bounds of etcd's disk metrics. Messages contain the struct, so it must not change. */
#pragma once

#include <stdint.h>

#define HISTOGRAM_BUCKETS 18u

struct histogram {
    uint64_t buckets[HISTOGRAM_BUCKETS]; /* not cumulative */
    uint64_t sum_us;
};

/* The upper bound; 0: the last bucket has none. */
static inline uint64_t histogram_bound_us(unsigned bucket)
{
    return bucket + 1 < HISTOGRAM_BUCKETS ? 125ull << bucket : 0;
}

static inline void histogram_add(struct histogram *histogram, uint64_t us)
{
    unsigned bucket = 0;
    while (bucket + 1 < HISTOGRAM_BUCKETS && us > histogram_bound_us(bucket))
        bucket++;
    histogram->buckets[bucket]++;
    histogram->sum_us += us;
}
