/* Writes and reads little-endian integers, byte strings and texts, for frames, messages and file
 * formats.
 *
 * A reader never reads past its end. If there are too few bytes, it sets `failed` and returns zeros
 * from then on, so a decoder only needs to check wire_finished() at its end.
 *
 * A "blob" is a length (u32) followed by this many bytes. A "text" is a blob without NUL bytes. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct wire_reader {
    const uint8_t *at;
    size_t left;
    bool failed;
};

static inline struct wire_reader wire_reader_of(const void *bytes, size_t length)
{
    return (struct wire_reader){.at = bytes, .left = length, .failed = false};
}

/* Returns a pointer into the reader's bytes, or NULL if there are too few. */
static inline const uint8_t *wire_get_bytes(struct wire_reader *reader, size_t length)
{
    if (reader->failed || length > reader->left) {
        reader->failed = true;
        return NULL;
    }
    const uint8_t *bytes = reader->at;
    reader->at += length;
    reader->left -= length;
    return bytes;
}

uint8_t wire_get_u8(struct wire_reader *reader);
uint16_t wire_get_u16(struct wire_reader *reader);
uint32_t wire_get_u32(struct wire_reader *reader);
uint64_t wire_get_u64(struct wire_reader *reader);
/* Fails if the number is greater than `max`. */
uint64_t wire_get_u64_max(struct wire_reader *reader, uint64_t max);
/* Reads a blob. Fails if it is longer than `length_max`. */
const uint8_t *wire_get_blob(struct wire_reader *reader, size_t length_max, size_t *ret_length);
/* Reads a text and copies it with a final NUL. Fails if it does not fit. */
void wire_get_text(struct wire_reader *reader, char *into, size_t into_bytes);
/* True if all reads succeeded and no bytes are left. */
bool wire_finished(const struct wire_reader *reader);

void wire_put_u8(struct buffer *buffer, uint8_t value);
void wire_put_u16(struct buffer *buffer, uint16_t value);
void wire_put_u32(struct buffer *buffer, uint32_t value);
void wire_put_u64(struct buffer *buffer, uint64_t value);
void wire_put_bytes(struct buffer *buffer, const void *bytes, size_t length);
void wire_put_blob(struct buffer *buffer, const void *bytes, size_t length);
/* Call after the bytes of a blob were appended to an empty one, which ended at `start`. */
void wire_end_blob(struct buffer *buffer, size_t start);
void wire_put_text(struct buffer *buffer, const char *text);

/* Integers at fixed offsets, for pages and headers. */
static inline uint16_t wire_load_u16(const uint8_t *at)
{
    uint16_t value;
    memcpy(&value, at, sizeof(value));
    return value;
}

static inline uint32_t wire_load_u32(const uint8_t *at)
{
    uint32_t value;
    memcpy(&value, at, sizeof(value));
    return value;
}

static inline uint64_t wire_load_u64(const uint8_t *at)
{
    uint64_t value;
    memcpy(&value, at, sizeof(value));
    return value;
}

static inline void wire_store_u16(uint8_t *at, uint16_t value)
{
    memcpy(at, &value, sizeof(value));
}

static inline void wire_store_u32(uint8_t *at, uint32_t value)
{
    memcpy(at, &value, sizeof(value));
}

static inline void wire_store_u64(uint8_t *at, uint64_t value)
{
    memcpy(at, &value, sizeof(value));
}

/* For qsort and bsearch. The numbers need not be aligned. */
static inline int wire_compare_u64(const void *a, const void *b)
{
    uint64_t first = wire_load_u64(a), second = wire_load_u64(b);
    return (first > second) - (first < second);
}

_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__,
               "integers are copied without conversion, so the machine must be little-endian");
