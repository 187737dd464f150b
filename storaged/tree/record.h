/* The format of a leaf record: key, revision, origin, and the value or a reference to its overflow
 * run (page.h). Owner: storaged. */
#pragma once

#include "storaged/tree/node.h"
#include "storaged/tree/origin.h"

struct tree_record {
    struct bytes key;
    uint64_t revision;
    struct origin origin; /* only keys can have one (store/lineage.h) */
    uint64_t value_hash;  /* of an overflow value; 0 for an inline one */
    bool is_overflow;
    bool is_plain;       /* its run has no header (page.h) */
    struct page_ref run; /* for tree_put: an overflow value that is already in the file */
    struct bytes value;  /* valid as long as the page that contains it (pager_read) */
};

/* Describes the record as it will be stored. Whether a value overflows depends only on its size, so
 * it is the same on every node. */
struct tree_record record_of(struct bytes key, uint64_t revision, struct bytes value);

static inline const uint8_t *record_after_key(const uint8_t *at)
{
    return at + LEAF_RECORD_BYTES + (wire_load_u16(at) & ~LEAF_FLAGS);
}

/* The value, or the overflow reference. */
static inline const uint8_t *record_payload(const uint8_t *at)
{
    const uint8_t *after_key = record_after_key(at);
    return wire_load_u16(at) & LEAF_ORIGIN ? after_key + origin_bytes_at(after_key) : after_key;
}

/* The overflow run that the record refers to. */
static inline struct page_ref record_run(const uint8_t *at)
{
    const uint8_t *reference = record_payload(at);
    return (struct page_ref){wire_load_u64(reference), wire_load_u64(reference + 8)};
}

static inline void record_set_run(uint8_t *at, struct page_ref run, bool is_plain)
{
    uint8_t *reference = at + (record_payload(at) - at);
    unsigned kept = wire_load_u16(at) & ~LEAF_RUN_FLAGS;
    wire_store_u16(at, (uint16_t)(kept | LEAF_OVERFLOW | (is_plain ? LEAF_PLAIN_RUN : 0)));
    wire_store_u64(reference, run.number);
    wire_store_u64(reference + 8, run.transaction);
}

/* Decodes a record in a page. Of an overflow value, only the length is known (value.bytes is
 * NULL). */
static inline void record_decode(const uint8_t *at, struct tree_record *record)
{
    const uint8_t *after_key = record_after_key(at), *payload = record_payload(at);
    *record = (struct tree_record){
        .key = {at + LEAF_RECORD_BYTES, (size_t)(after_key - at) - LEAF_RECORD_BYTES},
        .revision = wire_load_u64(at + 4),
        .is_overflow = wire_load_u16(at) & LEAF_OVERFLOW,
        .is_plain = wire_load_u16(at) & LEAF_PLAIN_RUN,
        .value = {payload, wire_load_u16(at + 2) - (size_t)(payload - after_key)},
    };
    if (payload != after_key)
        record->origin = origin_decode(after_key);
    if (record->is_overflow) {
        record->value_hash = wire_load_u64(payload + 16);
        record->value = (struct bytes){NULL, wire_load_u32(payload + 24)};
    }
}

/* The length of the run of an overflow value. */
static inline uint32_t record_run_pages(const struct tree_record *record)
{
    return record->is_plain ? page_plain_run_of_bytes(record->value.length)
                            : page_run_of_bytes(record->value.length);
}

/* The size of the record in a leaf. */
static inline size_t record_bytes(const struct tree_record *record)
{
    size_t value_bytes = record->is_overflow ? OVERFLOW_REFERENCE_BYTES : record->value.length;
    return LEAF_RECORD_BYTES + record->key.length + origin_bytes(record->origin) + value_bytes;
}

/* Writes record_bytes bytes to `at`. `run` contains an overflow value and is ignored otherwise. */
void record_write(uint8_t *at, const struct tree_record *record, struct page_ref run);

bool record_value_overflows(size_t key_bytes, size_t value_bytes);
/* XXH3-64 of an overflow value. */
uint64_t record_value_hash(struct bytes value);
/* The same, only for processors that have these instructions. */
uint64_t record_value_hash_avx2(struct bytes value);
