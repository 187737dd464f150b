#include "common/text.h"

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

size_t utf8_length(const uint8_t *bytes, size_t left)
{
    static const struct {
        uint8_t first_min, first_max, second_min, second_max, length;
    } forms[] = {
        {0x00, 0x7f, 0x00, 0x00, 1}, {0xc2, 0xdf, 0x80, 0xbf, 2}, {0xe0, 0xe0, 0xa0, 0xbf, 3},
        {0xe1, 0xec, 0x80, 0xbf, 3}, {0xed, 0xed, 0x80, 0x9f, 3}, {0xee, 0xef, 0x80, 0xbf, 3},
        {0xf0, 0xf0, 0x90, 0xbf, 4}, {0xf1, 0xf3, 0x80, 0xbf, 4}, {0xf4, 0xf4, 0x80, 0x8f, 4},
    };
    for (size_t i = 0; i < sizeof(forms) / sizeof(*forms); i++) {
        if (bytes[0] < forms[i].first_min || bytes[0] > forms[i].first_max)
            continue;
        if (left < forms[i].length)
            return 0;
        for (size_t j = 1; j < forms[i].length; j++) {
            uint8_t low = j == 1 ? forms[i].second_min : 0x80;
            uint8_t high = j == 1 ? forms[i].second_max : 0xbf;
            if (bytes[j] < low || bytes[j] > high)
                return 0;
        }
        return forms[i].length;
    }
    return 0;
}

unsigned utf8_terminal_control(const uint8_t *bytes, size_t left)
{
    if (bytes[0] == 0xc2 && utf8_length(bytes, left))
        return bytes[1] < 0xa0 ? bytes[1] : 0;
    if (bytes[0] != 0xe2 || !utf8_length(bytes, left))
        return 0;
    unsigned point = 0x2000 | (bytes[1] & 0x3fu) << 6 | (bytes[2] & 0x3fu);
    return (point >= 0x202a && point <= 0x202e) || (point >= 0x2066 && point <= 0x2069) ? point : 0;
}

static bool must_escape(const uint8_t *bytes, size_t length, int fd)
{
    unsigned control = utf8_terminal_control(bytes, length);
    return bytes[0] < 0x20 || bytes[0] == 0x7f ||
           (control && (control < 0xa0 || fd < 0 || isatty(fd)));
}

void text_append_escaped(struct buffer *into, const void *bytes, size_t length, bool keep_lines,
                         int fd)
{
    static const char digits[] = "0123456789abcdef";
    const uint8_t *at = bytes, *end = at + length;
    while (at < end) {
        size_t taken = utf8_length(at, (size_t)(end - at));
        bool kept = keep_lines && (*at == '\n' || *at == '\t');
        if (kept || (taken > 0 && !must_escape(at, taken, fd))) {
            buffer_append(into, at, taken);
        } else {
            taken = taken ? taken : 1;
            for (size_t i = 0; i < taken; i++)
                buffer_append(into, (char[]){'\\', 'x', digits[at[i] >> 4], digits[at[i] & 15]}, 4);
        }
        at += taken;
    }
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
