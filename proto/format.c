#include "proto/format.h"

#include "proto/format_table.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

const struct format empty_format = {0, NO_MEMBERS};

/* ---- members ---- */

static size_t length_of(const struct format_member *member, const char *value)
{
    size_t length;
    memcpy(&length, value + member->length_offset, sizeof(length));
    return length;
}

static const void *pointer_of(const struct format_member *member, const char *value)
{
    const void *pointer;
    memcpy(&pointer, value + member->offset, sizeof(pointer));
    return pointer;
}

/* With a constant size, the compiler replaces memcpy by a single instruction. */
static inline void copy_number(void *into, const void *from, size_t bytes)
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

/* Appends `bytes` undefined bytes. Lists have thousands of members, so the usual case is inline. */
static inline uint8_t *extend(struct buffer *into, size_t bytes)
{
    uint8_t *at = into->capacity - into->length > bytes ? into->bytes + into->length
                                                        : buffer_reserve(into, bytes);
    into->length += bytes;
    return at;
}

static inline void put_blob(struct buffer *into, const void *bytes, size_t length)
{
    uint8_t *at = extend(into, sizeof(uint32_t) + length);
    wire_store_u32(at, (uint32_t)length);
    if (length)
        memcpy(at + sizeof(uint32_t), bytes, length);
}

static void member_put(struct buffer *into, const struct format_member *member, const char *value)
{
    const char *at = value + member->offset;
    switch (member->kind) {
    case FORMAT_TAG:
        wire_put_u8(into, (uint8_t)member->min);
        break;
    case FORMAT_NUMBER: /* little-endian (wire.h) */
        copy_number(extend(into, member->bytes), at, member->bytes);
        break;
    case FORMAT_BYTES:
        memcpy(extend(into, member->bytes), at, member->bytes);
        break;
    case FORMAT_TEXT:
        wire_put_text(into, at);
        break;
    case FORMAT_BLOB:
        put_blob(into, pointer_of(member, value), length_of(member, value));
        break;
    case FORMAT_COPY:
        put_blob(into, at, length_of(member, value));
        break;
    case FORMAT_REST:
        wire_put_bytes(into, pointer_of(member, value), length_of(member, value));
        break;
    case FORMAT_SINCE:
        break;
    }
}

static bool get_number(struct wire_reader *reader, const struct format_member *member, char *into)
{
    uint64_t number = 0;
    const uint8_t *bytes = wire_get_bytes(reader, member->bytes);
    if (!bytes)
        return false;
    copy_number(&number, bytes, member->bytes);
    if (number < member->min || number > member->max)
        return false;
    copy_number(into, &number, member->size);
    return true;
}

static bool get_text(struct wire_reader *reader, const struct format_member *member, char *into)
{
    wire_get_text(reader, into, member->size);
    return !reader->failed && (!member->min || into[0]);
}

/* Stores the length, and either a pointer or the bytes. */
static bool get_blob(struct wire_reader *reader, const struct format_member *member, char *value)
{
    size_t length = reader->left;
    const uint8_t *bytes = member->kind == FORMAT_REST
                               ? wire_get_bytes(reader, length)
                               : wire_get_blob(reader, member->max, &length);
    if (!bytes || length < member->min)
        return false;
    memcpy(value + member->length_offset, &length, sizeof(length));
    if (member->kind == FORMAT_COPY)
        memcpy(value + member->offset, bytes, length);
    else
        memcpy(value + member->offset, &bytes, sizeof(bytes));
    return true;
}

static bool member_get(struct wire_reader *reader, const struct format_member *member, char *value)
{
    char *into = value + member->offset;
    switch (member->kind) {
    case FORMAT_TAG:
        return wire_get_u8(reader) == member->min && !reader->failed;
    case FORMAT_NUMBER:
        return get_number(reader, member, into);
    case FORMAT_TEXT:
        return get_text(reader, member, into);
    case FORMAT_BYTES: {
        const uint8_t *bytes = wire_get_bytes(reader, member->bytes);
        if (bytes)
            memcpy(into, bytes, member->bytes);
        return bytes != NULL;
    }
    case FORMAT_BLOB:
    case FORMAT_COPY:
    case FORMAT_REST:
        return get_blob(reader, member, value);
    case FORMAT_SINCE:
        return true;
    }
    return false;
}

/* Whether the member, and so the rest of its format, is missing in this version. */
static bool is_end(const struct format_member *member, uint16_t version)
{
    return !member->size || (member->kind == FORMAT_SINCE && member->min > version);
}

static void members_put(struct buffer *into, const struct format *format, uint16_t version,
                        const void *value)
{
    for (const struct format_member *member = format->members; !is_end(member, version); member++)
        member_put(into, member, value);
}

static bool members_get(struct wire_reader *reader, const struct format *format, uint16_t version,
                        void *value)
{
    for (const struct format_member *member = format->members; !is_end(member, version); member++)
        if (!member_get(reader, member, value))
            return false;
    return true;
}

void format_put(struct buffer *into, const struct format *format, const void *value)
{
    members_put(into, format, UINT16_MAX, value);
}

bool format_get(struct wire_reader *reader, const struct format *format, void *ret_value)
{
    if (format->struct_bytes)
        memset(ret_value, 0, format->struct_bytes);
    bool is_valid = members_get(reader, format, UINT16_MAX, ret_value) &&
                    (!format->is_valid || format->is_valid(ret_value));
    reader->failed = reader->failed || !is_valid;
    return is_valid;
}

/* ---- messages ---- */

void format_encode(struct buffer *into, const struct format *format, const void *message)
{
    into->length = 0;
    format_put(into, format, message);
}

struct buffer *format_message(const struct format *format, const void *message)
{
    static struct buffer latest;
    format_encode(&latest, format, message);
    return &latest;
}

int format_decode(struct wire_reader *body, const struct format *format, void *ret_message)
{
    return format_get(body, format, ret_message) && wire_finished(body) ? 0 : -EPROTO;
}

/* ---- lists ---- */

/* Returns the bytes in front of the list, whose length varies if the head contains texts. */
static size_t head_bytes(const struct buffer *message, const struct format *format)
{
    size_t at = 0;
    for (const struct format_member *member = format->members; member->size; member++)
        at += member->bytes || member->kind == FORMAT_SINCE
                  ? member->bytes
                  : sizeof(uint32_t) + wire_load_u32(message->bytes + at);
    return at;
}

static void put_zeros(struct buffer *into, const struct format *format)
{
    for (const struct format_member *member = format->members; member->size; member++) {
        if (member->kind == FORMAT_SINCE)
            continue;
        size_t bytes = member->bytes ? member->bytes : sizeof(uint32_t); /* an empty text */
        memset(extend(into, bytes), 0, bytes);
    }
}

void format_begin(struct buffer *into, const struct format *format, const void *head)
{
    into->length = 0;
    if (head)
        format_put(into, format, head);
    else
        put_zeros(into, format);
    wire_put_u32(into, 0);
}

void format_add(struct buffer *into, const struct format *format, const void *record)
{
    uint8_t *count = into->bytes + head_bytes(into, format);
    wire_store_u32(count, wire_load_u32(count) + 1);
    format_put(into, format->record, record);
}

void format_finish(struct buffer *into, const struct format *format, const void *head)
{
    struct buffer start = {.bytes = into->bytes, .capacity = into->capacity};
    format_put(&start, format, head);
}

uint32_t format_count(const struct buffer *message, const struct format *format)
{
    return message->length ? wire_load_u32(message->bytes + head_bytes(message, format)) : 0;
}

bool format_get_list(struct wire_reader *reader, const struct format *record, uint32_t count_max,
                     struct message_list *ret_list)
{
    uint64_t value[FORMAT_RECORD_BYTES_MAX / sizeof(uint64_t)];
    uint32_t count = wire_get_u32(reader);
    struct message_list list = {.reader = *reader, .left = count};
    if (count > count_max)
        return false;
    for (uint32_t i = 0; i < count; i++)
        if (!format_get(reader, record, value))
            return false;
    *ret_list = list;
    return !reader->failed;
}

int format_decode_list(struct wire_reader *body, const struct format *format, void *ret_head,
                       struct message_list *ret_list)
{
    bool is_valid = format_get(body, format, ret_head) &&
                    format_get_list(body, format->record, UINT32_MAX, ret_list) &&
                    wire_finished(body);
    return is_valid ? 0 : -EPROTO;
}

bool format_next(struct message_list *list, const struct format *record, void *ret_record)
{
    if (!list->left)
        return false;
    list->left--;
    return format_get(&list->reader, record, ret_record);
}

/* ---- other versions ---- */

static bool convert_members(struct wire_reader *body, const struct format *format, uint16_t from,
                            uint16_t to, void *value, struct buffer *into)
{
    bool is_valid = members_get(body, format, from, value);
    if (is_valid)
        members_put(into, format, to, value);
    return is_valid;
}

int format_convert(struct wire_reader body, const struct format *format, uint16_t from, uint16_t to,
                   struct buffer *into)
{
    void *value = memory_new_zeroed(1, format->struct_bytes + FORMAT_RECORD_BYTES_MAX);
    into->length = 0;
    bool is_valid = convert_members(&body, format, from, to, value, into);
    if (format->record) {
        uint32_t count = wire_get_u32(&body);
        wire_put_u32(into, count);
        for (; is_valid && count; count--)
            is_valid = convert_members(&body, format->record, from, to,
                                       memset(value, 0, format->record->struct_bytes), into);
    }
    free(value);
    return is_valid && wire_finished(&body) ? 0 : -EPROTO;
}
