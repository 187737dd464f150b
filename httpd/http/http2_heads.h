/* Looks at the head of each frame that a client sends, before libnghttp2 does. That is necessary for
 * two reasons:
 *
 * - libnghttp2 does not report the frames that it ignores, but they can be a flood, too (flood.h).
 * - gRPC's C library can reset a stream whose HEADERS it has never sent, if the call is cancelled
 *   early. etcd ignores such a frame, whereas libnghttp2 ends the connection with all its calls.
 *   So the frame gets a type that does not exist, which every receiver must ignore. The server has
 *   done nothing for such a stream, so the frame counts as a flood only if the ids do not ascend. */
#pragma once

#include "common/buffer.h"
#include "httpd/http/flood.h"

#define HTTP2_HEAD_BYTES 9u

struct http2_heads {
    struct flood flood;
    size_t left;              /* bytes before the next head; at first, those of the preface */
    uint32_t last_id;         /* of the newest stream */
    uint32_t last_skipped_id; /* of the newest one that was reset without being opened */
    uint8_t split[HTTP2_HEAD_BYTES]; /* a head whose end has not arrived yet */
    size_t split_bytes;
};

/* Takes some of the received bytes, and may change them. *ret_checked is what libnghttp2 gets next,
 * and stays valid until the next call. Returns how many bytes were taken, at least one. */
size_t http2_heads_check(struct http2_heads *heads, uint8_t *bytes, size_t length, uint64_t now_ms,
                         struct bytes *ret_checked);
