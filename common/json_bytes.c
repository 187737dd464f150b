#include "common/json_bytes.h"

#include "common/base64.h"
#include "common/text.h"
#include "common/utf8.h"

#include <string.h>

static void append(struct buffer *into, const char *text)
{
    buffer_append(into, text, strlen(text));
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
        json_append_escaped(into, member->bytes, length);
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
