/* One entry in a log file. All numbers are little-endian.
 *
 * OFFSET SIZE FIELD
 * 0      4    length of the data in bytes
 * 4      4    CRC-32C of everything from offset 8 to the end of the record
 * 8      4    CRC of the previous record, or of the segment's header for its first record
 * 12     1    kind (enum entry_kind)
 * 13     1    zero, or 1 + the length of the padding, because the CRC does not cover offset 0
 * 14     2    zero
 * 16     8    index
 * 24     8    term
 * 32     8    synced index: entries up to this one were durable when the record was written
 * 40     -    data, padded with zeros to a multiple of 8 bytes
 *
 * The CRC proves that a record is complete, and the CRC of the previous record that it is in its
 * place. All CRCs of a segment are seeded with the CRC of its header, which contains a random
 * number. So a value that looks like a record is never mistaken for one.
 *
 * The synced index distinguishes a torn tail from damage. If a record is broken, and a later record
 * says that the broken one was durable, the disk has damaged it. Otherwise a crash interrupted its
 * write. After a clean stop, the last record is a seal, which has only this purpose. */
#pragma once

#include "common/buffer.h"
#include "common/limits.h"
#include "proto/raft/apply.h"

#include <stdbool.h>
#include <stdint.h>

#define RECORD_HEADER_BYTES 40u
#define RECORD_DATA_BYTES_MAX (LIMIT_VALUE_BYTES_CAP + 8192u) /* the longest command */
#define RECORD_PADDING_SINCE 10u /* the MESSAGES_VERSION from which records state it */
#define RECORD_SEAL_INDEX UINT64_MAX

struct record {
    enum entry_kind kind;
    uint64_t index;
    uint64_t term;
    uint64_t synced_index;
    uint32_t previous_crc;
    uint32_t crc;
    const uint8_t *data;
    uint32_t data_bytes;
    bool states_padding; /* at offset 13 */
};

static inline uint64_t record_bytes_of(uint32_t data_bytes)
{
    return (RECORD_HEADER_BYTES + (uint64_t)data_bytes + 7) & ~7ull;
}

/* Space after the record, so that the zeros after the last one (segment.h) do not move a large
 * buffer. */
#define RECORD_SPACE_BYTES 8u

/* Appends the record and returns its CRC. `seed` is the CRC of the segment's header. */
uint32_t record_encode(struct buffer *into, const struct record *record, uint32_t seed);

enum record_outcome { RECORD_NONE = 1 /* no complete, valid record begins here */ };
/* Decodes the record at the beginning of the bytes. Its data points into them. Returns 0 or
 * RECORD_NONE. The caller compares `previous_crc`. */
int record_decode(const uint8_t *bytes, uint64_t length, uint32_t seed, struct record *ret_record);
/* The same without any check, for what record_encode has written into memory. */
struct record record_of_bytes(const uint8_t *bytes);
/* Whether it would be a later record, and say that the entry `index` was durable. Much faster. */
static inline bool record_claims(const uint8_t *bytes, uint64_t index)
{
    return wire_load_u64(bytes + 16) > index && wire_load_u64(bytes + 32) >= index;
}
