#include "httpd/http/http2_heads.h"

#include "common/wire.h"

#include <nghttp2/nghttp2.h>
#include <string.h>
#include <sys/param.h>

/* Offsets in a head (RFC 9113, section 4.1). The length has the three bytes before the type. */
enum { TYPE_AT = 3, FLAGS_AT = 4, ID_AT = 5 };

#define UNKNOWN_TYPE 0xff
#define PADDING_BYTES_MAX 256u

/* Returns the length of the frame's payload. */
static size_t check_head(struct http2_heads *heads, uint8_t *head, uint64_t now_ms)
{
    size_t length = __builtin_bswap32(wire_load_u32(head)) >> 8;
    uint32_t id = __builtin_bswap32(wire_load_u32(head + ID_AT)) & INT32_MAX;
    uint8_t type = head[TYPE_AT];
    size_t padding_bytes = head[FLAGS_AT] & NGHTTP2_FLAG_PADDED ? PADDING_BYTES_MAX : 0;
    bool is_new = id > heads->last_id;
    bool is_skipped = type == NGHTTP2_RST_STREAM && is_new;
    if (type == NGHTTP2_HEADERS)
        heads->flood.continuations = 0;
    if (is_skipped)
        head[TYPE_AT] = UNKNOWN_TYPE;

    if (type == NGHTTP2_HEADERS && is_new)
        heads->last_id = id;
    else if (is_skipped && id > heads->last_skipped_id)
        heads->last_skipped_id = id;
    else if (type == NGHTTP2_CONTINUATION)
        heads->flood.continuations++;
    else if (type != NGHTTP2_DATA || length <= padding_bytes)
        flood_count(&heads->flood, type == NGHTTP2_RST_STREAM, now_ms);
    return length;
}

/* The type precedes the id, so libnghttp2 gets nothing of a head until it is complete. */
static size_t collect_head(struct http2_heads *heads, struct bytes received, uint64_t now_ms,
                           struct bytes *ret_checked)
{
    size_t taken = MIN(received.length, HTTP2_HEAD_BYTES - heads->split_bytes);
    memcpy(heads->split + heads->split_bytes, received.bytes, taken);
    heads->split_bytes = (heads->split_bytes + taken) % HTTP2_HEAD_BYTES;
    *ret_checked = (struct bytes){heads->split, heads->split_bytes ? 0 : HTTP2_HEAD_BYTES};
    if (ret_checked->length)
        heads->left = check_head(heads, heads->split, now_ms);
    return taken;
}

size_t http2_heads_check(struct http2_heads *heads, uint8_t *bytes, size_t length, uint64_t now_ms,
                         struct bytes *ret_checked)
{
    if (heads->split_bytes || (!heads->left && length < HTTP2_HEAD_BYTES))
        return collect_head(heads, (struct bytes){bytes, length}, now_ms, ret_checked);
    size_t next = heads->left;
    while (next + HTTP2_HEAD_BYTES <= length)
        next += HTTP2_HEAD_BYTES + check_head(heads, bytes + next, now_ms);
    size_t taken = MIN(next, length);
    heads->left = next - taken;
    *ret_checked = (struct bytes){bytes, taken};
    return taken;
}
