#include "common/json.h"

#include "common/base64.h"
#include "common/plain.h"
#include "common/text.h"
#include "common/utf8.h"

#include <stdckdint.h>
#include <string.h>

#define DEPTH_MAX 16u

static bool is_space(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n';
}

uint8_t json_peek(struct json_reader *reader)
{
    while (reader->at < reader->end && is_space(*reader->at))
        reader->at++;
    return reader->at < reader->end ? *reader->at : 0;
}

bool json_take(struct json_reader *reader, char byte)
{
    if (json_peek(reader) != (uint8_t)byte || reader->at == reader->end)
        return false;
    reader->at++;
    return true;
}

bool json_finished(struct json_reader *reader)
{
    (void)json_peek(reader);
    return reader->at == reader->end;
}

bool json_text_is(const struct json_text *text, const char *expected)
{
    return text->length == strlen(expected) && !memcmp(text->bytes, expected, text->length);
}

/* ---- strings ---- */

static bool read_hex4(struct bytes *text, uint32_t *ret_value)
{
    uint32_t value = 0;
    if (text->length < 4)
        return false;
    for (unsigned i = 0; i < 4; i++) {
        int digit = text_hex_digit(text->bytes[i]);
        if (digit < 0)
            return false;
        value = value << 4 | (uint32_t)digit;
    }
    *text = (struct bytes){text->bytes + 4, text->length - 4};
    *ret_value = value;
    return true;
}

/* Reads the digits after "\u", and a second escape if they are the first half of a surrogate pair
 * (RFC 8259, 7). */
static bool read_code_point(struct bytes *text, uint32_t *ret_value)
{
    uint32_t high, low;
    if (!read_hex4(text, &high) || (high >= 0xdc00 && high < 0xe000))
        return false;
    if (high >= 0xd800 && high < 0xdc00) {
        if (!bytes_begin_with(*text, bytes_of_text("\\u")))
            return false;
        *text = (struct bytes){text->bytes + 2, text->length - 2};
        if (!read_hex4(text, &low) || low < 0xdc00 || low >= 0xe000)
            return false;
        high = 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
    }
    *ret_value = high;
    return true;
}

/* Takes nothing at the closing quote, a control character or an invalid escape. */
ALWAYS_INLINE size_t read_escape(uint8_t **into, const uint8_t *bytes, size_t left, void *)
{
    static const uint8_t named[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['n'] = '\n',
                                       ['r'] = '\r', ['t'] = '\t',  ['b'] = '\b', ['f'] = '\f'};
    if (bytes[0] == 0x7f) {
        *(*into)++ = bytes[0];
        return 1;
    }
    if (bytes[0] != '\\' || left < 2)
        return 0;
    if (named[bytes[1]]) {
        *(*into)++ = named[bytes[1]];
        return 2;
    }
    struct bytes digits = {bytes + 2, left - 2};
    uint32_t code_point;
    if (bytes[1] != 'u' || !read_code_point(&digits, &code_point))
        return 0;
    *into += utf8_encode(code_point, *into); /* never longer than the escape */
    return left - digits.length;
}

/* Most strings have no escapes, so all their bytes stay where they are. */
static uint8_t *plain_end(uint8_t *at, const uint8_t *end)
{
    while (at < end && *at >= 0x20 && *at != '"' && *at != '\\')
        at++;
    return at;
}

bool json_read_string(struct json_reader *reader, struct json_text *ret_text)
{
    if (!json_take(reader, '"'))
        return false;
    uint8_t *begin = reader->at;
    reader->at = plain_end(begin, reader->end);
    struct buffer text = {begin, (size_t)(reader->at - begin), (size_t)(reader->end - begin), true};
    if (reader->at < reader->end && *reader->at != '"')
        reader->at += plain_rewrite(&text, reader->at, (size_t)(reader->end - reader->at),
                                    PLAIN_JSON, read_escape, nullptr);
    if (reader->at == reader->end || *reader->at != '"')
        return false;
    reader->at++;
    *ret_text = (struct json_text){begin, text.length};
    return utf8_is_valid(begin, text.length);
}

bool json_read_base64(struct json_reader *reader, struct json_text *ret_bytes)
{
    struct json_text text;
    (void)json_peek(reader);
    uint8_t *begin = reader->at + 1; /* after the quote, where json_read_string decodes to */
    if (!json_read_string(reader, &text))
        return false;
    ret_bytes->bytes = begin;
    return base64_decode(begin, text.length, &ret_bytes->length);
}

/* ---- others ---- */

bool json_read_number(struct json_reader *reader, uint64_t *ret_number)
{
    uint64_t value = 0;
    (void)json_peek(reader);
    const uint8_t *begin = reader->at;
    for (; reader->at < reader->end && *reader->at >= '0' && *reader->at <= '9'; reader->at++)
        if (ckd_mul(&value, value, 10) || ckd_add(&value, value, (uint64_t)(*reader->at - '0')))
            return false;
    *ret_number = value;
    return reader->at > begin && (reader->at == begin + 1 || *begin != '0');
}

static bool take_word(struct json_reader *reader, const char *word)
{
    size_t length = strlen(word);
    (void)json_peek(reader);
    if ((size_t)(reader->end - reader->at) < length || memcmp(reader->at, word, length) != 0)
        return false;
    reader->at += length;
    return true;
}

bool json_read_bool(struct json_reader *reader, bool *ret_yes)
{
    *ret_yes = json_peek(reader) == 't';
    return take_word(reader, *ret_yes ? "true" : "false");
}

static bool skip_digits(struct json_reader *reader)
{
    const uint8_t *begin = reader->at;
    while (reader->at < reader->end && *reader->at >= '0' && *reader->at <= '9')
        reader->at++;
    return reader->at > begin;
}

static bool skip_one_of(struct json_reader *reader, const char *bytes)
{
    bool is_there = reader->at < reader->end && *reader->at && strchr(bytes, *reader->at);
    reader->at += is_there;
    return is_there;
}

/* The grammar is in RFC 8259, 6. */
static bool skip_number(struct json_reader *reader)
{
    (void)skip_one_of(reader, "-");
    if (!skip_one_of(reader, "0") && !skip_digits(reader))
        return false;
    if (skip_one_of(reader, ".") && !skip_digits(reader))
        return false;
    if (!skip_one_of(reader, "eE"))
        return true;
    (void)skip_one_of(reader, "+-");
    return skip_digits(reader);
}

static bool skip_nested(struct json_reader *reader, unsigned depth);

static bool skip_members(struct json_reader *reader, char end, unsigned depth)
{
    struct json_text name;
    reader->at++;
    if (json_take(reader, end))
        return true;
    do {
        if (end == '}' && (!json_read_string(reader, &name) || !json_take(reader, ':')))
            return false;
        if (!skip_nested(reader, depth + 1))
            return false;
    } while (json_take(reader, ','));
    return json_take(reader, end);
}

static bool skip_nested(struct json_reader *reader, unsigned depth)
{
    struct json_text text;
    if (depth > DEPTH_MAX)
        return false;
    switch (json_peek(reader)) {
    case '{':
        return skip_members(reader, '}', depth);
    case '[':
        return skip_members(reader, ']', depth);
    case '"':
        return json_read_string(reader, &text);
    case 't':
        return take_word(reader, "true");
    case 'f':
        return take_word(reader, "false");
    case 'n':
        return take_word(reader, "null");
    default:
        return skip_number(reader);
    }
}

bool json_skip_value(struct json_reader *reader)
{
    return skip_nested(reader, 1);
}
