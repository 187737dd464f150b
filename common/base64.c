#include "common/base64.h"

#include <nettle/base64.h>
#include <string.h>

void base64_append(struct buffer *into, const uint8_t *bytes, size_t length)
{
    size_t text_bytes = BASE64_ENCODE_RAW_LENGTH(length);
    base64_encode_raw((char *)buffer_reserve(into, text_bytes), length, bytes);
    into->length += text_bytes;
}

/* Also accepts the two letters that are different in URLs. */
static int letter_value(uint8_t letter)
{
    static const int8_t values[] = {62, -1, 62, -1, 63, 52, 53, 54, 55, 56, 57, 58, 59, 60, 61, -1,
                                    -1, -1, -1, -1, -1, -1, 0,  1,  2,  3,  4,  5,  6,  7,  8,  9,
                                    10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25,
                                    -1, -1, -1, -1, 63, -1, 26, 27, 28, 29, 30, 31, 32, 33, 34, 35,
                                    36, 37, 38, 39, 40, 41, 42, 43, 44, 45, 46, 47, 48, 49, 50, 51};
    unsigned index = (unsigned)letter - '+'; /* the first of them, and 'z' is the last one */
    return index < sizeof(values) ? values[index] : -1;
}

/* Decodes without padding. One letter alone cannot be at the end. */
static bool decode_letters(uint8_t *text, size_t length, size_t *ret_length)
{
    uint8_t *into = text;
    for (size_t at = 0; at < length; at += 4) {
        size_t left = length - at;
        int first = letter_value(text[at]), second = letter_value(text[at + 1]);
        int third = left > 2 ? letter_value(text[at + 2]) : 0;
        int fourth = left > 3 ? letter_value(text[at + 3]) : 0;
        if ((first | second | third | fourth) < 0)
            return false;
        uint32_t group = (uint32_t)(first << 18 | second << 12 | third << 6 | fourth);
        uint32_t unused = left > 3 ? 0 : left > 2 ? 0xff : 0xffff;
        if (group & unused)
            return false;
        *into++ = (uint8_t)(group >> 16);
        if (left > 2)
            *into++ = (uint8_t)(group >> 8);
        if (left > 3)
            *into++ = (uint8_t)group;
    }
    *ret_length = (size_t)(into - text);
    return true;
}

static size_t without_padding(const uint8_t *text, size_t length)
{
    for (size_t i = 0; i < 2 && length > 0 && text[length - 1] == '='; i++)
        length--;
    return length;
}

bool base64_decode(uint8_t *text, size_t length, size_t *ret_length)
{
    return length % 4 == 0 && !memchr(text, '-', length) && !memchr(text, '_', length) &&
           decode_letters(text, without_padding(text, length), ret_length);
}

static size_t remove_line_breaks(uint8_t *text, size_t length)
{
    size_t kept = 0;
    if (!memchr(text, '\n', length) && !memchr(text, '\r', length))
        return length;
    for (size_t at = 0; at < length; at++)
        if (text[at] != '\n' && text[at] != '\r')
            text[kept++] = text[at];
    return kept;
}

bool base64_decode_any(uint8_t *text, size_t length, size_t *ret_length)
{
    length = without_padding(text, remove_line_breaks(text, length));
    return length % 4 != 1 && decode_letters(text, length, ret_length);
}
