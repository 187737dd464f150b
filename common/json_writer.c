/* The launcher uses this file, so it needs only the C library. */
#include "common/json_writer.h"

#include "common/plain.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

/* ---- numbers ---- */

void json_emit_digits(struct buffer *into, uint64_t number, bool is_signed)
{
    if (is_signed && (int64_t)number < 0) {
        json_emit(into, "-");
        number = -number;
    }
    char *end = text_write_number((char *)buffer_extend(into, TEXT_NUMBER_BYTES), number);
    into->length = (size_t)((uint8_t *)end - into->bytes);
}

void json_add_signed(struct buffer *into, const char *name, int64_t number)
{
    json_begin_value(into, name);
    json_emit_digits(into, (uint64_t)number, true);
}

void json_add_digits(struct buffer *into, const char *name, uint64_t number, bool is_signed)
{
    json_begin_value(into, name);
    json_emit(into, "\"");
    json_emit_digits(into, number, is_signed);
    json_emit(into, "\"");
}

void json_add_real(struct buffer *into, const char *name, double number, int decimals)
{
    json_begin_value(into, name);
    buffer_printf(into, "%.*f", decimals, number);
}

void json_add_seconds(struct buffer *into, const char *name, uint64_t ms)
{
    json_begin_value(into, name);
    buffer_printf(into, "%.11g", (double)ms / 1000);
}

/* ---- strings ---- */

ALWAYS_INLINE size_t write_escape(uint8_t **into, const uint8_t *byte, size_t, void *)
{
    static const char hex[] = "0123456789abcdef";
    static const char names[0x80] = {['"'] = '"',  ['\\'] = '\\', ['\n'] = 'n', ['\r'] = 'r',
                                     ['\t'] = 't', ['\b'] = 'b',  ['\f'] = 'f'};
    if (names[*byte])
        *into = mempcpy(*into, (char[]){'\\', names[*byte]}, 2);
    else
        *into = mempcpy(*into, (char[]){'\\', 'u', '0', '0', hex[*byte >> 4], hex[*byte & 15]}, 6);
    return 1;
}

void json_emit_escaped(struct buffer *into, const uint8_t *bytes, size_t length)
{
    (void)plain_rewrite(into, bytes, length, PLAIN_JSON, write_escape, nullptr);
}

void json_add_string(struct buffer *into, const char *name, const void *bytes, size_t length)
{
    json_begin_value(into, name);
    json_emit(into, "\"");
    json_emit_escaped(into, bytes, length);
    json_emit(into, "\"");
}

void json_add_text(struct buffer *into, const char *name, const char *text)
{
    json_add_string(into, name, text, strlen(text));
}

void json_add_printf(struct buffer *into, const char *name, const char *format, ...)
{
    char *text;
    va_list arguments;
    va_start(arguments, format);
    if (vasprintf(&text, format, arguments) < 0)
        memory_fail(0);
    va_end(arguments);
    json_add_text(into, name, text);
    free(text);
}

void json_add_time(struct buffer *into, const char *name, uint64_t ms_since_1970)
{
    char time[32];
    text_format_time(ms_since_1970, time);
    if (ms_since_1970)
        json_add_text(into, name, time);
    else
        json_add_null(into, name, nullptr);
}

void json_add_label(struct buffer *into, const char *name, const uint8_t *bytes, size_t length)
{
    json_begin_value(into, name);
    json_emit(into, length ? "\"" : "null");
    for (size_t at = 0, taken; at < length; at += taken ? taken : 1) {
        taken = utf8_length(bytes + at, length - at);
        if (taken)
            json_emit_escaped(into, bytes + at, taken);
        else
            buffer_printf(into, "\\\\x%02x", bytes[at]);
    }
    if (length)
        json_emit(into, "\"");
}

void json_add_raw(struct buffer *into, const char *name, struct bytes json)
{
    json_begin_value(into, name);
    buffer_append(into, json.bytes, json.length);
}
