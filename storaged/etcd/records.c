#include "storaged/etcd/records.h"

enum wire_type { VARINT = 0, DELIMITED = 2 };

uint64_t records_load_number(const uint8_t *at)
{
    return __builtin_bswap64(wire_load_u64(at));
}

void records_store_number(uint8_t *at, uint64_t number)
{
    wire_store_u64(at, __builtin_bswap64(number));
}

static inline bool get_varint(struct wire_reader *reader, uint64_t *ret_number)
{
    *ret_number = 0;
    for (unsigned shift = 0; shift < 64 && reader->left; shift += 7) {
        uint64_t byte = *reader->at++;
        reader->left--;
        *ret_number |= (byte & 0x7f) << shift;
        if (byte < 0x80)
            return true;
    }
    return false;
}

static void put_varint(struct buffer *into, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        wire_put_u8(into, (uint8_t)(number | 0x80));
    wire_put_u8(into, (uint8_t)number);
}

uint64_t records_next_field(struct wire_reader *reader, struct field_value *ret_value)
{
    uint64_t tag, number;
    if (!get_varint(reader, &tag) || !get_varint(reader, &number))
        return 0;
    if ((tag & 7) == VARINT)
        *ret_value = (struct field_value){.number = number};
    else if ((tag & 7) == DELIMITED && number <= reader->left)
        *ret_value = (struct field_value){.bytes = {wire_get_bytes(reader, number), number}};
    else
        return 0;
    return tag >> 3;
}

bool records_decode(struct bytes message, struct field_value fields[FIELDS_COUNT])
{
    struct wire_reader reader = wire_reader_of(message.bytes, message.length);
    memset(fields, 0, FIELDS_COUNT * sizeof(*fields));
    while (reader.left) {
        struct field_value value;
        uint64_t field = records_next_field(&reader, &value);
        if (!field)
            return false;
        if (field < FIELDS_COUNT)
            fields[field] = value;
    }
    return true;
}

void records_put_bytes(struct buffer *into, unsigned field, struct bytes bytes)
{
    put_varint(into, field << 3 | DELIMITED);
    put_varint(into, bytes.length);
    uint8_t *space = buffer_reserve(into, bytes.length);
    if (bytes.bytes)
        memcpy(space, bytes.bytes, bytes.length);
    into->length += bytes.length;
}

void records_encode(struct buffer *into, const struct field_value fields[FIELDS_COUNT])
{
    into->length = 0;
    for (unsigned field = 1; field < FIELDS_COUNT; field++) {
        if (fields[field].bytes.length) {
            records_put_bytes(into, field, fields[field].bytes);
        } else if (fields[field].number) {
            put_varint(into, field << 3 | VARINT);
            put_varint(into, fields[field].number);
        }
    }
}
