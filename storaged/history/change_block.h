/* How the history is stored: changes are collected in blocks, and each block is a record of the
 * history tree. A large replaced value is a record of its own. Owner: storaged.
 *
 * KEY of a block, and of a value with one more byte, which is 0. The numbers are big-endian, so that
 * the records are in the order of the changes, and a value comes after the block of its change. The
 * key of a last record with 12 times 0xff means that the history is incomplete and being deleted.
 * OFFSET SIZE FIELD
 * 0      8    revision
 * 8      4    ordinal. The block begins with this change or a later one
 *
 * A CLOCK record has the key of its block with one more byte, which is 1. Its value is the time of an
 * ENTRY_CLOCK that no change had followed when the block was written. After a restart, the next change
 * gets that time. Readers of changes skip the record like a value.
 *
 * KEY of the name of an author (authors.h), which is the value of the record. Names precede all blocks.
 * The first one makes the format version of the file PAGE_FORMAT_AUTHORS
 * OFFSET SIZE FIELD
 * 0      8    zero
 * 8      8    id
 *
 * BLOCK, the value of the record. Its revision is that of its last change
 * OFFSET SIZE FIELD
 * 0      8    size of all records that were written before this block, also of deleted ones
 * 8      -    changes
 *
 * AUTHOR. It precedes a change whose author differs from that of the change before. At the beginning of
 * a block there is none. It has the shape of a change without a kind, with a key of two bytes
 * OFFSET SIZE FIELD
 * 0      1    0
 * 1      1    2
 * 2      2    1 + by how much the id is older than the change; 0: it has no author
 *
 * CHANGE. A number of variable size has seven bits in each byte, the lowest first. Bit 7 is set in
 * all bytes but the last
 * OFFSET SIZE FIELD
 * 0      1    bits 0 to 2: kind (enum watch_kind), or 7 minus the kind if the lineage of the
 *             replaced record follows; 3 and 4: the replaced value (enum
 *             change_value); 5: the time follows; 6 and 7: difference to the revision of the
 *             change before, or to that in the key of the block; 3: the difference follows
 * -      -    difference, if it is at least 3
 * -      8    time in ms since 1970, if it differs from the change before
 * -      -    length of the key
 * -      -    key
 * -      -    if the key existed: by how much the replaced record is older than the change
 * -      -    length of the replaced value, except with CHANGE_SAME_VALUE
 * -      -    replaced value, only with CHANGE_VALUE_FOLLOWS
 *
 * LINEAGE of the replaced record. Three numbers of variable size, only if it had a lease or
 * storaged counts the writes of each key (store/lineage.h)
 * -      -    by how much the replaced record is newer than the key
 * -      -    version
 * -      -    id of the lease, or 0 */
#pragma once

#include "common/buffer.h"
#include "common/limits.h"
#include "common/wire.h"
#include "proto/reads/lineage.h"
#include "storaged/tree/record.h"

/* Many clients write the same value again and again, for example to renew a key that expires. */
enum change_value {
    CHANGE_NO_VALUE = 0, /* the key did not exist */
    CHANGE_VALUE_FOLLOWS = 1,
    CHANGE_VALUE_APART = 2, /* it is a record of its own */
    CHANGE_SAME_VALUE = 3,  /* as the last one that follows a change in this block */
};

struct change {
    uint64_t revision;
    uint32_t ordinal; /* position among the changes of this entry, from 1 */
    uint8_t kind;     /* enum watch_kind */
    uint16_t author_bytes;
    uint64_t time_ms; /* since 1970, when the leader added the entry to its log; 0: unknown */
    struct bytes key;
    uint64_t old_revision; /* of the replaced record; 0: the key did not exist */
    /* The bytes are NULL if the value is a record of its own, until change_cursor_load. */
    struct bytes old_value;
    /* Of the replaced record. version 0: there was none, or it had no lease and storaged does not
     * count (store/lineage.h). */
    struct lineage old_lineage;
    uint64_t lease; /* of the new record, only while the change is being applied; 0: none */
    /* Of the entry (proto/author.h). 0 or NULL: there is none. */
    union {
        uint64_t author_id;    /* in a block (authors.h) */
        const uint8_t *author; /* anywhere else; it has `author_bytes` */
    };
};

/* All changes before this revision were written by this time, even those that a fast clock has dated
 * later. Zeros: nothing is known. */
struct time_bound {
    uint64_t revision, time_ms;
};

/* 0: unknown. */
static inline uint64_t change_written_by(const struct change *change, struct time_bound bound)
{
    bool is_later = change->revision < bound.revision && change->time_ms > bound.time_ms;
    return is_later ? bound.time_ms : change->time_ms;
}

static inline void change_set_author(struct change *change, struct bytes name)
{
    change->author = name.bytes;
    change->author_bytes = (uint16_t)name.length;
}

#define CHANGE_KEY_BYTES 12u
#define CHANGE_VALUE_KEY_BYTES (CHANGE_KEY_BYTES + 1)
#define CHANGE_KEY_CLOCK 1u /* the last byte */
/* Two blocks fill a leaf. */
#define CHANGE_BLOCK_BYTES_MAX (RECORD_BYTES_MAX - LEAF_RECORD_BYTES - CHANGE_KEY_BYTES)
#define CHANGE_BLOCK_HEADER_BYTES 8u
/* A snapshot of etcd has the changes of its compacted revision, but not the records that they replaced. So
 * its first block begins with this ordinal, which makes that revision incomplete. No other block that has
 * nothing before it begins within a revision. */
#define CHANGE_ORDINAL_COMPACTED 2u
/* An erasure leaves the changes of its revision in that form too, and adds this bit to their ordinals. */
#define CHANGE_ORDINAL_ERASED (1u << 31)

_Static_assert(CHANGE_BLOCK_HEADER_BYTES + LIMIT_KEY_BYTES_CAP + 96 < CHANGE_BLOCK_BYTES_MAX,
               "a change without the replaced value fits a block");

static inline bool change_is_block(const struct tree_record *record)
{
    return record->key.length == CHANGE_KEY_BYTES &&
           record->value.length >= CHANGE_BLOCK_HEADER_BYTES;
}

/* The last change that was written to a block or read from it. */
struct change_place {
    uint64_t revision;
    uint32_t ordinal;
    uint64_t time_ms, author_id;
    size_t value_at, value_bytes; /* the last replaced value in the block; 0: there is none */
};

struct change_key {
    uint8_t bytes[CHANGE_VALUE_KEY_BYTES];
};
struct change_key change_key_of(uint64_t revision, uint32_t ordinal);
/* The lowest key that a block can have. */
struct bytes change_blocks_begin(void);
/* Before the first change of the block with this key. */
struct change_place change_place_of(const uint8_t *key);

/* Numbers of variable size. */
static inline void change_put_number(struct buffer *into, uint64_t number)
{
    for (; number > 0x7f; number >>= 7)
        wire_put_u8(into, (uint8_t)(number | 0x80));
    wire_put_u8(into, (uint8_t)number);
}

static inline uint64_t change_get_number(struct wire_reader *reader)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        const uint8_t *byte = wire_get_bytes(reader, 1);
        if (!byte)
            break;
        number |= (uint64_t)(*byte & 0x7f) << shift;
        if (!(*byte & 0x80))
            return number;
    }
    reader->failed = true;
    return 0;
}

/* Appends the change, whose revision and ordinal follow *place, and updates *place. Returns false if
 * the block would exceed CHANGE_BLOCK_BYTES_MAX; then nothing has changed. */
bool change_write(struct buffer *block, struct change_place *place, const struct change *change);
/* Reads the change at *at, which is CHANGE_BLOCK_HEADER_BYTES at first. Returns 0, 1 if the block has
 * no more changes, or -EBADMSG if the block is not valid. */
int change_read(struct bytes block, size_t *at, struct change_place *place,
                struct change *ret_change);
