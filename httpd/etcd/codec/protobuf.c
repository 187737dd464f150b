#include "httpd/etcd/codec/protobuf.h"

#include "common/utf8.h"
#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/protobuf_field.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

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

/* ---- encoding ---- */

void protobuf_encode_sized(const struct schema *schema, const void *message, size_t bytes,
                           struct buffer *into)
{
    uint8_t *end = schema->protobuf_put(buffer_extend(into, bytes), message);
    assert(end == into->bytes + into->length);
}

void protobuf_encode(const struct schema *schema, const void *message, struct buffer *into)
{
    protobuf_encode_sized(schema, message, schema->protobuf_bytes(message), into);
}

void protobuf_put_member(const struct field *field, const void *message, struct buffer *into)
{
    size_t bytes = protobuf_field_bytes(field, message);
    if (bytes)
        (void)protobuf_put_field(buffer_extend(into, bytes), field, message);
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
