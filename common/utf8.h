/* Validates and encodes UTF-8 with libunistring. */
#pragma once

#include <stddef.h>
#include <stdint.h>

bool utf8_is_valid(const uint8_t *bytes, size_t length);
/* The same, and without control characters: a text that people can read in one line. */
bool text_is_readable(const uint8_t *bytes, size_t length);
/* Encodes a code point that is no surrogate. Returns its length, 1 to 4 bytes. */
size_t utf8_encode(uint32_t code_point, uint8_t into[4]);
