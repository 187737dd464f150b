/* A small file that is always replaced as a whole, for example raft/hard_state.
 *
 * OFFSET SIZE FIELD
 * 0      8    magic, which says what the file contains
 * 8      4    format version (2)
 * 12     4    CRC-32C of the body
 * 16     -    body */
#pragma once

#include "common/buffer.h"
#include "common/error.h"
#include "common/wire.h"

#define STATE_FILE_BYTES_MAX 65536u

/* Durable when it returns 0 (file_replace). After a crash, the file has the old or the new
 * content. */
int state_file_save(const char *point, const char *path, const char *magic,
                    const struct buffer *body);
/* Appends the body to `into`. Returns 0; -ENOENT without an error text; or -EBADMSG, -EPROTO or
 * another negative errno with one. */
int state_file_load(const char *point, const char *path, const char *magic, struct buffer *into,
                    struct error *error);
/* Checks the file on the disk, past the page cache. All errors come with a text. */
int state_file_verify(const char *point, const char *path, const char *magic, struct error *error);
