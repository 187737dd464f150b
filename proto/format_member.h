/* Writes and reads one member of a format (format.h). The functions are inline, so that the compiler
 * can turn a table into straight code (UNROLL_MEMBERS in format_table.h). */
#pragma once

#include "common/inline.h"
#include "proto/format.h"

ALWAYS_INLINE size_t member_length_of(const struct format_member *member, const char *value)
{
    size_t length;
    memcpy(&length, value + member->length_offset, sizeof(length));
    return length;
}

ALWAYS_INLINE const void *member_pointer_of(const struct format_member *member, const char *value)
{
    const void *pointer;
    memcpy(&pointer, value + member->offset, sizeof(pointer));
    return pointer;
}

/* With a constant size, the compiler replaces memcpy by a single instruction. */
ALWAYS_INLINE void member_copy_number(void *into, const void *from, size_t bytes)
{
    if (bytes == sizeof(uint64_t))
        memcpy(into, from, sizeof(uint64_t));
    else if (bytes == sizeof(uint32_t))
        memcpy(into, from, sizeof(uint32_t));
    else if (bytes == sizeof(uint16_t))
        memcpy(into, from, sizeof(uint16_t));
    else
        memcpy(into, from, 1);
}

/* What follows the length, if the member has one. Not for tags and numbers. */
ALWAYS_INLINE struct bytes member_content_of(const struct format_member *member, const char *value)
{
    const char *at = value + member->offset;
    if (member->kind == FORMAT_TEXT)
        return bytes_of_text(at);
    if (member->kind == FORMAT_BYTES || member->kind == FORMAT_SINCE)
        return (struct bytes){(const uint8_t *)at, member->bytes};
    return (struct bytes){member->kind == FORMAT_COPY ? at : member_pointer_of(member, value),
                          member_length_of(member, value)};
}

ALWAYS_INLINE void member_put(struct buffer *into, const struct format_member *member,
                              const char *value)
{
    enum format_kind kind = member->kind;
    if (kind == FORMAT_TAG) {
        *buffer_extend(into, 1) = (uint8_t)member->min;
    } else if (kind == FORMAT_NUMBER) { /* little-endian (wire.h) */
        member_copy_number(buffer_extend(into, member->bytes), value + member->offset,
                           member->bytes);
    } else {
        struct bytes content = member_content_of(member, value);
        if (kind == FORMAT_TEXT || kind == FORMAT_BLOB || kind == FORMAT_COPY)
            wire_store_u32(buffer_extend(into, sizeof(uint32_t)), (uint32_t)content.length);
        uint8_t *at = content.length ? buffer_extend(into, content.length) : NULL;
        if (at && content.bytes != format_gap)
            memcpy(at, content.bytes, content.length);
    }
}

ALWAYS_INLINE bool member_get_number(struct wire_reader *reader, const struct format_member *member,
                                     char *into)
{
    uint64_t number = 0;
    const uint8_t *bytes = wire_get_bytes(reader, member->bytes);
    if (!bytes)
        return false;
    member_copy_number(&number, bytes, member->bytes);
    if (number < member->min || number > member->max)
        return false;
    member_copy_number(into, &number, member->size);
    return true;
}

ALWAYS_INLINE bool member_get_text(struct wire_reader *reader, const struct format_member *member,
                                   char *into)
{
    wire_get_text(reader, into, member->size);
    return !reader->failed && (!member->min || into[0]);
}

/* Stores the length, and either a pointer or the bytes. */
ALWAYS_INLINE bool member_get_blob(struct wire_reader *reader, const struct format_member *member,
                                   char *value)
{
    size_t length = reader->left;
    if (member->kind != FORMAT_REST) {
        const uint8_t *prefix = wire_get_bytes(reader, sizeof(uint32_t));
        if (!prefix || wire_load_u32(prefix) > member->max)
            return false;
        length = wire_load_u32(prefix);
    }
    const uint8_t *bytes = wire_get_bytes(reader, length);
    if (!bytes || length < member->min)
        return false;
    memcpy(value + member->length_offset, &length, sizeof(length));
    if (member->kind == FORMAT_COPY)
        memcpy(value + member->offset, bytes, length);
    else
        memcpy(value + member->offset, &bytes, sizeof(bytes));
    return true;
}

ALWAYS_INLINE bool member_get(struct wire_reader *reader, const struct format_member *member,
                              char *value)
{
    char *into = value + member->offset;
    switch (member->kind) {
    case FORMAT_TAG:
        return wire_get_u8(reader) == member->min && !reader->failed;
    case FORMAT_NUMBER:
        return member_get_number(reader, member, into);
    case FORMAT_TEXT:
        return member_get_text(reader, member, into);
    case FORMAT_BYTES: {
        const uint8_t *bytes = wire_get_bytes(reader, member->bytes);
        if (bytes)
            memcpy(into, bytes, member->bytes);
        return bytes != NULL;
    }
    case FORMAT_BLOB:
    case FORMAT_COPY:
    case FORMAT_REST:
        return member_get_blob(reader, member, value);
    case FORMAT_SINCE:
        return true;
    }
    return false;
}
