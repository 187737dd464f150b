#include "httpd/etcd/codec/gaps.h"

#include "common/json_writer.h"
#include "httpd/etcd/codec/fields.h"
#include "httpd/etcd/codec/json.h"
#include "httpd/etcd/codec/protobuf.h"

#include <assert.h>

struct encoder {
    bool is_json;
    struct gap *next, *end;
    struct buffer *into;
};

static void put_message(struct encoder *encoder, const struct schema *schema, const void *message);

/* The length is known only afterwards, so the message and its gaps move. */
static void put_with_length(struct encoder *encoder, const struct field *field, const void *message)
{
    struct buffer *into = encoder->into;
    struct gap *first = encoder->next;
    uint8_t prefix[PROTOBUF_PREFIX_BYTES_MAX];
    size_t begin = into->length;
    put_message(encoder, field->message, message);
    uint64_t length = into->length - begin;
    for (const struct gap *gap = first; gap < encoder->next; gap++)
        length += gap->bytes;
    size_t shift = protobuf_prefix(field, length, prefix);
    (void)buffer_reserve(into, shift);
    memmove(into->bytes + begin + shift, into->bytes + begin, into->length - begin);
    memcpy(into->bytes + begin, prefix, shift);
    into->length += shift;
    for (struct gap *gap = first; gap < encoder->next; gap++)
        gap->offset += shift;
}

static bool has_gap(const struct encoder *encoder, const struct field *field, const void *message)
{
    return encoder->next < encoder->end &&
           encoder->next->member == (const char *)message + field->offset;
}

static bool may_contain_gap(const struct field *field, const void *message)
{
    return field->kind == FIELD_MESSAGE && field_values(field, message).count &&
           gap_field(field->message);
}

static void put_embedded(struct encoder *encoder, const struct field *field, const void *message)
{
    struct field_values values = field_values(field, message);
    bool is_gap = has_gap(encoder, field, message);
    bool is_present = is_gap ? encoder->next->bytes > 0 : values.count > 0;
    bool is_array = encoder->is_json && is_present && field->is_list;
    if (encoder->is_json && is_present)
        json_begin_value(encoder->into, field->name);
    if (is_array)
        json_begin_array(encoder->into, JSON_ALONE);
    if (is_gap)
        (encoder->next++)->offset = encoder->into->length;
    for (size_t i = 0; i < values.count; i++, values.at += field->size) {
        if (is_array)
            json_begin_value(encoder->into, JSON_ELEMENT);
        if (encoder->is_json)
            put_message(encoder, field->message, values.at);
        else
            put_with_length(encoder, field, values.at);
    }
    if (is_array)
        json_end_array(encoder->into);
}

static void put_message(struct encoder *encoder, const struct schema *schema, const void *message)
{
    if (encoder->is_json)
        json_begin_object(encoder->into, JSON_ALONE);
    for (const struct field *field = schema->fields; field->number; field++)
        if (has_gap(encoder, field, message) || may_contain_gap(field, message))
            put_embedded(encoder, field, message);
        else if (!field_values(field, message).count)
            continue;
        else if (encoder->is_json)
            json_put_member(field, field_values(field, message), encoder->into);
        else
            protobuf_put_member(field, message, encoder->into);
    if (encoder->is_json)
        json_end_object(encoder->into);
}

void gaps_encode(const struct schema *schema, enum encoding encoding, const void *message,
                 struct gap *gaps, size_t count, struct buffer *into)
{
    struct encoder encoder = {encoding == ENCODING_JSON, gaps, gaps + count, into};
    put_message(&encoder, schema, message);
    assert(encoder.next == encoder.end);
}

/* ---- the content of a gap ---- */

const struct field *gap_field(const struct schema *schema)
{
    const struct field *found = NULL;
    for (const struct field *field = schema->fields; field->number; field++)
        if (field->kind == FIELD_MESSAGE || field->is_list)
            found = field;
    return found;
}

size_t gap_record_bytes(const struct field *field, const void *record)
{
    return protobuf_record_bytes(field, record);
}

size_t gap_add_record(const struct field *field, enum encoding encoding, const void *record,
                      bool is_first, struct buffer *into)
{
    size_t begin = into->length;
    if (encoding == ENCODING_PROTOBUF) {
        protobuf_put_record(field, record, into);
        return into->length - begin;
    }
    json_begin_value(into, is_first ? JSON_ALONE : JSON_ELEMENT);
    json_put_value(into, field, record);
    return gap_record_bytes(field, record);
}
