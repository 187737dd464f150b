/* Reads a bbolt file (bolt.h), and trusts nothing in it. It keeps one page per level in memory.
 *
 * Functions return 0, -EBADMSG if the file is damaged, or another negative errno, with a text. */
#pragma once

#include "common/buffer.h"
#include "common/error.h"

#include <stdbool.h>

struct bolt_reader {
    /* Set by the caller. */
    int fd;
    struct error *error;
    /* Set by bolt_open. */
    bool has_checksum;
    uint32_t page_bytes;
    uint64_t pages, root, transaction;
};

struct bolt_entry {
    struct bytes key, value;
    uint64_t offset; /* of the value in the file */
    bool is_bucket;
};

/* Reads the meta pages, and verifies the SHA-256 if there is one. */
int bolt_open(struct bolt_reader *reader);
/* Calls `fn` for the entries of the bucket in the order of their keys, until it returns an error.
 * The bucket must exist. */
typedef int bolt_visit_fn(void *context, const struct bolt_entry *entry);
int bolt_walk(struct bolt_reader *reader, const char *bucket, bolt_visit_fn *fn, void *context);
/* The same for a bucket that may be missing. */
int bolt_walk_if_present(struct bolt_reader *reader, const char *bucket, bolt_visit_fn *fn,
                         void *context);
/* Replaces the content of `into`. */
int bolt_read(struct bolt_reader *reader, uint64_t offset, size_t length, struct buffer *into);
/* Sets the text, and returns -EBADMSG. */
int bolt_damaged(struct bolt_reader *reader, uint64_t offset, const char *why);
