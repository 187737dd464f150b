#include "common/utf8.h"

#include <assert.h>
#include <string.h>
#include <unistr.h>

static bool are_eight_ascii(const uint8_t *bytes)
{
    uint64_t eight;
    memcpy(&eight, bytes, sizeof(eight));
    return !(eight & 0x8080808080808080u);
}

/* Checks eight bytes at a time, because most stored text is ASCII, for which libunistring is many
 * times slower. */
static size_t ascii_length(const uint8_t *bytes, size_t length)
{
    size_t at = 0;
    while (at + 8 <= length && are_eight_ascii(bytes + at))
        at += 8;
    while (at < length && bytes[at] < 0x80)
        at++;
    return at;
}

/* No character contains an ASCII byte, so the text between two runs of ASCII is valid or invalid by
 * itself. A short run, such as the space between two words, is not worth another call. */
bool utf8_is_valid(const uint8_t *bytes, size_t length)
{
    for (size_t at = ascii_length(bytes, length); at < length;
         at += ascii_length(bytes + at, length - at)) {
        size_t begin = at;
        while (at + 8 <= length && !are_eight_ascii(bytes + at))
            at += 8;
        if (at + 8 > length)
            at = length;
        if (u8_check(bytes + begin, at - begin))
            return false;
    }
    return true;
}

bool text_is_readable(const uint8_t *bytes, size_t length)
{
    for (size_t i = 0; i < length; i++)
        if (bytes[i] < ' ' || bytes[i] == 0x7f)
            return false;
    return utf8_is_valid(bytes, length);
}

size_t utf8_encode(uint32_t code_point, uint8_t into[4])
{
    int length = u8_uctomb(into, code_point, 4);
    assert(length > 0);
    return (size_t)length;
}
