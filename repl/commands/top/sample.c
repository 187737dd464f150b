#include "repl/commands/top/sample.h"

#include <math.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A line: NAME{LABELS} VALUE. */
struct line {
    const char *name, *labels;
    size_t name_bytes, labels_bytes;
    double value;
};

static bool line_read(const char *text, struct line *ret_line)
{
    size_t length = strcspn(text, "\n"), name = strcspn(text, "{ \n");
    const char *value = text + name;
    *ret_line = (struct line){.name = text, .labels = "", .name_bytes = name};
    if (text[0] == '#' || name == 0 || name == length)
        return false;
    if (*value == '{') {
        const char *end = memchr(value, '}', length - name);
        while (end && end[1] != ' ') /* a path contains braces, too */
            end = memchr(end + 1, '}', length - (size_t)(end + 1 - text));
        if (!end)
            return false;
        ret_line->labels = value + 1;
        ret_line->labels_bytes = (size_t)(end - value) - 1;
        value = end + 1;
    }
    ret_line->value = strtod(value, NULL);
    return isfinite(ret_line->value);
}

static bool line_is(const struct line *line, const char *name)
{
    return strlen(name) == line->name_bytes && !memcmp(name, line->name, line->name_bytes);
}

/* Copies the value of a label; "" if there is none. `start` is for example `path="`. */
static void read_label(const struct line *line, const char *start, char *into, size_t into_bytes)
{
    const char *value = memmem(line->labels, line->labels_bytes, start, strlen(start));
    into[0] = '\0';
    if (!value)
        return;
    value += strlen(start);
    size_t left = line->labels_bytes - (size_t)(value - line->labels);
    const char *end = memchr(value, '"', left);
    size_t length = end ? (size_t)(end - value) : 0;
    if (length < into_bytes) {
        memcpy(into, value, length);
        into[length] = '\0';
    }
}

/* Returns the kind with this name, which may be new, or NULL. */
static struct sample_kind *kind_of(struct sample *sample, const char *name)
{
    for (unsigned i = 0; i < sample->kinds_count; i++)
        if (!strcmp(sample->kinds[i].name, name))
            return &sample->kinds[i];
    if (sample->kinds_count == SAMPLE_KINDS_MAX)
        return NULL;
    struct sample_kind *kind = &sample->kinds[sample->kinds_count++];
    *kind = (struct sample_kind){""};
    snprintf(kind->name, sizeof(kind->name), "%s", name);
    return kind;
}

static void take_request(struct sample *sample, const struct line *line)
{
    char path[40], method[16], name[64], code[8], bound[16];
    read_label(line, "path=\"", path, sizeof(path));
    read_label(line, "method=\"", method, sizeof(method));
    snprintf(name, sizeof(name), "%s %s", method, path);
    struct sample_kind *kind = kind_of(sample, strcmp(path, "other") ? name : "other");
    if (!kind)
        return;
    if (line_is(line, "conure_http_requests_total")) {
        read_label(line, "code=\"", code, sizeof(code));
        kind->count += line->value;
        kind->failed += code[0] == '5' ? line->value : 0;
    } else if (line_is(line, "conure_http_request_duration_seconds_sum")) {
        kind->seconds = line->value;
    } else if (line_is(line, "conure_http_request_duration_seconds_bucket") &&
               kind->buckets_count < SAMPLE_BUCKETS_MAX) {
        read_label(line, "le=\"", bound, sizeof(bound));
        kind->bounds[kind->buckets_count] = strtod(bound, NULL);
        kind->buckets[kind->buckets_count++] = line->value;
    }
}

static void take(struct sample *sample, const struct line *line)
{
    const struct {
        const char *name;
        double *sum; /* of all daemons */
    } sums[] = {{"conure_daemon_memory_bytes", &sample->memory_bytes},
                {"conure_daemon_restarts_total", &sample->restarts},
                {"conure_disk_bytes", &sample->disk_bytes},
                {"conure_disk_free_bytes", &sample->disk_free_bytes}};
    for (unsigned i = 0; i < sizeof(sums) / sizeof(*sums); i++)
        if (line_is(line, sums[i].name))
            *sums[i].sum += line->value;
    if (!strncmp(line->name, "conure_http_request", strlen("conure_http_request")) &&
        line->labels_bytes)
        take_request(sample, line);
}

void sample_read(struct sample *sample, const char *text, uint64_t at_ms)
{
    struct line line;
    *sample = (struct sample){.at_ms = at_ms};
    for (; *text; text += strcspn(text, "\n"), text += *text == '\n')
        if (line_read(text, &line))
            take(sample, &line);
}

void sample_add_difference(struct sample *into, const struct sample *before,
                           const struct sample *now)
{
    static const struct sample_kind none;
    for (unsigned i = 0; i < now->kinds_count; i++) {
        const struct sample_kind *kind = &now->kinds[i], *earlier = &none;
        struct sample_kind *sum = kind_of(into, kind->name);
        for (unsigned k = 0; k < before->kinds_count; k++)
            if (!strcmp(before->kinds[k].name, kind->name) && before->kinds[k].count <= kind->count)
                earlier = &before->kinds[k];
        if (!sum)
            continue;
        sum->count += kind->count - earlier->count;
        sum->failed += kind->failed - earlier->failed;
        sum->seconds += kind->seconds - earlier->seconds;
        sum->buckets_count = kind->buckets_count;
        for (unsigned k = 0; k < kind->buckets_count; k++) {
            sum->bounds[k] = kind->bounds[k];
            sum->buckets[k] += kind->buckets[k] - earlier->buckets[k];
        }
    }
}

double sample_quantile(const struct sample_kind *kind, double part)
{
    double below = 0, from = 0;
    unsigned last = kind->buckets_count - 1;
    if (!kind->buckets_count)
        return 0;
    double rank = part * kind->buckets[last];
    for (unsigned i = 0; i < last; i++) {
        if (kind->buckets[i] >= rank && kind->buckets[i] > below)
            return from + (kind->bounds[i] - from) * (rank - below) / (kind->buckets[i] - below);
        below = kind->buckets[i];
        from = kind->bounds[i];
    }
    return from;
}
