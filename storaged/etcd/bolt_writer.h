/* Writes a bbolt file (bolt.h) as a stream, with one page per level in memory. Each page follows its
 * children, so the last one is the root.
 *
 * The file begins with the number of its pages. So the caller adds everything twice: first without an
 * output, which only counts pages, and then with one. */
#pragma once

#include "common/buffer.h"
#include "storaged/etcd/bolt.h"

#define BOLT_PAGE_BYTES 4096u

struct bolt_node {
    struct buffer elements, bytes; /* distances are still relative to `bytes` */
};

/* Zero-initialised before the first bolt_begin. */
struct bolt_writer {
    struct buffer *out; /* NULL: pages are only counted */
    uint64_t pages;
    struct bolt_node levels[BOLT_DEPTH_MAX]; /* of the current bucket; the leaf is the first */
    struct bolt_node buckets;
};

/* With an output, `pages` must be as the pass without one has left it. */
void bolt_begin(struct bolt_writer *writer, struct buffer *out);
/* Keys must ascend within a bucket. Without an output, only the length of the value is used. */
void bolt_add(struct bolt_writer *writer, struct bytes key, struct bytes value);
/* Makes a bucket of the entries since the last call. Names must ascend, and fit into one page. */
void bolt_end_bucket(struct bolt_writer *writer, const char *name);
void bolt_end(struct bolt_writer *writer);
void bolt_writer_free(struct bolt_writer *writer);
