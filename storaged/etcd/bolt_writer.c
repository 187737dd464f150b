#include "storaged/etcd/bolt_writer.h"

#include "proto/contracts/etcd_file.h"

#include <string.h>
#include <sys/param.h>

#define FREELIST_PAGE 2u
/* As in bbolt, a page grows until it has a few elements, so that little of it is padding. */
#define ELEMENTS_MIN 4u
#define LEAF_BYTES_SOFT (64u << 10)

/* ---- pages ---- */

/* Returns the zeroed page with its header, or NULL if there is no output. */
static uint8_t *add_page(struct bolt_writer *writer, enum bolt_page_type type, size_t bytes)
{
    size_t pages = howmany(bytes, BOLT_PAGE_BYTES), padded = pages * BOLT_PAGE_BYTES;
    writer->pages += pages;
    if (!writer->out)
        return NULL;
    uint8_t *page = memset(buffer_reserve(writer->out, padded), 0, padded);
    writer->out->length += padded;
    wire_store_u64(page, writer->pages - pages);
    wire_store_u16(page + 8, (uint16_t)type);
    wire_store_u32(page + 12, (uint32_t)pages - 1);
    return page;
}

static size_t count_of(const struct bolt_node *node)
{
    return node->elements.length / BOLT_ELEMENT_BYTES;
}

static size_t bytes_of(const struct bolt_node *node)
{
    return BOLT_HEADER_BYTES + node->elements.length + node->bytes.length;
}

/* Returns the number of the page. The node is empty afterwards, but its memory is unchanged. */
static uint64_t write_node(struct bolt_writer *writer, struct bolt_node *node, bool is_leaf)
{
    uint64_t number = writer->pages;
    size_t length = node->elements.length;
    uint8_t *page = add_page(writer, is_leaf ? BOLT_LEAF : BOLT_BRANCH, bytes_of(node));
    if (page && length) {
        uint8_t *elements = memcpy(page + BOLT_HEADER_BYTES, node->elements.bytes, length);
        memcpy(elements + length, node->bytes.bytes, node->bytes.length);
        wire_store_u16(page + 10, (uint16_t)count_of(node));
        for (size_t at = 0; at < length; at += BOLT_ELEMENT_BYTES) {
            uint8_t *distance = elements + at + (is_leaf ? 4 : 0);
            wire_store_u32(distance, wire_load_u32(distance) + (uint32_t)(length - at));
        }
    }
    node->elements.length = node->bytes.length = 0;
    return number;
}

static void add_to_leaf(struct bolt_node *leaf, uint32_t flags, struct bytes key,
                        struct bytes value)
{
    wire_put_u32(&leaf->elements, flags);
    wire_put_u32(&leaf->elements, (uint32_t)leaf->bytes.length);
    wire_put_u32(&leaf->elements, (uint32_t)key.length);
    wire_put_u32(&leaf->elements, (uint32_t)value.length);
    buffer_append(&leaf->bytes, key.bytes, key.length);
    uint8_t *space = buffer_reserve(&leaf->bytes, value.length);
    if (value.bytes)
        memcpy(space, value.bytes, value.length);
    leaf->bytes.length += value.length;
}

/* ---- one B+tree ---- */

static void move_to_parent(struct bolt_writer *writer, unsigned level)
{
    struct bolt_node *node = &writer->levels[level], *parent = node + 1;
    uint32_t key_bytes = wire_load_u32(node->elements.bytes + (level ? 4 : 8));
    wire_put_u32(&parent->elements, (uint32_t)parent->bytes.length);
    wire_put_u32(&parent->elements, key_bytes);
    buffer_append(&parent->bytes, node->bytes.bytes, key_bytes);
    wire_put_u64(&parent->elements, write_node(writer, node, !level));
}

/* The last child remains for the next branch. That gets at least one more, at the latest when the
 * bucket ends: bbolt panics when it deletes below a branch with a single child. */
static void split_branch(struct bolt_writer *writer, unsigned level)
{
    struct bolt_node *node = &writer->levels[level];
    node->elements.length -= BOLT_ELEMENT_BYTES;
    const uint8_t *last = node->elements.bytes + node->elements.length;
    node->bytes.length = wire_load_u32(last);
    move_to_parent(writer, level);
    node->bytes.length = wire_load_u32(last + 4);
    memmove(node->bytes.bytes, node->bytes.bytes + wire_load_u32(last), node->bytes.length);
    wire_put_u32(&node->elements, 0);
    buffer_append(&node->elements, last + 4, BOLT_ELEMENT_BYTES - 4);
}

void bolt_add(struct bolt_writer *writer, struct bytes key, struct bytes value)
{
    struct bolt_node *levels = writer->levels;
    size_t used = bytes_of(levels), more = BOLT_ELEMENT_BYTES + key.length + value.length;
    if (used + more > roundup(used, BOLT_PAGE_BYTES) &&
        (count_of(levels) >= ELEMENTS_MIN || used > LEAF_BYTES_SOFT))
        move_to_parent(writer, 0);
    for (unsigned i = 1;
         bytes_of(&levels[i]) > BOLT_PAGE_BYTES && count_of(&levels[i]) > ELEMENTS_MIN; i++)
        split_branch(writer, i);
    add_to_leaf(levels, 0, key, (struct bytes){writer->out ? value.bytes : NULL, value.length});
}

void bolt_end_bucket(struct bolt_writer *writer, const char *name)
{
    uint8_t bucket[BOLT_BUCKET_BYTES] = {0};
    unsigned level = 0;
    for (; count_of(&writer->levels[level + 1]); level++)
        move_to_parent(writer, level);
    wire_store_u64(bucket, write_node(writer, &writer->levels[level], !level));
    add_to_leaf(&writer->buckets, BOLT_IS_BUCKET,
                (struct bytes){(const uint8_t *)name, strlen(name)},
                (struct bytes){bucket, sizeof(bucket)});
}

/* ---- the file ---- */

void bolt_begin(struct bolt_writer *writer, struct buffer *out)
{
    uint64_t pages = writer->pages;
    writer->out = out;
    writer->pages = 0;
    for (unsigned transaction = 0; transaction <= BOLT_FIRST_TRANSACTION; transaction++) {
        uint8_t *meta = add_page(writer, BOLT_META, BOLT_META_BYTES);
        if (!meta)
            continue;
        wire_store_u32(meta + BOLT_META_MAGIC, ETCD_FILE_MAGIC);
        wire_store_u32(meta + BOLT_META_VERSION, BOLT_VERSION);
        wire_store_u32(meta + BOLT_META_PAGE_BYTES, BOLT_PAGE_BYTES);
        wire_store_u64(meta + BOLT_META_ROOT, pages - 1);
        wire_store_u64(meta + BOLT_META_FREELIST, FREELIST_PAGE);
        wire_store_u64(meta + BOLT_META_PAGES, pages);
        wire_store_u64(meta + BOLT_META_TRANSACTION, transaction);
        wire_store_u64(meta + BOLT_META_CHECKSUM, bolt_meta_checksum(meta));
    }
    (void)add_page(writer, BOLT_FREELIST, BOLT_HEADER_BYTES);
}

void bolt_end(struct bolt_writer *writer)
{
    (void)write_node(writer, &writer->buckets, true);
}

static void free_node(struct bolt_node *node)
{
    buffer_free(&node->elements);
    buffer_free(&node->bytes);
}

void bolt_writer_free(struct bolt_writer *writer)
{
    for (unsigned i = 0; i < BOLT_DEPTH_MAX; i++)
        free_node(&writer->levels[i]);
    free_node(&writer->buckets);
}
