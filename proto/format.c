#include "proto/format.h"

#include "proto/format_table.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

const struct format empty_format = {0, NO_MEMBERS};
const uint8_t format_gap[1];

/* ---- members ---- */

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
    if (format->put)
        format->put(into, value);
    else
        members_put(into, format, UINT16_MAX, value);
}

bool format_get(struct wire_reader *reader, const struct format *format, void *ret_value)
{
    if (format->struct_bytes && !format->get)
        memset(ret_value, 0, format->struct_bytes);
    bool is_valid = (format->get ? format->get(reader, ret_value)
                                 : members_get(reader, format, UINT16_MAX, ret_value)) &&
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

/* The length of the member that was written at `at`. */
static size_t written_bytes(const struct format_member *member, const uint8_t *at)
{
    return member->bytes || member->kind == FORMAT_SINCE ? member->bytes
                                                         : sizeof(uint32_t) + wire_load_u32(at);
}

/* Returns the bytes in front of the list, whose length varies if the head contains texts. */
static size_t head_bytes(const struct buffer *message, const struct format *format)
{
    size_t at = 0;
    for (const struct format_member *member = format->members; member->size; member++)
        at += written_bytes(member, message->bytes + at);
    return at;
}

static void put_zeros(struct buffer *into, const struct format *format)
{
    for (const struct format_member *member = format->members; member->size; member++) {
        if (member->kind == FORMAT_SINCE)
            continue;
        size_t bytes = member->bytes ? member->bytes : sizeof(uint32_t); /* an empty text */
        memset(buffer_extend(into, bytes), 0, bytes);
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

uint8_t *format_add_with_gap(struct buffer *into, const struct format *format, const void *record)
{
    const struct format_member *member = format->record->members;
    size_t at = into->length;
    format_add(into, format, record);
    for (; member->kind != FORMAT_BLOB || member_pointer_of(member, record) != format_gap;
         member++) {
        assert(member->size);
        at += written_bytes(member, into->bytes + at);
    }
    return into->bytes + at + sizeof(uint32_t);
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
