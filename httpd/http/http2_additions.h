/* The functions that libnghttp2 has gained since 1.52. Each comes with a new default that does not
 * suit the server, so what counts is the library that is loaded, not the one of the build. Its
 * version does not tell either, because distributions add functions to old versions. */
#pragma once

#include <nghttp2/nghttp2.h>

/* Older headers lack this. */
#define HTTP2_ERR_TOO_MANY_CONTINUATIONS (-905)

/* NULL: the library lacks the function. */
struct http2_additions {
    void (*set_max_continuations)(nghttp2_option *options, size_t count);
    void (*set_reset_limit)(nghttp2_option *options, uint64_t burst, uint64_t rate);
    void (*set_glitch_limit)(nghttp2_option *options, uint64_t burst, uint64_t rate);
    void (*set_max_queue_size)(nghttp2_option *options, size_t frames);
};

const struct http2_additions *http2_additions(void);
