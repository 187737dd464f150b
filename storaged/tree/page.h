/* The format of conure.db. Owner: storaged. README.md explains it with examples.
 *
 * The file is a sequence of pages of 4096 bytes. Pages 0 and 1 are the two meta pages. Every other
 * page is a branch, a leaf, part of an overflow run or a free-map run, or free. A run consists of
 * contiguous pages with at most one header. All numbers are little-endian; offsets and sizes are in
 * bytes.
 *
 * PAGE HEADER, at the beginning of every page or run, except for plain runs
 * OFFSET SIZE FIELD
 * 0      4    CRC-32C of everything from offset 4 to the end of the page or run
 * 4      1    type: 1 meta, 2 branch, 3 leaf, 4 overflow, 5 free map
 * 5      1    skipped bytes: how many bytes all keys of the page begin with, as far as the slots
 *             leave them out (branch, leaf); 0 in version 1
 * 6      2    number of records (branch, leaf)
 * 8      8    number of this page
 * 16     8    transaction that wrote the page
 * 24     2    offset of the lowest record (branch, leaf)
 * 26     2    unused bytes between the records (branch, leaf)
 * 28     4    number of pages in the run (overflow, free map); otherwise 0
 * 32     -    content
 *
 * BRANCH and LEAF contain one slot for each record, in the order of the keys, from offset 32 on.
 * The records themselves are stored from the end of the page downwards.
 *
 * SLOT
 * OFFSET SIZE FIELD
 * 0      2    offset of the record in the page
 * 2      4    head: the next four bytes of the key after the skipped ones, as a number, the first
 *             byte being the most significant; a shorter key is padded with zeros
 *
 * A search compares heads. It reads the record that it finds, and others only if their heads are
 * equal.
 *
 * BRANCH RECORD: a child page, with the keys from this record's key up to the next record's key
 * OFFSET SIZE FIELD
 * 0      8    number of the child page
 * 8      8    transaction that wrote the child page
 * 16     2    length of the key; 0 in the first record, which has no lower limit
 * 18     -    key
 *
 * LEAF RECORD
 * OFFSET SIZE FIELD
 * 0      2    length of the key, 1 to 1040; plus 0x8000 if the value is in an overflow run,
 *             0x4000 if that is a plain run, and 0x2000 if the record has an origin
 * 2      2    number of bytes after the key
 * 4      8    revision: index of the log entry that wrote the record
 * 12     -    key
 * -      -    origin, if the record has one
 * -      -    value, or an overflow reference
 *
 * ORIGIN, since format version 4
 * OFFSET SIZE FIELD
 * 0      1    bits 0 to 2: size of the create revision minus 1; 3 to 5: that of the version
 * 1      -    create revision
 * -      -    version
 *
 * OVERFLOW REFERENCE
 * OFFSET SIZE FIELD
 * 0      8    number of the run's first page
 * 8      8    transaction that wrote the run
 * 16     8    XXH3-64 of the value
 * 24     4    length of the value
 *
 * A value is stored in the leaf if its record and slot take at most half of a page's content.
 * Larger values have a run. The origin does not count, because the state hash depends on this
 * decision; so the very largest records need a leaf each.
 *
 * The content of an OVERFLOW RUN is the value. A PLAIN RUN has no header: it consists of the value and
 * zeros up to the end of its last page, so that a value of 4096 bytes takes one page instead of two.
 * The reference contains all that is necessary to check it. Only files of format version 2 or
 * later have plain runs; older runs remain as they are. The content of a FREE-MAP RUN is a bitmap with one
 * bit for each page of the file (1: the trees of this transaction do not reach the page).
 *
 * META PAGE, after the header
 * OFFSET SIZE FIELD
 * 32     8    magic "CONUREDB"
 * 40     4    format version: 1, 2 with plain runs and skipped bytes, 3 also with a memtable,
 *             4 also with origins, 5 also with authors in the history
 * 44     4    page size (4096)
 * 48     8    number of the root page
 * 56     8    transaction that wrote the root page
 * 64     8    number of pages in the file, used or free
 * 72     8    number of keys
 * 80     8    applied index
 * 88     8    term of that entry
 * 96     16   state hash (state_hash.h)
 * 112    8    number of the free map's first page; 0: no page is free
 * 120    8    transaction that wrote the free map
 * 128    16   store id: random, chosen when the file was created
 * 144    4    depth of the tree; 1: the root is a leaf
 * 148    4    length of the configuration, at most 3840
 * 152    3896 configuration: the members of the cluster, as raftd encodes them
 * 4048   8    number of the system tree's root page; 0: there are no system records
 * 4056   8    transaction that wrote that page
 * 4064   4    depth of the system tree
 * 4068   8    number of the history tree's root page; 0: there is no history
 * 4076   8    transaction that wrote that page
 * 4084   4    depth of the history tree
 *
 * The last 8 bytes of each 512-byte sector of a meta page (offsets 504, 1016, ... 4088) contain the
 * transaction again; the configuration continues after them. A disk may write only some sectors of
 * a page when the power fails. Because no transaction number is used twice, sectors of two attempts
 * never form a valid page. */
#pragma once

#include "common/crc32c.h"
#include "common/limits.h"
#include "common/wire.h"

#include <stdbool.h>
#include <stdint.h>

constexpr unsigned CACHE_LINE_BYTES = 64; /* of the processor */

#define PAGE_BYTES 4096u
#define PAGE_FORMAT_VERSION 5u /* the newest one */
#define PAGE_FORMAT_PLAIN_RUNS 2u
#define PAGE_FORMAT_MEMTABLE 3u
#define PAGE_FORMAT_ORIGINS 4u
#define PAGE_FORMAT_AUTHORS 5u
/* Only the name of an author has such a key in the history tree (history/change_block.h). */
#define AUTHOR_KEY_BYTES 16u
#define PAGE_HEADER_BYTES 32u
#define PAGE_CONTENT_BYTES (PAGE_BYTES - PAGE_HEADER_BYTES)
#define PAGE_METAS 2u
#define PAGE_MAGIC "CONUREDB"

enum page_type {
    PAGE_META = 1,
    PAGE_BRANCH = 2,
    PAGE_LEAF = 3,
    PAGE_OVERFLOW = 4,
    PAGE_FREE_MAP = 5
};

#define BRANCH_RECORD_BYTES 18u
#define LEAF_RECORD_BYTES 12u
#define LEAF_OVERFLOW 0x8000u
#define LEAF_PLAIN_RUN 0x4000u
#define LEAF_ORIGIN 0x2000u
#define LEAF_RUN_FLAGS (LEAF_OVERFLOW | LEAF_PLAIN_RUN)
#define LEAF_FLAGS (LEAF_RUN_FLAGS | LEAF_ORIGIN)
#define OVERFLOW_REFERENCE_BYTES 28u
#define SLOT_BYTES 6u
#define RECORD_BYTES_MAX (PAGE_CONTENT_BYTES / 2 - SLOT_BYTES) /* without the origin */

_Static_assert(LIMIT_STORED_KEY_BYTES_MAX < LEAF_ORIGIN, "a key's length leaves the flags free");
_Static_assert(PAGE_CONTENT_BYTES + PAGE_HEADER_BYTES == PAGE_BYTES,
               "header and content fill the page");
_Static_assert(BRANCH_RECORD_BYTES + LIMIT_STORED_KEY_BYTES_MAX <= RECORD_BYTES_MAX,
               "two separators fit a branch");
_Static_assert(LEAF_RECORD_BYTES + LIMIT_STORED_KEY_BYTES_MAX + OVERFLOW_REFERENCE_BYTES <=
                   RECORD_BYTES_MAX,
               "two records of the longest key fit a leaf");

/* How a parent refers to a page or run. Both numbers must match those in the page. Number 0 means
 * none, because page 0 is a meta page. */
struct page_ref {
    uint64_t number;
    uint64_t transaction;
};

static inline enum page_type page_type(const uint8_t *page)
{
    return (enum page_type)page[4];
}

static inline uint64_t page_number(const uint8_t *page)
{
    return wire_load_u64(page + 8);
}

static inline uint64_t page_transaction(const uint8_t *page)
{
    return wire_load_u64(page + 16);
}

/* The number of pages in the run that begins with this page; 1 for a branch or leaf. */
static inline uint32_t page_run(const uint8_t *page)
{
    uint32_t run = wire_load_u32(page + 28);
    return run ? run : 1;
}

static inline uint32_t page_run_of_bytes(uint64_t payload_bytes)
{
    return (uint32_t)((payload_bytes + PAGE_HEADER_BYTES + PAGE_BYTES - 1) / PAGE_BYTES);
}

static inline uint32_t page_plain_run_of_bytes(uint64_t payload_bytes)
{
    return (uint32_t)((payload_bytes + PAGE_BYTES - 1) / PAGE_BYTES);
}

/* Clears and fills the header, but not the content. `run` is 0 for a single page. */
void page_begin(uint8_t *page, enum page_type type, uint64_t number, uint64_t transaction,
                uint32_t run);
/* Writes the checksum of `pages` pages. This must be the last change before the page is written. */
void page_seal(uint8_t *page, uint32_t pages);
bool page_is_sealed(const uint8_t *page, uint32_t pages);
