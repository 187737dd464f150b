/* The file format of bbolt, in which etcd keeps its state. Numbers are little-endian.
 *
 *   page            u64 number, u16 type, u16 elements, u32 further pages; elements; their bytes
 *   branch element  u32 distance to the key, u32 key length, u64 child page
 *   leaf element    u32 flags, u32 distance to the key, u32 key length, u32 value length
 *   bucket          u64 root page, u64 sequence; if the root is 0, a leaf follows
 *
 * Pages 0 and 1 are meta pages. The newer one has the root of a B+tree whose values are the buckets,
 * each of which is a B+tree. A snapshot is such a file, followed by its SHA-256. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define BOLT_VERSION 2u
#define BOLT_HEADER_BYTES 16u
#define BOLT_ELEMENT_BYTES 16u
#define BOLT_BUCKET_BYTES 16u
#define BOLT_IS_BUCKET 1u /* a flag of a leaf element */
#define BOLT_DEPTH_MAX 32u
#define BOLT_FIRST_TRANSACTION 1u /* of a file that bbolt has never changed */

enum bolt_page_type { BOLT_BRANCH = 1, BOLT_LEAF = 2, BOLT_META = 4, BOLT_FREELIST = 16 };

/* Offsets in a meta page. */
enum bolt_meta {
    BOLT_META_MAGIC = 16,
    BOLT_META_VERSION = 20,
    BOLT_META_PAGE_BYTES = 24,
    BOLT_META_ROOT = 32,
    BOLT_META_FREELIST = 48,
    BOLT_META_PAGES = 56,
    BOLT_META_TRANSACTION = 64,
    BOLT_META_CHECKSUM = 72,
    BOLT_META_BYTES = 80,
};

/* FNV-1a. */
static inline uint64_t bolt_meta_checksum(const uint8_t *page)
{
    uint64_t hash = 0xcbf29ce484222325u;
    for (size_t at = BOLT_META_MAGIC; at < BOLT_META_CHECKSUM; at++)
        hash = (hash ^ page[at]) * 0x100000001b3u;
    return hash;
}
