#include "common/text.h"

#include <math.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

bool text_read_number(const void *bytes, size_t length, uint64_t *ret_number)
{
    const uint8_t *digits = bytes;
    uint64_t number = 0;
    for (size_t i = 0; i < length; i++)
        if (digits[i] < '0' || digits[i] > '9' || __builtin_mul_overflow(number, 10u, &number) ||
            __builtin_add_overflow(number, (uint64_t)(digits[i] - '0'), &number))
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

static void append(struct buffer *into, const char *text)
{
    buffer_append(into, text, strlen(text));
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

/* Checks eight bytes at a time, because most stored text is ASCII. */
static size_t ascii_length(const uint8_t *bytes, size_t length)
{
    size_t at = 0;
    for (uint64_t eight; at + sizeof(eight) <= length; at += sizeof(eight)) {
        memcpy(&eight, bytes + at, sizeof(eight));
        if (eight & 0x8080808080808080u)
            break;
    }
    while (at < length && bytes[at] < 0x80)
        at++;
    return at;
}

bool utf8_is_valid(const uint8_t *bytes, size_t length)
{
    for (size_t at = ascii_length(bytes, length); at < length;
         at += ascii_length(bytes + at, length - at)) {
        size_t taken = utf8_length(bytes + at, length - at);
        if (taken == 0)
            return false;
        at += taken;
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

size_t utf8_encode(uint32_t code_point, uint8_t into[4])
{
    static const uint8_t first[] = {0, 0, 0xc0, 0xe0, 0xf0};
    size_t length = code_point < 0x80 ? 1 : code_point < 0x800 ? 2 : code_point < 0x10000 ? 3 : 4;
    for (size_t i = length; i-- > 1; code_point >>= 6)
        into[i] = (uint8_t)(0x80 | (code_point & 0x3f));
    into[0] = (uint8_t)(first[length] | code_point);
    return length;
}

/* ---- base64 ---- */

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_append(struct buffer *into, const uint8_t *bytes, size_t length)
{
    uint8_t *text = buffer_reserve(into, length / 3 * 4 + 4);
    for (size_t at = 0; at < length; at += 3) {
        size_t left = length - at;
        uint32_t group = (uint32_t)bytes[at] << 16;
        if (left > 1)
            group |= (uint32_t)bytes[at + 1] << 8;
        if (left > 2)
            group |= bytes[at + 2];
        *text++ = (uint8_t)letters[group >> 18];
        *text++ = (uint8_t)letters[group >> 12 & 63];
        *text++ = left > 1 ? (uint8_t)letters[group >> 6 & 63] : '=';
        *text++ = left > 2 ? (uint8_t)letters[group & 63] : '=';
    }
    into->length = (size_t)(text - into->bytes);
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

/* ---- JSON ---- */

static bool is_plain(uint8_t byte)
{
    return byte >= 0x20 && byte != 0x7f && byte != '"' && byte != '\\';
}

static void append_json_escape(struct buffer *into, uint8_t byte)
{
    static const char names[] = "\"\\\n\r\t\b\f", escapes[] = "\"\\nrtbf",
                      hex[] = "0123456789abcdef";
    const char *name = byte ? strchr(names, byte) : NULL;
    char pair[2] = {'\\', name ? escapes[name - names] : 0};
    char escape[6] = {'\\', 'u', '0', '0', hex[byte >> 4], hex[byte & 15]};
    if (name)
        buffer_append(into, pair, sizeof(pair));
    else
        buffer_append(into, escape, sizeof(escape));
}

static void append_json_text(struct buffer *into, const uint8_t *bytes, size_t length)
{
    for (size_t at = 0; at < length;) {
        size_t end = at;
        while (end < length && is_plain(bytes[end]))
            end++;
        buffer_append(into, bytes + at, end - at);
        if (end < length)
            append_json_escape(into, bytes[end++]);
        at = end;
    }
}

void json_append_string(struct buffer *into, const void *bytes, size_t length)
{
    append(into, "\"");
    append_json_text(into, bytes, length);
    append(into, "\"");
}

void json_append_name(struct buffer *into, const uint8_t *bytes, size_t length)
{
    append(into, length ? "\"" : "null");
    for (size_t at = 0, taken; at < length; at += taken ? taken : 1) {
        taken = utf8_length(bytes + at, length - at);
        if (taken)
            append_json_text(into, bytes + at, taken);
        else
            buffer_printf(into, "\\\\x%02x", bytes[at]);
    }
    append(into, length ? "\"" : "");
}

struct json_bytes json_bytes_begin(struct buffer *into, const char *name, const uint8_t *bytes,
                                   size_t length)
{
    struct json_bytes member = {bytes, length, utf8_is_valid(bytes, length)};
    append(into, "\"");
    append(into, name);
    append(into, member.is_text ? "\":\"" : "_base64\":\"");
    return member;
}

bool json_bytes_more(struct json_bytes *member, struct buffer *into, size_t bytes_max)
{
    size_t length = bytes_max / 3 * 3 + 3; /* base64 encodes groups of three bytes */
    if (length > member->left)
        length = member->left;
    if (member->is_text)
        append_json_text(into, member->bytes, length);
    else
        base64_append(into, member->bytes, length);
    member->bytes += length;
    member->left -= length;
    if (!member->left)
        append(into, "\"");
    return member->left > 0;
}

void json_append_bytes(struct buffer *into, const char *name, const void *bytes, size_t length)
{
    struct json_bytes member = json_bytes_begin(into, name, bytes, length);
    (void)json_bytes_more(&member, into, length);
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
