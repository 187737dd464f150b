/* Appends JSON to a buffer, and places all its commas and quotes:
 *
 *   JSON_BEGIN(into, JSON_ALONE, "id", id, "next", nullptr);   {"id":7,"next":null
 *   json_begin_array(into, "read");                            ,"read":[
 *   JSON_ADD(into, JSON_ELEMENT, "a/");                        "a/"
 *   json_end_array(into);                                      ]
 *   json_end_line(into);                                       }\n
 *
 * The writer has no state: a value gets a comma unless the buffer ends with the opening bracket. So
 * a stream may send and empty its buffer after any value. The functions are inline, so that the
 * compiler copies a literal name with a few stores. Names are not escaped. */
#pragma once

#include "common/base64.h"
#include "common/buffer.h"
#include "common/inline.h"
#include "common/text.h"
#include "common/utf8.h"

/* In place of the name of a member: an element of an array, and a value that needs no comma, such
 * as a whole document. */
#define JSON_ELEMENT nullptr
#define JSON_ALONE ""

/* Only for this module. */
ALWAYS_INLINE void json_emit(struct buffer *into, const char *text)
{
    size_t length = strlen(text);
    memcpy(buffer_extend(into, length), text, length);
}
void json_emit_digits(struct buffer *into, uint64_t number, bool is_signed);
void json_emit_escaped(struct buffer *into, const uint8_t *bytes, size_t length);

/* Appends what precedes a value. The caller adds the value as JSON_ALONE. */
ALWAYS_INLINE void json_begin_value(struct buffer *into, const char *name)
{
    if (name && !name[0])
        return;
    if (!into->length || into->bytes[into->length - 1] != (name ? '{' : '['))
        json_emit(into, ",");
    if (!name)
        return;
    json_emit(into, "\"");
    json_emit(into, name);
    json_emit(into, "\":");
}

/* ---- objects and arrays ---- */

ALWAYS_INLINE void json_begin_object(struct buffer *into, const char *name)
{
    json_begin_value(into, name);
    json_emit(into, "{");
}

ALWAYS_INLINE void json_end_object(struct buffer *into)
{
    json_emit(into, "}");
}

/* Ends an object and its line. */
ALWAYS_INLINE void json_end_line(struct buffer *into)
{
    json_emit(into, "}\n");
}

ALWAYS_INLINE void json_begin_array(struct buffer *into, const char *name)
{
    json_begin_value(into, name);
    json_emit(into, "[");
}

ALWAYS_INLINE void json_end_array(struct buffer *into)
{
    json_emit(into, "]");
}

/* ---- values ---- */

/* Adds up to seven pairs of a name and a value, whose C type selects one of the functions below. An
 * `int` does not compile, because it may be a number or the result of a comparison. */
#define JSON_ADD(into, ...) (JSON_RESCAN(JSON_RESCAN(JSON_RESCAN(JSON_PAIRS(into, __VA_ARGS__)))))
/* Begins an object with such members. */
#define JSON_BEGIN(into, name, ...) (json_begin_object(into, name), JSON_ADD(into, __VA_ARGS__))
/* A whole object, and the same as a line of its own. */
#define JSON_OBJECT(into, name, ...) (JSON_BEGIN(into, name, __VA_ARGS__), json_end_object(into))
#define JSON_LINE(into, ...) (JSON_BEGIN(into, JSON_ALONE, __VA_ARGS__), json_end_line(into))

#define JSON_PAIRS(into, name, value, ...)                                                         \
    _Generic((value),                                                                              \
        bool: json_add_bool,                                                                       \
        typeof(nullptr): json_add_null,                                                            \
        char *: json_add_text,                                                                     \
        const char *: json_add_text,                                                               \
        int64_t: json_add_signed,                                                                  \
        uint8_t: json_add_number,                                                                  \
        uint16_t: json_add_number,                                                                 \
        uint32_t: json_add_number,                                                                 \
        uint64_t: json_add_number)(into, name, value)                                              \
        __VA_OPT__(, JSON_NEXT_PAIRS JSON_LATER(into, __VA_ARGS__))
/* A macro cannot use itself, so each rescan expands one more pair. */
#define JSON_NEXT_PAIRS() JSON_PAIRS
#define JSON_LATER ()
#define JSON_RESCAN(...) JSON_SCAN(JSON_SCAN(__VA_ARGS__))
#define JSON_SCAN(...) __VA_ARGS__

ALWAYS_INLINE void json_add_null(struct buffer *into, const char *name, typeof(nullptr))
{
    json_begin_value(into, name);
    json_emit(into, "null");
}

ALWAYS_INLINE void json_add_bool(struct buffer *into, const char *name, bool yes)
{
    json_begin_value(into, name);
    json_emit(into, yes ? "true" : "false");
}

ALWAYS_INLINE void json_add_number(struct buffer *into, const char *name, uint64_t number)
{
    json_begin_value(into, name);
    json_emit_digits(into, number, false);
}

void json_add_signed(struct buffer *into, const char *name, int64_t number);
/* This string and those of the next two functions must be valid UTF-8. */
void json_add_text(struct buffer *into, const char *name, const char *text);

/* ---- values whose type does not say how to write them ---- */

void json_add_string(struct buffer *into, const char *name, const void *bytes, size_t length);
[[gnu::format(printf, 3, 4)]] void json_add_printf(struct buffer *into, const char *name,
                                                   const char *format, ...);
/* Any bytes as a string for people, in which invalid UTF-8 is spelled \xNN. No bytes are null. */
void json_add_label(struct buffer *into, const char *name, const uint8_t *bytes, size_t length);
/* A number in quotes, for readers that would round it. */
void json_add_digits(struct buffer *into, const char *name, uint64_t number, bool is_signed);
void json_add_real(struct buffer *into, const char *name, double number, int decimals);
/* For example 1.5 for 1500 ms. */
void json_add_seconds(struct buffer *into, const char *name, uint64_t ms);
/* As text_format_time, or null for 0. */
void json_add_time(struct buffer *into, const char *name, uint64_t ms_since_1970);
/* `json` is already encoded. */
void json_add_raw(struct buffer *into, const char *name, struct bytes json);

/* ---- keys and values, which need Nettle and libunistring ---- */

ALWAYS_INLINE void json_add_base64(struct buffer *into, const char *name, struct bytes bytes)
{
    json_begin_value(into, name);
    json_emit(into, "\"");
    base64_append(into, bytes.bytes, bytes.length);
    json_emit(into, "\"");
}

/* The rest of a long value, which json_more_bytes adds in steps. The bytes must not change. */
struct json_bytes {
    const uint8_t *bytes;
    size_t left;
    bool is_text;
};

/* Begins the member `name`, or `name_base64` if the bytes are not valid UTF-8. */
ALWAYS_INLINE struct json_bytes json_begin_bytes(struct buffer *into, const char *name,
                                                 const uint8_t *bytes, size_t length)
{
    bool is_text = utf8_is_valid(bytes, length);
    json_begin_value(into, name);
    if (!is_text) {
        into->length -= strlen("\":");
        json_emit(into, "_base64\":");
    }
    json_emit(into, "\"");
    return (struct json_bytes){bytes, length, is_text};
}

/* Encodes about `bytes_max` further bytes, into up to six times as many. False: that was all. */
static inline bool json_more_bytes(struct buffer *into, struct json_bytes *rest, size_t bytes_max)
{
    size_t length = bytes_max / 3 * 3 + 3; /* base64 encodes groups of three bytes */
    if (length > rest->left)
        length = rest->left;
    (rest->is_text ? json_emit_escaped : base64_append)(into, rest->bytes, length);
    rest->bytes += length;
    rest->left -= length;
    if (!rest->left)
        json_emit(into, "\"");
    return rest->left > 0;
}

/* The same in one step. */
ALWAYS_INLINE void json_add_bytes(struct buffer *into, const char *name, const void *bytes,
                                  size_t length)
{
    struct json_bytes rest = json_begin_bytes(into, name, bytes, length);
    (void)json_more_bytes(into, &rest, length);
}
