/* Reads and formats numbers, and escapes text for terminals and logs. The launcher and its
 * log use this module, so it needs only the C library. */
#pragma once

#include "common/buffer.h"

#include <stdbool.h>

/* Parses an integer from 0 to 2^64 - 1, which consists only of decimal digits. */
bool text_read_number(const void *bytes, size_t length, uint64_t *ret_number);
/* The value of a hexadecimal digit in either case, or -1. */
int text_hex_digit(uint8_t byte);
/* Writes the decimal digits and a NUL, several times faster than printf. Returns the place of the NUL. */
#define TEXT_NUMBER_BYTES 21u
char *text_write_number(char *into, uint64_t number);

/* Every file that a person may have saved with an editor is read with this function. `bytes` is its
 * beginning. *ret_at: where the text begins, after the byte order mark that some editors write. False if
 * the text is UTF-16; the error message then ends with TEXT_IS_UTF16. */
bool text_find_begin(const void *bytes, size_t length, size_t *ret_at);
#define TEXT_IS_UTF16 "the text is encoded in UTF-16: save it as UTF-8"

/* Formats a duration for display: "350ms", "42s", "3m07s", "2h05m", "4d03h". */
void text_format_duration(uint64_t ms, char into[32]);

/* Formats a time for display, in UTC: "2025-02-28T09:30:00Z" (RFC 3339). */
void text_format_time(uint64_t ms_since_1970, char into[32]);

/* Returns the length of the UTF-8 character at `bytes`, or 0 if it is invalid: overlong forms,
 * surrogates and code points over U+10FFFF are (RFC 3629, 4). `left` is at least 1. */
size_t utf8_length(const uint8_t *bytes, size_t left);
/* The code point of the character at `bytes` if terminals act on it although JSON allows it in strings:
 * a C1 control, or a bidirectional embedding, override or isolate. Otherwise 0. */
unsigned utf8_terminal_control(const uint8_t *bytes, size_t left);
/* Appends the bytes with \xNN for control characters and invalid UTF-8, except for line breaks and tabs
 * with `keep_lines`. Bidirectional controls affect only people, so they are kept if the text is for a
 * descriptor `fd` that is no terminal. With -1, they are always escaped. */
void text_append_escaped(struct buffer *into, const void *bytes, size_t length, bool keep_lines,
                         int fd);

/* For example "54.7 KiB". With `with_sign`, a positive size begins with "+". */
struct size_text {
    char text[32];
};
struct size_text size_text(double bytes, bool with_sign);
