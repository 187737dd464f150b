/* The figures of a node at one moment, from its /metrics. Most of them are counters, so the page
 * shows the difference between two samples. */
#pragma once

#include <stdint.h>

#define SAMPLE_KINDS_MAX 64u /* kinds of requests; further ones are ignored */
#define SAMPLE_BUCKETS_MAX 24u

/* All requests with the same method and path. */
struct sample_kind {
    char name[64]; /* "GET /kv/{key}" */
    double count, failed, seconds;
    unsigned buckets_count;
    double bounds[SAMPLE_BUCKETS_MAX], buckets[SAMPLE_BUCKETS_MAX]; /* cumulative */
};

struct sample {
    uint64_t at_ms;                                             /* 0: there is none */
    double memory_bytes, restarts, disk_bytes, disk_free_bytes; /* 0: unknown */
    struct sample_kind kinds[SAMPLE_KINDS_MAX];
    unsigned kinds_count;
};

/* Reads the text format of Prometheus. Lines that it does not know are ignored. */
void sample_read(struct sample *sample, const char *text, uint64_t at_ms);

/* Adds the requests between two samples of a node to `into`, which has no time. The earlier sample is
 * ignored if the node was restarted in the meantime. */
void sample_add_difference(struct sample *into, const struct sample *before,
                           const struct sample *now);

/* The time within which this part of the requests was answered, for example 0.99; as
 * histogram_quantile of Prometheus calculates it. */
double sample_quantile(const struct sample_kind *kind, double part);
