#include "httpd/http/prometheus.h"

#include <stdio.h>

void prometheus_head(struct buffer *into, const char *name, const char *type, const char *help)
{
    buffer_printf(into, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void put_series(struct buffer *into, const char *name, const char *suffix,
                       const char *labels)
{
    if (*labels)
        buffer_printf(into, "%s%s{%s} ", name, suffix, labels);
    else
        buffer_printf(into, "%s%s ", name, suffix);
}

void prometheus_sample(struct buffer *into, const char *name, const char *labels, uint64_t value)
{
    put_series(into, name, "", labels);
    buffer_printf(into, "%llu\n", (unsigned long long)value);
}

void prometheus_histogram(struct buffer *into, const char *name, const char *labels,
                          const uint64_t *bounds_us, const uint64_t *buckets, uint64_t sum_us)
{
    unsigned long long count = 0;
    do {
        char bound[32] = "+Inf";
        count += *buckets++;
        if (*bounds_us)
            snprintf(bound, sizeof(bound), "%g", (double)*bounds_us / 1e6);
        buffer_printf(into, "%s_bucket{%s%sle=\"%s\"} %llu\n", name, labels, *labels ? "," : "",
                      bound, count);
    } while (*bounds_us++);
    put_series(into, name, "_sum", labels);
    buffer_printf(into, "%.6f\n", (double)sum_us / 1e6);
    put_series(into, name, "_count", labels);
    buffer_printf(into, "%llu\n", count);
}

void prometheus_durations(struct buffer *into, const char *name, const char *labels,
                          const struct histogram *histogram)
{
    uint64_t bounds_us[HISTOGRAM_BUCKETS];
    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++)
        bounds_us[i] = histogram_bound_us(i);
    prometheus_histogram(into, name, labels, bounds_us, histogram->buckets, histogram->sum_us);
}
