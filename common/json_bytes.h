/* Writes keys and values, which may be any bytes, as members of JSON objects. */
#pragma once

#include "common/buffer.h"

/* Appends `"name":"..."`, or `"name_base64":"..."` if the bytes are not valid UTF-8. */
void json_append_bytes(struct buffer *into, const char *name, const void *bytes, size_t length);

/* The same as json_append_bytes for long values, in several steps: json_bytes_begin, then json_bytes_more until it
 * returns false. The bytes must not change in the meantime. */
struct json_bytes {
    const uint8_t *bytes;
    size_t left;
    bool is_text;
};
struct json_bytes json_bytes_begin(struct buffer *into, const char *name, const uint8_t *bytes,
                                   size_t length);
/* Encodes about `bytes_max` further bytes, at least one. The result has up to six times as many
 * bytes. */
bool json_bytes_more(struct json_bytes *member, struct buffer *into, size_t bytes_max);
