/* Writes the text format of Prometheus, version 0.0.4. `labels` have no braces, and may be "". */
#pragma once

#include "common/buffer.h"
#include "common/histogram.h"

#include <stdint.h>

#define PROMETHEUS_TYPE "text/plain; version=0.0.4; charset=utf-8"

/* The lines HELP and TYPE. */
void prometheus_head(struct buffer *into, const char *name, const char *type, const char *help);
void prometheus_sample(struct buffer *into, const char *name, const char *labels, uint64_t value);
/* The buckets are not cumulative. The last one has the bound 0. */
void prometheus_histogram(struct buffer *into, const char *name, const char *labels,
                          const uint64_t *bounds_us, const uint64_t *buckets, uint64_t sum_us);
void prometheus_durations(struct buffer *into, const char *name, const char *labels,
                          const struct histogram *histogram);
