/* Writes one field in protobuf's binary format. The size of a message is in front of it, so it is
 * calculated first. The functions are inline, so that the compiler can turn a schema into straight code
 * (SCHEMA in messages.c). */
#pragma once

#include "httpd/etcd/codec/fields.h"

/* The lowest three bits of a tag. Groups (3 and 4) have been out of use for longer than etcd exists. */
enum wire_type { WIRE_VARINT = 0, WIRE_FIXED64 = 1, WIRE_BYTES = 2, WIRE_FIXED32 = 5 };

ALWAYS_INLINE enum wire_type wire_type_of(const struct field *field)
{
    return field->kind >= FIELD_BYTES ? WIRE_BYTES : WIRE_VARINT;
}

ALWAYS_INLINE size_t varint_bytes(uint64_t number)
{
    return (unsigned)(63 - __builtin_clzll(number | 1)) / 7 + 1;
}

/* Without the tag, and without the length of bytes, texts and messages. */
ALWAYS_INLINE size_t content_bytes(const struct field *field, const void *value)
{
    if (field->kind == FIELD_MESSAGE)
        return field->message->protobuf_bytes(value);
    if (field->kind >= FIELD_BYTES)
        return ((const struct bytes *)value)->length;
    return varint_bytes(field_load(field, value));
}

ALWAYS_INLINE size_t value_bytes(const struct field *field, const void *value)
{
    size_t content = content_bytes(field, value);
    size_t length = wire_type_of(field) == WIRE_BYTES ? varint_bytes(content) : 0;
    return varint_bytes(field->number << 3) + length + content;
}

ALWAYS_INLINE size_t protobuf_field_bytes(const struct field *field, const void *message)
{
    struct field_values values = field_values(field, message);
    size_t bytes = 0;
    for (; values.count > 0; values.count--, values.at += field->size)
        bytes += value_bytes(field, values.at);
    return bytes;
}

ALWAYS_INLINE uint8_t *put_varint(uint8_t *at, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        *at++ = (uint8_t)(number | 0x80);
    *at++ = (uint8_t)number;
    return at;
}

/* `content` is the result of content_bytes. */
ALWAYS_INLINE uint8_t *put_value(uint8_t *at, const struct field *field, const void *value,
                                 size_t content)
{
    const struct bytes *bytes = value;
    at = put_varint(at, field->number << 3 | wire_type_of(field));
    if (wire_type_of(field) == WIRE_VARINT)
        return put_varint(at, field_load(field, value));
    at = put_varint(at, content);
    if (field->kind == FIELD_MESSAGE)
        return field->message->protobuf_put(at, value);
    if (content)
        memcpy(at, bytes->bytes, content);
    return at + content;
}

ALWAYS_INLINE uint8_t *protobuf_put_field(uint8_t *at, const struct field *field,
                                          const void *message)
{
    struct field_values values = field_values(field, message);
    for (; values.count > 0; values.count--, values.at += field->size)
        at = put_value(at, field, values.at, content_bytes(field, values.at));
    return at;
}
