#include "httpd/etcd/codec/json.h"

#include "common/base64.h"
#include "common/json_writer.h"
#include "common/text.h"
#include "httpd/etcd/codec/codec.h"
#include "httpd/etcd/codec/fields.h"

#include <errno.h>

/* ---- decoding ---- */

/* Whether the text is the name, or the name in lowerCamelCase. */
static bool is_name(const struct json_text *text, const char *name)
{
    size_t at = 0;
    if (json_text_is(text, name))
        return true;
    for (; *name && at < text->length; name++, at++) {
        bool begins_word = *name == '_' && name[1] >= 'a' && name[1] <= 'z';
        name += begins_word;
        if (text->bytes[at] != (begins_word ? *name - 'a' + 'A' : *name))
            return false;
    }
    return !*name && at == text->length;
}

static const struct field *find(const struct schema *schema, const struct json_text *name)
{
    for (const struct field *field = schema->fields; field->number; field++)
        if (is_name(name, field->name))
            return field;
    return NULL;
}

/* An integer in decimal, with or without quotes. */
static bool read_integer(struct json_reader *reader, bool *ret_is_negative, uint64_t *ret_number)
{
    struct json_text text;
    if (json_peek(reader) != '"') {
        *ret_is_negative = json_take(reader, '-');
        return json_read_number(reader, ret_number) && json_peek(reader) != '.' &&
               (json_peek(reader) | 0x20) != 'e';
    }
    if (!json_read_string(reader, &text))
        return false;
    *ret_is_negative = text.length > 0 && text.bytes[0] == '-';
    return text_read_number(text.bytes + *ret_is_negative, text.length - *ret_is_negative,
                            ret_number);
}

static bool read_number(struct json_reader *reader, enum field_kind kind, uint64_t *ret_number)
{
    static const uint64_t max[] = {[FIELD_INT64] = INT64_MAX,
                                   [FIELD_UINT64] = UINT64_MAX,
                                   [FIELD_UINT32] = UINT32_MAX,
                                   [FIELD_ENUM] = INT32_MAX};
    bool is_negative, is_signed = kind == FIELD_INT64 || kind == FIELD_ENUM;
    uint64_t number;
    if (!read_integer(reader, &is_negative, &number))
        return false;
    *ret_number = is_negative ? -number : number;
    return is_negative ? is_signed && number <= max[kind] + 1 : number <= max[kind];
}

static bool read_enum(struct json_reader *reader, const char *const *names, uint64_t *ret_number)
{
    struct json_text text;
    if (json_peek(reader) != '"')
        return read_number(reader, FIELD_ENUM, ret_number);
    if (!json_read_string(reader, &text))
        return false;
    for (*ret_number = 0; names[*ret_number]; ++*ret_number)
        if (json_text_is(&text, names[*ret_number]))
            return true;
    return false;
}

static bool read_bytes(struct json_reader *reader, bool is_base64, struct bytes *ret_bytes)
{
    struct json_text text;
    if (!json_read_string(reader, &text))
        return false;
    *ret_bytes = (struct bytes){text.bytes, text.length};
    return !is_base64 || base64_decode_any((uint8_t *)text.bytes, text.length, &ret_bytes->length);
}

static bool read_scalar(struct json_reader *reader, const struct field *field, void *place)
{
    uint64_t number = 0;
    bool is_valid, is_true = false;
    if (field->kind == FIELD_BYTES || field->kind == FIELD_TEXT)
        return read_bytes(reader, field->kind == FIELD_BYTES, place);
    if (field->kind == FIELD_BOOL) {
        is_valid = json_read_bool(reader, &is_true);
        number = is_true;
    } else if (field->kind == FIELD_ENUM) {
        is_valid = read_enum(reader, field->names, &number);
    } else {
        is_valid = read_number(reader, field->kind, &number);
    }
    field_store(field, place, number);
    return is_valid;
}

static int fail(const struct field *field, struct error *error)
{
    static const char *const expected[] = {[FIELD_BOOL] = "true or false",
                                           [FIELD_INT64] = "an integer from -2^63 to 2^63 - 1",
                                           [FIELD_UINT64] = "an integer from 0 to 2^64 - 1",
                                           [FIELD_UINT32] = "an integer from 0 to 2^32 - 1",
                                           [FIELD_ENUM] = "one of its names or numbers",
                                           [FIELD_BYTES] = "a string in base64",
                                           [FIELD_TEXT] = "a string",
                                           [FIELD_MESSAGE] = "an object"};
    return error_set(error, -EPROTO, "%s must be %s%s", field->name,
                     field->is_list ? "a list, and each element " : "", expected[field->kind]);
}

/* One message and where its fields are stored. */
struct decoding {
    const struct schema *schema;
    struct json_reader *reader;
    void *message;
    struct arena *arena;
    unsigned depth;
    struct error *error;
};

static int get_value(const struct decoding *decoding, const struct field *field)
{
    void *place = field_place(decoding->schema, field, decoding->message, decoding->arena);
    if (!place)
        return -EMSGSIZE;
    if (field->kind == FIELD_MESSAGE && json_peek(decoding->reader) == '{')
        return json_decode(field->message, decoding->reader, decoding->arena, decoding->depth + 1,
                           place, decoding->error);
    if (field->kind == FIELD_MESSAGE || !read_scalar(decoding->reader, field, place))
        return fail(field, decoding->error);
    return 0;
}

static int get_list(const struct decoding *decoding, const struct field *field)
{
    int code = 0;
    if (!json_take(decoding->reader, '['))
        return fail(field, decoding->error);
    if (json_take(decoding->reader, ']'))
        return 0;
    do
        code = get_value(decoding, field);
    while (!code && json_take(decoding->reader, ','));
    return code ? code : json_take(decoding->reader, ']') ? 0 : -EPROTO;
}

/* Unknown fields are ignored, and null is the same as a missing field. */
static int get_member(const struct decoding *decoding)
{
    struct json_text name;
    if (!json_read_string(decoding->reader, &name) || !json_take(decoding->reader, ':'))
        return -EPROTO;
    const struct field *field = find(decoding->schema, &name);
    if (!field || json_peek(decoding->reader) == 'n')
        return json_skip_value(decoding->reader) ? 0 : -EPROTO;
    return field->is_list ? get_list(decoding, field) : get_value(decoding, field);
}

int json_decode(const struct schema *schema, struct json_reader *reader, struct arena *arena,
                unsigned depth, void *message, struct error *error)
{
    struct decoding decoding = {schema, reader, message, arena, depth, error};
    int code = 0;
    if (depth >= MESSAGE_DEPTH_MAX)
        return -EMSGSIZE;
    if (!json_take(reader, '{'))
        return -EPROTO;
    if (json_take(reader, '}'))
        return 0;
    do
        code = get_member(&decoding);
    while (!code && json_take(reader, ','));
    return code ? code : json_take(reader, '}') ? 0 : -EPROTO;
}

/* ---- encoding ---- */

static void put_enum(struct buffer *into, const char *const *names, uint64_t number)
{
    for (uint64_t i = 0; names[i]; i++)
        if (i == number) {
            JSON_ADD(into, JSON_ALONE, names[i]);
            return;
        }
    JSON_ADD(into, JSON_ALONE, (int64_t)number);
}

void json_put_value(struct buffer *into, const struct field *field, const void *value)
{
    const struct bytes *bytes = value;
    if (field->kind == FIELD_MESSAGE)
        json_encode(field->message, value, into);
    else if (field->kind == FIELD_TEXT)
        json_add_string(into, JSON_ALONE, bytes->bytes, bytes->length);
    else if (field->kind == FIELD_BYTES)
        json_add_base64(into, JSON_ALONE, *bytes);
    else if (field->kind == FIELD_BOOL)
        JSON_ADD(into, JSON_ALONE, (bool)field_load(field, value));
    else if (field->kind == FIELD_ENUM)
        put_enum(into, field->names, field_load(field, value));
    else if (field->kind == FIELD_UINT32)
        JSON_ADD(into, JSON_ALONE, field_load(field, value));
    else
        json_add_digits(into, JSON_ALONE, field_load(field, value), field->kind == FIELD_INT64);
}

void json_put_member(const struct field *field, struct field_values values, struct buffer *into)
{
    json_begin_value(into, field->name);
    if (!field->is_list) {
        json_put_value(into, field, values.at);
        return;
    }
    json_begin_array(into, JSON_ALONE);
    for (; values.count > 0; values.count--, values.at += field->size) {
        json_begin_value(into, JSON_ELEMENT);
        json_put_value(into, field, values.at);
    }
    json_end_array(into);
}

void json_encode(const struct schema *schema, const void *message, struct buffer *into)
{
    json_begin_object(into, JSON_ALONE);
    for (const struct field *field = schema->fields; field->number; field++) {
        struct field_values values = field_values(field, message);
        if (values.count)
            json_put_member(field, values, into);
    }
    json_end_object(into);
}
