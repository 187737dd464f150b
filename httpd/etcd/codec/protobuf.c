#include "httpd/etcd/codec/protobuf.h"

#include "common/text.h"
#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/fields.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

/* The lowest three bits of a tag. Groups (3 and 4) have been out of use for longer than etcd exists. */
enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

static enum wire_type wire_type_of(const struct field *field)
{
    return field->kind >= FIELD_BYTES ? WIRE_BYTES : WIRE_VARINT;
}

/* ---- decoding ---- */

struct reader {
    const uint8_t *at, *end;
};

/* A varint has seven bits in each byte, the lowest ones first. */
static bool get_varint(struct reader *reader, uint64_t *ret_number)
{
    uint64_t number = 0;
    for (unsigned shift = 0; shift < 64 && reader->at < reader->end; shift += 7) {
        uint8_t byte = *reader->at++;
        number |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *ret_number = number;
            return shift < 63 || byte <= 1;
        }
    }
    return false;
}

static bool get_bytes(struct reader *reader, struct bytes *ret_bytes)
{
    uint64_t length;
    if (!get_varint(reader, &length) || length > (size_t)(reader->end - reader->at))
        return false;
    *ret_bytes = (struct bytes){reader->at, (size_t)length};
    reader->at += length;
    return true;
}

static bool skip(struct reader *reader, uint64_t type)
{
    uint64_t number;
    struct bytes bytes;
    size_t fixed = type == WIRE_FIXED64 ? 8 : 4;
    if (type == WIRE_VARINT)
        return get_varint(reader, &number);
    if (type == WIRE_BYTES)
        return get_bytes(reader, &bytes);
    if ((type != WIRE_FIXED64 && type != WIRE_FIXED32) ||
        fixed > (size_t)(reader->end - reader->at))
        return false;
    reader->at += fixed;
    return true;
}

/* Most encoders write the fields in the order of the table, so the search begins after the last one. */
static const struct field *find(const struct schema *schema, const struct field *from,
                                uint64_t number)
{
    for (const struct field *field = from; field->number; field++)
        if (field->number == number)
            return field;
    for (const struct field *field = schema->fields; field < from; field++)
        if (field->number == number)
            return field;
    return NULL;
}

/* One message and where its fields are stored. */
struct decoding {
    const struct schema *schema;
    void *message;
    struct arena *arena;
    unsigned depth;
};

static int get_number(const struct decoding *decoding, const struct field *field,
                      struct reader *reader)
{
    uint64_t number;
    if (!get_varint(reader, &number))
        return -EPROTO;
    void *place = field_place(decoding->schema, field, decoding->message, decoding->arena);
    if (!place)
        return -EMSGSIZE;
    field_store(field, place, number);
    return 0;
}

/* The elements of a list of numbers may be together in one field. */
static int get_packed(const struct decoding *decoding, const struct field *field,
                      struct bytes packed)
{
    struct reader reader = {packed.bytes, packed.bytes + packed.length};
    int code = 0;
    while (!code && reader.at < reader.end)
        code = get_number(decoding, field, &reader);
    return code;
}

static int get_embedded(const struct decoding *decoding, const struct field *field,
                        struct bytes bytes)
{
    void *place = field_place(decoding->schema, field, decoding->message, decoding->arena);
    if (!place)
        return -EMSGSIZE;
    if (field->kind == FIELD_MESSAGE)
        return protobuf_decode(field->message, bytes.bytes, bytes.length, decoding->arena,
                               decoding->depth + 1, place);
    memcpy(place, &bytes, sizeof(bytes));
    return field->kind == FIELD_BYTES || utf8_is_valid(bytes.bytes, bytes.length) ? 0 : -EPROTO;
}

static int get_field(const struct decoding *decoding, const struct field *field, uint64_t type,
                     struct reader *reader)
{
    struct bytes bytes;
    if (!field)
        return skip(reader, type) ? 0 : -EPROTO;
    if (type == WIRE_VARINT && wire_type_of(field) == WIRE_VARINT)
        return get_number(decoding, field, reader);
    if (type != WIRE_BYTES || !get_bytes(reader, &bytes))
        return -EPROTO;
    if (wire_type_of(field) == WIRE_BYTES)
        return get_embedded(decoding, field, bytes);
    return field->is_list ? get_packed(decoding, field, bytes) : -EPROTO;
}

int protobuf_decode(const struct schema *schema, const uint8_t *bytes, size_t length,
                    struct arena *arena, unsigned depth, void *message)
{
    struct decoding decoding = {schema, message, arena, depth};
    struct reader reader = {bytes, bytes + length};
    const struct field *next = schema->fields;
    int code = depth < MESSAGE_DEPTH_MAX ? 0 : -EMSGSIZE;
    while (!code && reader.at < reader.end) {
        uint64_t tag;
        if (!get_varint(&reader, &tag) || tag < 8 || tag > UINT32_MAX)
            return -EPROTO;
        const struct field *field = find(schema, next, tag >> 3);
        code = get_field(&decoding, field, tag & 7, &reader);
        next = field ? field : next;
    }
    return code;
}

/* ---- encoding: the size of a message is in front of it, so it is calculated first ---- */

static size_t varint_bytes(uint64_t number)
{
    return (size_t)(63 - __builtin_clzll(number | 1)) / 7 + 1;
}

static size_t members_bytes(const struct field *field, const struct field *end,
                            const void *message);

/* Without the tag, and without the length of bytes, texts and messages. */
static inline size_t content_bytes(const struct field *field, const void *value)
{
    if (field->kind == FIELD_MESSAGE)
        return members_bytes(field->message->fields, NULL, value);
    if (field->kind >= FIELD_BYTES)
        return ((const struct bytes *)value)->length;
    return varint_bytes(field_load(field, value));
}

static size_t value_bytes(const struct field *field, const void *value)
{
    size_t content = content_bytes(field, value);
    size_t length = wire_type_of(field) == WIRE_BYTES ? varint_bytes(content) : 0;
    return varint_bytes(field->number << 3) + length + content;
}

static size_t members_bytes(const struct field *field, const struct field *end, const void *message)
{
    size_t bytes = 0;
    for (; field != end && field->number; field++) {
        struct field_values values = field_values(field, message);
        for (; values.count > 0; values.count--, values.at += field->size)
            bytes += value_bytes(field, values.at);
    }
    return bytes;
}

static uint8_t *put_varint(uint8_t *at, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        *at++ = (uint8_t)(number | 0x80);
    *at++ = (uint8_t)number;
    return at;
}

static uint8_t *put_members(uint8_t *at, const struct field *field, const struct field *end,
                            const void *message);

/* `content` is the result of content_bytes. */
static inline uint8_t *put_value(uint8_t *at, const struct field *field, const void *value,
                                 size_t content)
{
    const struct bytes *bytes = value;
    at = put_varint(at, field->number << 3 | wire_type_of(field));
    if (wire_type_of(field) == WIRE_VARINT)
        return put_varint(at, field_load(field, value));
    at = put_varint(at, content);
    if (field->kind == FIELD_MESSAGE)
        return put_members(at, field->message->fields, NULL, value);
    if (bytes->length)
        memcpy(at, bytes->bytes, bytes->length);
    return at + bytes->length;
}

static uint8_t *put_members(uint8_t *at, const struct field *field, const struct field *end,
                            const void *message)
{
    for (; field != end && field->number; field++) {
        struct field_values values = field_values(field, message);
        for (; values.count > 0; values.count--, values.at += field->size)
            at = put_value(at, field, values.at, content_bytes(field, values.at));
    }
    return at;
}

void protobuf_put_members(const struct field *field, const struct field *end, const void *message,
                          struct buffer *into)
{
    uint8_t *at = buffer_reserve(into, members_bytes(field, end, message));
    into->length = (size_t)(put_members(at, field, end, message) - into->bytes);
    assert(into->length <= into->capacity);
}

void protobuf_put_record(const struct field *list, const void *record, struct buffer *into)
{
    size_t content = content_bytes(list, record);
    uint8_t *at = buffer_reserve(into, PROTOBUF_PREFIX_BYTES_MAX + content);
    into->length = (size_t)(put_value(at, list, record, content) - into->bytes);
    assert(into->length <= into->capacity);
}

size_t protobuf_record_bytes(const struct field *list, const void *record)
{
    return value_bytes(list, record);
}

size_t protobuf_prefix(const struct field *field, uint64_t length,
                       uint8_t into[PROTOBUF_PREFIX_BYTES_MAX])
{
    return (size_t)(put_varint(put_varint(into, field->number << 3 | WIRE_BYTES), length) - into);
}
