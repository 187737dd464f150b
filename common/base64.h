/* Base64. Nettle encodes it, but its decoder is several times slower than this one. */
#pragma once

#include "common/buffer.h"

void base64_append(struct buffer *into, const uint8_t *bytes, size_t length);
/* Decodes in place. False if the text is not valid base64 with padding and without line breaks (RFC
 * 4648, 4). */
bool base64_decode(uint8_t *text, size_t length, size_t *ret_length);
/* The same, and also accepts the alphabet for URLs (RFC 4648, 5), missing padding and line breaks. */
bool base64_decode_any(uint8_t *text, size_t length, size_t *ret_length);
