#include "common/text.h"

#include "common/plain.h"

#include <math.h>
#include <stdckdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

bool text_read_number(const void *bytes, size_t length, uint64_t *ret_number)
{
    const uint8_t *digits = bytes;
    uint64_t number = 0;
    for (size_t i = 0; i < length; i++)
        if (digits[i] < '0' || digits[i] > '9' || ckd_mul(&number, number, 10u) ||
            ckd_add(&number, number, (uint64_t)(digits[i] - '0')))
            return false;
    *ret_number = number;
    return length > 0;
}

int text_hex_digit(uint8_t byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    if (byte >= 'a' && byte <= 'f')
        return byte - 'a' + 10;
    if (byte >= 'A' && byte <= 'F')
        return byte - 'A' + 10;
    return -1;
}

char *text_write_number(char *into, uint64_t number)
{
    char digits[TEXT_NUMBER_BYTES], *end = digits + sizeof(digits), *at = end;
    *--at = '\0';
    do
        *--at = (char)('0' + number % 10);
    while (number /= 10);
    return (char *)mempcpy(into, at, (size_t)(end - at)) - 1;
}

/* Our files begin with ASCII, of which every second byte is 0 in UTF-16, also without a mark. */
bool text_find_begin(const void *bytes, size_t length, size_t *ret_at)
{
    const uint8_t *text = bytes;
    bool has_mark = length >= 3 && !memcmp(text, "\xef\xbb\xbf", 3);
    *ret_at = has_mark ? 3 : 0;
    return length < 2 || (text[0] && text[1] && memcmp(text, "\xff\xfe", 2) != 0 &&
                          memcmp(text, "\xfe\xff", 2) != 0);
}

void text_format_duration(uint64_t ms, char into[32])
{
    unsigned long long s = ms / 1000;
    if (s == 0)
        snprintf(into, 32, "%llums", (unsigned long long)ms);
    else if (s < 60)
        snprintf(into, 32, "%llus", s);
    else if (s < 3600)
        snprintf(into, 32, "%llum%02llus", s / 60, s % 60);
    else if (s < 86400)
        snprintf(into, 32, "%lluh%02llum", s / 3600, s / 60 % 60);
    else
        snprintf(into, 32, "%llud%02lluh", s / 86400, s / 3600 % 24);
}

void text_format_time(uint64_t ms_since_1970, char into[32])
{
    time_t seconds = (time_t)(ms_since_1970 / 1000);
    struct tm parts;
    gmtime_r(&seconds, &parts);
    strftime(into, 32, "%Y-%m-%dT%H:%M:%SZ", &parts);
}

/* ---- UTF-8 ---- */

inline size_t utf8_length(const uint8_t *bytes, size_t left)
{
    uint8_t first = bytes[0];
    if (first < 0x80)
        return 1;
    size_t length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    uint8_t second_min = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
    uint8_t second_max = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
    if (first < 0xc2 || first > 0xf4 || left < length || bytes[1] < second_min ||
        bytes[1] > second_max)
        return 0;
    for (size_t i = 2; i < length; i++)
        if (bytes[i] < 0x80 || bytes[i] > 0xbf)
            return 0;
    return length;
}

inline unsigned utf8_terminal_control(const uint8_t *bytes, size_t left)
{
    if (bytes[0] == 0xc2 && utf8_length(bytes, left))
        return bytes[1] < 0xa0 ? bytes[1] : 0;
    if (bytes[0] != 0xe2 || !utf8_length(bytes, left))
        return 0;
    unsigned point = 0x2000 | (bytes[1] & 0x3fu) << 6 | (bytes[2] & 0x3fu);
    return (point >= 0x202a && point <= 0x202e) || (point >= 0x2066 && point <= 0x2069) ? point : 0;
}

struct escaping {
    bool keep_lines;
    int fd;
};

ALWAYS_INLINE bool must_escape(const uint8_t *bytes, size_t length, const struct escaping *how)
{
    if (length == 1)
        return !how->keep_lines || (bytes[0] != '\n' && bytes[0] != '\t');
    unsigned control = utf8_terminal_control(bytes, length);
    return control && (control < 0xa0 || how->fd < 0 || isatty(how->fd));
}

/* An escape takes one byte. The rest of its character is invalid by itself, so it is also escaped. */
ALWAYS_INLINE size_t write_character(uint8_t **into, const uint8_t *bytes, size_t left, void *how)
{
    static const char hex[] = "0123456789abcdef";
    size_t length = utf8_length(bytes, left);
    if (!length || must_escape(bytes, length, how)) {
        *into = mempcpy(*into, (char[]){'\\', 'x', hex[*bytes >> 4], hex[*bytes & 15]}, 4);
        return 1;
    }
    memcpy(*into, bytes, 4);
    *into += length;
    return length;
}

void text_append_escaped(struct buffer *into, const void *bytes, size_t length, bool keep_lines,
                         int fd)
{
    struct escaping how = {keep_lines, fd};
    (void)plain_rewrite(into, bytes, length, PLAIN_ASCII, write_character, &how);
}

struct size_text size_text(double bytes, bool with_sign)
{
    static const char *const units[] = {"B", "KiB", "MiB", "GiB", "TiB"};
    struct size_text size;
    unsigned unit = 0;
    for (; fabs(bytes) >= 1000 && unit < 4; unit++)
        bytes /= 1024;
    (void)snprintf(size.text, sizeof(size.text), "%s%.*f %s", with_sign && bytes > 0 ? "+" : "",
                   unit > 0, bytes, units[unit]);
    return size;
}
