/* Decodes a body with "Transfer-Encoding: chunked" (RFC 9112, section 7.1). Extensions and trailers are
 * read and ignored. */
#pragma once

#include "common/buffer.h"

#include <stddef.h>
#include <stdint.h>

struct chunks {
    unsigned char state; /* enum chunks_state in chunks.c */
    uint64_t data_left;  /* of the current chunk */
    unsigned line_bytes; /* of the current line, or of all trailers */
};

enum chunks_outcome {
    CHUNKS_DATA,    /* a part of the body was found */
    CHUNKS_MORE,    /* all bytes were read, and the body has not ended */
    CHUNKS_END,     /* the rest of the bytes belongs to the next request */
    CHUNKS_INVALID, /* nobody can know where the body ends */
};

/* Begins with a zeroed struct. Reads from *bytes, which has *length bytes, and moves both on. */
enum chunks_outcome chunks_read(struct chunks *chunks, const uint8_t **bytes, size_t *length,
                                const uint8_t **ret_data, size_t *ret_data_bytes);

/* For a response: puts the end of a chunk and the beginning of the next one between the lines. Returns the
 * length of the first chunk. */
size_t chunks_split_lines(struct buffer *text);
