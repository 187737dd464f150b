/* The functions that libnghttp2 has gained since 1.43. Each comes with a new default that does not
 * suit the server, so what counts is the library that is loaded, not the one of the build. Its
 * version does not tell either, because distributions add functions to old versions. */
#pragma once

#include <nghttp2/nghttp2.h>

/* Older headers lack these. */
#define HTTP2_SETTINGS_NO_RFC7540_PRIORITIES 9
#define HTTP2_DEFAULT_URGENCY 3u
#define HTTP2_ERR_TOO_MANY_CONTINUATIONS (-905)

struct http2_priority { /* nghttp2_extpri */
    uint32_t urgency;
    int is_incremental;
};

/* NULL: the library lacks the function. */
struct http2_additions {
    int (*change_priority)(nghttp2_session *session, int32_t id,
                           const struct http2_priority *priority, int ignores_client);
    void (*set_max_continuations)(nghttp2_option *options, size_t count);
    void (*set_reset_limit)(nghttp2_option *options, uint64_t burst, uint64_t rate);
    void (*set_glitch_limit)(nghttp2_option *options, uint64_t burst, uint64_t rate);
    void (*set_max_queue_size)(nghttp2_option *options, size_t frames);
};

const struct http2_additions *http2_additions(void);
