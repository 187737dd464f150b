#include "storaged/history/change_block.h"

#include <endian.h>
#include <errno.h>

#define KIND_MASK 7u
#define VALUE_SHIFT 3u
#define HAS_TIME 32u
#define STEP_SHIFT 6u
#define STEP_FOLLOWS 3u
#define AUTHOR_MARK 0x0200u

struct change_key change_key_of(uint64_t revision, uint32_t ordinal)
{
    struct change_key key = {{0}};
    wire_store_u64(key.bytes, htobe64(revision));
    wire_store_u32(key.bytes + 8, htobe32(ordinal));
    return key;
}

struct bytes change_blocks_begin(void)
{
    static const uint8_t first_revision[8] = {[7] = 1};
    return (struct bytes){first_revision, sizeof(first_revision)};
}

struct change_place change_place_of(const uint8_t *key)
{
    return (struct change_place){.revision = be64toh(wire_load_u64(key)),
                                 .ordinal = be32toh(wire_load_u32(key + 8)) - 1};
}

static enum change_value value_kind(const struct buffer *block, const struct change_place *place,
                                    const struct change *change)
{
    const struct bytes *value = &change->old_value;
    if (!change->old_revision)
        return CHANGE_NO_VALUE;
    if (value->length && !value->bytes)
        return CHANGE_VALUE_APART;
    return value->length && value->length == place->value_bytes &&
                   !memcmp(value->bytes, block->bytes + place->value_at, value->length)
               ? CHANGE_SAME_VALUE
               : CHANGE_VALUE_FOLLOWS;
}

/* The kinds are 1, 2 and 4. With a lineage, the byte contains 7 minus the kind. */
static uint8_t byte_of_kind(const struct change *change)
{
    return change->old_lineage.version ? KIND_MASK - change->kind : change->kind;
}

static bool has_lineage(uint8_t byte)
{
    return byte == 3 || byte == 5 || byte == 6;
}

static void write_lineage(struct buffer *block, const struct change *change)
{
    if (!change->old_lineage.version)
        return;
    change_put_number(block, change->old_revision - change->old_lineage.created);
    change_put_number(block, change->old_lineage.version);
    change_put_number(block, change->old_lineage.lease);
}

static void write_author(struct buffer *block, const struct change *change)
{
    wire_put_u16(block, AUTHOR_MARK);
    wire_put_u16(block,
                 (uint16_t)(change->author_id ? change->revision - change->author_id + 1 : 0));
}

static void write_change(struct buffer *block, const struct change_place *place,
                         const struct change *change, enum change_value kind)
{
    uint64_t step = change->revision - place->revision;
    bool has_time = change->time_ms != place->time_ms;
    wire_put_u8(block,
                (uint8_t)(byte_of_kind(change) | kind << VALUE_SHIFT | (has_time ? HAS_TIME : 0) |
                          (step < STEP_FOLLOWS ? step : STEP_FOLLOWS) << STEP_SHIFT));
    if (step >= STEP_FOLLOWS)
        change_put_number(block, step);
    if (has_time)
        wire_put_u64(block, change->time_ms);
    change_put_number(block, change->key.length);
    wire_put_bytes(block, change->key.bytes, change->key.length);
    if (kind)
        change_put_number(block, change->revision - change->old_revision);
    if (kind && kind != CHANGE_SAME_VALUE)
        change_put_number(block, change->old_value.length);
    if (kind == CHANGE_VALUE_FOLLOWS)
        wire_put_bytes(block, change->old_value.bytes, change->old_value.length);
}

bool change_write(struct buffer *block, struct change_place *place, const struct change *change)
{
    enum change_value kind = value_kind(block, place, change);
    size_t length = block->length;
    size_t value_bytes = kind == CHANGE_VALUE_FOLLOWS ? change->old_value.length : 0;
    if (length + change->key.length + value_bytes > CHANGE_BLOCK_BYTES_MAX)
        return false;
    if (change->author_id != place->author_id)
        write_author(block, change);
    write_change(block, place, change, kind);
    size_t value_end = block->length;
    write_lineage(block, change);
    if (block->length > CHANGE_BLOCK_BYTES_MAX) {
        block->length = length;
        return false;
    }
    place->revision = change->revision;
    place->ordinal = change->ordinal;
    place->time_ms = change->time_ms;
    place->author_id = change->author_id;
    if (value_bytes) {
        place->value_at = value_end - value_bytes;
        place->value_bytes = value_bytes;
    }
    return true;
}

static void read_value(struct bytes block, struct wire_reader *reader, enum change_value kind,
                       struct change_place *place, struct change *change)
{
    struct bytes *value = &change->old_value;
    change->old_revision = change->revision - change_get_number(reader);
    if (kind == CHANGE_SAME_VALUE) {
        *value = (struct bytes){block.bytes + place->value_at, place->value_bytes};
        return;
    }
    value->length = change_get_number(reader);
    if (kind == CHANGE_VALUE_APART)
        return;
    value->bytes = wire_get_bytes(reader, value->length);
    if (value->bytes && value->length) {
        place->value_at = (size_t)(value->bytes - block.bytes);
        place->value_bytes = value->length;
    }
}

static void read_lineage(struct wire_reader *reader, struct change *change)
{
    struct lineage *lineage = &change->old_lineage;
    lineage->created = change->old_revision - change_get_number(reader);
    lineage->version = change_get_number(reader);
    lineage->lease = change_get_number(reader);
    if (lineage->created > change->old_revision || !lineage->version)
        reader->failed = true;
}

int change_read(struct bytes block, size_t *at, struct change_place *place,
                struct change *ret_change)
{
    if (*at == block.length)
        return 1;
    if (*at > block.length)
        return -EBADMSG;
    struct wire_reader reader = wire_reader_of(block.bytes + *at, block.length - *at);
    bool has_author = reader.left > 2 && wire_load_u16(reader.at) == AUTHOR_MARK;
    uint64_t author_age = has_author && wire_get_bytes(&reader, 2) ? wire_get_u16(&reader) : 0;
    uint8_t flags = wire_get_u8(&reader);
    enum change_value kind = flags >> VALUE_SHIFT & 3u;
    uint64_t step = flags >> STEP_SHIFT;
    if (step == STEP_FOLLOWS)
        step = change_get_number(&reader);
    if (flags & HAS_TIME)
        place->time_ms = wire_get_u64(&reader);
    place->ordinal = step ? 1 : place->ordinal + 1;
    place->revision += step;
    if (has_author)
        place->author_id = author_age ? place->revision + 1 - author_age : 0;
    uint8_t what = flags & KIND_MASK;
    *ret_change = (struct change){.revision = place->revision,
                                  .ordinal = place->ordinal,
                                  .kind = has_lineage(what) ? KIND_MASK - what : what,
                                  .time_ms = place->time_ms,
                                  .author_id = place->author_id};
    ret_change->key.length = change_get_number(&reader);
    ret_change->key.bytes = wire_get_bytes(&reader, ret_change->key.length);
    if (kind)
        read_value(block, &reader, kind, place, ret_change);
    if (has_lineage(what))
        read_lineage(&reader, ret_change);
    if (reader.failed || !ret_change->key.length || ret_change->key.length > LIMIT_KEY_BYTES_CAP)
        return -EBADMSG;
    *at = block.length - reader.left;
    return 0;
}
