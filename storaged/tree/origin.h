/* The origin of a record: when its key was created, and how often it was written since. Leaves
 * (page.h) and the log of the memtable encode it in the same way. Owner: storaged.
 *
 * The create revision is not stored as a difference, so that an overwrite rarely changes the size
 * of a record, which would split full leaves. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define ORIGIN_BYTES_MAX 17u

struct origin {
    uint64_t created; /* at most the revision of the record, and equal to it in version 1 */
    uint64_t version; /* 0: the record has no origin */
};

/* Before format version 4, origins from version 2 on are system records: this letter and the key
 * -> u64 create revision, u64 version. Their revision is that of the key. */
#define ORIGIN_SYSTEM_KEY 'V'
#define ORIGIN_SYSTEM_VALUE_BYTES 16u

static inline size_t origin_number_bytes(uint64_t number)
{
    return 8 - (size_t)__builtin_clzll(number | 1) / 8;
}

static inline size_t origin_bytes(struct origin origin)
{
    return origin.version
               ? 1 + origin_number_bytes(origin.created) + origin_number_bytes(origin.version)
               : 0;
}

/* The size of an encoded origin, of which only the first byte is read. */
static inline size_t origin_bytes_at(const uint8_t *at)
{
    return 3 + (at[0] & 7u) + (at[0] >> 3 & 7u);
}

/* Writes origin_bytes bytes. The version must not be 0. */
void origin_encode(uint8_t *at, struct origin origin);
struct origin origin_decode(const uint8_t *at);
